"""Queue index checkpoints: write the journal's changes to the segment files, then start a new journal."""

from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from threading import Lock

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.disk import File
from forebay.msgstore.disk_health import DiskHealth
from forebay.msgstore.errors import StoreFailedError
from forebay.msgstore.queue_index.compaction import SegmentCopy, Survivors, copy_segment
from forebay.msgstore.queue_index.damage import IndexDamage
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.queue_index.journal import Journal, coalesce
from forebay.msgstore.queue_index.records import encode_horizon
from forebay.msgstore.queue_index.segment import Segment, SegmentSave, segment_seqs
from forebay.msgstore.queue_index.verifier import SegmentVerifier
from forebay.msgstore.reserve import NO_SPACE, Reserve
from forebay.msgstore.stats import QueueIndexStats

MAX_COMPACTION_BYTES = 32 << 20
"""Limit on the bytes that one checkpoint copies to compact segment files.

Once it is reached, no further compaction starts, because reads from the queue are blocked during the checkpoint.
"""

Steps = Generator[None]
"""The type of a generator that runs a queue index checkpoint, and yields after each step that needs a sync.

A `CheckpointGroup` uses these pauses to replace the syncs of many checkpoints with one shared sync.
"""

log = LibraryLogger(__name__)


def run_steps[T](steps: Generator[None, None, T]) -> T:
    """Run all steps of a queue index checkpoint without pausing, and return its result.

    `steps` is a generator that yields after each step.
    """
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: T = end.value
        return result


