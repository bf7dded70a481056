"""Decides which backlogs may grow into the last part of a shared Redis server's memory (the reserve).

- Outside the reserve, every backlog may grow, so that a Spill is as useful shared as alone.
- A backlog with a quarter of the memory is large, and stops at the reserve.
- The limit falls as the reserve fills. Otherwise, a second backlog that is stuck would use it up.
- A backlog is judged together with those of its service, each counted up to its own size. Many stuck backlogs therefore
  stop like a single one, and a short one beside them goes on.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from forebay.spill.redis.session import evicts_expiring_keys
from forebay.util.sizes import MEBIBYTE

RESERVE_SHARE = 1 / 8
MAX_RESERVE = 32 * MEBIBYTE
LARGE_SHARE = 1 / 4
MAX_TIMES_FREE = 16
"""Within the reserve, a backlog stops at this multiple of the free memory."""


class ServerMemory(NamedTuple):
    """The memory of one Redis server, in bytes."""

    limit: int
    """0 if there is none."""
    free: int

    @classmethod
    def parse(cls, info: Mapping[str, str]) -> "ServerMemory":
        """Read the sections `memory` and `keyspace` of INFO."""
        limit = int(info.get("maxmemory", 0))
        if not limit or _is_cache(info):
            return cls(0, 0)
        # Redis does not count the buffers of replicas and of the append-only file against its limit.
        used = int(info.get("used_memory", 0)) - int(info.get("mem_not_counted_for_evict", 0))
        return cls(limit, limit - used)

    @property
    def reserve(self) -> int:
        """Size of the part that only small backlogs may use."""
        return min(int(self.limit * RESERVE_SHARE), MAX_RESERVE)

    def allows(self, added: int, size: int, sizes: Iterable[int]) -> bool:
        """Return whether a backlog of `size` may grow by `added`. `sizes` are those of all its service's backlogs."""
        left = self.free - added
        if not self.limit or left >= self.reserve:
            return True
        weight = sum([each if each < size else size for each in sizes])  # faster than min()
        return weight <= min(self.limit * LARGE_SHARE, MAX_TIMES_FREE * max(0, left))


def _is_cache(info: Mapping[str, str]) -> bool:
    """Return whether the server is always nearly full, because it evicts most of its keys only when it needs room."""
    if not evicts_expiring_keys(info.get("maxmemory_policy", "")):
        return False
    keys = expiring = 0
    for name, value in info.items():
        if name.removeprefix("db").isdecimal():
            counts = dict(pair.split("=") for pair in value.split(","))
            keys += int(counts["keys"])
            expiring += int(counts["expires"])
    return expiring > keys / 2
