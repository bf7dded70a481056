"""Stops a service's large backlogs from growing when a Redis shared with other services is nearly full.

- If no other service uses the Redis, nothing is refused here, and writes do not wait for a memory measurement.
- Services discover each other by registering in one Redis hash, because the documented ACL does not allow searching for
  keys. A registration outlasts a restart of its service, which needs free memory most when it comes back.
- A refused write raises a `SpillFullError`, so the service handles it like a full Redis. Other backlogs are not
  affected.
- A refusal lasts until a periodic check finds room and notifies the listeners. An Outfeed waits for that notification,
  so a smaller write that succeeds meanwhile does not end the refusal.
- If Redis is already completely full, the write is not refused here. Redis then refuses it, and its error gives the
  real cause.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from typing import NamedTuple, NoReturn

from forebay.api.spill_usage import REMEDY
from forebay.common.sizes import MEBIBYTE
from forebay.spill.errors import SpillError, SpillReserveError
from forebay.spill.keys import USERS_KEY, OwnerKeys, hash_slot
from forebay.spill.redis import scripts
from forebay.spill.redis.health import PROBE_INTERVAL, Change, StateEvent
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.slot_router import SlotRouter, check_replies
from forebay.spill.redis.topology import Topology
from forebay.spill.sharing.memory_gauge import MAX_AGE, MemoryGauge

PRESENCE_MS = 600_000
"""Milliseconds for which a stopped service still counts as one of the services that share Redis."""


class _Refusal(NamedTuple):
    nbytes: int
    reason: str


class FairShare:
    """Limits one service's large backlogs, so that other services of the same Redis have memory left."""

    def __init__(
        self,
        topology: Topology,
        router: SlotRouter,
        measure: Callable[[], Mapping[OwnerKeys, int]],
        notify: Callable[[StateEvent], None],
    ) -> None:
        """Create the object that limits this service's large backlogs in a shared Redis.

        `measure` returns the memory that each backlog of the service takes.
        """
        self.is_shared = False
        """Whether any other Forebay service stores its backlogs in the same Redis."""
        self._topology = topology
        self._router = router
        self._measure = measure
        self._notify = notify
        self._gauges: dict[RedisServer, MemoryGauge] = {}
        self._sizes: dict[OwnerKeys, int] = {}
        self._measured_at = float("-inf")
        self._refusals: dict[OwnerKeys, _Refusal] = {}

    @property
    def first_refusal(self) -> str:
        """The reason that a backlog of this service is being denied more memory in the shared Redis.

        It is "" if no backlog is. If several are, it is the reason for the first one.
        """
        return next((refusal.reason for refusal in self._refusals.values()), "")

    def refusal(self, keys: OwnerKeys) -> str:
        """Return why writes to a backlog are being refused to leave memory for other services, or ""."""
        return self._refusals[keys].reason if keys in self._refusals else ""

    @asynccontextmanager
    async def admit(self, keys: OwnerKeys, size: Callable[[], int], nbytes: int) -> AsyncIterator[None]:
        """Return a context manager that checks whether a backlog may grow by `nbytes`. Do the write inside it.

        `size` returns the backlog's current size in bytes. Raises `SpillReserveError` if Redis is shared with other
        services and its remaining memory is kept for smaller backlogs. It can also raise another `SpillError`.
        """
        if not (self.is_shared and nbytes):
            yield
            return
        gauge = await self._gauge(keys, nbytes)
        sizes = self._current_sizes()
        sizes[keys] = size()
        if gauge.reading.free > 0 and not self._allows(gauge, keys, nbytes):
            raise self._refuse(gauge, keys, nbytes)
        sizes[keys] += nbytes
        with gauge.writing(nbytes):
            yield

    async def run(self, user: str) -> NoReturn:
        """Keep this service registered in Redis under the name `user`, until cancelled.

        Each round also checks whether other services share the Redis. If a backlog was denied memory, it is allowed to
        grow again once there is room.
        """
        while True:
            with suppress(SpillError):
                command = scripts.PRESENCE.call([USERS_KEY], [user, PRESENCE_MS])
                (others,) = check_replies(await self._router.run(hash_slot(USERS_KEY), [command]))
                self.is_shared = others > 0
            for keys, refusal in list(self._refusals.items()):
                with suppress(SpillError):
                    await self._review(keys, refusal.nbytes)
            await asyncio.sleep(PROBE_INTERVAL)

    async def _review(self, keys: OwnerKeys, nbytes: int) -> None:
        gauge = await self._gauge(keys, 0)
        if not self.is_shared or self._allows(gauge, keys, nbytes):
            self._refusals.pop(keys, None)
            self._notify(StateEvent(Change.AVAILABLE, "", "a large backlog may grow again"))

    async def _gauge(self, keys: OwnerKeys, nbytes: int) -> MemoryGauge:
        server = self._topology.server(keys.slot)
        if server not in self._gauges:
            self._gauges[server] = MemoryGauge(server)
        await self._gauges[server].refresh(nbytes)
        return self._gauges[server]

    def _current_sizes(self) -> dict[OwnerKeys, int]:
        now = asyncio.get_running_loop().time()
        if now - self._measured_at >= MAX_AGE:
            self._sizes, self._measured_at = dict(self._measure()), now
        return self._sizes

    def _allows(self, gauge: MemoryGauge, keys: OwnerKeys, nbytes: int) -> bool:
        sizes, server_of = self._current_sizes(), self._topology.server
        server = server_of(keys.slot)
        neighbors: Iterable[int] = sizes.values()
        if len(self._topology.servers()) > 1:
            neighbors = (size for other, size in sizes.items() if server_of(other.slot) is server)
        return gauge.memory.allows(nbytes, sizes.get(keys, 0), neighbors)

    def _refuse(self, gauge: MemoryGauge, keys: OwnerKeys, nbytes: int) -> SpillReserveError:
        server = str(self._topology.server(keys.slot))
        reason = (
            f"{server}: Redis is nearly full, and keeps its last {gauge.reading.reserve / MEBIBYTE:.0f} MiB for small "
            f"backlogs because services share it: {REMEDY}"
        )
        if not self._refusals:
            self._notify(StateEvent(Change.FULL, server, reason))
        self._refusals[keys] = _Refusal(nbytes, reason)
        return SpillReserveError(reason)
