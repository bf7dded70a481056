"""Read queue entries from the segment files, or from memory if they have not been checkpointed yet."""

from array import array
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import repeat
from struct import Struct
from threading import Lock

from google_crc32c import extend

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.disk import File, Readable
from forebay.msgstore.queue_index.entry_batch import EntryBatch, to_batches
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.queue_index.records import EMBEDDED, PERSISTENT, PUBLISH, PUBLISH_HEAD, QueueEntry, decode_publish
from forebay.msgstore.queue_index.segment import Segment, SegmentTable, segment_seqs
from forebay.msgstore.record import CHECKSUM_START, HEAD_SIZE, RECORD, Codec
from forebay.msgstore.scan import UNREADABLE, Scanner
from forebay.msgstore.stats import QueueIndexStats

READ_AT_ONCE = 2048
"""Number of messages that `EntryReader.references` reads at a time while it scans a whole queue index."""

BLOCK = 1 << 20
"""Maximum bytes per read from a segment file. A read may exceed this to complete its last record."""

_STORED = HEAD_SIZE + PUBLISH_HEAD.size
"""Bytes of a message's record in the queue index, if its body is kept in the separate message store."""

_HEADS = Struct(RECORD.format + PUBLISH_HEAD.format.removeprefix(">"))
"""Binary layout of the fixed-size fields in a message's index record, which precede any message body."""

_SLACK = 8192
"""Extra bytes to read from a segment file, counted from the offset of the last requested record.

That record's length is not known in advance, but this is usually enough for all of it.
"""


log = LibraryLogger(__name__)


