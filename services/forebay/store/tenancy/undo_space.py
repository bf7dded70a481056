"""Erases the messages of queues that clients have deleted, when their disk space is needed."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from operator import attrgetter
from typing import NamedTuple

from prometheus_client.metrics_core import GaugeMetricFamily, Metric

from forebay.common.clock import Clock
from forebay.common.errors import ServiceError
from forebay.common.qualified_names import split
from forebay.lifecycle.manager import LifecycleManager
from forebay.runtime.tasks import finished
from forebay.store.broker.undo_copies import UndoCopies
from forebay.store.storage import StoredQueue

MEASURE_SECONDS = 2.0
RETRY_SECONDS = 2.0


class _Candidate(NamedTuple):
    size_bytes: int
    id: str
    host: str


class UndoSpace:
    """Measures and frees the disk space of deleted queues, whose data is kept so that they can be restored.

    This applies to queues that clients have deleted. Each such queue is listed either in `copies` or in the catalog of
    `lifecycle`. The callback `inspect` returns the size of a queue that is listed in that catalog.
    """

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
        """The last measured size in bytes of the data kept from each queue that a client deleted, by data ID.

        Only data that the data catalog lists is included.
        """

    @property
    def size_bytes(self) -> int:
        """The size of the retained data of all queues that clients have deleted."""
        detached = self._lifecycle.report.detached
        return self._copies.size_bytes + sum(size for key, size in self._sizes.items() if key in detached)

    def collect(self) -> Iterator[Metric]:
        """Yield Prometheus metrics about the deleted queues that can still be restored."""
        entries = [data for data in self._lifecycle.report.detached.values() if data.entry.is_undo_copy]
        count = len(self._copies.by_id) + len(entries)
        messages = self._copies.messages + sum(data.messages for data in entries)
        yield GaugeMetricFamily("forebay_store_undo_copies", "Deleted queues that can be restored.", value=count)
        yield GaugeMetricFamily("forebay_store_undo_copy_messages", "Messages of the undo copies.", value=messages)

    async def run(self) -> None:
        """Periodically measure the retained data of queues that clients have deleted, until cancelled.

        This covers the data that is listed in the lifecycle manager's catalog.
        """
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
        """Choose which deleted queues' retained data to erase, to free `needed` bytes. Return sizes by ID.

        The largest go first, because they have caused the shortage and the fewest queues are lost. A virtual host is
        spared once its retained data is below `protected(host)` bytes.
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
        for candidate in found:
            totals[candidate.host] += candidate.size_bytes
        chosen = {}
        for candidate in sorted(found, key=attrgetter("size_bytes"), reverse=True):
            if needed > 0 and totals[candidate.host] >= protected(candidate.host):
                totals[candidate.host] -= candidate.size_bytes
                chosen[candidate.id] = candidate.size_bytes
                needed -= candidate.size_bytes
        return chosen

    async def erase(self, data_ids: Sequence[str]) -> None:
        """Erase the retained data of queues that clients have deleted.

        If some of it could not be erased, wait before returning, so that retries are spaced out.
        """
        await finished(self._erase(data_ids))
        if any(uid in self._copies.by_id or uid in self._sizes for uid in data_ids):
            await self._clock.sleep(RETRY_SECONDS)

    async def _erase(self, data_ids: Sequence[str]) -> None:
        for data_id in data_ids:
            await self._copies.erase(data_id, "disk-pressure")
        await self._lifecycle.purge_for_space(data_ids)
        await self._measure()
