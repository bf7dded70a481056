"""An in-memory table that replaces Redis in unit tests; the real one is tested in tests/integration/spill."""

import math
from types import SimpleNamespace

from forebay.spill import SpillUnavailableError
from forebay.spill.redis_table import PackingCounts


class MemoryRedisTable:
    """A fake `forebay.spill.RedisTable`."""

    owner, missing = "owner", 0
    packing = PackingCounts()
    needs_sync = False

    def __init__(self):
        self.rows = {}
        self.is_failing = False
        self.lease_holder = SimpleNamespace(expired=False)

    async def load(self):
        pass

    async def verify(self):
        pass

    async def release(self):
        pass

    async def allow_packing(self, folded):
        pass

    async def delete(self, keys):
        await self.change((), keys)
        return set()

    async def keys(self, first, last, count):
        rows = sorted(self.rows.values(), key=lambda row: row.at)
        return [row.key for row in rows if first <= row.at <= (math.inf if last is None else last)][:count]

    async def values(self, keys):
        return [self.rows[key].value if key in self.rows else None for key in keys]

    async def change(self, put, struck, *, force=False):
        if self.is_failing:
            raise SpillUnavailableError("the connection was lost")
        self.rows.update({row.key: row for row in put})
        for key in struck:
            self.rows.pop(key, None)