class EntryReader:
    """Reads messages from a queue index, and discards those whose records are damaged.

    The lock `memory` guards the in-memory segment table, and the lock `disk` guards the files.
    """

    def __init__(
        self,
        files: IndexDirectory,
        table: SegmentTable,
        stats: QueueIndexStats,
        memory: Lock,
        disk: Lock,
        on_unreadable: Callable[[Collection[int]], None],
        locate: Callable[[Segment, list[int]], None],
    ) -> None:
        self._on_unreadable = on_unreadable
        self._locate = locate
        self._files = files
        self._table = table
        self._stats = stats
        self._memory = memory
        self._disk = disk
        self.closed = False
        """Whether the queue index has been closed.

        A new instance of the index may then have opened the same directory and compacted its files.
        """
        self.failure: Exception | None = None
        """The fatal disk error of a failed checkpoint, which reads then raise too; otherwise None.

        Such a checkpoint may have removed entries from the segment files. They can be read again only after recovery
        has reopened the index.
        """

    def batches(self, seqs: range) -> list[EntryBatch]:
        """Return the unacknowledged entries in a range, in order."""
        with self._disk:
            with self._memory:
                known = list(self._table.known(seqs))
            batches = [batch for segment, part in known for batch in self._read_part(segment, part)]
        return sorted(batches, key=lambda batch: batch.first)

    def references(self) -> Iterator[tuple[bytes, int]]:
        """Yield (message ID, 1) for each message of the queue whose body is in the shared message store.

        The 1 is the number of references that the message adds to that body.
        """
        with self._memory:
            numbers = [number for number in self._table.numbers() if self._table.segment(number).stored]
        for number in numbers:
            seqs = segment_seqs(number)
            for first in range(seqs.start, seqs.stop, READ_AT_ONCE):
                for id in self._stored(range(first, min(first + READ_AT_ONCE, seqs.stop))):
                    yield id, 1

    def _stored(self, seqs: range) -> list[bytes]:
        """Return the IDs of the unacknowledged messages in a range whose bodies are in the message store.

        Messages whose bodies are stored in the index itself are left out. The range must lie within one segment.
        """
        found: list[bytes] = []
        with self._disk:
            with self._memory:
                known = [
                    (segment, list(segment.saved(part)), list(segment.journaled(part)))
                    for segment, part in self._table.known(seqs)
                ]
            for segment, saved, journaled in known:
                for batch in journaled:
                    bodies = batch.bodies or repeat(None)
                    found += [id for id, body in zip(batch.ids, bodies, strict=False) if body is None]
                if saved and (file := self._open(segment)):
                    try:
                        found += read_stored(file, self._files.codec, saved)
                    finally:
                        file.close()
        return found

    def _read_part(self, segment: Segment, seqs: range) -> list[EntryBatch]:
        with self._memory:
            saved = list(segment.saved(seqs))
            batches = list(segment.journaled(seqs))
        missing = {number for number, _ in saved}
        for batch in self._read_saved(segment, saved):
            missing.difference_update(batch.seqs)
            batches.append(batch)
        with self._memory:
            self._discard_damaged(segment, missing)
            batches = [batch._replace(deliveries=segment.deliveries(batch.seqs)) for batch in batches]
        if missing and not self.closed:
            self._locate(segment, [offset for seq, offset in saved if seq in missing])
        return batches

    def _read_saved(self, segment: Segment, saved: list[tuple[int, int]]) -> list[EntryBatch]:
        file = self._open(segment) if saved else None
        if file is None:
            return []
        try:
            batches = list(read_entries(file, self._files.codec, saved))
            if self.closed and sum(len(batch.ids) for batch in batches) < len(saved):
                return self._read_moved(segment, file, [seq for seq, _ in saved])
            return batches
        finally:
            file.close()

    def _read_moved(self, segment: Segment, file: File, seqs: list[int]) -> list[EntryBatch]:
        """Read the messages `seqs` by scanning their whole segment file.

        This is needed if the file was compacted after this index closed, because the known offsets are then wrong.
        """
        codec = self._files.codec
        blocks = Scanner(file, codec).blocks()
        found = {record.stamp: record.offset for block in blocks for record in block if record.kind == PUBLISH}
        with self._memory:
            segment.relocate(ordered := sorted(found), [found[seq] for seq in ordered])
        return list(read_entries(file, codec, [(seq, found[seq]) for seq in seqs if seq in found]))

    def _open(self, segment: Segment) -> File | None:
        """Open a segment's file for reading, or return None if it is missing or unreadable."""
        if self.failure:
            raise self.failure
        try:
            return self._files.disk.open(self._files.name(Kind.SEGMENT, segment.number))
        except OSError as error:
            if error.errno not in UNREADABLE:
                raise
            return None

    def _discard_damaged(self, segment: Segment, seqs: set[int]) -> None:
        """Remove messages whose index records are damaged from the queue, and log each of them."""
        for seq in sorted(seqs):
            if segment.holds(range(seq, seq + 1)):
                self._on_unreadable([seq])
                segment.flawed = True
                segment.acknowledge(range(seq, seq + 1))
                self._stats.damaged += 1
                log.error("discarded a damaged index entry", seq=seq, directory=self._files.directory)


def read_entries(file: Readable, codec: Codec, saved: Sequence[tuple[int, int]]) -> Iterator[EntryBatch]:
    """Read messages from a segment file in order, and skip the damaged ones.

    `saved` has the sequence number and file offset of each message.
    """
    for block in _blocks(saved):
        base = block[0][1]
        data = _pread(file, block[-1][1] - base + _SLACK, base)
        if batch := _decode_uniform(codec, data, block):
            yield batch
        else:
            yield from to_batches(_decode_each(file, codec, data, block))


def read_stored(file: Readable, codec: Codec, saved: Sequence[tuple[int, int]]) -> Iterator[bytes]:
    """Read messages from a segment file, and yield the IDs of those with a body in the message store.

    `saved` has the sequence number and file offset of each message.
    """
    for block in _blocks(saved):
        base = block[0][1]
        data = _pread(file, block[-1][1] - base + _SLACK, base)
        for seq, offset in block:
            at = offset - base
            stop = at + _STORED
            if stop > len(data):
                # One bad block must not cost the other entries their references.
                if (entry := _read_single(file, codec, offset, seq)) and entry.body is None:
                    yield entry.id
                continue
            marker, crc, _, kind, length, stamp, id = RECORD.unpack_from(data, at)
            if length != PUBLISH_HEAD.size or marker != codec.marker or kind != PUBLISH or stamp != seq:
                continue
            if not data[at + HEAD_SIZE] & EMBEDDED and extend(codec.start, data[at + CHECKSUM_START : stop]) == crc:
                yield id


