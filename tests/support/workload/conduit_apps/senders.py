"""The publishing programs. Each enters in the ledger only what the product has told it."""

import asyncio
from contextlib import AsyncExitStack
from math import inf

from forebay.client import make_message
from forebay.client.conduit import SamplesLostError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.shovel.endpoints import BATCH_MESSAGES
from support.common.eventually import eventually
from support.shovel.server import ShovelProcess
from support.store.server import StoreServer
from support.workload.base import numbered
from support.workload.conduit_apps.ledger import Batch, Ledger
from support.workload.conduit_apps.plan import Flow
from support.workload.conduit_apps.site import Site


class Sender:
    def __init__(self, site: Site, flow: Flow, ledger: Ledger) -> None:
        self.site = site
        self.flow = flow
        self.ledger = ledger

    async def open(self, stack: AsyncExitStack) -> None:
        raise NotImplementedError

    async def deliver(self, numbers: range, samples: list[bytes]) -> Batch:
        raise NotImplementedError

    async def publish(self, numbers: range, samples: list[bytes]) -> Batch:
        raise NotImplementedError

    async def run(self) -> None:
        """Return once all samples are confirmed."""
        count, size, batch = self.flow.traffic
        send = getattr(self, self.flow.method)
        for first in range(0, count, batch):
            numbers = range(first, first + batch)
            self.ledger.batches.append(await send(numbers, [numbered(number, size) for number in numbers]))
            await asyncio.sleep(self.flow.seconds * batch / count)


class PythonSender(Sender):
    async def open(self, stack):
        client = await stack.enter_async_context(self.site.nodes[self.flow.node].client())
        attachment = await stack.enter_async_context(client.attach())
        self._publisher = await attachment.publisher(self.flow.uri)

    @property
    def unmatched(self) -> int:
        return self._publisher.unmatched

    async def deliver(self, numbers, samples):
        return Batch(numbers, await self._publisher.deliver(samples))

    async def publish(self, numbers, samples):
        unmatched, lost = self.unmatched, 0
        result = await self._publisher.publish(samples)
        assert result.accepted == len(samples), result
        try:
            await self._publisher.drained()
        except SamplesLostError as error:
            lost = error.samples
        # `again` does not say how often.
        return Batch(numbers, inf if result.again else 1, self.unmatched - unmatched, lost)


class DeviceSender(Sender):
    async def open(self, stack):
        self._node = await stack.enter_async_context(self.site.device(each.node for each in self.flow.readers))
        self._publisher = self._node.publisher(self.flow.uri)

    async def deliver(self, numbers, samples):
        return Batch(numbers, await self._publisher.deliver(samples))

    async def publish(self, numbers, samples):
        publisher = self._publisher
        unmatched, lost, raised = publisher.unmatched, publisher.lost_samples, 0
        assert await publisher.write(samples) == len(samples)
        try:
            await self._node.drained()
        except SamplesLostError as error:
            raised = error.samples
        assert raised == publisher.lost_samples - lost, "`drained` and `lost_samples` disagree"
        return Batch(numbers, 1, publisher.unmatched - unmatched, raised)


class StubSender(Sender):
    """Follows the proto's description of `DrainPublisher`."""

    async def open(self, stack):
        self.unmatched = 0
        self._connection = await stack.enter_async_context(AsyncExitStack())
        self._is_attached = False
        self._attempts = 0

    async def deliver(self, numbers, samples):
        self._attempts = 0
        while samples:
            taken, lost = await self._attempt(samples)
            if samples := samples[0 if lost else taken :]:
                await asyncio.sleep(0.1)
        return Batch(numbers, self._attempts)

    async def publish(self, numbers, samples):
        self._attempts, unmatched = 0, self.unmatched
        _, lost = await self._attempt(samples)
        return Batch(numbers, self._attempts, self.unmatched - unmatched, lost)

    async def _attempt(self, samples: list[bytes]) -> tuple[int, int]:
        """Return the numbers of taken and of lost samples."""

        async def once() -> tuple[int, int]:
            if not self._is_attached:
                await self._attach()
            self._is_attached = False  # unless the calls succeed
            outcome = await self._publish_and_drain(samples)
            self._is_attached = True
            return outcome

        return await self.site.retry(once)

    async def _attach(self) -> None:
        await self._connection.aclose()
        client = await self._connection.enter_async_context(self.site.stub(self.flow.node))
        self._stub = client.stub
        request = pb.DeclarePublisherRequest(client=client.client, uri=self.flow.uri)
        self._names = {"client": client.client, "publisher": (await self._stub.DeclarePublisher(request)).declaration}
        self._drained = pb.DrainPublisherResponse()

    async def _publish_and_drain(self, samples: list[bytes]) -> tuple[int, int]:
        self._attempts += 1
        call = self._stub.Publish(iter([pb.PublishRequest(samples=samples, **self._names)]))
        [result] = [result async for response in call for result in response.results]
        assert result.accepted == len(samples), result
        before, request = self._drained, pb.DrainPublisherRequest(position=result.position, **self._names)
        self._drained = await self._stub.DrainPublisher(request)
        self.unmatched += result.unmatched + self._drained.discarded - before.discarded
        return self._drained.taken, self._drained.lost - before.lost


class ShovelSender(Sender):
    """Fills a queue of a Store. The Shovel confirms a message by removing it from there."""

    QUEUE = "orders"

    async def open(self, stack):
        site, flow = self.site, self.flow
        store = StoreServer(site.directory("store"), storage={"freeLimit": "64MiB"})
        store.queue(self.QUEUE)
        await site.start(store)
        shovel = ShovelProcess(
            site.directory("shovel"),
            {store.name: store, flow.node: site.nodes[flow.node]},
            source={"store": {"name": store.name, "queue": self.QUEUE}},
            destination={"conduit": {"name": flow.node, "uri": flow.uri, "durable": False}},
        )
        await site.start(shovel)
        self._store = await stack.enter_async_context(store.client())
        self._publisher = await stack.enter_async_context(self._store.publisher())

    async def deliver(self, numbers, samples):
        await self._publisher.send([make_message(self.QUEUE, sample) for sample in samples])
        # The Shovel forms batches of its own, and does not say which it has repeated.
        return Batch(range(numbers.start, numbers.stop + BATCH_MESSAGES), inf)

    async def run(self):
        async def is_empty() -> bool:
            status = (await self._store.queue(self.QUEUE)).status
            return not (status.ready or status.unacked)

        await super().run()
        await eventually(is_empty, every=0.1)


SENDERS = {"python": PythonSender, "stub": StubSender, "device": DeviceSender, "shovel": ShovelSender}
