"""An AMQP client on a fake transport. pika encodes and decodes its frames."""

from pika import frame, spec

from forebay.store.amqp.connection import AmqpConnection
from support.store.broker import FakeClient, FakeTransport


def encode_method(method, channel=1):
    return frame.Method(channel, method).marshal()


def publish_frames(body, key="orders", exchange="", *, channel=1, mandatory=False, step=100_000, **properties):
    """Return the frames of a message, which is persistent by default."""
    return [
        encode_method(spec.Basic.Publish(0, exchange, key, mandatory), channel),
        frame.Header(channel, len(body), spec.BasicProperties(**{"delivery_mode": 2} | properties)).marshal(),
        *(frame.Body(channel, body[at : at + step]).marshal() for at in range(0, len(body), step)),
    ]


class AmqpPeer:
    """One connection. Methods use channel 1 by default."""

    def __init__(self, core, user=None):
        self.client = FakeClient(user)
        self.transport = FakeTransport(AmqpConnection(core.broker, core.routes, self.client))

    async def open(self):
        self.write(frame.ProtocolHeader().marshal())
        await self.receive()
        await self.call(spec.Connection.StartOk({}, response="\0guest\0guest"), 0)
        self.send(spec.Connection.TuneOk(), 0)
        await self.call(spec.Connection.Open(), 0)
        await self.call(spec.Channel.Open())
        return self

    def write(self, *parts):
        self.transport.protocol.data_received(b"".join(parts))

    def send(self, method, channel=1):
        self.write(encode_method(method, channel))

    def publish(self, *arguments, **options):
        self.write(*publish_frames(*arguments, **options))

    async def call(self, method, channel=1):
        self.send(method, channel)
        return await self.receive()

    async def receive(self):
        """Return the next method, with the attributes `properties` and `body` if it has content."""
        method = (await self._frame()).method
        if spec.has_content(method.INDEX):
            header = await self._frame()
            method.properties = header.properties
            method.body = b""
            while len(method.body) < header.body_size:
                method.body += (await self._frame()).fragment
        return method

    async def drain(self, queue="orders"):
        """Remove and return the ready messages of a queue."""
        messages = []
        while not isinstance(reply := await self.call(spec.Basic.Get(0, queue, True)), spec.Basic.GetEmpty):
            assert isinstance(reply, spec.Basic.GetOk), reply
            messages.append(reply)
        return messages

    async def bodies(self, queue="orders"):
        return [message.body for message in await self.drain(queue)]

    async def _frame(self):
        start = await self.transport.read(7)
        return frame.decode_frame(start + await self.transport.read(int.from_bytes(start[3:]) + 1))[1]
