"""Recovers a queue index by replaying its segment files and journals in the order in which they were written.

A segment file is not read if the index saved a valid summary of it when it was closed.
"""

from array import array
from collections.abc import Iterable, Iterator, Sequence

from forebay.msgstore.queue_index import summary
from forebay.msgstore.queue_index.entry_batch import to_batches
from forebay.msgstore.queue_index.files import IndexDirectory, IndexFile, Kind
from forebay.msgstore.queue_index.marks import PINNED, QueueMarks
from forebay.msgstore.queue_index.records import (
    ACKNOWLEDGE,
    BOUNDARY,
    COPY,
    DELIVER,
    EMBEDDED,
    GENERATION,
    HORIZON,
    LOGGED,
    MARK,
    PERSISTENT,
    PUBLISH,
    PUBLISH_HEAD,
    MarkCopy,
    QueueEntry,
    decode_acknowledge,
    decode_deliver,
    decode_publish,
    encode_heads,
    ranges,
)
from forebay.msgstore.queue_index.segment import (
    JournaledBatch,
    SegmentTable,
    body_lengths,
    segment_number,
)
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.scan import ScannedRecord, Scanner
from forebay.runtime.python_gc import collection_paused


class IndexRecovery:
    """Rebuilds a queue index's segment table and named counters (marks) from its files."""

    def __init__(self, files: IndexDirectory, table: SegmentTable, marks: QueueMarks) -> None:
        self._files = files
        self._table = table
        self._marks = marks
        self.generation = 0
        """Version number of the named counters (marks) that a queue's priority levels share.

        It is 0 if this index does not store them.
        """
        self.copies: dict[bytes, MarkCopy] = {}
        """The latest copy of each named counter (mark) that this index's journal stores for priority level 0."""
        self.saved_section = 0
        self._horizon = 0
        self._segment_bytes = 0
        self._replayed_changes = False

    def run(self, report: RecoveryReport) -> list[int]:
        """Rebuild the queue index from its segment and journal files.

        Return the file numbers of the journals in ascending order.
        """
        with collection_paused():
            return self._read(report)

    def _read(self, report: RecoveryReport) -> list[int]:
        journals: list[int] = []
        summaries = summary.take(self._files)
        for file in self._files.found:
            if file.kind is Kind.SEGMENT:
                self._table.segment(file.number).has_file = True
                if file.number in summaries:
                    self._resume_segment(summaries[file.number], report)
                else:
                    self._scan_segment(file, report)
        for file in self._files.found:
            if file.kind is Kind.JOURNAL:
                journals.append(file.number)
                self._replay_journal(self._files.recover(file, report))
        return journals

    def incomplete(self) -> bool:
        """Return whether the journal is missing, or a segment file is missing or truncated."""
        only_segments = {file.kind for file in self._files.found} == {Kind.SEGMENT}
        return only_segments or self._files.segment_bytes < self._segment_bytes

    def checkpointed(self, report: RecoveryReport) -> bool:
        """Return whether the recovered index needs no checkpoint.

        That is so if its files are intact, and the segment files already include all changes.
        """
        journals = sum(file.kind is Kind.JOURNAL for file in self._files.found)
        intact = not (report.damaged or report.torn or self.incomplete())
        current = self._files.segment_bytes == self._segment_bytes
        return intact and current and journals <= 1 and not self._replayed_changes and self._table.saved

    def next_seq(self) -> int:
        """Return the first sequence number that has never been used."""
        return max(self._horizon, self._table.highest() + 1)

    # Segments
    def _resume_segment(self, saved: summary.SegmentSummary, report: RecoveryReport) -> None:
        self._table.segment(saved.number).resume(saved)
        self._files.resize(saved.number, saved.file_size)
        report.files += 1
        report.size_bytes += saved.file_size

    def _scan_segment(self, file: IndexFile, report: RecoveryReport) -> None:
        damaged = report.damaged
        for scanner, block in self._files.recover(file, report):
            self._replay_segment(scanner, block)
        self._table.segment(file.number).flawed = report.damaged > damaged
        self._table.pack_next()

    def _replay_segment(self, scanner: Scanner, block: Sequence[ScannedRecord]) -> None:
        for run in _record_runs(block):
            if run[0].kind == PUBLISH:
                self._restore(scanner, run)
            else:
                self._replay_other(run[0], scanner.body(run[0]), saved=True)

    def _restore(self, scanner: Scanner, run: Sequence[ScannedRecord]) -> None:
        """Load a series of consecutive messages from a segment file into memory.

        They are processed as whole arrays, because a queue may have millions.
        """
        flags, sizes, expiries = zip(*scanner.starts(run, PUBLISH_HEAD), strict=True)
        first = run[0].stamp
        segment = self._table.segment(segment_number(first))
        offsets = array("I", [found.offset for found in run])
        lengths = body_lengths([found.size - PUBLISH_HEAD.size for found in run])
        segment.restore(first, offsets, array("I", sizes), array("Q", expiries) if any(expiries) else None, lengths)
        segment.stored |= not all(flag & EMBEDDED for flag in flags)
        for transient in ranges(seq for seq, flag in enumerate(flags, first) if not flag & PERSISTENT):
            segment.acknowledge(transient)

    # Journals
    def _replay_journal(self, blocks: Iterable[tuple[Scanner, Sequence[ScannedRecord]]]) -> None:
        """Apply the records of a journal file to the in-memory index. Adjacent messages are added as one batch."""
        gathered: list[QueueEntry] = []
        for scanner, block in blocks:
            for found in block:
                self._replayed_changes |= found.kind not in (HORIZON, MARK, COPY, GENERATION, LOGGED)
                if found.kind == PUBLISH:
                    gathered.append(decode_publish(found.stamp, found.id, scanner.body(found)))
                    self._marks.published(found.stamp)
                    continue
                self._publish(gathered)
                gathered = []
                body = scanner.body(found)
                if (
                    scanner.first_hole is None
                    or found.offset < scanner.first_hole
                    or not _implies_earlier_stored(found, body)
                ):
                    self._replay_other(found, body, saved=False)
        self._publish(gathered)

    def _publish(self, entries: list[QueueEntry]) -> None:
        for batch in to_batches(entries):
            first, ids, sizes, expiries, bodies, persistent, _ = batch
            heads = encode_heads(self._files.codec, first, ids, sizes, expiries, bodies, persistent=persistent)
            self._table.publish(JournaledBatch.of(batch, heads))
            if not persistent:
                self._table.acknowledge(batch.seqs)

    def _replay_other(self, found: ScannedRecord, body: bytes, *, saved: bool) -> None:
        if found.kind == MARK:
            self._marks.restore(body, found.stamp)
        elif found.kind == COPY:
            self.copies[body] = MarkCopy(int.from_bytes(found.id), body, found.stamp)
        elif found.kind == GENERATION:
            self.generation = max(self.generation, found.stamp)
        elif found.kind == LOGGED:
            self.saved_section = max(self.saved_section, found.stamp)
        elif found.kind == BOUNDARY:
            self._marks.after_last_mark.clear()
        elif found.kind == HORIZON:
            self._horizon = max(self._horizon, found.stamp)
            self._segment_bytes = int.from_bytes(found.id)
        elif found.kind == DELIVER:
            seqs, times = decode_deliver(found.stamp, body)
            self._table.deliver(seqs, times, saved=saved)
        elif found.kind == ACKNOWLEDGE:
            self._table.acknowledge(decode_acknowledge(found.stamp, body), saved=saved)


def _implies_earlier_stored(found: ScannedRecord, body: bytes) -> bool:
    """Return whether this kind of journal record asserts that all earlier records are on disk.

    For example, a publisher's sequence number asserts that its earlier messages are stored. If a power loss has left a
    hole before such a record, replaying the record would hide the loss.
    """
    return found.kind in (COPY, GENERATION, BOUNDARY, LOGGED) or (found.kind == MARK and not body.startswith(PINNED))


def _record_runs(block: Sequence[ScannedRecord]) -> Iterator[Sequence[ScannedRecord]]:
    """Split scanned records into groups that recovery can load at once.

    A group has the records of consecutive messages in one segment. A record of any other kind forms a group of its own.
    """
    start, following = 0, -1
    for at, found in enumerate(block):
        seq = found.stamp
        if found.kind != PUBLISH or seq != following:
            if at:
                yield block[start:at]
            start = at
        published = found.kind == PUBLISH
        following = seq + 1 if published and segment_number(seq) == segment_number(seq + 1) else -1
    if block:
        yield block[start:]
