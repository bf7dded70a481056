"""Conduit's publishers, subscribers and consumers, over gRPC and on embedded nodes."""

import asyncio
import re

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.sync import SyncConduitClient
from forebay.protocols.conduit.unmatched import UNREAD
from integration.endings.command_row import CommandRow
from integration.endings.program import Ending
from integration.endings.row import Row
from support.common.eventually import eventually
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_valkey

URI = "/plant/orders"
PADDED_BYTES = 20_000
"""A few samples of this size fill a transmit window."""
WITHOUT_SERVICE_RESTART = tuple(each for each in Ending if each is not Ending.SERVICE_RESTART)
"""A plain subscriber misses what is published while it reconnects, so the senders to a durable one have that column."""


def device(locator, **settings):
    return Node(ConduitNodeSettings("udp/127.0.0.1:0", peers=(locator,), scout_interval=0.1, lease=60, **settings))


def slow_callback(journal):
    async def handle(delivery):
        for payload in delivery.payloads:
            await journal.handle(payload.rstrip())

    return handle


class ConduitRow(Row):
    is_embedded = False
    is_durable = False

    async def prepare(self):
        redis = (await self.stack.enter_async_context(run_valkey())).url if self.is_durable else ""
        await self.serve(ConduitProcess(self.directory, "main", redis))
        self.client = await self.stack.enter_async_context(self.server.client())
        if self.is_durable:
            await self.client.create_subscription("orders", URI)
        if self.is_embedded:
            self.address = self.server.locator

    async def collect(self):
        if self.is_durable:
            await self._note_stored()
        for log in self.directory.glob("program-*.log"):
            self._note_unread(log)

    async def _note_stored(self):
        async with self.server.client() as client, client.consume("orders") as consumer:
            while (await client.subscription("orders")).samples:
                deliveries = await consumer.read()
                self.journal.note("kept", *(sample.rstrip() for each in deliveries for sample in each.samples))
                await consumer.ack(deliveries[-1])

    def _note_unread(self, log):
        """Count the last items of a run as reported, as many as its subscription has logged."""
        unread = sum(map(int, re.findall(rf"{UNREAD}.*?\bsamples=(\d+)", log.read_text())))
        prefix = log.stem.replace("program", "item").encode()
        sent = [item for item in self.journal.read("sent") if item.startswith(prefix)]
        self.journal.note("reported", *sent[len(sent) - unread :])


class Publisher(ConduitRow):
    covers = ("conduitservice.attachment.Attachment", "conduitservice.client.ConduitClient")
    endings = WITHOUT_SERVICE_RESTART
    merge = False
    closes = False

    async def prepare(self):
        await super().prepare()
        if not self.is_durable:
            node = await self.stack.enter_async_context(device(self.server.locator, queue_samples=4))
            node.subscribe(URI, slow_callback(self.journal))

    @classmethod
    async def program(cls, run):
        async with ConduitClient.connect(run.address) as client, client.attach() as attachment:
            publisher = await attachment.publisher(URI, merge=cls.merge)
            await eventually(publisher.matched)
            for item in run.items:
                await publisher.send([item.ljust(PADDED_BYTES)])
                run.journal.note("sent", item)
            try:
                await run.end()
            finally:
                if cls.closes:
                    await publisher.close()


class ClosedMergingPublisher(Publisher):
    merge = closes = True


class BlockingPublisher(Publisher):
    covers = tuple(f"sync.conduit.Sync{name}" for name in ("ConduitClient", "Attachment", "Publisher"))

    @staticmethod
    def program(run):
        with SyncConduitClient(run.address) as client, client.attach() as attachment:
            publisher = attachment.publisher(URI)
            for item in run.items:
                publisher.deliver([item.ljust(PADDED_BYTES)])
                run.journal.note("sent", item)
            run.end_blocking()


class StoringPublisher(Publisher):
    endings = may_repeat = (Ending.SERVICE_RESTART,)
    is_durable = True


class EmbeddedPublisher(ConduitRow):
    is_embedded = is_durable = True
    usual = ()

    @staticmethod
    async def program(run):
        async with device(run.address) as node:
            publisher = node.publisher(URI)
            await node.until(lambda: publisher.matched)
            await publisher.write(run.items)
            run.journal.note("sent", *run.items)
            await run.end()


class Receiver(ConduitRow):
    async def feed(self, run):
        async with self.client.attach() as attachment:
            publisher = await attachment.publisher(URI)
            await eventually(publisher.matched)
            await publisher.publish(run.items)
        self.journal.note("sent", *run.items)


