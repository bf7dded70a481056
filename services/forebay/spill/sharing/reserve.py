"""Decides which backlogs may use the reserve, which is the last free memory of a shared Redis server.

- As long as the free memory exceeds the reserve, every backlog may grow. Sharing a Redis then imposes no limit.
- A backlog that takes more than a quarter of the server's memory may not use the reserve.
- That size limit gets lower as the reserve is used up. Otherwise, a smaller backlog whose receiver is stuck would take
  the whole reserve.
- The size that is compared with the limit includes the service's other backlogs, each counted only up to the size of
  the backlog in question. Many stuck backlogs are therefore stopped as if they were one, while a short backlog of the
  same service can still grow.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from forebay.common.sizes import MEBIBYTE
from forebay.spill.redis.session import evicts_expiring_keys

RESERVE_SHARE = 1 / 8
MAX_RESERVE = 32 * MEBIBYTE
LARGE_SHARE = 1 / 4
MAX_TIMES_FREE = 16
"""Maximum size of a growing backlog in a nearly full shared Redis, as a multiple of the free memory.

The service's other backlogs are added to the backlog's size for this check, but each counts at most as much as the
backlog that wants to grow.
"""


class ServerMemory(NamedTuple):
    """The memory of one Redis server, in bytes."""

    limit: int
    """The server's `maxmemory`, or 0 if it has no limit or is mainly used as a cache."""
    free: int

    @classmethod
    def parse(cls, info: Mapping[str, str]) -> ServerMemory:
        """Read the sections `memory` and `keyspace` of INFO."""
        limit = int(info.get("maxmemory", 0))
        if not limit or _is_cache(info):
            return cls(0, 0)
        # Redis does not count the buffers of replicas and of the append-only file against its limit.
        used = int(info.get("used_memory", 0)) - int(info.get("mem_not_counted_for_evict", 0))
        return cls(limit, limit - used)

    @property
    def reserve(self) -> int:
        """Bytes of the Redis server's memory that are reserved for small backlogs.

        Large backlogs may not grow once free memory falls below this amount.
        """
        return min(int(self.limit * RESERVE_SHARE), MAX_RESERVE)

    def allows(self, added: int, size: int, sizes: Iterable[int]) -> bool:
        """Return whether the Redis server has room for a backlog of `size` bytes to grow by `added` bytes.

        `sizes` lists the sizes of all backlogs of the same service. When memory is low, only small backlogs may grow.
        """
        left = self.free - added
        if not self.limit or left >= self.reserve:
            return True
        weight = sum([other if other < size else size for other in sizes])  # faster than min()
        return weight <= min(self.limit * LARGE_SHARE, MAX_TIMES_FREE * max(0, left))


def _is_cache(info: Mapping[str, str]) -> bool:
    """Return whether the Redis server is mainly used as a cache, judging by its INFO fields.

    That is so if most of its keys have an expiry time and may be evicted. Such a server always looks nearly full, but
    can make room when needed.
    """
    if not evicts_expiring_keys(info.get("maxmemory_policy", "")):
        return False
    keys = expiring = 0
    for name, value in info.items():
        if name.removeprefix("db").isdecimal():
            counts = dict(pair.split("=") for pair in value.split(","))
            keys += int(counts["keys"])
            expiring += int(counts["expires"])
    return expiring > keys / 2
