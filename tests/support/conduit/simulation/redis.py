"""A fake of a node's Redis, whose data outlasts the node. It runs no Lua, and its leases never expire."""

import asyncio
from functools import partial

from forebay.conduit.durable.formats import STATE_KEY, decode_delivery
from forebay.spill import SpillUnavailableError
from support.conduit.simulation.model import FaultKind
from support.spill.memory_redis_table import MemoryRedisTable
from support.spill.memory_spool import MemoryRedis, MemorySpill

LATENCY = 0.002
SLOW_LATENCY = 0.5
FLAKINESS = 0.15
SYNC_SECONDS = 0.1
SLOW_SYNC_SECONDS = 2.5


class FakeRedis(MemoryRedis):
    def __init__(self, world, node):
        super().__init__(world.loop)
        self.lazy = True  # Copying the data at each write would be slow, and its spools lose nothing.
        self.redis_tables = {}
        self.world = world
        self.node = node
        self.syncs_writes = node.syncs_writes
        self.restarts = 0
        self._faults = world.faults[node]

    def lose_power(self):
        self.restarts += 1
        for table in self.redis_tables.values():
            table.rows = dict(table.rows_on_disk)

    @property
    def is_slow(self):
        return FaultKind.SLOW_REDIS in self._faults

    async def pause(self, seconds):
        """Wait for up to `seconds`. The times vary, so that two subscriptions overtake each other."""
        await asyncio.sleep(seconds * self.world.loop.random.uniform(0.3, 1))

    async def transmit(self):
        """Wait for a command or a reply. Raises `SpillUnavailableError` during an outage."""
        await self.pause(SLOW_LATENCY if self.is_slow else LATENCY)
        if self.unavailable or (FaultKind.FLAKY_REDIS in self._faults and self.world.loop.random.random() < FLAKINESS):
            raise SpillUnavailableError("the connection was lost")


class FakeSpill(MemorySpill):
    """The Redis client of one process."""

    failing_over = False

    def redis_table(self, owner):
        return self.redis.redis_tables.setdefault(owner, SubscriptionTable(self.redis))

    async def owners(self):
        return [*await super().owners(), *self.redis.redis_tables]

    async def predecessors(self):
        return []

    async def peek(self, _owner):
        return []

    async def close(self):
        pass


class SubscriptionTable(MemoryRedisTable):
    """Reports the samples that reach its disk to the ledger. A write can take effect although its reply is lost."""

    def __init__(self, redis):
        super().__init__()
        self.needs_sync = not redis.syncs_writes
        self.rows_on_disk = {}
        self._redis = redis
        self._connection = 0
        """The Redis process from which the table was loaded."""

    async def load(self):
        await self._redis.transmit()
        self._connection = self._redis.restarts

    async def purge(self):
        await self._redis.transmit()
        self._redis.redis_tables = {
            owner: table for owner, table in self._redis.redis_tables.items() if table is not self
        }

    async def change(self, put, struck, *, force=False):
        await self._transmit(self._connection)
        self.apply(put, struck)
        if not self.needs_sync:
            self.write_to_disk(self.rows)
        await self._transmit(self._connection)

    def apply(self, put, struck):
        self.rows.update({row.key: row for row in put})
        for key in struck:
            self.rows.pop(key, None)

    def sync_point(self):
        return partial(self._sync, self._connection, dict(self.rows))

    async def _sync(self, connection, rows):
        await self._redis.pause(SLOW_SYNC_SECONDS if self._redis.is_slow else SYNC_SECONDS)
        await self._transmit(connection)
        self.write_to_disk(rows)
        await self._transmit(connection)

    async def _transmit(self, connection):
        await self._redis.transmit()
        if connection != self._redis.restarts:
            raise SpillUnavailableError("the connection was lost")

    def write_to_disk(self, rows):
        for key, row in rows.items():
            if key != STATE_KEY and key not in self.rows_on_disk:
                self._redis.world.ledger.record_stored(self, decode_delivery(row.value).samples, self._redis.node)
        self.rows_on_disk.update(rows)