class Checkpoint:
    """Performs the file operations of a queue index's checkpoint: writes, compacts and deletes segment files.

    The caller must hold the index's disk lock. `memory` is the lock that guards the segments' in-memory state.
    """

    def __init__(
        self,
        files: IndexDirectory,
        journal: Journal,
        health: DiskHealth,
        stats: QueueIndexStats,
        reserve: Reserve,
        memory: Lock,
        damage: IndexDamage,
        verifier: SegmentVerifier,
    ) -> None:
        self.unfinished = False
        """Whether a checkpoint has begun but not completed, so that segment files may have unsynced changes."""
        self._files = files
        self._journal = journal
        self._health = health
        self._stats = stats
        self._reserve = reserve
        self._memory = memory
        self._damage = damage
        self._verifier = verifier

    def shrink(self, finished: Sequence[Segment], sparse: Sequence[Segment], next_seq: int) -> Steps:
        """Delete the `finished` segment files, and compact the `sparse` ones, which are mostly acknowledged.

        A checkpoint does this before `save`, so that it succeeds on a full disk and makes room. Raises `OSError` or
        `StoreFailedError`.
        """
        if sum(self._files.resize(segment.number, 0) for segment in finished):
            with suppress(OSError):  # a full disk must not prevent the deletions
                self.append_horizon(next_seq, self._files.segment_bytes)
            yield
        for segment in finished:
            self._delete(segment)
        copied = 0
        for segment in sorted(sparse, key=lambda segment: segment.live_bytes):
            if copied < MAX_COMPACTION_BYTES and segment.has_file and (copy := self._copy(segment, next_seq)):
                yield
                self._replace(segment, copy)
                copied += copy.size

    def save(self, work: Sequence[SegmentSave], next_seq: int, marks: bytes) -> Steps:
        """Write the changes in `work` to the segment files, and then replace the journal with a new one.

        The new journal starts with the next sequence number, `next_seq`, and the queue's encoded named counters,
        `marks`. Raises `OSError` or `StoreFailedError`.
        """
        sizes: dict[int, int] = {}
        try:
            for saving in work:
                if not saving.done:
                    self._write(saving, sizes)
            yield
        except StoreFailedError:
            self._take_back(sizes)
            raise
        start = self._horizon(next_seq, self._files.segment_bytes) + marks
        self._reserve.retry(lambda: self._journal.replace(start), len(start))
        yield
        self._journal.delete_former()
        yield

    def _take_back(self, sizes: dict[int, int]) -> None:
        """Truncate segment files to the sizes that they had before a failed checkpoint.

        Otherwise recovery would report the data that failed to sync as damage.
        """
        for number, size in sizes.items():
            with suppress(OSError), closing(self._files.disk.open(self._files.name(Kind.SEGMENT, number))) as file:
                file.truncate(size)

    def _horizon(self, next_seq: int, segment_bytes: int) -> bytes:
        return encode_horizon(self._files.codec, next_seq, segment_bytes) if next_seq else b""

    def append_horizon(self, next_seq: int, segment_bytes: int, records: bytes = b"") -> None:
        """Append the next sequence number and the total size of the segment files to the journal, and sync it.

        `records` are further encoded records to append in the same write.

        Call this before segment files are deleted or compacted. Otherwise, recovery after a crash would find less
        segment data than the journal states, and report a loss.
        """
        self._reserve.retry(lambda: self._journal.append([self._horizon(next_seq, segment_bytes) + records]))
        self._journal.sync()

    def _delete(self, segment: Segment) -> None:
        if segment.has_file:
            name = self._files.name(Kind.SEGMENT, segment.number)
            self._damage.forget(name)
            if self._files.disk.exists(name):
                self._files.disk.unlink(name)
            segment.has_file = False
            with self._memory:
                segment.relocate((), ())
            self._stats.segments_deleted += 1

    def _copy(self, segment: Segment, next_seq: int) -> SegmentCopy | None:
        """Copy a segment's unacknowledged entries to a new file, as the first step of compacting it.

        Return None if no copy could be made, for example for lack of disk space.
        """
        if segment.live_bytes > self._files.disk.free_bytes() and not self._reserve.make_room(segment.live_bytes):
            return None
        try:
            return self._reserve.retry(lambda: self._try_copy(segment, next_seq))
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            return None

    def _try_copy(self, segment: Segment, next_seq: int) -> SegmentCopy | None:
        files, number, seqs = self._files, segment.number, segment_seqs(segment.number)
        self._verifier.verify(segment)
        with self._memory:
            survivors = Survivors(
                list(segment.saved(seqs)), [pair for pair in segment.delivery_counts(seqs) if pair[1]]
            )
        copy = copy_segment(files, self._health, number, survivors)
        if copy is None:
            self._damage.add_records(1)  # The reader counts the messages when it gets there.
            log.error("a segment has unreadable entries, so it is not compacted", file=files.name(Kind.SEGMENT, number))
            segment.damaged = True
            return None
        with self._deleted_on_error(copy):
            self.append_horizon(next_seq, files.segment_bytes - max(0, files.segment_sizes[number] - copy.size))
        return copy

    def _replace(self, segment: Segment, copy: SegmentCopy) -> None:
        with self._deleted_on_error(copy):
            name = self._files.name(Kind.SEGMENT, segment.number)
            self._damage.forget(name)
            self._reserve.retry(lambda: self._files.disk.rename(copy.name, name))
        self._files.resize(segment.number, copy.size)
        with self._memory:
            segment.relocate(copy.seqs, copy.offsets)
        self._stats.compactions += 1
        self._stats.compacted_bytes += copy.size

    @contextmanager
    def _deleted_on_error(self, copy: SegmentCopy) -> Iterator[None]:
        try:
            yield
        except OSError:
            with suppress(OSError):
                self._files.disk.unlink(copy.name)
            raise

    def _write(self, saving: SegmentSave, sizes: dict[int, int]) -> None:
        """Append one segment's unsaved changes to its file.

        The file's previous size is stored in `sizes`, so that a failed checkpoint can be undone.
        """
        segment = saving.segment
        records = segment.records(saving.unsaved, self._files.codec)
        if not records.number:
            return
        if records.size > self._files.disk.free_bytes():
            self._reserve.make_room(records.size)
        sizes[segment.number] = self._files.segment_sizes.get(segment.number, 0)
        file = self._reserve.retry(lambda: self._open(segment))
        segment.has_file = True
        try:
            self._files.resize(segment.number, file.size())
            offset = self._reserve.retry(lambda: file.append(coalesce(records.buffers, records.size)))
            self._health.sync(file)
            self._files.resize(segment.number, file.size())
        finally:
            file.close()
        with self._memory:
            segment.saved_at(offset, records, saving.unsaved)
        self._stats.segment_writes += records.number

    def _open(self, segment: Segment) -> File:
        name = self._files.name(Kind.SEGMENT, segment.number)
        if segment.has_file and self._files.disk.exists(name):
            return self._files.disk.open(name)
        return self._files.create(Kind.SEGMENT, segment.number)
