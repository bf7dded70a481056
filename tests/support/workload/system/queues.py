"""The features within one Store: tenants, sessions, limits, retries and shared subscriptions."""

import asyncio
from functools import partial

from forebay.client import Delivery
from support.workload.system.clients import AmqpClient, GrpcClient, MqttClient, grpc_arrival, log_in, qualified
from support.workload.system.feature import Feature, depth, running
from support.workload.system.installation import until
from support.workload.system.ledger import Arrival, number_of


class ShopOrders(Feature):
    """An imported quorum queue, between clients of any protocols."""

    host = "shop"

    async def install(self) -> None:
        self.destinations = [qualified(self.host, "orders")]
        self.site.define_queue(self.host, "orders")

    async def send(self) -> None:
        await self.publish(partial(self.publisher, self.site, self.host), "orders")

    async def check_backlog(self) -> None:
        [name] = self.destinations
        owed = len(self.ledger.missing(name))
        shown = depth(await self.queue(name))
        assert shown >= owed, f"the status of {name} shows {shown} of {owed} messages"
        assert shown == owed or self.traffic.may_disconnect, f"the status of {name} shows {shown} for {owed} messages"

    async def consume(self) -> None:
        await self.receive(partial(self.consumer, self.site, self.host), "orders", *self.destinations)


class LabOrders(ShopOrders):
    """The same names in the other tenant."""

    host = "lab"


class Session(Feature):
    """A device with a persistent MQTT session."""

    destinations = ("session",)
    _subscribed = False

    async def prepare(self) -> None:
        if not self._subscribed:
            async with self._device() as device:
                await device.subscribe("settings")
            self._subscribed = True

    async def send(self) -> None:
        options = {"persistent": True} if self.publisher is AmqpClient else {}
        await self.publish(partial(self.publisher, self.site, self.tenant, **options), "settings")

    async def consume(self) -> None:
        await self.receive(self._device, "settings", "session")

    def _device(self) -> MqttClient:
        return MqttClient(self.site, self.tenant, session="device")


class LengthLimit(Feature):
    """An imported policy that drops or refuses the excess of each burst."""

    destinations = ("limited",)

    async def install(self) -> None:
        self.site.define_queue(self.tenant, "limited")
        overflow = self.random.choice(["drop-head", "reject-publish"])
        self.site.define_policy(self.tenant, "limited", {"max-length": 7, "overflow": overflow})

    async def prepare(self) -> None:
        # Not beside the action, because a restart resets the counter.
        name = qualified(self.tenant, "limited")

        async def is_unused() -> None:
            assert not (await self.queue(name)).consumers, f"{name} keeps a consumer that has disconnected"

        await until(is_unused)
        before = (await self.queue(name)).counters.dropped
        await self.publish(partial(self.consumer, self.site, self.tenant), "limited", may_be_refused=True)
        self.ledger.drop_oldest("limited", (await self.queue(name)).counters.dropped - before)

    async def consume(self) -> None:
        await self.receive(partial(self.consumer, self.site, self.tenant), "limited", "limited")


class Retries(Feature):
    """The example's worker fails some jobs until they are replayed. A second queue gets the same jobs."""

    destinations = ("invoices", "billing")
    unordered = ("invoices",)

    async def install(self) -> None:
        invoices = await self.site.example("worker", "StoreQueue", "invoices")
        self.site.add(invoices, bindings=["invoices"], redelivery={"delay": "100ms", "maxDelay": "1s"})
        self.site.add(await self.site.example("worker", "StoreQueue", "invoices-failed"))
        self.site.add_to_store("StoreQueue", "billing", bindings=["invoices"], alwaysPersistent=True)

    async def prepare(self) -> None:
        self._is_corrected = False

    async def send(self) -> None:
        await self.publish(partial(self.publisher, self.site), "invoices")

    async def consume(self) -> None:
        async with log_in(self.site, retry_timeout=3600) as store:
            handled = asyncio.Queue[Arrival]()
            async with store.worker("invoices", partial(self._handle, handled)), asyncio.TaskGroup() as tasks:
                tasks.create_task(self.receive(partial(self.consumer, self.site), "billing", "billing"))
                # Outside the handler, whose exceptions would only cause a retry.
                while True:
                    self.ledger.receive("invoices", await handled.get())

    async def finish(self) -> None:
        await self.until_empty("invoices")
        self._is_corrected = True
        await self.site.command("store", "replay", "invoices-failed", "--address", self.site.address())

    async def _handle(self, handled: asyncio.Queue[Arrival], job: Delivery) -> None:
        if number_of(job.body) % 4 or self._is_corrected:
            handled.put_nowait(grpc_arrival(job))
        else:
            job.requeue()


class SharedWorkers(Feature):
    """Two members of a shared subscription return to a backlog. The first is stuck, and must not stop the second."""

    destinations = ("workers",)
    unordered = destinations
    JOBS = 60
    _subscribed = False

    async def prepare(self) -> None:
        if not self._subscribed:
            for name in ("stuck", "healthy"):
                async with MqttClient(self.site, self.tenant, session=name) as worker:
                    await worker.subscribe("$share/workers/jobs")
            self._subscribed = True

    async def send(self) -> None:
        await self.publish(partial(GrpcClient, self.site, self.tenant), "jobs", count=self.JOBS)

    async def finish(self) -> None:
        owed = len(self.ledger.missing("workers"))
        held = []
        recovered = asyncio.Event()

        async def holds_a_job() -> None:
            assert held, "the first worker gets no job"

        async def others_are_done() -> None:
            assert len(held) < owed, f"the first worker has taken all {owed} jobs"
            assert len(self.ledger.missing("workers")) <= self.JOBS // 2, "the second worker makes no progress"

        async with running(self._work_when(recovered, held)):
            await until(holds_a_job)
            healthy = partial(MqttClient, self.site, self.tenant, session="healthy")
            async with running(self.receive(healthy, "jobs", "workers")):
                await until(others_are_done)
                recovered.set()
                await self.until_arrived()
                await self.until_empty(qualified(self.tenant, "amq.share.workers/jobs"))

    async def _work_when(self, recovered: asyncio.Event, held: list) -> None:
        """Stay connected, but only collect jobs until the event is set."""
        async with MqttClient(self.site, self.tenant, session="stuck", manual_ack=True) as worker:
            while True:
                held += await worker.poll()
                while held and recovered.is_set():
                    job = held.pop(0)
                    self.ledger.receive("workers", Arrival(job.payload))
                    await worker.acknowledge(job)
