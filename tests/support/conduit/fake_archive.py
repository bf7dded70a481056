"""A real durable subscription, with fakes of Redis and the node's core."""

import asyncio
from contextlib import asynccontextmanager
from unittest.mock import Mock

from forebay.conduit.durable.block_cache import BlockCache
from forebay.conduit.durable.formats import STATE_KEY, Overflow, SubscriptionId, SubscriptionState
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.protocols.conduit.subscribers import Delivery
from forebay.runtime.host import cancel_and_wait
from forebay.spill import SpillFullError, SpillUnavailableError
from forebay.spill.errors import SpillDiskError
from forebay.spill.pump import RETRY_DELAY
from support.spill.memory_redis_table import MemoryRedisTable

SIZE = 1000
STEP = RETRY_DELAY / 1000
"""Time for a write, but not for a retry."""


class FakeFullRedisTable(MemoryRedisTable):
    """Refuses more than `room` batches, except in an exchange. After an exchange has met `fault`, it has room."""

    def __init__(self, room):
        super().__init__()
        self.room = room
        self.error = SpillFullError
        self.fault = None
        self.attempts = 0

    @property
    def batches(self):
        return len(self.rows.keys() - {STATE_KEY})

    async def verify(self):
        pass

    release = purge = verify

    async def change(self, put, struck, *, force=False):
        await asyncio.sleep(0)
        added = sum(row.key != STATE_KEY for row in put)
        self.attempts += bool(added)
        if added and self.batches + added > self.room:
            raise self.error("refused")
        await super().change(put, struck)

    async def exchange(self, struck, put):
        await asyncio.sleep(0)
        if fault := self.fault:
            self.room = 100
        if fault == "refused":
            raise SpillDiskError(fault)
        if fault == "conflict":
            return False
        if fault != "lost request":
            await super().change(put, struck)
        if fault:
            raise SpillUnavailableError(fault)
        return True


class Archive:
    """A subscription, and a publisher that numbers its samples and keeps those that are refused."""

    def __init__(self, table, state):
        self.table = table
        self.spill = Mock(redis_table=lambda _: table, available=True, failing_over=False, problem="")
        self.core = Mock()
        self.losses = Mock()
        self.published = 0
        identity = SubscriptionId("archive", "1", "/press")
        clock = asyncio.get_running_loop()
        runtime = Mock(core=self.core)
        self.subscription = DurableSubscription(
            identity, state, self.spill, "node", runtime, self.losses, clock, BlockCache()
        )
        self.log = self.subscription.log
        self.running = asyncio.create_task(self.subscription.run())

    def offer(self, size=SIZE):
        """Each sample has another resource, so that it is stored as a batch of its own."""
        sample = self.published.to_bytes(size)
        capacity = self.subscription.capacity([sample])
        taken = self.subscription(Delivery(b"peer", self.published, "/press", [sample]))
        assert taken == capacity
        self.published += taken
        return taken

    async def publish(self, count):
        end = self.published + count
        while self.published < end:
            self.offer()
            await asyncio.sleep(STEP)

    async def stored(self):
        """Return the numbers of the samples in Redis, once the retries have had time."""
        await asyncio.sleep(3 * RETRY_DELAY)
        deliveries = await self.log.read(self.log.state.acknowledged, 100)
        numbers = [int.from_bytes(sample) for delivery in deliveries for sample in delivery.samples]
        assert self.log.samples == len(numbers) == self.table.batches
        return numbers

    @property
    def dropped(self):
        return self.log.state.dropped

    @property
    def reported(self):
        return sum(call.args[0] for call in self.losses.record.call_args_list)

    @property
    def withheld(self):
        """Whether any sample is taken, but not acknowledged to its publisher."""
        released = [call.args[0] for call in self.core.release.call_args_list]
        return any(call.args[0] not in released for call in self.core.reception.holds.take.call_args_list)

    async def stop(self):
        self.subscription.closed = True
        await cancel_and_wait(self.running)
        await self.subscription.close()


@asynccontextmanager
async def running(table, overflow=Overflow.DROP_OLDEST, **limits):
    """Without `overflow`, the subscription is that of an earlier run."""
    archive = Archive(table, SubscriptionState(overflow=overflow, **limits) if overflow is not None else None)
    await archive.subscription.ready()
    await asyncio.sleep(STEP)
    try:
        yield archive
    finally:
        await cancel_and_wait(archive.running)
