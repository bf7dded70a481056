"""Erases the messages of queues that clients have deleted, when their disk space is needed."""

from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress

from forebay.lifecycle.manager import LifecycleManager
from forebay.runtime.clock import Clock
from forebay.runtime.errors import ServiceError
from forebay.runtime.tasks import finished
from forebay.store.broker.declared_queues import is_undo_copy
from forebay.store.storage import StoredQueue
from forebay.util.qualified_names import split

ROUND_SECONDS = 2.0
"""Longer than a round of the garbage collection, which gets the first chance to free the space."""


class UndoCopies:
    """`inspect` reads detached data."""

    def __init__(
        self, lifecycle: LifecycleManager, inspect: Callable[[str], Awaitable[StoredQueue]], clock: Clock
    ) -> None:
        self.size_bytes = 0
        """Of all copies, as of the last round."""
        self._lifecycle = lifecycle
        self._inspect = inspect
        self._clock = clock
        self._sizes: dict[str, int] = {}

    async def run(self, shortage: Callable[[], int], protected: Callable[[], Callable[[str], int]]) -> None:
        """Erase copies whenever the bytes that must be freed have not decreased for a round, until cancelled."""
        while True:
            await finished(self._measure())
            before = shortage()
            await self._clock.sleep(ROUND_SECONDS)
            if 0 < before <= shortage():
                await finished(self._erase(shortage(), protected()))

    async def _measure(self) -> None:
        sizes = {key: 0 for key, data in self._lifecycle.report.detached.items() if is_undo_copy(data.entry)}
        for data_id in sizes:
            with suppress(ServiceError):  # An unreadable one goes last.
                sizes[data_id] = (
                    self._sizes[data_id] if data_id in self._sizes else (await self._inspect(data_id)).bytes
                )
        self._sizes = sizes
        self.size_bytes = sum(sizes.values())

    async def _erase(self, needed: int, protected: Callable[[str], int]) -> None:
        """Take the largest first: they have caused the shortage, and the fewest copies are lost."""
        await self._measure()
        detached = self._lifecycle.report.detached
        hosts = {data_id: split(detached[data_id].entry.name)[0] for data_id in self._sizes if data_id in detached}
        totals = Counter[str]()
        for data_id, host in hosts.items():
            totals[host] += self._sizes[data_id]
        chosen = []
        for data_id in sorted(hosts, key=self._sizes.__getitem__, reverse=True):
            if needed > 0 and totals[host := hosts[data_id]] >= protected(host):
                totals[host] -= self._sizes[data_id]
                chosen.append(data_id)
                needed -= self._sizes[data_id]
        if chosen:
            await self._lifecycle.purge_for_space(chosen, is_undo_copy)