class EmbeddedCallback(Receiver):
    covers = ("conduit.node.Node",)
    is_embedded = True

    @staticmethod
    async def program(run):
        async with device(run.address) as node:
            node.subscribe(URI, slow_callback(run.journal))
            await run.receive()


class Subscriber(Receiver):
    may_lose = tuple(Ending)
    usual = ()

    async def feed(self, run):
        async with self.client.attach() as attachment:
            publisher = await attachment.publisher(URI)
            await publisher.deliver(run.items[:1])
            await eventually(run.has_handled_some)
            await publisher.deliver(run.items[1:])
        self.journal.note("sent", *run.items)
        run.mark("fed")

    @staticmethod
    async def program(run):
        async with ConduitClient.connect(run.address) as client, client.attach() as attachment:
            subscription = await attachment.subscribe(URI)
            run.mark("ready")
            run.journal.note("handled", *(await anext(subscription)).samples)
            await eventually(lambda: run.has_reached("fed"))
            await run.end()


class BlockingSubscriber(Subscriber):
    covers = ("sync.conduit.SyncSubscription",)

    @staticmethod
    def program(run):
        with SyncConduitClient(run.address) as client, client.attach() as attachment:
            subscription = attachment.subscribe(URI)
            run.mark("ready")
            run.journal.note("handled", *subscription.receive().samples)
            asyncio.run(eventually(lambda: run.has_reached("fed")))
            run.end_blocking()


class Consumer(Receiver):
    covers = ("conduitservice.consumer.Consumer",)
    is_durable = True
    may_lose = usual = ()
    may_repeat = (Ending.ERROR, Ending.CTRL_C, Ending.EXIT, Ending.SERVICE_RESTART)

    @staticmethod
    async def program(run):
        async def consume():
            async for delivery in consumer:
                for sample in delivery.samples:
                    await run.journal.handle(sample)
                await consumer.ack(delivery)

        async with ConduitClient.connect(run.address) as client, client.consume("orders") as consumer:
            consuming = asyncio.create_task(consume())
            await run.receive()
            consumer.stop()
            await consuming


class BlockingConsumer(Consumer):
    covers = ("sync.conduit.SyncDurableConsumer",)

    @staticmethod
    def program(run):
        with SyncConduitClient(run.address) as client, client.consume("orders") as consumer:
            run.mark("ready")
            delivery = consumer.receive()
            run.journal.note("handled", *delivery.samples)
            run.end_blocking()
            consumer.ack(delivery)


class PublishCommand(CommandRow, Publisher):
    covers = ("conduit pub",)
    endings = (Ending.RETURN,)
    """It confirms its samples only by its successful end."""
    usual = ()

    async def arguments(self, run):
        async with self.client.attach() as attachment:
            await eventually((await attachment.publisher(URI)).matched)
        self.journal.note("sent", *run.items)
        return [URI, *(item.decode().ljust(PADDED_BYTES) for item in run.items)]


class SubscribeCommand(CommandRow, Receiver):
    covers = ("conduit sub",)
    endings = (Ending.RETURN, Ending.SIGTERM, Ending.CTRL_C, Ending.RESTART)
    is_durable = True
    may_lose = usual = ()
    may_repeat = (Ending.SIGTERM, Ending.CTRL_C)

    async def arguments(self, run):
        return [URI, "--durable", "orders", *(() if self.is_interrupted(run) else ("--limit", self.count // 2))]

    async def is_busy(self, run):
        return bool(self.output.read_bytes())

    async def collect(self):
        for output in self.directory.glob("output-*"):
            self.journal.note("handled", *re.findall(rb"item-\S+", output.read_bytes()))
        await super().collect()


ROWS = [
    Publisher,
    ClosedMergingPublisher,
    BlockingPublisher,
    StoringPublisher,
    EmbeddedPublisher,
    EmbeddedCallback,
    Subscriber,
    BlockingSubscriber,
    Consumer,
    BlockingConsumer,
    PublishCommand,
    SubscribeCommand,
]
EXEMPT = {
    "It holds no samples.": (
        "conduit close",
        "conduit declarations",
        "conduit peers",
        "conduit query",
        "conduit subscriptions",
        "sync.conduit.SyncResponder",
    ),
    "It is a part of SyncConduitClient.": ("sync.conduit._OwningClient",),
    "It needs zenoh; tests/integration/client/bridge stops it with samples in flight.": ("conduit bridge",),
}
