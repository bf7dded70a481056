"""Erases the messages of queues that clients have deleted, when their disk space is needed."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from forebay.lifecycle.manager import LifecycleManager
from forebay.runtime.clock import Clock
from forebay.runtime.errors import ServiceError
from forebay.runtime.tasks import finished
from forebay.store.broker.declared_queues import is_undo_copy
from forebay.store.storage import StoredQueue

ROUND_SECONDS = 2.0
"""Longer than a round of the garbage collection, which gets the first chance to free the space."""


class UndoCopies:
    """`inspect` reads detached data, and `shortage` returns the bytes that must be freed."""

    def __init__(
        self,
        lifecycle: LifecycleManager,
        inspect: Callable[[str], Awaitable[StoredQueue]],
        shortage: Callable[[], int],
        clock: Clock,
    ) -> None:
        self._lifecycle = lifecycle
        self._inspect = inspect
        self._shortage = shortage
        self._clock = clock

    async def run(self) -> None:
        """Erase copies whenever a shortage has not shrunk for a round, until cancelled."""
        while True:
            before = self._shortage()
            await self._clock.sleep(ROUND_SECONDS)
            if 0 < before <= self._shortage():
                await finished(self._erase(self._shortage()))

    async def _erase(self, needed: int) -> None:
        """Take the largest first: they have caused the shortage, and the fewest copies are lost."""
        sizes = {key: 0 for key, data in self._lifecycle.report.detached.items() if is_undo_copy(data.entry)}
        for data_id in sizes:
            with suppress(ServiceError):  # An unreadable one goes last.
                sizes[data_id] = (await self._inspect(data_id)).bytes
        chosen = []
        for data_id in sorted(sizes, key=sizes.__getitem__, reverse=True):
            if needed > 0:
                chosen.append(data_id)
                needed -= sizes[data_id]
        if chosen:
            await self._lifecycle.purge_for_space(chosen, is_undo_copy)
