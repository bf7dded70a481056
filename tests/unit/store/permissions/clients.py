"""AMQP, MQTT and HTTP clients that log in to a `SocketlessStore`."""

import json
from base64 import b64encode

from pika import frame, spec

from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.fields import string
from support.store.amqp_peer import AmqpPeer
from support.store.socketless import PASSWORD
from unit.store.mqtt.peers import Peer


class RefusedError(Exception):
    """The Store has answered with an error. The text starts with the protocol's code."""


class Amqp(AmqpPeer):
    """A connection with publisher confirms on channel 1."""

    def __init__(self, store):
        self.transport = store.connect("amqp")

    async def login(self, user, host="/", password=PASSWORD):
        self.write(frame.ProtocolHeader().marshal())
        await self.receive()
        properties = {"capabilities": {"authentication_failure_close": True}}
        await self.call(spec.Connection.StartOk(properties, response=f"\0{user}\0{password}"), 0)
        self.send(spec.Connection.TuneOk(), 0)
        await self.call(spec.Connection.Open(host), 0)
        await self.call(spec.Channel.Open())
        await self.call(spec.Confirm.Select())
        return self

    async def receive(self):
        method = await super().receive()
        if isinstance(method, spec.Channel.Close | spec.Connection.Close):
            raise RefusedError(f"{method.reply_code} {method.reply_text}")
        return method

    async def confirmed(self):
        assert isinstance(await self.receive(), spec.Basic.Ack)


class Mqtt(Peer):
    """An MQTT 3.1.1 connection with a persistent session."""

    def __init__(self, store):
        self.transport = store.connect("mqtt")

    async def login(self, user, will_topic=""):
        flags = 0xC0 | bool(will_topic) << 2
        will = (will_topic, "gone") if will_topic else ()
        payload = b"".join(map(string, (f"{user}-device", *will, user, PASSWORD)))
        _, (_, code) = await self.call(packets.CONNECT, string("MQTT") + bytes([4, flags, 0, 0]) + payload)
        if code:
            raise RefusedError(f"CONNACK {code}")
        return self


async def http(store, user, method, path, body=None):
    """Return the status and the text of a response of the management API."""
    content = json.dumps(body or {})
    lines = [
        f"{method} /api/{path} HTTP/1.1",
        "Host: store",
        f"Authorization: Basic {b64encode(f'{user}:{PASSWORD}'.encode()).decode()}",
        "Content-Type: application/json",
        f"Content-Length: {len(content)}",
        "",
        content,
    ]
    transport = store.connect("management")
    transport.protocol.data_received("\r\n".join(lines).encode())
    head, _, text = (await transport.read_to_end()).decode().partition("\r\n\r\n")
    return int(head.split()[1]), text
