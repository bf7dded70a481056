"""The summary that an index leaves when it is closed, which saves the next start from reading its segment files.

`index.summary` uses the framing in `record`, with one record for each segment whose file includes all its changes.
The stamp is the segment's number, and the ID is the number 8 and the size 8 of the last journal. The body is:

    file size 8 | held entries 4 | their embedded bytes 8 | their message bytes 8 | any body not embedded 1 | blocks 2
    for each block of 1,024 sequence numbers with an expiry: its number 8 | a lower bound on its expiries 8
    for each column of `SegmentSummary`: first sequence number 8 | length 4 | the values, compressed as in `column`

A summary is only a shortcut: a segment without a valid record is scanned. Releases that do not know the file leave it
in place, but whatever they change also changes the journal or the segment's size, which invalidates the record.
"""

from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from struct import Struct
from typing import NamedTuple

from forebay.msgstore.errors import FormatError
from forebay.msgstore.queue_index.column import PackedColumn
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.record import FILE_HEAD_SIZE, Codec, FileHead, decode_file_head, encode_file_head
from forebay.msgstore.scan import Scanner
from forebay.util.library_log import LibraryLogger

NAME = "index.summary"
MAGIC = b"FOREBAYU"
SEGMENT = 1
"""The kind of a record."""

MIN_SUMMARIZED_BYTES = 8192
"""Segment files of a smaller total size are scanned as quickly as a summary is written and read."""

_JOURNAL = Struct(">QQ")
_TOTALS = Struct(">QIQQ?H")
_BLOCK = Struct(">QQ")
_COLUMN = Struct(">QI")

log = LibraryLogger(__name__)


class SummaryColumns(NamedTuple):
    """The values of a segment's entries, in the order in which they are stored."""

    state: PackedColumn
    """1 for a held entry, and 2 for an acknowledged one."""
    offsets: PackedColumn
    lengths: PackedColumn
    """The sizes of the embedded bodies."""
    sizes: PackedColumn
    """The sizes of the messages; empty if they equal `lengths`."""
    transient: PackedColumn
    deliveries: PackedColumn
    expiries: PackedColumn


class SegmentSummary(NamedTuple):
    """All that recovery would learn from a segment's file."""

    number: int
    file_size: int
    live: int
    body_bytes: int
    message_bytes: int
    stored: bool
    block_minimums: dict[int, int]
    columns: SummaryColumns


def save(files: IndexDirectory, summaries: Iterable[SegmentSummary]) -> int:
    """Write the summary of a closed index, and return its size. It needs no sync, and a failure only costs a scan."""
    name = f"{files.directory}/{NAME}"
    try:
        journal = _journal_id(files)
        records = [_encode(files.codec, journal, summary) for summary in summaries]
        if not records:
            return 0
        with closing(files.disk.create(name)) as file:
            file.append([encode_file_head(FileHead(0, files.codec.marker), MAGIC), *records])
            return file.size()
    except OSError as error:
        log.warning("cannot save a summary, so the next start will read the index", file=name, error=str(error))
        with suppress(OSError):
            files.disk.unlink(name)
        return 0


def take(files: IndexDirectory) -> dict[int, SegmentSummary]:
    """Return the summaries that match the files, by segment, and delete the file. Call it before any file changes."""
    name = f"{files.directory}/{NAME}"
    if not files.disk.exists(name):
        return {}
    try:
        return {summary.number: summary for summary in _load(files, name)}
    except (FormatError, OSError) as error:
        log.warning("ignoring the summary of an index", file=name, error=str(error))
        return {}
    finally:
        files.disk.unlink(name)


def _load(files: IndexDirectory, name: str) -> Iterator[SegmentSummary]:
    journal = _journal_id(files)
    with_header = {file.number for file in files.found if file.kind is Kind.SEGMENT and file.head}
    with closing(files.disk.open(name)) as file:
        if decode_file_head(file.pread(FILE_HEAD_SIZE, 0), name, MAGIC) is None:
            return
        scanner = Scanner(file, files.codec)
        for block in scanner.blocks():
            for found in block:
                if found.kind == SEGMENT and found.id == journal and found.stamp in with_header:
                    summary = _decode(found.stamp, scanner.body(found))
                    if summary.file_size == _file_size(files, Kind.SEGMENT, summary.number):
                        yield summary


def _journal_id(files: IndexDirectory) -> bytes:
    """Return the number and size of the last journal. Raises `FileNotFoundError` if there is none."""
    suffix = f".{Kind.JOURNAL.value}"
    stems = [name.removesuffix(suffix) for name in files.disk.names(files.directory) if name.endswith(suffix)]
    number = max(map(int, filter(str.isdecimal, stems)), default=0)
    return _JOURNAL.pack(number, _file_size(files, Kind.JOURNAL, number))


def _file_size(files: IndexDirectory, kind: Kind, number: int) -> int:
    with closing(files.disk.open(files.name(kind, number))) as file:
        return file.size()


def _encode(codec: Codec, journal: bytes, summary: SegmentSummary) -> bytes:
    number, *totals, block_minimums, columns = summary
    parts = [_TOTALS.pack(*totals, len(block_minimums))]
    parts += [_BLOCK.pack(*item) for item in block_minimums.items()]
    for first, data in columns:
        parts += _COLUMN.pack(first, len(data)), data
    body = b"".join(parts)
    return codec.head(journal, (body,), len(body), number, SEGMENT) + body


def _decode(number: int, body: bytes) -> SegmentSummary:
    file_size, live, body_bytes, message_bytes, stored, blocks = _TOTALS.unpack_from(body)
    at = _TOTALS.size + blocks * _BLOCK.size
    block_minimums = dict(_BLOCK.iter_unpack(body[_TOTALS.size : at]))
    columns = []
    for _ in SummaryColumns._fields:
        first, length = _COLUMN.unpack_from(body, at)
        at += _COLUMN.size + length
        columns.append(PackedColumn(first, body[at - length : at]))
    return SegmentSummary(
        number, file_size, live, body_bytes, message_bytes, stored, block_minimums, SummaryColumns(*columns)
    )
