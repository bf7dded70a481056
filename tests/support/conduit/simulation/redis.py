"""A fake of a node's Redis, whose data outlasts the node. It runs no Lua, and its leases never expire."""

import asyncio

from forebay.conduit.durable.formats import STATE_KEY, decode_delivery
from forebay.spill import SpillUnavailableError
from support.conduit.simulation.plan import FaultKind
from support.spill.memory_spool import MemoryRedis, MemorySpill
from support.spill.memory_timetable import MemoryTimetable

LATENCY = 0.002
SLOW_LATENCY = 0.5


class FakeRedis(MemoryRedis):
    def __init__(self, world, node):
        super().__init__(world.loop)
        self.lazy = True  # Copying the data at each write would be slow, and this Redis never restarts.
        self.timetables = {}
        self.world = world
        self._faults = world.faults[node]

    async def transmit(self):
        """Wait for a command or a reply. Raises `SpillUnavailableError` during an outage."""
        await asyncio.sleep(SLOW_LATENCY if FaultKind.SLOW_REDIS in self._faults else LATENCY)
        if self.unavailable:
            raise SpillUnavailableError("the connection was lost")


class FakeSpill(MemorySpill):
    """The Redis client of one process."""

    failing_over = False

    def timetable(self, owner):
        return self.redis.timetables.setdefault(owner, SubscriptionTable(self.redis))

    async def owners(self):
        return [*await super().owners(), *self.redis.timetables]

    async def predecessors(self):
        return []

    async def peek(self, _owner):
        return []

    async def close(self):
        pass


class SubscriptionTable(MemoryTimetable):
    """Reports the samples that it stores to the ledger. A write can take effect although its reply is lost."""

    def __init__(self, redis):
        super().__init__()
        self._redis = redis

    async def load(self):
        await self._redis.transmit()

    async def change(self, put, struck, *, force=False):
        await self._redis.transmit()
        for row in put:
            if row.key != STATE_KEY and row.key not in self.rows:
                self._redis.world.ledger.record_stored(self, decode_delivery(row.value).samples)
        await super().change(put, struck)
        await self._redis.transmit()
