"""A minimal asyncio AMQP client on pika's codec, with one channel. It reads only when asked to."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import takewhile
from typing import Any

from pika import frame
from pika.spec import FRAME_HEARTBEAT, Basic, BasicProperties, Channel, Confirm, Connection

FRAME_MAX, FRAME_HEADER = 131_072, 7
BODY_MAX = FRAME_MAX - FRAME_HEADER - 1
CAPABILITIES = {"connection.blocked": True, "consumer_cancel_notify": True}


class AmqpClient:
    """Raises `ConnectionError` once the broker has ended the connection, the channel or a consumer."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self.writer = reader, writer
        self._published = 0
        self.unconfirmed: dict[int, int] = {}
        """The caller's message IDs, by delivery tag."""
        self.blocked = ""
        """The reason for which the broker blocks publishers, if it does."""

    def send(self, method: Any, channel: int = 1) -> None:
        self._write(frame.Method(channel, method))

    async def call(self, method: Any, channel: int = 1) -> Any:
        self.send(method, channel)
        return await self.read()

    def publish(self, message_id: int, exchange: str, key: str, body: bytes, **properties: Any) -> None:
        """Send a mandatory message, by default a persistent one."""
        self._published += 1
        self.unconfirmed[self._published] = message_id
        self._write(
            frame.Method(1, Basic.Publish(exchange=exchange, routing_key=key, mandatory=True)),
            frame.Header(1, len(body), BasicProperties(**{"delivery_mode": 2} | properties)),
            *(frame.Body(1, body[start : start + BODY_MAX]) for start in range(0, len(body), BODY_MAX)),
        )

    def resolve(self, confirm: Basic.Ack | Basic.Nack) -> list[int]:
        """Remove the messages of an ack or nack from `unconfirmed`, and return the IDs of the accepted ones."""
        last = confirm.delivery_tag
        tags = list(takewhile(last.__ge__, self.unconfirmed)) if confirm.multiple else [last]
        ids = [self.unconfirmed.pop(tag) for tag in tags]
        return ids if isinstance(confirm, Basic.Ack) else []

    async def consume(self, queue: str, prefetch: int) -> None:
        await self.call(Basic.Qos(prefetch_count=prefetch))
        await self.call(Basic.Consume(queue=queue))

    async def read(self) -> Any:
        """Return the next method. One with content gets the attributes `properties` and `body`."""
        while isinstance(method := (await self._read_frame()).method, Connection.Blocked | Connection.Unblocked):
            self.blocked = getattr(method, "reason", "")
        if isinstance(method, Connection.Close | Channel.Close | Basic.Cancel):
            raise ConnectionError(getattr(method, "reply_text", "the consumer was cancelled"))
        if isinstance(method, Basic.Deliver | Basic.GetOk | Basic.Return):
            header, body = await self._read_frame(), bytearray()
            while len(body) < header.body_size:
                body += (await self._read_frame()).fragment
            method.properties, method.body = header.properties, bytes(body)
        return method

    async def close(self) -> None:
        """Close the connection in order, so that the broker has handled everything sent before."""
        self.send(Connection.Close(200, "", 0, 0), 0)
        while not isinstance(await self.read(), Connection.CloseOk):
            pass

    def _write(self, *frames: frame.Frame) -> None:
        if self.writer.is_closing():
            raise ConnectionError("the connection is closed")
        self.writer.write(b"".join(each.marshal() for each in frames))

    async def _read_frame(self) -> Any:
        try:
            while (header := await self._reader.readexactly(FRAME_HEADER))[0] == FRAME_HEARTBEAT:
                await self._reader.readexactly(1)
            return frame.decode_frame(header + await self._reader.readexactly(int.from_bytes(header[3:]) + 1))[1]
        except asyncio.IncompleteReadError:
            raise ConnectionError("the broker closed the socket") from None


@asynccontextmanager
async def connect_amqp(port: int, user: str = "guest", host: str = "/") -> AsyncIterator[AmqpClient]:
    """Log in on loopback without heartbeats, and open a channel in confirm mode. The password is the user's name."""
    client = AmqpClient(*await asyncio.open_connection("127.0.0.1", port))
    try:
        client.writer.write(frame.ProtocolHeader().marshal())
        await client.read()
        await client.call(Connection.StartOk({"capabilities": CAPABILITIES}, response=f"\0{user}\0{user}"), 0)
        client.send(Connection.TuneOk(1, FRAME_MAX, 0), 0)
        await client.call(Connection.Open(host), 0)
        await client.call(Channel.Open())
        await client.call(Confirm.Select())
        yield client
    finally:
        client.writer.transport.abort()
