"""Reads the `entries` table of `forebay.messages`, which lists the unacknowledged messages of each queue.

The table also reports any damage found in the queue indexes. Transient messages are omitted, because a restart discards
them.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.msgstore.queue_index.files import Kind
from forebay.msgstore.queue_index.records import (
    ACKNOWLEDGE,
    DELIVER,
    LOGGED,
    PUBLISH,
    QueueEntry,
    decode_acknowledge,
    decode_deliver,
    decode_publish,
)
from forebay.msgstore.queue_index.segment import ENTRIES
from forebay.msgstore.record import FILE_HEAD_SIZE, Codec, decode_file_head
from forebay.msgstore.scan import ScannedRecord, Scanner, guess_marker
from forebay.msgstore.wal.files import DIRECTORY as LOG_DIRECTORY
from forebay.msgstore.wal.records import Section
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.message_log import MessageLog
from forebay_spark.sources.sequential_file import SequentialFile

_COLUMNS = ["queue", "seq", "id", "size", "expiry", "embedded", "deliveries", "damage"]
MIN_PARTS = 32
"""Minimum number of tasks for reading the queue indexes, provided that there are this many queues.

If there are more queues than tasks, each task reads several. Starting thousands of tasks would take longer than the
reading itself.
"""
_MESSAGE_KINDS = {PUBLISH, DELIVER, ACKNOWLEDGE}


class IndexRecord(NamedTuple):
    """One event in a queue's on-disk index: messages were published, delivered or acknowledged."""

    kind: int
    seqs: range
    entry: QueueEntry | None = None
    deliveries: int = 0


@dataclass(frozen=True)
class QueuePart:
    """The queues that one task reads."""

    directories: Sequence[Path]
    is_first: bool = True
    """Whether this is the first group of queues.

    Only the task for the first group reports damage in the write-ahead log, which all queues share.
    """


class QueueEntries:
    """Reads the queue indexes in a data directory."""

    schema = (
        "queue string, seq bigint, id binary, size bigint, expiry bigint, embedded boolean, deliveries bigint,"
        " damage string"
    )

    def __init__(self, directory: DataDirectory) -> None:
        self._directory = directory

    def parts(self, count: int) -> list[QueuePart]:
        """Divide the queues into `count` parts or more, if there are that many."""
        queues, count = self._directory.queues, max(count, MIN_PARTS)
        return [QueuePart(queues[first::count], first == 0) for first in range(min(count, len(queues)))]

    def read(self, part: QueuePart) -> Iterator[pa.RecordBatch]:
        """Yield the rows of the `entries` table for one task's group of queues.

        Raises `FormatError` for a newer format.
        """
        queues = {str(directory.relative_to(self._directory.path)): directory for directory in part.directories}
        log = MessageLog(self._directory, queues)
        prefix = self._directory.prefix
        for name, directory in queues.items():
            index = _Index(self._directory, directory)
            for entries in index.segments(log.sections.pop(name, [])):
                log.update_bodies()
                yield _batch(prefix + name, entries, log.bodies)
            yield _damages(prefix + name, index.damage)
        if part.is_first and log.damage:
            yield _damages(prefix + LOG_DIRECTORY, log.damage)

    def batches(self, part: QueuePart) -> Iterator[pa.RecordBatch]:
        """Yield the unacknowledged entries of one task's queues as Arrow batches, exactly as `read` does.

        Other tables return NumPy columns here for speed, but this table is too small to need that.
        """
        return self.read(part)


