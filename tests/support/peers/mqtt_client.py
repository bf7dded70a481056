"""A minimal asyncio MQTT 5 client, which shares no code with the Store. It reads only when asked to."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from ssl import SSLContext
from typing import NamedTuple

from paho.mqtt.properties import VariableByteIntegers

CONNECT, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = 0x10, 0x30, 0x40, 0x50, 0x62, 0x70
SUBSCRIBE, SUBACK, DISCONNECT = 0x82, 0x90, 0xE0
DUPLICATE, FIRST_ERROR_CODE = 0x08, 0x80
SESSION_EXPIRY, USER_PROPERTY = b"\x11", b"\x26"


def string(text: str) -> bytes:
    return len(text.encode()).to_bytes(2) + text.encode()


def with_length(data: bytes) -> bytes:
    return VariableByteIntegers.encode(len(data)) + data


def encode(head: int, body: bytes) -> bytes:
    return head.to_bytes() + with_length(body)


class Packet(NamedTuple):
    """A PUBLISH with QoS 1 or 2, or an acknowledgement."""

    kind: int
    id: int
    payload: bytes = b""
    refused: bool = False


QUOTA_EXCEEDED = 0x97


class QuotaExceededError(Exception):
    """The Store has no room for a subscription."""


class MqttClient:
    """Raises `ConnectionError` once the broker has refused or ended the connection."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self.writer = reader, writer
        self.session_present = False

    async def log_in(self, session: str, user: str = "") -> None:
        """A user's password is its name."""
        expiry = with_length(SESSION_EXPIRY + (86_400 if session else 0).to_bytes(4))
        flags = (0 if session else 2) | (0xC0 if user else 0)
        login = string(user) * 2 if user else b""
        self._write(CONNECT, string("MQTT") + bytes([5, flags, 0, 0]) + expiry + string(session) + login)
        _, body = await self._read_packet()
        if body[1]:
            raise ConnectionError(f"CONNACK {body[1:]!r}")
        self.session_present = bool(body[0])

    async def subscribe(self, pattern: str, qos: int) -> None:
        """Subscribe, while no messages are arriving."""
        self._write(SUBSCRIBE, b"\0\1\0" + string(pattern) + qos.to_bytes())
        head, body = await self._read_packet()
        if (head, body[-1]) == (SUBACK, QUOTA_EXCEEDED):
            raise QuotaExceededError
        assert (head, body[-1]) == (SUBACK, qos), (head, body)

    def publish(
        self,
        packet_id: int,
        topic: str,
        payload: bytes,
        qos: int,
        *,
        headers: Mapping[str, str] | None = None,
        duplicate: bool = False,
        retain: bool = False,
    ) -> None:
        properties = b"".join(USER_PROPERTY + string(name) + string(value) for name, value in (headers or {}).items())
        body = string(topic) + packet_id.to_bytes(2) + with_length(properties) + payload
        self._write(PUBLISH | qos << 1 | DUPLICATE * duplicate | retain, body)

    def acknowledge(self, kind: int, packet_id: int) -> None:
        self._write(kind, packet_id.to_bytes(2))

    async def read(self) -> Packet:
        head, body = await self._read_packet()
        if head & 0xF0 != PUBLISH:
            return Packet(head, int.from_bytes(body[:2]), refused=int.from_bytes(body[2:3]) >= FIRST_ERROR_CODE)
        rest = body[2 + int.from_bytes(body[:2]) :]
        return Packet(PUBLISH, int.from_bytes(rest[:2]), rest[2 + sum(VariableByteIntegers.decode(rest[2:6])) :])

    def _write(self, head: int, body: bytes) -> None:
        if self.writer.is_closing():
            raise ConnectionError("the connection is closed")
        self.writer.write(encode(head, body))

    async def _read_packet(self) -> tuple[int, bytes]:
        try:
            start = await self._reader.readexactly(2)
            while start[-1] > 127:
                start += await self._reader.readexactly(1)
            body = await self._reader.readexactly(VariableByteIntegers.decode(start[1:])[0])
        except asyncio.IncompleteReadError:
            raise ConnectionError("the broker closed the socket") from None
        if start[0] == DISCONNECT:
            raise ConnectionError(f"DISCONNECT {body!r}")
        return start[0], body


@asynccontextmanager
async def connect_mqtt(
    port: int, session: str = "", tls: SSLContext | None = None, user: str = ""
) -> AsyncIterator[MqttClient]:
    """Connect on loopback, without a keep-alive. `session` is the client ID of a persistent session."""
    client = MqttClient(*await asyncio.open_connection("127.0.0.1", port, ssl=tls))
    try:
        await client.log_in(session, user)
        yield client
    finally:
        client.writer.transport.abort()
