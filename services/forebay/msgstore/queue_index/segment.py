"""The in-memory state of a queue index, divided into segments of 16,384 sequence numbers.

An entry is "held" from when it is published until it is acknowledged. A checkpointed entry costs 1 byte of memory for
its state and 4 for its file offset. If its segment uses them, it costs 2 more for the size of an embedded body, 4 for
that of any other, 2 for the delivery count and 8 for the expiry. Only the part of a segment that has been used is
allocated, and the segments in the middle of a long backlog are compressed.
"""

import re
from array import array
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import accumulate, groupby
from operator import add
from typing import NamedTuple

from forebay.msgstore.queue_index.column import Column, PackedColumn
from forebay.msgstore.queue_index.entry_batch import EntryBatch
from forebay.msgstore.queue_index.expiries import Expiries
from forebay.msgstore.queue_index.records import PUBLISH_HEAD, encode_acknowledge, encode_deliver, interleave_bodies
from forebay.msgstore.queue_index.summary import SegmentSummary, SummaryColumns
from forebay.msgstore.record import HEAD_SIZE, Codec

ENTRIES = 16384
"""Sequence numbers per segment."""

UNPACKED_SEGMENTS = 32
"""A queue with more segments than this compresses the in-memory state of its full segments.

For a shorter backlog, the memory saved is not worth the CPU time.
"""

MAX_DELIVERIES = 0xFFFF
"""The highest delivery count that is stored. Further deliveries do not raise it."""

ENTRY_BYTES = HEAD_SIZE + PUBLISH_HEAD.size
"""Size of a publish record without an embedded body."""

ENTRY_OVERHEAD, BATCH_OVERHEAD = 140, 600
"""Estimated memory overhead in bytes of each entry, and of each batch, that awaits a checkpoint.

The overhead is the size of the Python objects that hold them.
"""

_MAX_LENGTH = 0xFFFF
_NONE, _PUBLISHED, _ACKNOWLEDGED = 0, 1, 2
_HELD = re.compile(b"\x01+")
_UNSET = re.compile(b"\x00+")
_NO_STATE, _NO_OFFSET, _NO_DELIVERIES = bytearray(1), array("I", [0]), array("H", [0])
_NO_LENGTH, _NO_SIZE, _NOT_TRANSIENT = _NO_DELIVERIES, _NO_OFFSET, _NO_STATE


def body_lengths(lengths: Sequence[int]) -> array[int]:
    """Return the sizes of the message bodies stored in the queue index as an array of 16-bit integers.

    A larger size is capped, which is harmless because the sizes are only used to account for space.
    """
    try:
        return array("H", lengths)
    except OverflowError:
        return array("H", [min(length, _MAX_LENGTH) for length in lengths])


class JournaledBatch(NamedTuple):
    """Consecutive messages of a queue, together with their encoded journal records. Create it with `of`."""

    batch: EntryBatch
    heads: list[bytes]
    """The encoded journal record of each message, without the message body."""
    lengths: array[int] | None
    """The size of each message body that is stored in the queue index, and 0 for the other messages."""
    size: int
    """Bytes that these messages take in the journal. They also stay in memory until the next checkpoint."""

    @classmethod
    def of(cls, batch: EntryBatch, heads: list[bytes]) -> JournaledBatch:
        """Create a batch from queue entries and `heads`, their journal records without the message bodies."""
        if not batch.bodies:
            return cls(batch, heads, None, len(heads) * ENTRY_BYTES)
        lengths = [len(body) if body else 0 for body in batch.bodies]
        return cls(batch, heads, body_lengths(lengths), len(heads) * ENTRY_BYTES + sum(lengths))

    def part(self, start: int, stop: int) -> JournaledBatch:
        """Return the entries at positions `start` up to but excluding `stop`."""
        batch = self.batch.part(start, stop)
        return self if batch is self.batch else JournaledBatch.of(batch, self.heads[start:stop])


