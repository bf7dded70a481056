"""Frees disk space in a data directory in the background, and resizes its emergency reserve of disk space.

It removes the obsolete data that would otherwise stay on disk because no further write triggers a cleanup.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from threading import Event
from time import monotonic

from forebay.common.clock import Clock
from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.store import MessageStore
from forebay.msgstore.disk import Disk
from forebay.msgstore.errors import DiskFullError, StoreFailedError
from forebay.msgstore.queue_index.checkpoint_group import checkpoint_group
from forebay.msgstore.queue_index.usage import IndexUsage, Reclaim
from forebay.msgstore.reserve import Reserve
from forebay.runtime.tasks import finished, in_thread

ROUND_SECONDS = 1.0
MAX_CHECKPOINTS = 100
"""Maximum number of queue index checkpoints in one round of background disk cleanup.

The limit exists because checkpoints compete with commits for the disk. It does not apply when disk space is low.
"""
MAX_WORK_SECONDS = 2.0
"""Seconds after which a round of disk cleanup starts no further queue index checkpoint.

A shutdown waits for the current round, so this keeps that wait short.
"""
LOW_SPACE_BYTES = 512 << 20

log = LibraryLogger(__name__)


class Reclaimer:
    """Periodically frees disk space in a data directory, by garbage collection and queue index checkpoints.

    Between `start` and `stop`, it runs one round (`reclaim`) every `ROUND_SECONDS`. All message stores in `stores` must
    share one `DiskFault`.

    The callback `before_round` may block. The callback `after_round` runs on the event loop, and learns whether disk
    space is low. The event `stopping` signals a shutdown. Once it is set, a round no longer waits for file system
    syncs.
    """

    def __init__(
        self,
        disk: Disk,
        stores: Sequence[MessageStore],
        indexes: IndexUsage,
        reserve: Reserve,
        after_round: Callable[[bool], None] = lambda _: None,
        before_round: Callable[[], None] = lambda: None,
        stopping: Event | None = None,
    ) -> None:
        self.low_space_bytes = LOW_SPACE_BYTES
        """If the disk has fewer free bytes than this, obsolete data is removed sooner and in smaller amounts."""
        self._after_round = after_round
        self._before_round = before_round
        self._low_space = False
        self._disk = disk
        self._stores = stores
        self._fault = stores[0].fault
        self._indexes = indexes
        self._reserve = reserve
        self._stopping = stopping or Event()
        self._task: asyncio.Task[None] | None = None

    def start(self, clock: Clock) -> None:
        """Start the background task that periodically frees disk space. It runs on the current event loop."""
        self._task = asyncio.ensure_future(self._run(clock))

    async def stop(self) -> None:
        """Stop the background task that frees disk space, and wait for its current round of cleanup to end.

        That round no longer waits for its file system sync.
        """
        self._stopping.set()
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _run(self, clock: Clock) -> None:
        while True:
            await clock.sleep(ROUND_SECONDS)
            try:
                await finished(in_thread(self.reclaim))
            except OSError as error:
                log.error("cannot reclaim disk space", error=str(error))
            self._after_round(self._low_space)

    def reclaim(self) -> None:
        """Free disk space once: start garbage collection, and checkpoint the queue indexes that are due. Blocks."""
        self._before_round()
        self._reserve.adjust(self._indexes.total.size + sum(store.size_bytes for store in self._stores))
        low_space = self._reserve.in_use or self._disk.free_bytes() < self.low_space_bytes
        self._low_space = low_space
        for store in self._stores:
            store.reclaim(low_space=low_space)
        with suppress(StoreFailedError):  # The `DiskFault` has it, and ends the service.
            self._checkpoint(self._indexes.due(low_space=low_space, limit=None if low_space else MAX_CHECKPOINTS))

    def _checkpoint(self, due: Sequence[Reclaim]) -> None:
        deadline = monotonic() + MAX_WORK_SECONDS
        with checkpoint_group(self._disk, self._fault, len(due), lambda _: None, self._stopping) as group:
            for checkpoint in due:
                with suppress(DiskFullError):
                    checkpoint(group)
                if monotonic() > deadline:
                    break
