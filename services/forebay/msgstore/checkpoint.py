"""Queue index checkpoints: write the journal's changes to the segment files, then start a new journal."""

from collections.abc import Sequence
from contextlib import suppress

from forebay.msgstore.disk import File
from forebay.msgstore.indexfile import IndexDirectory, Kind
from forebay.msgstore.journal import DiskHealth, Journal
from forebay.msgstore.queuerecord import encode_horizon
from forebay.msgstore.segment import Segment, SegmentSave
from forebay.msgstore.stats import QueueIndexStats


class Checkpoint:
    """Writes and deletes segment files. The caller must hold the disk lock."""

    def __init__(self, files: IndexDirectory, journal: Journal, health: DiskHealth, stats: QueueIndexStats) -> None:
        self._files = files
        self._journal = journal
        self._health = health
        self._stats = stats

    def save(self, work: Sequence[SegmentSave], next_seq: int, marks: bytes) -> None:
        """Write the segments, then a new journal with the horizon and marks. Raises `OSError` or `StoreFailedError`."""
        if sum(self._files.segment_sizes.pop(saving.segment.number, 0) for saving in work if saving.done):
            # Announce the deletions, or a crash would make them look like a loss. A full disk must not prevent them.
            with suppress(OSError):
                self._journal.append(self._horizon(next_seq))
            self._journal.sync()
        for saving in work:
            if saving.done:
                self._delete(saving.segment)
            else:
                self._write(saving)
        self._journal.replace(self._horizon(next_seq) + marks)

    def _horizon(self, next_seq: int) -> bytes:
        return encode_horizon(self._files.codec, next_seq, sum(self._files.segment_sizes.values())) if next_seq else b""

    def _delete(self, segment: Segment) -> None:
        if segment.has_file:
            name = self._files.name(Kind.SEGMENT, segment.number)
            if self._files.disk.exists(name):
                self._files.disk.unlink(name)
            segment.has_file = False
            self._stats.segments_deleted += 1

    def _write(self, saving: SegmentSave) -> None:
        segment = saving.segment
        records = segment.records(saving.unsaved, self._files.codec)
        if not records.number:
            return
        file = self._open(segment)
        segment.has_file = True
        try:
            offset = file.append([b"".join(records.buffers)])
            self._health.sync(file)
            self._files.segment_sizes[segment.number] = file.size()
        finally:
            file.close()
        segment.saved_at(offset, records)
        self._stats.segment_writes += records.number

    def _open(self, segment: Segment) -> File:
        name = self._files.name(Kind.SEGMENT, segment.number)
        if segment.has_file and self._files.disk.exists(name):
            return self._files.disk.open(name)
        return self._files.create(Kind.SEGMENT, segment.number)