class _Index:
    """Reads the on-disk index of one queue, in a single pass.

    Descriptions of any unreadable byte ranges are collected in `damage`.
    """

    def __init__(self, directory: DataDirectory, queue: Path) -> None:
        self.damage: list[str] = []
        self._directory = directory
        self._queue = queue
        self._saved_section = 0

    def segments(self, logged: Sequence[Section]) -> Iterator[list[QueueEntry]]:
        """Yield the unacknowledged entries of each segment of the queue's index.

        `logged` has the queue's changes from the write-ahead log, which are applied too.
        """
        records: list[IndexRecord] = []
        for file in sorted(self._queue.glob(f"*.{Kind.JOURNAL.value}")):
            records += self._records(file, Kind.JOURNAL)
        for section in logged:
            if section.number > self._saved_section:
                records += _logged_records(section)
        journaled: defaultdict[int, list[IndexRecord]] = defaultdict(list)
        for record in records:
            for number in range(record.seqs.start // ENTRIES, (record.seqs.stop - 1) // ENTRIES + 1):
                journaled[number].append(record)
        files = {int(file.stem): file for file in self._queue.glob(f"*.{Kind.SEGMENT.value}")}
        for number in sorted(files.keys() | journaled.keys()):
            segment = _Segment(number)
            if number in files:
                segment.add(self._records(files[number], Kind.SEGMENT))
            segment.add(journaled[number])
            yield segment.pending()

    def _records(self, path: Path, kind: Kind) -> list[IndexRecord]:
        """Return the valid records in one file of a queue's index.

        If the file was deleted meanwhile, return an empty list. Its records have then moved to another file, or are no
        longer needed.
        """
        try:
            file = self._directory.open(path)
        except FileNotFoundError:
            return []
        with file:
            marker = self._marker(file, kind)
            scanner = Scanner(file, Codec(marker))
            records = []
            for found in chain.from_iterable(scanner.blocks()):
                if found.kind in _MESSAGE_KINDS:
                    records.append(_decode(found, scanner.body(found)))
                elif found.kind == LOGGED:
                    self._saved_section = max(self._saved_section, found.stamp)
            self.damage += [damage.describe() for damage in scanner.damages if not damage.torn]
        return records

    def _marker(self, file: SequentialFile, kind: Kind) -> bytes:
        head = decode_file_head(file.pread(FILE_HEAD_SIZE, 0), file.name, kind.magic)
        if head is not None:
            return head.marker
        if file.size() > FILE_HEAD_SIZE:
            self.damage.append(f"{file.name}: {FILE_HEAD_SIZE} bytes at offset 0 are damaged")
        return guess_marker(file) or b""


class _Segment:
    """Finds the unacknowledged entries in one segment of a queue's index by replaying its records."""

    def __init__(self, number: int) -> None:
        self._seqs = range(number * ENTRIES, (number + 1) * ENTRIES)
        self._pending: dict[int, QueueEntry] = {}
        self._known: set[int] = set()
        self._delivered: dict[int, int] = {}

    def add(self, records: Sequence[IndexRecord]) -> None:
        """Update the state of the queue's messages from publish, deliver and acknowledge records.

        A repeated publish record is ignored, so it cannot bring back an acknowledged message.
        """
        for kind, seqs, entry, deliveries in records:
            if entry:
                self._publish(entry)
            elif kind == DELIVER:
                self._delivered |= dict.fromkeys(self._in_segment(seqs), deliveries)
            else:
                for seq in self._in_segment(seqs):
                    self._pending.pop(seq, None)

    def pending(self) -> list[QueueEntry]:
        """Return the unacknowledged entries."""
        delivered = self._delivered
        return [entry._replace(deliveries=delivered.get(seq, 0)) for seq, entry in sorted(self._pending.items())]

    def _publish(self, entry: QueueEntry) -> None:
        if entry.seq not in self._known:
            self._known.add(entry.seq)
            if entry.persistent:
                self._pending[entry.seq] = entry

    def _in_segment(self, seqs: range) -> range:
        return range(max(seqs.start, self._seqs.start), min(seqs.stop, self._seqs.stop))


def _decode(found: ScannedRecord, body: bytes) -> IndexRecord:
    if found.kind == PUBLISH:
        return IndexRecord(PUBLISH, range(found.stamp, found.stamp + 1), decode_publish(found.stamp, found.id, body))
    if found.kind == DELIVER:
        seqs, deliveries = decode_deliver(found.stamp, body)
        return IndexRecord(DELIVER, seqs, deliveries=deliveries)
    return IndexRecord(ACKNOWLEDGE, decode_acknowledge(found.stamp, body))


def _logged_records(section: Section) -> Iterator[IndexRecord]:
    for kind, first, count, value in section.changes:
        if kind == PUBLISH:
            yield from (IndexRecord(kind, range(entry.seq, entry.seq + 1), entry) for entry in value.entries())
        elif kind in _MESSAGE_KINDS:
            yield IndexRecord(kind, range(first, first + count), deliveries=value)


def _batch(queue: str, entries: Sequence[QueueEntry], logged_bodies: Set[bytes]) -> pa.RecordBatch:
    columns = [
        pa.repeat(queue, len(entries)),
        pa.array([entry.seq for entry in entries], pa.int64()),
        pa.array([entry.id for entry in entries], pa.binary()),
        pa.array([entry.size for entry in entries], pa.int64()),
        pa.array([entry.expiry for entry in entries], pa.int64()),
        pa.array([entry.body is not None or entry.id in logged_bodies for entry in entries], pa.bool_()),
        pa.array([entry.deliveries for entry in entries], pa.int64()),
        pa.nulls(len(entries), pa.string()),
    ]
    return pa.record_batch(columns, _COLUMNS)


def _damages(queue: str, damage: Sequence[str]) -> pa.RecordBatch:
    count = len(damage)
    types = [pa.int64(), pa.binary(), pa.int64(), pa.int64(), pa.bool_(), pa.int64()]
    columns = [pa.repeat(queue, count), *(pa.nulls(count, kind) for kind in types), pa.array(damage, pa.string())]
    return pa.record_batch(columns, _COLUMNS)
