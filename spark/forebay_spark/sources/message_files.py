"""Reads the `records` table of `forebay.messages`, which lists the contents of the message files.

Each row describes a stored record, a damaged byte range, or a file that was deleted before it could be read. Every
checksum is verified. The columns are `file`, `place` (the offset), `octets` (the size including the record header),
`stamp`, `id` and `state`.

An Outfeed also keeps copies of feed log records in these files. Those copies are not listed.
"""

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay.feed_log_format.record_copies import ID_PREFIX
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE, Codec, FileHead, decode_file_head, new_marker
from forebay.msgstore.scan import Damage, Scanner, guess_marker
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.message_columns import MessageColumns, to_binary_array
from forebay_spark.sources.record_columns import RecordColumns, read_records
from forebay_spark.sources.sequential_file import SequentialFile

INTACT = "whole"
"""State of a record with a valid checksum."""
DAMAGED = "damaged"
"""State of a byte range that holds no valid record."""
TORN = "torn"
"""State of an invalid byte range at the end of a file, usually a write in progress or one interrupted by a crash."""
DELETED = "gone"
"""State of a file that garbage collection deleted, after moving its live records, before it could be read."""
MAX_PART_BYTES = 512 << 20
"""Maximum size of a partition, unless it consists of a single larger file."""
_COLUMNS = ["file", "place", "octets", "stamp", "id", "state"]


@dataclass(frozen=True)
class FileGroup:
    """The message files that one task reads."""

    numbers: Sequence[int]
    marker: bytes


class MessageFiles:
    """Reads the files in which a service stores message bodies.

    The files are numbered, and those below `first` are skipped.
    """

    schema = "file bigint, place bigint, octets bigint, stamp bigint, id binary, state string"

    def __init__(self, directory: DataDirectory, first: int = 0) -> None:
        self._directory = directory
        self._first = first

    def parts(self, count: int) -> list[FileGroup]:
        """Divide the message files into groups, one per Spark task, aiming for at least `count` groups.

        Raises `FormatError` if the files have a newer format.
        """
        sizes = {number: size for number, size in self._directory.sizes().items() if number >= self._first}
        limit = min(MAX_PART_BYTES, sum(sizes.values()) // count)
        marker = self._marker(sizes)
        return [FileGroup(numbers, marker) for numbers in _groups(sizes, limit)]

    def read(self, files: FileGroup) -> Iterator[pa.RecordBatch]:
        """Yield the rows of the `records` table for one task's group of message files."""
        for batch in self.batches(files):
            yield _intact_rows(batch) if isinstance(batch, MessageColumns) else batch

    def batches(self, files: FileGroup) -> Iterator[MessageColumns | pa.RecordBatch]:
        """Read one task's group of message files.

        Valid records are yielded as NumPy columns (`MessageColumns`). Damaged byte ranges and deleted files are yielded
        as Arrow batches.
        """
        codec = Codec(files.marker)
        for number in files.numbers:
            try:
                file = self._directory.open(self._directory.message_file(number))
            except FileNotFoundError:
                yield _damage_rows(number, [Damage("", 0, 0, "", torn=False)], DELETED)
                continue
            with file:
                yield from _read(file, number, codec)

    def find(self, ids: Container[bytes]) -> Iterator[tuple[bytes, bytes]]:
        """Search the message files for the messages in `ids`, and yield an (ID, body) pair for each valid copy.

        The newest file is searched first.
        """
        numbers = [number for number in self._directory.sizes() if number >= self._first]
        codec = Codec(self._marker(numbers))
        for number in reversed(numbers):
            with suppress(FileNotFoundError), self._directory.open(self._directory.message_file(number)) as file:
                scanner = Scanner(file, codec)
                for block in scanner.blocks():
                    yield from ((found.id, scanner.body(found)) for found in block if found.id in ids)

    def _marker(self, numbers: Iterable[int]) -> bytes:
        """Return the marker, the byte sequence that begins every record in the message files.

        If the files disagree, return the most common marker. If no file reveals one, return a new marker.
        """
        known: Counter[bytes] = Counter()
        for number in numbers:
            try:
                file = self._directory.open(self._directory.message_file(number))
            except FileNotFoundError:
                continue
            with file:
                head = _head(file)
                if marker := head.marker if head else guess_marker(file):
                    known[marker] += 1
        return known.most_common(1)[0][0] if known else new_marker()


def _head(file: SequentialFile) -> FileHead | None:
    return decode_file_head(file.pread(FILE_HEAD_SIZE, 0), file.name)


def _read(file: SequentialFile, number: int, codec: Codec) -> Iterator[MessageColumns | pa.RecordBatch]:
    damages: list[Damage] = []
    for records in read_records(file, codec, damages):
        yield _to_columns(number, _without_copies(records))
    if _head(file) is None:
        size = min(FILE_HEAD_SIZE, file.size())
        damages = [Damage(file.name, 0, size, "", size == file.size()), *damages]
    for is_torn, state in ((False, DAMAGED), (True, TORN)):
        if found := [damage for damage in damages if damage.torn == is_torn]:
            yield _damage_rows(number, found, state)


def _without_copies(records: RecordColumns) -> RecordColumns:
    prefixes = np.frombuffer(records.ids.tobytes(), f"S{len(ID_PREFIX)}")[::2]
    kept = prefixes != ID_PREFIX
    return RecordColumns(records.offsets[kept], records.lengths[kept], records.stamps[kept], records.ids[kept])


def _to_columns(number: int, records: RecordColumns) -> MessageColumns:
    file = np.full(len(records.ids), number)
    total = records.lengths + HEAD_SIZE
    return MessageColumns(
        records.ids, {"file": file, "place": records.offsets, "octets": total, "stamp": records.stamps}
    )


def _intact_rows(intact: MessageColumns) -> pa.RecordBatch:
    numbers = [pa.array(intact.columns[name]) for name in ("file", "place", "octets", "stamp")]
    return pa.record_batch([*numbers, to_binary_array(intact.ids), pa.repeat(INTACT, len(intact.ids))], _COLUMNS)


def _damage_rows(number: int, damages: Sequence[Damage], state: str) -> pa.RecordBatch:
    columns = [
        pa.repeat(number, len(damages)),
        pa.array([damage.offset for damage in damages], pa.int64()),
        pa.array([damage.size for damage in damages], pa.int64()),
        pa.nulls(len(damages), pa.int64()),
        pa.array([bytes.fromhex(damage.id) or None for damage in damages], pa.binary()),
        pa.repeat(state, len(damages)),
    ]
    return pa.record_batch(columns, _COLUMNS)


def _groups(sizes: Mapping[int, int], limit: int) -> Iterator[list[int]]:
    group: list[int] = []
    total = 0
    for number, size in sizes.items():
        if group and total + size > limit:
            yield group
            group, total = [], 0
        group.append(number)
        total += size
    if group:
        yield group