def _blocks(saved: Sequence[tuple[int, int]]) -> Iterator[list[tuple[int, int]]]:
    """Group (sequence number, file offset) pairs so that one system call can read each group's records."""
    block: list[tuple[int, int]] = []
    for item in saved:
        if block and not block[-1][1] < item[1] < block[0][1] + BLOCK:
            yield block
            block = []
        block.append(item)
    if block:
        yield block


def _decode_uniform(codec: Codec, data: bytes, block: list[tuple[int, int]]) -> EntryBatch | None:
    """Decode the records of many messages at once, which is much faster than one by one.

    Return None unless the records are intact, have consecutive sequence numbers, and have the same flags.
    """
    (first, base), (last, end) = block[0], block[-1]
    if last - first + 1 != len(block) or end - base + _STORED > len(data):
        return None
    starts = [offset - base for _, offset in block]
    heads = map(_HEADS.unpack_from, repeat(data), starts)
    markers, crcs, _, kinds, lengths, seqs, ids, flags, sizes, expiries = zip(*heads, strict=True)
    if sum(lengths) > len(data):
        return None
    checked = [data[at + CHECKSUM_START : at + HEAD_SIZE + length] for at, length in zip(starts, lengths, strict=True)]
    if (
        len(set(zip(markers, kinds, flags, strict=True))) > 1
        or (markers[0], kinds[0]) != (codec.marker, PUBLISH)
        or seqs != tuple(range(first, last + 1))
        or crcs != tuple(map(extend, repeat(codec.start), checked))
    ):
        return None
    return EntryBatch(
        first,
        list(ids),
        array("I", sizes),
        array("Q", expiries) if any(expiries) else None,
        [record[_STORED - CHECKSUM_START :] for record in checked] if flags[0] & EMBEDDED else None,
        bool(flags[0] & PERSISTENT),
    )


def _decode_each(file: Readable, codec: Codec, data: bytes, block: list[tuple[int, int]]) -> Iterator[QueueEntry]:
    base = block[0][1]
    for seq, offset in block:
        entry = _decode(codec, data, offset - base, seq)
        if entry is None:
            # It may be longer than what was read, or one of its neighbors cannot be read.
            entry = _read_single(file, codec, offset, seq)
        if entry is not None:
            yield entry


def _pread(file: Readable, size: int, offset: int) -> bytes:
    try:
        return file.pread(size, offset)
    except OSError as error:
        if error.errno not in UNREADABLE:
            raise
        return b""


def _read_single(file: Readable, codec: Codec, offset: int, seq: int) -> QueueEntry | None:
    head = _pread(file, HEAD_SIZE, offset)
    if len(head) < HEAD_SIZE:
        return None
    length = RECORD.unpack(head)[4]
    if offset + HEAD_SIZE + length > file.size():
        return None
    return _decode(codec, _pread(file, HEAD_SIZE + length, offset), 0, seq)


def _decode(codec: Codec, data: bytes, at: int, seq: int) -> QueueEntry | None:
    if at + HEAD_SIZE > len(data):
        return None
    marker, crc, _, kind, length, stamp, id = RECORD.unpack_from(data, at)
    stop = at + HEAD_SIZE + length
    if marker != codec.marker or kind != PUBLISH or stamp != seq or stop > len(data):
        return None
    if extend(codec.start, data[at + CHECKSUM_START : stop]) != crc:
        return None
    return decode_publish(seq, id, data[at + HEAD_SIZE : stop])