class Totals:
    """Running totals of message counts and sizes over all segments of one queue index.

    They spare each commit from adding up the segments.
    """

    __slots__ = ("live", "live_bytes", "message_bytes", "shrunk", "unsaved_bytes", "unsaved_overhead")

    def __init__(self) -> None:
        self.live = 0
        self.live_bytes = 0
        self.message_bytes = 0
        self.unsaved_bytes = 0
        """Bytes of the messages that are in the journal, but not yet in a segment file."""
        self.unsaved_overhead = 0
        self.shrunk: dict[int, Segment] = {}
        """The segments in which messages were acknowledged since the last checkpoint, by segment number.

        The most recently changed segment is last.
        """

    def count_unsaved(self, journaled: JournaledBatch, sign: int) -> None:
        """Add a batch to the totals of entries that await a checkpoint, or subtract it if `sign` is -1."""
        self.unsaved_bytes += sign * journaled.size
        self.unsaved_overhead += sign * (BATCH_OVERHEAD + ENTRY_OVERHEAD * len(journaled.heads))


class UnsavedChanges:
    """The publishes, deliveries and acknowledgements that are not in a segment's file yet.

    Some may refer to messages that have been acknowledged meanwhile.
    """

    __slots__ = ("acknowledged", "delivered", "published")

    def __init__(self) -> None:
        self.published: deque[JournaledBatch] = deque()
        self.delivered: list[range] = []
        self.acknowledged: list[range] = []

    def __bool__(self) -> bool:
        return bool(self.published or self.delivered or self.acknowledged)

    def after(self, before: UnsavedChanges) -> UnsavedChanges:
        """Append this object's changes to the older changes in `before`, and return `before`."""
        before.published += self.published
        before.delivered += self.delivered
        before.acknowledged += self.acknowledged
        return before


class SegmentRecords(NamedTuple):
    """Encoded records to append to a segment file."""

    buffers: list[bytes]
    """The records, to be concatenated."""
    number: int
    size: int
    positions: list[tuple[int, list[int]]]
    """Where each message's record starts in `buffers`, grouped by series of consecutive messages.

    Each item has the first sequence number of a series, and the byte offsets of its records.
    """


