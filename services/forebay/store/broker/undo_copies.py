"""Keeps the data of queues that clients have deleted, so that a mistaken deletion can be undone.

This data is not listed in the Store's data catalog, because applications delete queues often, and each change rewrites
and replicates the whole catalog. Instead, each deleted queue gets one record in the key-value table of definitions. It
gets a catalog entry only when an administrator reattaches or purges its data.
"""

import asyncio
from collections import Counter, OrderedDict
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import structlog

from forebay.common.clock import Clock
from forebay.lifecycle.catalog import UNDO_COPY, CatalogEntry, DataState
from forebay.lifecycle.manager import SAVE_SECONDS, STORAGE_ERRORS, TICK_SECONDS
from forebay.lifecycle.report import DetachedData, DetachedDataReport
from forebay.runtime.tasks import finished
from forebay.store.broker import records
from forebay.store.broker.records import UndoCopy
from forebay.store.broker.table import Table
from forebay.store.queueing.hub import QueueHub

log = structlog.stdlib.get_logger(__name__)

MAX_LEVELS = 1000
"""Maximum number of client-deleted queues whose data a Store keeps so that they can be restored.

A priority queue counts once for each of its priority levels, because each level has its own files and an open index.
"""


class UndoCopies:
    """Tracks the data of client-deleted queues that is kept so that a deletion can be undone.

    This data is not listed in the Store's data catalog. The `report` argument provides the retention period, and counts
    the data that is erased.
    """

    def __init__(self, hub: QueueHub, table: Table, report: DetachedDataReport, clock: Clock) -> None:
        self.by_id: OrderedDict[str, UndoCopy] = OrderedDict()
        """The retained copies of deleted queues, by the ID of their data, oldest first.

        A copy that could not be erased moves to the end.
        """
        self.messages = 0
        self.size_bytes = 0
        self._by_host: dict[str, OrderedDict[str, None]] = {}
        self._levels: Counter[str] = Counter()
        """For each virtual host, the total number of priority levels of its deleted queues that can be restored.

        `MAX_LEVELS` limits the sum.
        """
        self._erasing: set[str] = set()
        self._has_copies = asyncio.Event()
        self._hub = hub
        self._table = table
        self._report = report
        self._clock = clock
        self._uptime_start = clock.monotonic()

    def load(self, has_owner: Callable[[str], bool]) -> None:
        """Load the records of deleted queues whose data is retained.

        Delete the records whose data was erased, or taken over by a queue, just before a crash.
        """
        copies = [copy for _, copy in records.UNDO_COPY.items(self._table)]
        copies.sort(key=lambda copy: copy.deleted_at)
        uptime = max(records.UNDO_UPTIME.get(self._table, records.SINGLE) or 0, copies[-1].deleted_at if copies else 0)
        self._uptime_start = self._clock.monotonic() - uptime
        for copy in copies:
            if self._hub.is_stored(copy.id) and not has_owner(copy.id):
                self._add(copy)
            else:
                records.UNDO_COPY.delete(self._table, copy.id)

    @property
    def _uptime(self) -> float:
        return self._clock.monotonic() - self._uptime_start

    def ids(self) -> set[str]:
        """Return the IDs of the retained copies of client-deleted queues, including those being erased."""
        return self.by_id.keys() | self._erasing

    def describe(self, copy: UndoCopy) -> DetachedData:
        """Describe a deleted queue's retained copy as `DetachedData`, the form for data that no queue uses."""
        age = self._report.aged_at - self._uptime_start - copy.deleted_at
        spec = {**copy.spec, UNDO_COPY: True}
        entry = CatalogEntry(copy.id, copy.name, "", DataState.DELETED, copy.immutable, spec, age, expected=True)
        return DetachedData(entry, copy.messages, copy.error, copy.claimed)

    async def keep(self, entry: CatalogEntry, *, even_if_empty: bool) -> bool:
        """Retain a deleted queue's data so that the deletion can be undone, and return True.

        An empty queue is not retained unless `even_if_empty`, and the result is then False. The record of the retained
        data becomes durable with the table's next write.
        """
        copy = UndoCopy(entry.id, entry.name, entry.immutable, entry.spec or {})
        try:
            stored = await self._hub.inspect(entry.id)
        except STORAGE_ERRORS as error:
            copy.error = str(error)
        else:
            copy.messages = stored.messages
            copy.size_bytes = stored.bytes
            copy.claimed = stored.claimed
        copy.deleted_at = self._uptime
        if self.describe(copy).empty and not even_if_empty:
            return False
        records.UNDO_COPY.put(self._table, copy.id, copy)
        self._add(copy)
        return True

    async def enforce_limit(self) -> None:
        """Erase the retained data of deleted queues until at most `MAX_LEVELS` priority levels are kept.

        The virtual host that has the most loses its oldest data first, so a flood of deletions in one virtual host
        cannot displace the data of hosts that keep less. The method stops early if an erasure fails.
        """
        while self._levels.total() > MAX_LEVELS:
            host = max(self._levels, key=self._levels.__getitem__)
            if not await self.erase(next(iter(self._by_host[host])), "limit"):
                return

    async def erase(self, data_id: str, reason: str) -> bool:
        """Erase a deleted queue's retained data, and then its record.

        Returns False if that has failed, and must be tried again later.
        """
        if data_id not in self.by_id:
            return True
        copy = self._remove(data_id)
        self._erasing.add(data_id)
        try:
            await self._hub.erase(data_id)
        except STORAGE_ERRORS as error:
            log.warning("an undo copy could not be erased", name=copy.name, id=data_id, problem=str(error))
            self._add(copy)  # It goes last, so that it does not hold up the others.
            return False
        finally:
            self._erasing.remove(data_id)
        records.UNDO_COPY.delete(self._table, data_id)
        self._report.purged(self.describe(copy), reason)
        return True

    @contextmanager
    def releasing(self, data_id: str) -> Iterator[None]:
        """Context manager for handing a deleted queue's retained data to a new owner.

        This object stops tracking the data when the block begins. It deletes the data's stored record if the block
        completes without an error.
        """
        self._remove(data_id)
        yield
        records.UNDO_COPY.delete(self._table, data_id)

    async def run(self) -> None:
        """Erase the retained data of each deleted queue when its retention period ends. Runs until cancelled."""
        saved_at = self._uptime
        while True:
            await self._has_copies.wait()
            await self._clock.sleep(TICK_SECONDS)
            if self._uptime - saved_at >= SAVE_SECONDS:
                saved_at = self._uptime
                self.save()
            if not await self._expire():
                await self._clock.sleep(SAVE_SECONDS)

    async def _expire(self) -> bool:
        while self.by_id:
            oldest = next(iter(self.by_id.values()))
            if self._uptime - oldest.deleted_at < self._report.retention:
                break
            if not await finished(self.erase(oldest.id, "retention")):
                return False
        return True

    def save(self) -> None:
        """Save how long the Store has run in total, if it retains the data of any deleted queue.

        The retention period of that data is measured in this running time.
        """
        if self.by_id:
            records.UNDO_UPTIME.put(self._table, records.SINGLE, self._uptime)

    def _add(self, copy: UndoCopy) -> None:
        self.by_id[copy.id] = copy
        self._by_host.setdefault(copy.host, OrderedDict())[copy.id] = None
        self._levels[copy.host] += copy.levels
        self.messages += copy.messages
        self.size_bytes += copy.size_bytes
        self._has_copies.set()

    def _remove(self, data_id: str) -> UndoCopy:
        copy = self.by_id.pop(data_id)
        del self._by_host[copy.host][data_id]
        self._levels[copy.host] -= copy.levels
        if not self._levels[copy.host]:
            del self._levels[copy.host], self._by_host[copy.host]
        self.messages -= copy.messages
        self.size_bytes -= copy.size_bytes
        if not self.by_id:
            self._has_copies.clear()
        return copy
