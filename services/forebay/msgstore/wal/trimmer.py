"""Keeps the write-ahead log short by deleting old log files.

The data that is still needed is first saved to the queue indexes and the message store.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from threading import Event

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.flying_writes import Put
from forebay.msgstore.bodies.store import MessageStore
from forebay.msgstore.disk import Disk
from forebay.msgstore.disk_health import DiskFault, DiskHealth
from forebay.msgstore.errors import DiskFullError, MessageStoreError, StoreFailedError
from forebay.msgstore.queue_index import usage as index_usage
from forebay.msgstore.queue_index.checkpoint_group import CheckpointGroup, checkpoint_group
from forebay.msgstore.queue_index.usage import IndexUsage, Usage
from forebay.msgstore.reserve import Reserve
from forebay.msgstore.scan import PAGE
from forebay.msgstore.wal import pacing
from forebay.msgstore.wal.files import DIRECTORY
from forebay.msgstore.wal.log import LogFile, WriteAheadLog
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.msgstore.wal.logged_indexes import LoggedIndexes
from forebay.runtime.tasks import finished, in_thread

MAX_FILE_BYTES = 32 << 20
VOLUME_DIVISOR = 32
"""Limits one write-ahead log file to the size of the volume divided by this number.

The emergency reserve of disk space is then large enough to copy the data out of the log on a full volume.
"""
OVERDUE_FACTOR = 2
"""Log cleanup counts as overdue once the current log file reaches this multiple of its size limit.

Beyond that size, publishers are paused, and message bodies are no longer written to the log.
"""
MAX_BODY_BYTES = 65 << 10
"""Maximum size of a message body that is written to the write-ahead log instead of the message store.

It allows for a payload of 64 KiB plus the message's properties.
"""
MAX_COMMIT_BODY_BYTES = 1 << 20
"""Maximum total size of the message bodies that one commit writes to the write-ahead log.

Above it, the bodies go directly to the message store. That takes a second sync, but costs less than writing them to the
log now and to the message store later.
"""
MEASUREMENTS_PER_FILE = 8
"""Number of times that the queue indexes' memory use is measured while one log file's worth is written.