class Segment:
    """The in-memory state of one segment of a queue: a fixed range of sequence numbers that share a file.

    Repeating a change has no effect, so recovery can safely replay it. Not thread-safe.
    """

    __slots__ = (
        "_deliveries",
        "_expiries",
        "_lengths",
        "_offsets",
        "_sizes",
        "_state",
        "_totals",
        "_transient",
        "damaged",
        "flawed",
        "has_file",
        "live",
        "live_bytes",
        "message_bytes",
        "number",
        "packed",
        "stored",
        "unsaved",
        "unverified",
    )

    def __init__(self, number: int, totals: Totals) -> None:
        self.number = number
        self.live = 0
        """Number of unacknowledged messages in this segment."""
        self.live_bytes = 0
        """Total size in bytes of the index records of this segment's unacknowledged messages."""
        self.message_bytes = 0
        """Total size in bytes of the segment's unacknowledged messages, wherever their bodies are stored."""
        self.has_file = False
        self.packed = False
        self.damaged = False
        """Whether the segment's file has unreadable entries, which a compaction would silently drop."""
        self.flawed = False
        """Whether damage was found in the segment's file.

        Such a segment is left out of the summary file, so that each start scans it and reports the damage again.
        """
        self.unverified = False
        """Whether the segment's file still has to be scanned for damage.

        This is set when recovery loads the segment from the summary file instead of reading the segment's own file.
        """
        self.stored = False
        """Whether any message of this segment, even an acknowledged one, has had its body in the message store."""
        self.unsaved = UnsavedChanges()
        """Changes that are not in the segment file yet."""
        self._state = Column(_NO_STATE)
        self._offsets = Column(_NO_OFFSET)
        self._lengths = Column(_NO_LENGTH)
        self._totals = totals
        self._sizes: Column[array[int]] | None = None
        """The size of each message in bytes.

        None while every size equals the length of the body that is stored in the index, which `_lengths` already has.
        """
        self._transient: Column[bytearray] | None = None
        self._deliveries: Column[array[int]] | None = None
        self._expiries: Expiries | None = None

    # Changes
    def publish(self, journaled: JournaledBatch) -> None:
        """Add a batch of messages to the segment, skipping sequence numbers that it already has."""
        batch = journaled.batch
        state = self._state.read(batch.seqs)
        if state.count(_NONE) < len(state):
            self._publish_unknown(journaled, state)
            return
        self._enter(batch.first, batch.sizes, batch.expiries, journaled.lengths)
        if not batch.persistent:
            self._transient = self._transient or Column(_NOT_TRANSIENT)
            self._transient.write(batch.first, bytearray(b"\x01") * len(batch.ids))
        self.stored |= batch.bodies is None or None in batch.bodies
        self.unsaved.published.append(journaled)
        self._totals.count_unsaved(journaled, 1)

    def restore(
        self,
        first: int,
        offsets: array[int],
        sizes: array[int],
        expiries: array[int] | None,
        lengths: array[int],
    ) -> None:
        """Add consecutive messages that recovery has found in the segment's file to the in-memory state.

        `first` is the first sequence number. The arrays have each message's file offset, size and expiry time, and the
        length of its body if that is stored in the index.
        """
        seqs = range(first, first + len(offsets))
        # In a segment file, a record that follows the acknowledgement of its number was written by `republish`.
        self.release(seqs)
        self._offsets.write(first, offsets)
        if not self.holds(seqs):
            self._enter(first, sizes, expiries, lengths if any(lengths) else None)
            return
        for at, state in enumerate(self._state.read(seqs)):
            if state == _NONE:
                one = slice(at, at + 1)
                self._enter(first + at, sizes[one], expiries[one] if expiries else None, lengths[one])

    def deliver(self, seqs: range, times: int, *, saved: bool = False) -> None:
        """Set the delivery count of a range. `saved` means that the segment file already has the change."""
        if self._deliveries is None:
            self._deliveries = Column(_NO_DELIVERIES)
        self._deliveries.write(seqs.start, array("H", (min(times, MAX_DELIVERIES),)) * len(seqs))
        if not saved:
            _extend(self.unsaved.delivered, seqs)

    def acknowledge(self, seqs: range, *, saved: bool = False) -> None:
        """Mark the messages with the sequence numbers `seqs` as acknowledged.

        Set `saved` if the segment's file already records this, so that it is not written again.
        """
        if self.packed:
            self.packed = False
            self._state.unpack()
            self._offsets.unpack()
        state, _, start, stop = self._state.locate(seqs)
        held = state.count(_PUBLISHED, start, stop)
        if not held:
            return
        if held == stop - start:
            state[start:stop] = b"\x02" * held
        else:
            state[start:stop] = state[start:stop].replace(b"\x01", b"\x02")
        body_bytes = self._lengths.clear(seqs)
        self._count(-held, -body_bytes, -(self._sizes.clear(seqs) if self._sizes else body_bytes))
        shrunk = self._totals.shrunk
        shrunk[self.number] = shrunk.pop(self.number, self)
        if not saved:
            _extend(self.unsaved.acknowledged, seqs)
            self._forget()

    def release(self, seqs: range) -> None:
        """Mark the acknowledged sequence numbers in `seqs` as unused, so that they can be published again."""
        state, base, start, stop = self._state.locate(seqs)
        while (start := state.find(_ACKNOWLEDGED, start, stop)) >= 0:
            state[start] = _NONE
            self._offsets.write(base + start, _NO_OFFSET)
            if self._expiries is not None:
                self._expiries.set(base + start, array("Q", [0]))

    def pack(self) -> None:
        """Compress a segment's in-memory state to save memory.

        The segment must have no acknowledged entries, and is decompressed when its first entry is acknowledged.
        """
        self.packed = True
        for part in (self._state, self._offsets, self._lengths, self._sizes, self._expiries):
            if part is not None:
                part.pack()

    # Summaries
    def summarize(self, file_size: int) -> SegmentSummary | None:
        """Return the segment's summary, or None if it cannot be summarized.

        A summary requires that the segment has unacknowledged messages, and that its file has all changes and is
        believed to be intact.
        """
        if not self.live or self.unsaved or self.damaged or self.flawed:
            return None
        try:
            expiries, block_minimums = self._expiries.dump() if self._expiries else (PackedColumn(), {})
        except OverflowError:
            return None
        columns = self._state, self._offsets, self._lengths, self._sizes, self._transient, self._deliveries
        dumped = [column.dump() if column else PackedColumn() for column in columns]
        return SegmentSummary(
            self.number,
            file_size,
            self.live,
            self.live_bytes - self.live * ENTRY_BYTES,
            self.message_bytes,
            self.stored,
            block_minimums,
            SummaryColumns._make([*dumped, expiries]),
        )

    def resume(self, summary: SegmentSummary) -> None:
        """Load an empty segment from the summary that was saved when the index closed.

        The segment's file is not read. Non-persistent messages are dropped.
        """
        columns = summary.columns
        self._count(summary.live, summary.body_bytes, summary.message_bytes)
        self.stored = summary.stored
        self.packed = self.unverified = True
        self._state.load(columns.state)
        if self.live < ENTRIES:  # `release` changes it in place.
            self._state.unpack()
        self._offsets.load(columns.offsets)
        self._lengths.load(columns.lengths)
        if columns.sizes.data:
            self._sizes = Column(_NO_SIZE)
            self._sizes.load(columns.sizes)
        if columns.deliveries.data:
            self._deliveries = Column(_NO_DELIVERIES)
            self._deliveries.load(columns.deliveries)
        if columns.expiries.data:
            self._expiries = Expiries(self._state)
            self._expiries.load(columns.expiries, summary.block_minimums)
        transient = Column(_NOT_TRANSIENT)
        transient.load(columns.transient)
        first, flags = transient.unpack()
        for match in _HELD.finditer(flags):
            self.acknowledge(range(first + match.start(), first + match.end()))

    # Queries
    def has_acknowledged(self, seqs: range) -> bool:
        """Return whether any of these sequence numbers is recorded as acknowledged."""
        state, _, start, stop = self._state.locate(seqs)
        return state.find(_ACKNOWLEDGED, start, stop) >= 0

    def holds(self, seqs: range) -> int:
        """Return the number of unacknowledged entries in a range."""
        state, _, start, stop = self._state.locate(seqs)
        return state.count(_PUBLISHED, start, stop)

    def holding(self, seqs: range) -> list[range]:
        """Return the sequence numbers in `seqs` whose messages are still unacknowledged, as ranges."""
        state, base, start, stop = self._state.locate(seqs)
        first = base + start
        return [range(first + match.start(), first + match.end()) for match in _HELD.finditer(state[start:stop])]

    def persistent_ranges(self, seqs: range) -> list[range]:
        """Return the sequence numbers of the unacknowledged persistent entries in a range."""
        if self._transient is None:
            return [seqs] if self.live == ENTRIES else self.holding(seqs)
        return [
            range(held.start + match.start(), held.start + match.end())
            for held in self.holding(seqs)
            for match in _UNSET.finditer(self._transient.read(held))
        ]

    def size_of(self, seqs: range) -> int:
        """Return the total size of the unacknowledged messages in a range."""
        return sum((self._sizes or self._lengths).read(seqs))

    def saved(self, seqs: range) -> Iterator[tuple[int, int]]:
        """Yield the sequence number and file offset of each unacknowledged message in `seqs`.

        Messages that are not in the segment's file yet are skipped.
        """
        for part in self.holding(seqs):
            offsets = self._offsets.read(part)
            yield from ((seq, offset) for seq, offset in zip(part, offsets, strict=True) if offset)

    def journaled(self, seqs: range) -> Iterator[EntryBatch]:
        """Yield the unacknowledged messages in `seqs` that no checkpoint has written to the segment's file."""
        for batch, *_ in self.unsaved.published:
            start, stop = max(batch.first, seqs.start), min(batch.first + len(batch.ids), seqs.stop)
            if start < stop:
                for part in self.holding(range(start, stop)):
                    yield batch.part(part.start - batch.first, part.stop - batch.first)

    def journaled_bytes(self) -> int:
        """Estimate the bytes of the unacknowledged messages that are not in the segment's file yet."""
        if not (published := self.unsaved.published):
            return 0
        seqs = range(published[0].batch.first, max(published[0].batch.seqs.stop, published[-1].batch.seqs.stop))
        return self.holds(seqs) * ENTRY_BYTES + sum(self._lengths.read(seqs))

    def deliveries(self, seqs: range) -> array[int] | None:
        """Return the delivery counts of a range, or None if all are zero."""
        if self._deliveries is None:
            return None
        part = self._deliveries.read(seqs)
        return part if any(part) else None

    def delivery_counts(self, seqs: range) -> Iterator[tuple[range, int]]:
        """Yield the delivery counts of the unacknowledged messages in `seqs`.

        Each item has a range of sequence numbers and the count that those messages share.
        """
        for held in self.holding(seqs):
            if (counts := self.deliveries(held)) is None:
                yield held, 0
                continue
            first = held.start
            for times, group in groupby(counts):
                stop = first + sum(1 for _ in group)
                yield range(first, stop), times
                first = stop

    def next_expiry(self, seqs: range) -> int:
        """Return a lower bound on the earliest expiry of the unacknowledged entries in a range, or 0 for none.

        Entries that `take_expired` has already reported do not count.
        """
        return 0 if self._expiries is None else self._expiries.next_expiry(seqs)

    def take_expired(self, seqs: range, now: int) -> list[int]:
        """Return the expired, unacknowledged sequence numbers in a range.

        Each is returned only once, unless its expiry time is set again.
        """
        return [] if self._expiries is None else self._expiries.take(seqs, now)

    def set_expiries(self, first: int, expiries: array[int]) -> None:
        """Set the expiry times of consecutive messages, starting at the sequence number `first`."""
        if self._expiries is None:
            self._expiries = Expiries(self._state)
        self._expiries.set(first, expiries)

    def highest(self) -> int:
        """Return the segment's highest sequence number, counting acknowledged messages, or -1 if it has none."""
        state, base, _, _ = self._state.locate(segment_seqs(self.number))
        slot = max(state.rfind(_PUBLISHED), state.rfind(_ACKNOWLEDGED))
        return base + slot if slot >= 0 else -1

    def lowest(self) -> int:
        """Return the lowest unacknowledged sequence number. The segment must not be empty."""
        state, base, _, _ = self._state.locate(segment_seqs(self.number))
        return base + state.index(_PUBLISHED)

    # Saving
    def begin_saving(self, stop: int) -> UnsavedChanges:
        """Remove and return the segment's unsaved changes, for a checkpoint to write.

        Messages with a sequence number of `stop` or higher stay for a later checkpoint.
        """
        saving, self.unsaved = self.unsaved, UnsavedChanges()
        published, saving.published = saving.published, deque()
        for journaled in published:
            seqs = journaled.batch.seqs
            if seqs.start < stop < seqs.stop:
                saving.published.append(journaled.part(0, stop - seqs.start))
                self.unsaved.published.append(journaled.part(stop - seqs.start, len(seqs)))
                self._totals.unsaved_overhead += BATCH_OVERHEAD
            else:
                (saving if seqs.start < stop else self.unsaved).published.append(journaled)
        return saving

    def records(self, saving: UnsavedChanges, codec: Codec) -> SegmentRecords:
        """Encode the changes in `saving` as records to append to the segment's file.

        Messages that have been acknowledged meanwhile are left out.
        """
        buffers: list[bytes] = []
        positions: list[tuple[int, list[int]]] = []
        at = count = 0
        for journaled in saving.published:
            for seqs in self.holding(journaled.batch.seqs):
                first = journaled.batch.first
                batch, heads, _, _ = journaled.part(seqs.start - first, seqs.stop - first)
                buffers += interleave_bodies(heads, batch.bodies)
                lengths = map(len, heads)
                if batch.bodies:
                    lengths = map(add, lengths, (len(body or b"") for body in batch.bodies), strict=False)
                *offsets, at = accumulate(lengths, initial=at)
                positions.append((seqs.start, offsets))
                count += len(heads)
        more = [*self._deliver_records(saving.delivered, codec), *self._acknowledge_records(saving.acknowledged, codec)]
        return SegmentRecords(buffers + more, count + len(more), at + sum(map(len, more)), positions)

    def saved_at(self, offset: int, records: SegmentRecords, saving: UnsavedChanges) -> None:
        """Remember where each message is on disk, after `records` was appended to the file at `offset`.

        Also free the changes in `saving`, which those records contain.
        """
        self.drop(saving)
        for first, offsets in records.positions:
            self._offsets.write(first, array("I", [offset + at for at in offsets]))

    def relocate(self, seqs: Sequence[int], offsets: Sequence[int]) -> None:
        """Replace the file offsets of all messages after the segment's file was compacted.

        `seqs` lists the messages of the new file in ascending order, and `offsets` has their offsets.
        """
        self.flawed = self.unverified = False
        self._offsets = Column(_NO_OFFSET)
        if seqs:
            column = _NO_OFFSET * (seqs[-1] - seqs[0] + 1)
            for seq, offset in zip(seqs, offsets, strict=True):
                column[seq - seqs[0]] = offset
            self._offsets.write(seqs[0], column)

    def drop(self, saving: UnsavedChanges) -> None:
        """Free the memory of changes that a checkpoint has collected, but no longer needs to write."""
        while saving.published:
            self._totals.count_unsaved(saving.published.pop(), -1)
        saving.delivered, saving.acknowledged = [], []

    def put_back(self, saving: UnsavedChanges) -> None:
        """Return the changes of a failed checkpoint to the segment, so that the next checkpoint writes them."""
        self.unsaved = self.unsaved.after(saving)
        self._forget()

    def _deliver_records(self, ranges: list[range], codec: Codec) -> Iterator[bytes]:
        for part in _merged(ranges):
            yield from (encode_deliver(codec, seqs, times) for seqs, times in self.delivery_counts(part))

    def _acknowledge_records(self, ranges: list[range], codec: Codec) -> Iterator[bytes]:
        """Encode records that acknowledge the messages in `ranges`.

        A range needs no record if none of its messages was written to the segment's file.
        """
        for seqs in _merged(ranges):
            if any(self._offsets.read(seqs)):
                yield from (encode_acknowledge(codec, part) for part in self._not_held(seqs))

    def _not_held(self, seqs: range) -> Iterator[range]:
        start = seqs.start
        for part in self.holding(seqs):
            if part.start > start:
                yield range(start, part.start)
            start = part.stop
        if start < seqs.stop:
            yield range(start, seqs.stop)

    def _count(self, entries: int, body_bytes: int, message_bytes: int) -> None:
        size = entries * ENTRY_BYTES + body_bytes
        self.live += entries
        self.live_bytes += size
        self.message_bytes += message_bytes
        self._totals.live += entries
        self._totals.live_bytes += size
        self._totals.message_bytes += message_bytes

    def _enter(self, first: int, sizes: array[int], expiries: array[int] | None, lengths: array[int] | None) -> None:
        count = len(sizes)
        self._state.write(first, bytearray(b"\x01") * count)
        self._count(count, sum(lengths) if lengths else 0, sum(sizes))
        if self._sizes is None and sizes != lengths:
            base, earlier = self._lengths.unpack()
            self._sizes = Column(_NO_SIZE)
            self._sizes.write(base, array("I", earlier))
        if self._sizes is not None:
            self._sizes.write(first, sizes)
        if lengths:
            self._lengths.write(first, lengths)
        if self._transient is not None:
            self._transient.clear(range(first, first + count))
        if self._deliveries is not None:
            self._deliveries.write(first, _NO_DELIVERIES * count)
        if expiries:
            self.set_expiries(first, expiries)

    def _publish_unknown(self, journaled: JournaledBatch, states: bytearray) -> None:
        for position, state in enumerate(states):
            if state == _NONE:
                self.publish(journaled.part(position, position + 1))

    def _forget(self) -> None:
        """Free the oldest batches of unsaved messages if all their messages have been acknowledged."""
        published = self.unsaved.published
        while published and not self.holds(published[0].batch.seqs):
            self._totals.count_unsaved(published.popleft(), -1)


