"""Queue index recovery: replay the segment files and journals once, in the order in which they were written."""

from array import array
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import repeat
from operator import sub

from forebay.msgstore.queue_index.column import Column
from forebay.msgstore.queue_index.entry_batch import to_batches
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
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
    ENTRY_BYTES,
    JournaledBatch,
    SegmentTable,
    body_lengths,
    segment_number,
    segment_seqs,
    split_by_segment,
)
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.scan import ScannedRecord, Scanner
from forebay.runtime.python_gc import collection_paused


class IndexRecovery:
    """Rebuilds the segment table and the marks from the files."""

    def __init__(self, files: IndexDirectory, table: SegmentTable, marks: QueueMarks) -> None:
        self._files = files
        self._table = table
        self._marks = marks
        self.generation = 0
        """See `shared_marks`; 0 if this index is not the home of shared marks."""
        self.copies: dict[bytes, MarkCopy] = {}
        """The last copy of each mark that this index carries for another."""
        self.saved_section = 0
        self._horizon = 0
        self._segment_bytes = 0
        self._replayed_changes = False
        self._extra_sizes: dict[int, Column[array[int]]] = defaultdict(lambda: Column(array("i", [0])))
        """By how much each message exceeds its embedded body. A long backlog of embedded messages needs none."""

    def run(self, report: RecoveryReport) -> list[int]:
        """Replay all files, and return the journal numbers in ascending order."""
        with collection_paused():
            return self._read(report)

    def _read(self, report: RecoveryReport) -> list[int]:
        journals: list[int] = []
        for file in self._files.found:
            if file.kind is Kind.SEGMENT:
                self._table.segment(file.number).has_file = True
                for scanner, block in self._files.recover(file, report):
                    self._replay_segment(scanner, block)
                self._table.pack_next()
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
        """Return whether the files are intact and exactly as a checkpoint would leave them."""
        journals = sum(file.kind is Kind.JOURNAL for file in self._files.found)
        intact = not (report.damaged or report.torn or self.incomplete())
        current = self._files.segment_bytes == self._segment_bytes
        return intact and current and journals <= 1 and not self._replayed_changes and self._table.saved

    def next_seq(self) -> int:
        """Return the first sequence number that has never been used."""
        return max(self._horizon, self._table.highest() + 1)

    def total_bytes(self) -> int:
        """Return the total size of the unacknowledged messages."""
        embedded = self._table.totals.live_bytes - len(self._table) * ENTRY_BYTES
        return embedded + sum(
            sum(sizes.read(seqs))
            for number, sizes in self._extra_sizes.items()
            for seqs in self._table.holding(segment_seqs(number))
        )

    # Segments
    def _replay_segment(self, scanner: Scanner, block: Sequence[ScannedRecord]) -> None:
        for run in _record_runs(block):
            if run[0].kind == PUBLISH:
                self._restore(scanner, run)
            else:
                self._replay_other(run[0], scanner.body(run[0]), saved=True)

    def _restore(self, scanner: Scanner, run: Sequence[ScannedRecord]) -> None:
        """Restore consecutive messages of one segment. Works on columns, because there may be millions."""
        flags, sizes, expiries = zip(*scanner.starts(run, PUBLISH_HEAD), strict=True)
        first = run[0].stamp
        segment = self._table.segment(segment_number(first))
        offsets = array("I", [found.offset for found in run])
        lengths = body_lengths([found.size - PUBLISH_HEAD.size for found in run])
        segment.restore(first, offsets, array("Q", expiries) if any(expiries) else None, lengths)
        self._note_sizes(first, array("I", sizes), lengths)
        segment.stored |= not all(flag & EMBEDDED for flag in flags)
        for transient in ranges(seq for seq, flag in enumerate(flags, first) if not flag & PERSISTENT):
            segment.acknowledge(transient)

    # Journals
    def _replay_journal(self, blocks: Iterable[tuple[Scanner, Sequence[ScannedRecord]]]) -> None:
        """Replay a journal, publishing adjacent entries as one batch."""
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
            self._table.publish(journaled := JournaledBatch.of(batch, heads))
            self.note_batch(journaled)
            if not persistent:
                self._table.acknowledge(batch.seqs)

    def note_batch(self, journaled: JournaledBatch) -> None:
        """Record the sizes of entries that were added to the table, for `total_bytes`."""
        batch = journaled.batch
        for seqs in split_by_segment(batch.seqs):
            part = slice(seqs.start - batch.first, seqs.stop - batch.first)
            self._note_sizes(seqs.start, batch.sizes[part], journaled.lengths[part] if journaled.lengths else None)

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

    def _note_sizes(self, first: int, sizes: "array[int]", lengths: "array[int] | None") -> None:
        """Record the sizes of consecutive messages in one segment."""
        if sizes != lengths or segment_number(first) in self._extra_sizes:
            self._extra_sizes[segment_number(first)].write(first, array("i", map(sub, sizes, lengths or repeat(0))))


def _implies_earlier_stored(found: ScannedRecord, body: bytes) -> bool:
    """Return whether a record implies that the earlier ones were stored. Behind a hole, that would hide their loss."""
    return found.kind in (COPY, GENERATION, BOUNDARY, LOGGED) or (found.kind == MARK and not body.startswith(PINNED))


def _record_runs(block: Sequence[ScannedRecord]) -> Iterator[Sequence[ScannedRecord]]:
    """Group publish records that are consecutive within one segment. Yield any other record alone."""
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
