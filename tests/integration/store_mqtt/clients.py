"""Blocking MQTT clients: paho-mqtt, and one that sends exactly the packets that a test asks for."""

import socket
from contextlib import suppress
from queue import Queue
from typing import NamedTuple

from paho.mqtt import client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties, VariableByteIntegers
from paho.mqtt.subscribeoptions import SubscribeOptions

TIMEOUT = 120
CONNACK, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBACK, PING, DISCONNECT = 0x20, 0x40, 0x50, 0x62, 0x70, 0x90, 0xC0, 0xE0


def properties(packet, values):
    found = Properties(packet)
    for name, value in values.items():
        setattr(found, name, value)
    return found


class Paho:
    """A connected client. Capitalized keyword arguments are MQTT 5 properties."""

    def __init__(
        self, port, name="", *, version=5, persistent=False, login=None, will=None, tls=None, keepalive=600, **stated
    ):
        self._replies, self._messages, self._ends = Queue(), Queue(), Queue()
        clean = None if version == 5 else not persistent
        self.client = client = paho.Client(
            paho.CallbackAPIVersion.VERSION2,
            name,
            clean,
            protocol=version,
            transport=stated.pop("transport", "tcp"),
            reconnect_on_failure=False,
        )
        client.on_connect = client.on_publish = client.on_subscribe = client.on_unsubscribe = lambda *all: (
            self._replies.put(all[2:])
        )
        client.on_message = lambda *all: self._messages.put(all[2])
        client.on_disconnect = lambda *all: self._ends.put(all[3].value)
        client.connect_timeout = TIMEOUT
        if login:
            client.username_pw_set(*login)
        if tls:
            client.tls_set_context(tls)
        if will:
            delay = {"WillDelayInterval": stated.pop("WillDelayInterval", 0)}
            client.will_set(will, name or "gone", 1, properties=properties(PacketTypes.WILLMESSAGE, delay))
        stated = ({"SessionExpiryInterval": 3600} if persistent else {}) | stated
        options = {"clean_start": not persistent, "properties": properties(PacketTypes.CONNECT, stated)}
        client.connect("127.0.0.1", port, keepalive, **(options if version == 5 else {}))
        client.loop_start()
        flags, code, self.granted = self._reply()
        self.present, self.code = flags.session_present, code.value

    def _reply(self):
        return self._replies.get(timeout=TIMEOUT)

    def publish(self, topic, payload=b"x", qos=1, *, retain=False, **stated):
        """Return the reason code."""
        self.client.publish(topic, payload, qos, retain, properties(PacketTypes.PUBLISH, stated) if stated else None)
        return self._reply()[1].value

    def subscribe(self, pattern, qos=1, identifier=0, **options):
        """Return the reason code."""
        stated = properties(PacketTypes.SUBSCRIBE, {"SubscriptionIdentifier": identifier}) if identifier else None
        self.client.subscribe(
            (pattern, SubscribeOptions(qos, **options) if self.client.protocol == 5 else qos), properties=stated
        )
        return self._reply()[1][0].value

    def unsubscribe(self, pattern):
        self.client.unsubscribe(pattern)
        self._reply()

    def receive(self):
        return self._messages.get(timeout=TIMEOUT)

    def payloads(self, count):
        return [self.receive().payload for _ in range(count)]

    def drain(self):
        """Return the messages that precede a marker, which this publishes."""
        self.subscribe(marker := f"marker/{id(self)}", 2)
        self.publish(marker, qos=2)
        found = []
        while (message := self.receive()).topic != marker:
            found.append(message)
        self.unsubscribe(marker)
        return found

    def ended(self):
        """Wait for the end of the connection, and return its reason code."""
        return self._ends.get(timeout=TIMEOUT)

    def drop(self):
        """Close without DISCONNECT."""
        self.client.socket().shutdown(socket.SHUT_RDWR)
        self.ended()

    def close(self):
        self.client.disconnect()
        with suppress(AttributeError):  # paho's thread removes itself when it ends.
            self.client.loop_stop()
        self.client._reset_sockets()


def string(text):
    data = text.encode() if isinstance(text, str) else text
    return len(data).to_bytes(2) + data


def packet(head, body=b""):
    return bytes([head]) + VariableByteIntegers.encode(len(body)) + body


class Received(NamedTuple):
    payload: bytes
    packet_id: int
    duplicate: bool


class Raw:
    """A client that acknowledges nothing by itself. With a name, its session is persistent."""

    def __init__(self, port, name="", *, version=4, keepalive=0, connect=True, **stated):
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT)
        self._file, self._none = self.socket.makefile("rb"), b"\0" * (version == 5)
        if connect:
            stated |= {"SessionExpiryInterval": 3600} if name else {}
            encoded = properties(PacketTypes.CONNECT, stated).pack() if version == 5 else b""
            self.send(0x10, string("MQTT") + bytes([version, 0 if name else 2, 0, keepalive]) + encoded + string(name))
            self.present, code = self.expect(CONNACK)[:2]
            assert code == 0

    def send(self, head, body=b""):
        self.socket.sendall(packet(head, body.to_bytes(2) if isinstance(body, int) else body))

    def read(self):
        """Return the first byte and the body of the next packet, or None at the end."""
        with suppress(ConnectionResetError):
            if start := self._file.read(2):
                while start[-1] > 127:
                    start += self._file.read(1)
                return start[0], self._file.read(VariableByteIntegers.decode(start[1:])[0])
        return None

    def expect(self, head, packet_id=None):
        found = self.read()
        assert found, "the connection has closed"
        assert (found[0], packet_id and int.from_bytes(found[1][:2])) == (head, packet_id), found
        return found[1]

    def publish(self, topic, payload, qos=1, packet_id=1, flags=0):
        self.send(0x30 | qos << 1 | flags, string(topic) + packet_id.to_bytes(2) * bool(qos) + self._none + payload)

    def publish_all(self, topic, payloads, flags=0):
        """Publish with QoS 1, and wait for the acknowledgements. `{}` in the topic stands for a number."""
        for number, payload in enumerate(payloads, 1):
            self.publish(topic.format(number), payload, 1, number, flags)
        for number in range(1, len(payloads) + 1):
            self.expect(PUBACK, number)

    def subscribe(self, pattern, qos=1):
        self.send(0x82, b"\0\1" + self._none + string(pattern) + bytes([qos]))
        assert self.expect(SUBACK)[-1] == qos
        return self

    def receive(self):
        """Return the next message, which must have QoS 1 or 2 and no properties."""
        head, body = self.read()
        assert head & 0xF0 == 0x30, (head, body)
        rest = body[2 + int.from_bytes(body[:2]) :]
        return Received(rest[2 + len(self._none) :], int.from_bytes(rest[:2]), bool(head & 8))

    def assert_idle(self):
        """Assert that nothing precedes the answers to an UNSUBSCRIBE and a ping."""
        self.send(0xA2, b"\0\1" + self._none + string("unused"))
        self.expect(0xB0)
        self.send(PING)
        self.expect(0xD0)

    def leave(self):
        """Disconnect, and wait until the broker has noticed."""
        self.send(DISCONNECT)
        while self.read():
            pass

    def close(self):
        self._file.close()
        self.socket.close()
