"""Queue index checkpoints: write the journal's changes to the segment files, then start a new journal."""

from collections.abc import Generator, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from threading import Lock
from typing import TypeVar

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
from forebay.util.library_log import LibraryLogger

MAX_COMPACTION_BYTES = 32 << 20
"""A checkpoint starts no further compaction after copying this much, because the queue's reads wait for it."""

T = TypeVar("T")
Steps = Generator[None, None, None]
"""Work that yields after each of its syncs, so that a `CheckpointGroup` can perform them instead."""

log = LibraryLogger(__name__)


def run_steps(steps: Generator[None, None, T]) -> T:
    """Take all steps at once, and return their result."""
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: T = end.value
        return result


class Checkpoint:
    """Writes, compacts and deletes segment files. The caller must hold the disk lock; `memory` guards the segments."""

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
        """One has begun and none has ended since, so the segment files may have changes that are not synced."""
        self._files = files
        self._journal = journal
        self._health = health
        self._stats = stats
        self._reserve = reserve
        self._memory = memory
        self._damage = damage
        self._verifier = verifier

    def shrink(self, finished: Sequence[Segment], sparse: Sequence[Segment], next_seq: int) -> Steps:
        """Delete and compact segment files. Raises `OSError` or `StoreFailedError`.

        This comes before `save`, so that it succeeds on a full disk and makes room.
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
        """Write the segments, then a new journal with the horizon and marks. Raises like `shrink`."""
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
        """Cut segment files back to their former sizes, or recovery would report what failed to sync as damage."""
        for number, size in sizes.items():
            with suppress(OSError), closing(self._files.disk.open(self._files.name(Kind.SEGMENT, number))) as file:
                file.truncate(size)

    def _horizon(self, next_seq: int, segment_bytes: int) -> bytes:
        return encode_horizon(self._files.codec, next_seq, segment_bytes) if next_seq else b""

    def append_horizon(self, next_seq: int, segment_bytes: int, records: bytes = b"") -> None:
        """Append a horizon and further records to the journal, durably.

        This must precede any shrinking of the segment files, or a crash would make that look like a loss.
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
        """Prepare the compaction of a segment, unless the copy does not fit."""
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
                list(segment.saved(seqs)), [each for each in segment.delivery_counts(seqs) if each[1]]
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
        """Append a segment's changes to its file, and note the file's former size in `sizes`."""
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
