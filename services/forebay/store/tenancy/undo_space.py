"""Erases the messages of queues that clients have deleted, when their disk space is needed."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from operator import attrgetter
from typing import NamedTuple

from prometheus_client.metrics_core import GaugeMetricFamily, Metric

from forebay.lifecycle.manager import LifecycleManager
from forebay.runtime.clock import Clock
from forebay.runtime.errors import ServiceError
from forebay.runtime.tasks import finished
from forebay.store.broker.undo_copies import UndoCopies
from forebay.store.storage import StoredQueue
from forebay.util.qualified_names import split

MEASURE_SECONDS = 2.0
RETRY_SECONDS = 2.0


class _Candidate(NamedTuple):
    size_bytes: int
    id: str
    host: str


class UndoSpace:
    """The space of all undo copies: those in `copies`, and those with a catalog entry, which `inspect` reads."""

    def __init__(
        self,
        copies: UndoCopies,
        lifecycle: LifecycleManager,
        inspect: Callable[[str], Awaitable[StoredQueue]],
        clock: Clock,
    ) -> None:
        self._copies = copies
        self._lifecycle = lifecycle
        self._inspect = inspect
        self._clock = clock
        self._sizes: dict[str, int] = {}
        """Of the copies with an entry, as of the last round."""

    @property
    def size_bytes(self) -> int:
        """The size of all copies."""
        detached = self._lifecycle.report.detached
        return self._copies.size_bytes + sum(size for key, size in self._sizes.items() if key in detached)

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics."""
        entries = [data for data in self._lifecycle.report.detached.values() if data.entry.is_undo_copy]
        count = len(self._copies.by_id) + len(entries)
        messages = self._copies.messages + sum(data.messages for data in entries)
        yield GaugeMetricFamily("forebay_store_undo_copies", "Deleted queues that can be restored.", value=count)
        yield GaugeMetricFamily("forebay_store_undo_copy_messages", "Messages of the undo copies.", value=messages)

    async def run(self) -> None:
        """Measure the copies with an entry, until cancelled."""
        while True:
            await finished(self._measure())
            await self._clock.sleep(MEASURE_SECONDS)

    async def _measure(self) -> None:
        sizes = {key: 0 for key, data in self._lifecycle.report.detached.items() if data.entry.is_undo_copy}
        for data_id in sizes:
            with suppress(ServiceError):  # An unreadable one goes last.
                sizes[data_id] = (
                    self._sizes[data_id] if data_id in self._sizes else (await self._inspect(data_id)).bytes
                )
        self._sizes = sizes

    def choose(self, needed: int, protected: Callable[[str], int]) -> dict[str, int]:
        """Return the sizes of the copies to erase, by ID. `protected` returns the bytes that a virtual host keeps.

        The largest go first: they have caused the shortage, and the fewest copies are lost.
        """
        detached = self._lifecycle.report.detached
        found = [
            *(
                _Candidate(size, key, split(detached[key].entry.name)[0])
                for key, size in self._sizes.items()
                if key in detached
            ),
            *(_Candidate(copy.size_bytes, copy.id, copy.host) for copy in self._copies.by_id.values()),
        ]
        totals = Counter[str]()
        for each in found:
            totals[each.host] += each.size_bytes
        chosen = {}
        for each in sorted(found, key=attrgetter("size_bytes"), reverse=True):
            if needed > 0 and totals[each.host] >= protected(each.host):
                totals[each.host] -= each.size_bytes
                chosen[each.id] = each.size_bytes
                needed -= each.size_bytes
        return chosen

    async def erase(self, data_ids: Sequence[str]) -> None:
        """Erase copies. After a failure it returns late, which spaces the attempts."""
        await finished(self._erase(data_ids))
        if any(each in self._copies.by_id or each in self._sizes for each in data_ids):
            await self._clock.sleep(RETRY_SECONDS)

    async def _erase(self, data_ids: Sequence[str]) -> None:
        for data_id in data_ids:
            await self._copies.erase(data_id, "disk-pressure")
        await self._lifecycle.purge_for_space(data_ids)
        await self._measure()
