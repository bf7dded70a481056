"""MQTT clients on fake transports."""

from forebay.store.mqtt.connections.connection import MqttConnection
from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.fields import P, string, with_length
from forebay.store.mqtt.wire.packets import PUBACK, PUBLISH
from support.store.broker import FakeClient, FakeTransport

FIRST = b"\0\1"
QOS_1 = PUBLISH | 2
QOS_2 = PUBLISH | 4
TOPIC = string("orders")


class Peer:
    """A client on a fake transport, for packets below 128 bytes. The default topic is `orders`."""

    def __init__(self, core, user=None):
        self.client = FakeClient(user)
        self.transport = FakeTransport(MqttConnection(core.broker, core.mqtt, self.client))
        self.resumed = False
        self.no_properties = b""
        """An empty list of properties, which only MQTT 5 has."""

    def send(self, head, body=b""):
        self.transport.protocol.data_received(bytes([head]) + with_length(body))

    async def receive(self):
        head, size = await self.transport.read(2)
        return head, await self.transport.read(size)

    async def call(self, head, body=b""):
        self.send(head, body)
        return await self.receive()

    async def subscribe(self, qos, pattern="orders"):
        start, options = FIRST + self.no_properties, bytes([qos])
        reply = await self.call(packets.SUBSCRIBE, start + string(pattern) + options)
        assert reply == (packets.SUBACK, start + options)

    async def publish(self, head, payload, topic="orders"):
        return await self.call(head, string(topic) + FIRST + payload)

    async def payloads(self, count, *, acknowledge=False):
        found = []
        for _ in range(count):
            head, body = await self.receive()
            assert head & 0xF0 == PUBLISH, (head, body)
            rest = body[2 + body[1] :]
            found.append(rest[2:] if head & packets.QOS_BITS else rest)
            if acknowledge and head & packets.QOS_BITS:
                self.send(PUBACK, rest[:2])
        return found

    async def assert_idle(self):
        """Wait until all messages so far are dispatched, and assert that none has arrived."""
        assert await self.call(packets.UNSUBSCRIBE, FIRST + string("unused")) == (packets.UNSUBACK, FIRST)


async def connect(core, name="device", *, clean=False, will=b"", retain=False, user=None, keep_alive=0):
    peer = Peer(core, user)
    flags = 0x80 | clean << 1 | bool(will) << 2 | retain << 5
    payload = string(name) + (TOPIC + string(will) if will else b"") + string("guest")
    head, (peer.resumed, code) = await peer.call(
        packets.CONNECT, string("MQTT") + bytes([4, flags, 0, keep_alive]) + payload
    )
    assert (head, code) == (packets.CONNACK, 0)
    return peer


async def limited_subscriber(core, qos, pattern="orders"):
    """Connect with MQTT 5 as `device`, which accepts packets of 100 bytes and one unacknowledged message."""
    peer = Peer(core)
    peer.no_properties = b"\0"
    limits = {P.SESSION_EXPIRY: (3600).to_bytes(4), P.MAXIMUM_PACKET_SIZE: (100).to_bytes(4), P.RECEIVE_MAXIMUM: FIRST}
    properties = with_length(b"".join(bytes([name]) + value for name, value in limits.items()))
    body = string("MQTT") + bytes([5, 0x80, 0, 0]) + properties + string("device") + string("guest")
    head, reply = await peer.call(packets.CONNECT, body)
    assert (head, reply[1]) == (packets.CONNACK, 0)
    await peer.subscribe(qos, pattern)
    return peer


async def subscriber(core, qos=1, name="device", pattern="orders", **options):
    peer = await connect(core, name, **options)
    await peer.subscribe(qos, pattern)
    return peer


def configure(core, **settings):
    core.mqtt.reconfigure(core.mqtt.context.settings.model_copy(update=settings))