def segment_range(number: int, next_seq: int) -> range:
    """Return the range of sequence numbers that segment `number` covers, but only those below `next_seq`."""
    return range(number * ENTRIES, min((number + 1) * ENTRIES, next_seq))


def segment_number(seq: int) -> int:
    """Return the number of the segment that contains a sequence number."""
    return seq // ENTRIES


def segment_seqs(number: int) -> range:
    """Return the sequence numbers of a segment."""
    return range(number * ENTRIES, (number + 1) * ENTRIES)


def split_by_segment(seqs: range) -> Iterator[range]:
    """Split a range at segment boundaries."""
    start = seqs.start
    while start < seqs.stop:
        stop = min(seqs.stop, start - start % ENTRIES + ENTRIES)
        yield range(start, stop)
        start = stop


def _extend(ranges: list[range], seqs: range) -> None:
    if ranges and ranges[-1].stop == seqs.start:
        ranges[-1] = range(ranges[-1].start, seqs.stop)
    else:
        ranges.append(seqs)


def _merged(ranges: list[range]) -> list[range]:
    """Merge ranges into ascending, disjoint ones."""
    merged: list[range] = []
    for seqs in sorted(ranges, key=lambda seqs: seqs.start):
        if merged and seqs.start <= merged[-1].stop:
            merged[-1] = range(merged[-1].start, max(merged[-1].stop, seqs.stop))
        else:
            merged.append(seqs)
    return merged