These measurements are made while old log files are being cleaned up.
"""
MIN_PAUSE_SECONDS = 0.001
MEMORY_POLL_SECONDS = 0.025

log = LibraryLogger(__name__)


class LogTrimmer:
    """Keeps the write-ahead log short, by saving the content of old log files and deleting them.

    This trimming runs in the background. Use the object on the event loop.
    """

    def __init__(
        self,
        disk: Disk,
        wal: WriteAheadLog,
        indexes: LoggedIndexes,
        bodies: MessageStore,
        usage: IndexUsage,
        reserve: Reserve,
        fault: DiskFault,
    ) -> None:
        self.lock = asyncio.Lock()
        """Lock that is held while old log files are being saved and deleted."""
        self.saving_indexes = 0
        """The number of queue indexes that the running cleanup of old log files is checkpointing; otherwise 0."""
        self._disk = disk
        self._wal = wal
        self._indexes = indexes
        self._bodies = bodies
        self._usage = usage
        self._reserve = reserve
        self._fault = fault
        self._task: asyncio.Task[None] | None = None
        self._may_start = True
        """Whether a cleanup of old log files may start.

        After a failure it is false until the next maintenance round.
        """
        self.stopping = Event()
        """Event that is set when the process begins to shut down.

        After that, no background cleanup of old log files starts, and a cleanup starts no checkpoint. Checkpoints in
        progress no longer wait for a file system sync.
        """
        self._idle_rounds = 0
        self._last_record = 0
        self._problems: dict[str, str] = {}
        self._paced_weight = self._measured_weight = 0
        """Two earlier readings of `WriteAheadLog.weight`, which measures how much has been written to the log.

        `_paced_weight` is from when the publishers' pause was last computed. `_measured_weight` is from when the memory
        use of the indexes was last measured.
        """
        self._limit = MAX_FILE_BYTES
        self.update_limit()

    def update_limit(self) -> None:
        """Set the size limit of log files from the volume size and the memory budget.

        Memory matters because data that is only in the log also stays in memory.
        """
        volume_share = self._reserve.volume_bytes // VOLUME_DIVISOR or MAX_FILE_BYTES
        self._limit = min(MAX_FILE_BYTES, self._usage.memory_budget, volume_share)

    def accepts(self, bodies: Sequence[Put]) -> bool:
        """Return whether these message bodies should go to the write-ahead log instead of the message store.

        The log takes small bodies while it has room for them.
        """
        sizes = [sum(map(len, put.parts)) for put in bodies]
        return (
            max(sizes) <= MAX_BODY_BYTES
            and sum(sizes) <= MAX_COMMIT_BODY_BYTES
            and self._wal.current.weight < OVERDUE_FACTOR * self._limit
            and self._bodies.deferred.size_bytes < self._limit
            and self._bodies.can_defer(sum(sizes))
        )

    def check(self) -> float:
        """Start a cleanup of old log files if the current file has reached its size limit.

        Return the seconds for which publishers should pause so that the cleanup keeps up. Call it after each commit.
        """
        if self._wal.current.weight >= self._limit:
            self._start(rotate=True)
        if self._task is None:
            return 0.0
        if self._task.done():
            self._task = None  # Later commits then return at once.
            return 0.0
        return self._pause_seconds()

    def _pause_seconds(self) -> float:
        weight = self._wal.weight
        if weight - self._measured_weight > self._limit // MEASUREMENTS_PER_FILE:
            self.report_usage()
        memory_lag = pacing.lag(self._usage.total.memory, self._usage.memory_budget)
        file_lag = pacing.lag(self._wal.current.weight, OVERDUE_FACTOR * self._limit)
        lag = max(memory_lag, file_lag)
        seconds = pacing.pause_seconds(lag, (weight - self._paced_weight) / self._limit)
        if lag and seconds < MIN_PAUSE_SECONDS:
            return 0.0  # These commits count towards the next pause.
        self._paced_weight = weight
        return seconds

    @property
    def overloaded(self) -> bool:
        """Whether the next commit must wait for the running cleanup of the write-ahead log to free memory.

        That is so while the queue indexes use far more memory than their budget.
        """
        return self._running and self._usage.total.memory >= pacing.MAX_BUDGETS * self._usage.memory_budget

    async def wait_for_memory(self) -> None:
        """Wait until the running cleanup of the log ends, or the queue indexes no longer use far too much memory.

        Commits call this to let the cleanup catch up. See `overloaded` for the threshold.
        """
        while self._task and self.overloaded:
            await asyncio.wait([self._task], timeout=MEMORY_POLL_SECONDS)

    def run_round(self, low_space: bool) -> None:
        """Start a cleanup of the write-ahead log if it is full or idle, or if disk space is low.

        A log that is too small to be worth the work is left alone. This also retries a cleanup that has failed. Call it
        at regular intervals.
        """
        self.update_limit()
        self.report_usage()
        self._may_start = True
        self._idle_rounds = self._idle_rounds + 1 if self._wal.records == self._last_record else 0
        self._last_record = self._wal.records
        size = self._wal.current.size
        idle = self._idle_rounds >= index_usage.IDLE_ROUNDS and size >= index_usage.IDLE_GARBAGE_BYTES
        full = self._wal.current.weight >= self._limit
        rotate = full or idle or (low_space and size >= index_usage.MIN_GARBAGE_BYTES)
        if rotate or self._former_files():
            self._start(rotate=rotate)

    def report_usage(self) -> None:
        """Update the disk and memory totals of the queue indexes and the log with the latest commits."""
        for directory in self._wal.take_changed():
            if (index := self._indexes.find(directory)) is not None:
                index.report_usage()
        self._measured_weight = self._wal.weight
        size = max(0, sum(file.size for file in self._wal.files) - self._bodies.deferred.size_bytes)
        self._usage.update(DIRECTORY, Usage(size, max(0, size - self._usage.total.memory)), None)

    def _former_files(self) -> list[LogFile]:
        files = self._wal.files
        return [file for file in files if file is not self._wal.current]

    @property
    def _running(self) -> bool:
        return self._task is not None and not self._task.done()

    def _start(self, *, rotate: bool) -> None:
        if self._may_start and not (self.stopping.is_set() or self._running or self._fault.error):
            self._paced_weight = self._wal.weight
            self._task = asyncio.ensure_future(self.trim(rotate=rotate))

    async def trim(self, *, rotate: bool = True) -> None:
        """Copy the data of old write-ahead log files to the message store and the queue indexes' own files.

        Then delete those log files if possible. With `rotate`, a new log file is started first, so that the current one
        is included.
        """
        async with self.lock:
            try:
                if rotate:
                    await self._rotate()
                await self._empty(self._former_files())
            except StoreFailedError as error:
                self._fault.record(error)
            except (MessageStoreError, OSError) as error:
                self._may_start = False
                self._report(DIRECTORY, error)
            else:
                self._problems.pop(DIRECTORY, None)
            self.report_usage()

    async def _rotate(self) -> None:
        try:
            await finished(in_thread(self._wal.rotate))
        except DiskFullError:
            self._may_start = False

    async def _empty(self, files: list[LogFile]) -> None:
        unsaved = dict.fromkeys(directory for file in files for directory in self._unsaved(file))
        indexes = [index for index in map(self._indexes.find, unsaved) if index is not None]
        if indexes:
            self.saving_indexes = len(indexes)
            try:
                await finished(in_thread(partial(self._save, indexes)))
            finally:
                self.saving_indexes = 0
        if not all(file.bodies_stored for file in files):
            await finished(self._bodies.store_deferred())
            for file in files:
                file.bodies_stored = True
        await finished(in_thread(partial(self._delete_unneeded, files)))

    def _unsaved(self, file: LogFile) -> list[str]:
        return [name for name, section in file.sections.items() if self._indexes.saved_section(name) < section]

    def _save(self, indexes: Sequence[LoggedIndex]) -> None:
        on_full = partial(self._report, DIRECTORY)
        with checkpoint_group(self._disk, self._fault, len(indexes), on_full, self.stopping) as group:
            for index in indexes:
                if not self.stopping.is_set():
                    self._save_index(index, group)

    def _save_index(self, index: LoggedIndex, group: CheckpointGroup | None) -> None:
        try:
            if self._has_room(index.unsaved_bytes):
                index.save_logged(group)
                self._problems.pop(index.directory, None)
        except DiskFullError as error:
            self._report(index.directory, error)

    def _has_room(self, size: int) -> bool:
        """Return whether the disk has room to copy `size` bytes out of the log, using the reserve if needed.

        The part of the reserve that acknowledgements need is kept.
        """
        needed = size + 2 * PAGE
        return not size or needed <= self._disk.free_bytes() or self._reserve.make_room(needed)

    def _delete_unneeded(self, files: list[LogFile]) -> None:
        unneeded = []
        for file in files:
            unsaved = self._unsaved(file)
            if not any(map(self._disk.exists, unsaved)):
                # Without its last changes, a deleted index must not return after a power loss.
                for parent in set(map(self._existing_parent, unsaved)):
                    self._sync_directory(parent)
                unneeded.append(file)
        if unneeded:
            self._wal.delete(unneeded)
            self._indexes.forget_closed()

    def _sync_directory(self, directory: str) -> None:
        health = DiskHealth(self._disk, directory, self._wal.stats, self._fault)
        try:
            health.sync_directory()
        except FileNotFoundError:
            raise  # It has just been deleted too, and the next trim syncs its parent.
        except OSError as error:
            raise health.translate_error(error) from error

    def _existing_parent(self, directory: str) -> str:
        parent = directory.rpartition("/")[0]
        return self._existing_parent(parent) if parent and not self._disk.exists(parent) else parent

    def _report(self, directory: str, error: Exception) -> None:
        if self._problems.get(directory) != type(error).__name__:
            self._problems[directory] = type(error).__name__
            log.warning("cannot shorten the write-ahead log; retrying", directory=directory, error=str(error))

    async def stop(self) -> None:
        """Cancel the background cleanup of old write-ahead log files, and wait until it has stopped."""
        self.stopping.set()
        if task := self._task:
            task.cancel()
            await asyncio.wait([task])

    async def close(self) -> None:
        """Close the write-ahead log, and delete its files unless the next start needs them.

        Close the queue indexes first. Any index files that are still open are closed here without a checkpoint.
        """
        await finished(in_thread(self._indexes.close))
        with suppress(MessageStoreError):  # `trim` meets it again, and reports it.
            await finished(in_thread(self._wal.close))
        await self.trim(rotate=False)
