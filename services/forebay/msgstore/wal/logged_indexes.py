"""Opens the queue indexes that share a write-ahead log, and replays the logged changes into them."""

from contextlib import suppress
from math import inf
from threading import Lock
from time import monotonic

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.store import MessageStore
from forebay.msgstore.disk import Disk
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError, MessageStoreError
from forebay.msgstore.queue_index import erasure
from forebay.msgstore.queue_index.open_journals import OpenJournals
from forebay.msgstore.queue_index.usage import IndexUsage
from forebay.msgstore.reserve import Reserve
from forebay.msgstore.wal.log import WriteAheadLog
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.msgstore.wal.records import ERASURE, Section
from forebay.runtime.python_gc import collection_paused

SUMMARY_SECONDS = 10.0
"""Seconds into a shutdown after which queue indexes close without writing their summary file.

That file only speeds up the next start, and skipping it keeps the shutdown within its time limit.
"""

log = LibraryLogger(__name__)


class LoggedIndexes:
    """Opens and tracks the queue indexes that share one data directory's write-ahead log. Thread-safe."""

    def __init__(
        self,
        disk: Disk,
        wal: WriteAheadLog,
        bodies: MessageStore,
        usage: IndexUsage,
        reserve: Reserve,
        fault: DiskFault,
    ) -> None:
        self._stopping = False
        self._fault = fault
        self._summaries_end = inf
        self._disk = disk
        self._wal = wal
        self._bodies = bodies
        self._usage = usage
        self._reserve = reserve
        self._journals = OpenJournals()
        self._lock = Lock()
        self._open: dict[str, LoggedIndex] = {}
        self._closed: dict[str, int] = {}
        """For each closed index that still has changes in the log, how far its own files are up to date.

        The key is the directory, and the value is the serial number of the last saved set of changes.
        """

    def find(self, directory: str) -> LoggedIndex | None:
        """Return the queue index that is stored in `directory`, or None if its files are not open."""
        return self._open.get(directory)

    def all_open(self) -> list[LoggedIndex]:
        """Return the indexes whose files are open."""
        with self._lock:
            return list(self._open.values())

    def recover(self) -> dict[str, LoggedIndex]:
        """Replay the write-ahead log into the queue indexes that have changes in it.

        Return those indexes, now open, by directory. Blocks.
        """
        erasure.finish_interrupted(self._disk)
        seen: set[str] = set()
        with collection_paused():
            for bodies, sections in self._wal.recover():
                if bodies:
                    self._bodies.recover_deferred(bodies)
                for section in sections:
                    if section.directory not in seen:
                        seen.add(section.directory)
                        self._open_stored(section.directory)
                    if (index := self.find(section.directory)) is not None:
                        self._open[section.directory] = self._replay(index, section)
        for index in self._open.values():
            index.finish_replay()
        self._bodies.count_damage(self._wal.report.damaged, self._wal.report.places())
        with suppress(DiskFullError):  # The first commit tries again.
            self._wal.rotate()
        return dict(self._open)

    def _open_stored(self, directory: str) -> None:
        """Open the queue index in `directory`, if that still exists, so that the log can be replayed into it.

        If the index cannot be read, log an error. Its changes then remain in the write-ahead log.
        """
        if self._disk.exists(directory):
            try:
                self._open[directory] = self._create(directory)
            except (MessageStoreError, OSError) as error:
                log.error("cannot apply the write-ahead log to a queue", directory=directory, error=str(error))

    def _replay(self, index: LoggedIndex, section: Section) -> LoggedIndex:
        """Apply one queue index's changes from a write-ahead log record, and return the index.

        If the record says that the index was deleted, the result is a newly opened index for the same directory.
        """
        if section.changes == [ERASURE] and section.number > index.section:
            index.abandon()
            index = self._create(section.directory)
            index.section = section.number
        index.replay(section, log_has_gap=self._wal.has_gap)
        return index

    def open(self, directory: str) -> LoggedIndex:
        """Open or create the queue index in `directory`, and replay its changes from the write-ahead log.

        Blocks, and raises like the constructor of `QueueIndex`.
        """
        if (former := self.find(directory)) is not None:
            former.abandon()
        existed = self._disk.exists(directory)
        if not existed and self._wal.last_section(directory):
            self._wal.append_erasure(directory)
        index = self._create(directory)
        try:
            if existed:
                for section in self._wal.sections_of(directory, index.saved_section):
                    index = self._replay(index, section)
            last = self._wal.last_section(directory)
            if last > index.section:
                if existed:
                    index.report_gap(index.section + 1, last)
                index.section = last
                index.save_logged()
            index.finish_replay()
        except BaseException:
            index.abandon()
            raise
        with self._lock:
            self._open[directory] = index
            self._closed.pop(directory, None)
        return index

    def _create(self, directory: str) -> LoggedIndex:
        return LoggedIndex(
            self._disk,
            directory,
            self._journals,
            self._wal,
            usage=self._usage,
            reserve=self._reserve,
            postponed=lambda: self._bodies.postponed,
            fault=self._fault,
            may_checkpoint_on_close=self._may_checkpoint_on_close,
            may_summarize=lambda: monotonic() < self._summaries_end,
            on_closed=self._note_closed,
            damage=self._bodies.damage,
        )

    def begin_stop(self) -> None:
        """Announce a shutdown, in which all queue indexes will close within one shared time limit.

        The checkpoint of each closing index syncs its own files. A shared sync of the whole file system could take
        arbitrarily long, and cannot be interrupted.
        """
        if not self._stopping:
            self._stopping = True
            self._summaries_end = monotonic() + SUMMARY_SECONDS

    def _may_checkpoint_on_close(self) -> bool:
        return not self._stopping or self._journals.may_checkpoint_on_close()

    def _note_closed(self, index: LoggedIndex) -> None:
        with self._lock:
            if self.find(index.directory) is index:
                del self._open[index.directory]
                if self._wal.last_section(index.directory):
                    self._closed[index.directory] = index.saved_section

    def saved_section(self, directory: str) -> int:
        """Return how far the files of the index in `directory` are known to have caught up with the log.

        The result is the serial number of the last logged set of changes (section) that those files include.
        """
        with self._lock:
            index = self.find(directory)
            return self._closed.get(directory, 0) if index is None else index.saved_section

    def forget_closed(self) -> None:
        """Stop tracking each closed queue index whose changes are no longer in the write-ahead log."""
        with self._lock:
            self._closed = {name: saved for name, saved in self._closed.items() if self._wal.last_section(name)}

    def close(self) -> None:
        """Close the files of all queue indexes that are still open, without writing their changes. Blocks."""
        for index in list(self._open.values()):
            index.abandon()