class SegmentSave(NamedTuple):
    """The changes that a checkpoint saves for one segment."""

    segment: Segment
    unsaved: UnsavedChanges
    done: bool
    """Whether the segment has no unacknowledged entries, so that the checkpoint can drop it without writing it.

    `QueueIndex` resets this to False for a segment that still has a file.
    """


class SegmentTable:
    """All segments of one queue index, by segment number.

    Each segment covers a fixed range of sequence numbers, and the table passes each operation to the segments that it
    affects. Not thread-safe.
    """

    def __init__(self) -> None:
        self._segments: dict[int, Segment] = {}
        self.totals = Totals()

    def __len__(self) -> int:
        return self.totals.live

    def numbers(self) -> list[int]:
        """Return the segment numbers in ascending order."""
        return sorted(self._segments)

    def segments(self) -> list[Segment]:
        """Return all segments."""
        return list(self._segments.values())

    def segment(self, number: int) -> Segment:
        """Return a segment, creating it if necessary."""
        segment = self._segments.get(number)
        if segment is None:
            segment = self._segments[number] = Segment(number, self.totals)
        return segment

    def known(self, seqs: range) -> list[tuple[Segment, range]]:
        """Return the existing segments that overlap `seqs`, each with its part of those sequence numbers."""
        found = []
        start = seqs.start
        while start < seqs.stop:
            number = start // ENTRIES
            stop = min(seqs.stop, (number + 1) * ENTRIES)
            if segment := self._segments.get(number):
                found.append((segment, range(start, stop)))
            start = stop
        return found

    # Changes
    def publish(self, journaled: JournaledBatch) -> None:
        """Add a batch of messages to the segments that cover their sequence numbers."""
        first = journaled.batch.first
        for part in split_by_segment(journaled.batch.seqs):
            self.segment(segment_number(part.start)).publish(journaled.part(part.start - first, part.stop - first))

    def deliver(self, seqs: range, times: int, *, saved: bool = False) -> None:
        """Set the delivery count of the messages in `seqs` to `times`.

        Set `saved` if the segment files already record this, so that it is not written again.
        """
        for segment, part in self.known(seqs):
            segment.deliver(part, times, saved=saved)

    def acknowledge(self, seqs: range, *, saved: bool = False) -> None:
        """Acknowledge the entries with these sequence numbers.

        Pass `saved` if the segment files already record this, so that no checkpoint writes it again.
        """
        for segment, part in self.known(seqs):
            segment.acknowledge(part, saved=saved)

    # Queries
    def lowest(self) -> int | None:
        """Return the lowest unacknowledged sequence number, or None."""
        return min((segment.lowest() for segment in self._segments.values() if segment.live), default=None)

    def highest(self) -> int:
        """Return the highest sequence number in any segment, counting acknowledged messages, or -1 if none."""
        return max((segment.highest() for segment in self._segments.values()), default=-1)

    def holding(self, seqs: range) -> list[range]:
        """Return the unacknowledged sequence numbers in a range."""
        return [held for segment, part in self.known(seqs) for held in segment.holding(part)]

    def size_of(self, seqs: range) -> int:
        """Return the total size of the unacknowledged messages in a range."""
        return sum(segment.size_of(part) for segment, part in self.known(seqs))

    def persistent_ranges(self, seqs: range) -> Iterator[list[range]]:
        """Yield the sequence numbers in `seqs` of the persistent messages that are still unacknowledged.

        Each list of ranges covers one segment.
        """
        for number in self.numbers():
            if part := range(max(seqs.start, number * ENTRIES), min(seqs.stop, (number + 1) * ENTRIES)):
                yield self._segments[number].persistent_ranges(part)

    def next_expiry(self, seqs: range) -> int:
        """Return a lower bound on the earliest expiry in a range, or 0 if nothing expires."""
        times = [segment.next_expiry(part) for segment, part in self.known(seqs)]
        return min(filter(None, times), default=0)

    def take_expired(self, seqs: range, now: int) -> list[int]:
        """Return the sequence numbers in a range that have expired. Each is returned only once."""
        return [seq for segment, part in self.known(seqs) for seq in segment.take_expired(part, now)]

    def set_expiries(self, first: int, expiries: array[int]) -> None:
        """Set the expiry times of consecutive entries."""
        for segment, part in self.known(range(first, first + len(expiries))):
            segment.set_expiries(part.start, expiries[part.start - first : part.stop - first])

    @property
    def saved(self) -> bool:
        """Whether the segment files are up to date, so that a checkpoint would write or delete none."""
        return all(segment.live and not segment.unsaved for segment in self._segments.values())

    def pack_next(self) -> bool:
        """Save memory by compressing the in-memory state of one more segment, and return whether there was one.

        This applies only to a queue with a long backlog. The newest full segments are compressed first.
        """
        if len(self._segments) > UNPACKED_SEGMENTS:
            for segment in reversed(self._segments.values()):
                if segment.live == ENTRIES and not (segment.packed or segment.unsaved):
                    segment.pack()
                    return True
        return False

    # Saving
    def begin_saving(self, stop: int) -> list[SegmentSave]:
        """Remove and return the unsaved changes of each segment, for a checkpoint to write.

        Messages with a sequence number of `stop` or higher stay for a later checkpoint.
        """
        self.totals.shrunk.clear()
        touched = [segment for segment in self._segments.values() if segment.unsaved or not segment.live]
        return [SegmentSave(segment, segment.begin_saving(stop), not segment.live) for segment in touched]

    def end_saving(self, work: list[SegmentSave], *, saved: bool) -> None:
        """Update the segments after a checkpoint has tried to write `work`.

        If it succeeded (`saved`), drop the segments that have no messages left. Otherwise keep the changes for the next
        checkpoint.
        """
        for segment, unsaved, done in work:
            if not saved:
                segment.put_back(unsaved)
                self.totals.shrunk.setdefault(segment.number, segment)
                continue
            segment.drop(unsaved)
            if done and not (segment.live or segment.unsaved):
                del self._segments[segment.number]
