"""The features that move messages with Shovels: between Stores, and through the other services."""

import asyncio
from functools import partial

from support.outfeed.articles import compose_article
from support.peers.recording_peer import RecordingPeer
from support.workload.system.clients import AmqpClient, GrpcClient, MqttClient, qualified
from support.workload.system.feature import Feature, depth, running
from support.workload.system.installation import Manifest, until
from support.workload.system.ledger import Arrival, number_of


class FromTenant(Feature):
    """A Shovel empties a tenant's quorum queue. Both have the name `source`."""

    source: str

    async def add_source(self, destination: Manifest) -> None:
        self.site.define_queue(self.tenant, self.source)
        source = {"store": {"name": "main", "queue": qualified(self.tenant, self.source)}}
        await self.site.add_shovel(self.source, source, destination)

    async def send(self) -> None:
        await self.publish(partial(self.publisher, self.site, self.tenant), self.source)

    async def rest(self) -> None:
        await self.until_empty(qualified(self.tenant, self.source))


class ToStore(FromTenant):
    """pika's transient messages move to a default queue of a second Store."""

    source = "sales"
    destinations = ("ledger",)

    async def install(self) -> None:
        self.publisher = AmqpClient
        await self.site.add_once("shovel", "Store", "office")
        await self.site.add_once("shovel", "StoreQueue", "ledger")
        await self.add_source({"store": {"name": "office", "exchange": "/::amq.topic", "address": "sales.north"}})

    async def consume(self) -> None:
        await self.receive(partial(GrpcClient, self.site, store="office"), "ledger", "ledger")


class ToFullQueue(FromTenant):
    """The destination stays full for longer than the source's `ackTimeout` and `deliveryLimit` allow a consumer."""

    source = "parcels"
    destinations = ("dock",)
    ROOM = 8

    async def install(self) -> None:
        await self.site.add_once("shovel", "Store", "office")
        self.site.add_to_store("StoreQueue", "dock", "office", maxLength=self.ROOM, overflow="RejectPublish")
        self.site.add_to_store("StoreQueue", "parcels", alwaysPersistent=True, ackTimeout="1s", deliveryLimit=1)
        source = {"store": {"name": "main", "queue": "parcels"}}
        await self.site.add_shovel("parcels", source, {"store": {"name": "office", "address": "dock"}})

    async def send(self) -> None:
        await self.publish(partial(self.publisher, self.site), "parcels", count=self.ROOM + 4)

    async def rest(self) -> None:
        async def is_full() -> None:
            assert depth(await self.queue("dock", "office")) >= self.ROOM, "the Shovel does not fill its destination"

        await until(is_full)

    async def finish(self) -> None:
        await asyncio.sleep(2.5)  # The length of the outage. Nothing depends on it having been long enough.
        async with running(self.receive(partial(GrpcClient, self.site, store="office"), "dock", "dock")):
            await self.until_arrived()
            await self.until_empty("parcels")
            await self.until_empty("dock", "office")


class ToCleanSession(Feature):
    """Commands from a second Store reach a device with a clean session, which has them only while it is connected."""

    destinations = ("pump",)

    async def install(self) -> None:
        await self.site.add_once("shovel", "Store", "office")
        self.site.add_to_store("StoreQueue", "commands", "office", bindings=["commands.#"])
        source = {"store": {"name": "office", "queue": "commands"}}
        await self.site.add_shovel("commands", source, {"store": {"name": "main", "address": "commands.pump"}})

    async def finish(self) -> None:
        async with MqttClient(self.site) as device:
            await device.subscribe("commands.pump")
            async with running(device.consume("commands.pump", partial(self.ledger.receive, "pump"))):
                await self.publish(partial(GrpcClient, self.site, store="office"), "commands.pump", count=5)
                await self.until_arrived()
                await self.until_empty("commands", "office")


class RoundTrip(FromTenant):
    """One Shovel sends messages to another service, and a second brings them back."""

    repeats = True

    async def add_shovels(self, destination: Manifest, source: Manifest) -> None:
        [queue] = self.destinations
        await self.add_source(destination)
        self.site.add_to_store("StoreQueue", queue)
        await self.site.add_shovel(queue, source, {"store": {"name": "main", "address": queue}})

    async def consume(self) -> None:
        [queue] = self.destinations
        await self.receive(partial(self.consumer, self.site), queue, queue)


class ThroughConduit(RoundTrip):
    """The messages pass a durable subscription in Redis."""

    source = "to-conduit"
    destinations = ("from-conduit",)
    kept_properties = ()

    async def install(self) -> None:
        await self.site.add_once("telemetry", "Spill", "samples")
        await self.site.add_once("telemetry", "ConduitNode", "gateway")
        ingest = await self.site.example("telemetry", "Shovel", "ingest")
        await self.add_shovels({"conduit": {"name": "gateway", "uri": "/plant/oven"}}, ingest["spec"]["source"])


class ThroughRouter(RoundTrip):
    source = "to-router"
    destinations = ("from-router",)
    kept_properties = ("headers",)

    async def install(self) -> None:
        await self.site.add_once("router", "Router", "west-0")
        thread = {"router": {"name": "west-0", "thread": "relay"}}
        await self.add_shovels(thread, thread)


class ToOutfeed(FromTenant):
    """Articles reach an NNTP peer, or wait for it in Redis."""

    source = "articles"
    destinations = ("peer",)
    unordered = destinations

    async def install(self) -> None:
        self._peer = RecordingPeer()
        self._recorded = 0
        await self.site.add_once("outfeed", "Spill", "main")
        await self.site.add_once("outfeed", "Outfeed", "hub")
        feed = await self.site.example("outfeed", "Peerfeed", "west")
        self.site.add(feed, target=None, hosts=["127.0.0.1"], port=self._peer.port)
        await self.add_source({"outfeed": {"name": "hub"}})

    async def send(self) -> None:
        await self.publish(partial(self.publisher, self.site, self.tenant), self.source, wrap=_article)

    async def consume(self) -> None:
        await self._peer.start()
        try:
            while True:
                for wire in list(self._peer.articles.values())[self._recorded :]:
                    self._recorded += 1
                    body = wire.partition(b"\r\n\r\n")[2].removesuffix(b"\r\n.\r\n")
                    self.ledger.receive("peer", Arrival(body))
                await asyncio.sleep(0.1)
        finally:
            await self._peer.stop()


def _article(body: bytes) -> bytes:
    return compose_article(str(number_of(body)), body + b"\r\n").content
