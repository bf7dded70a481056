"""The format of the summary file that a queue index writes when it is closed.

With the summary, the next start does not have to read the index's segment files.

`index.summary` has one record for each non-empty segment whose file includes all its changes and has no known damage.
The records have the header that `msgstore.record` defines. Its stamp field is the segment's number. Its ID field holds
the number and the size of the last journal, 8 bytes each. The body is as follows, with sizes in bytes:

    file size 8 | unacknowledged entries 4 | bytes of their bodies in the index 8 | bytes of all their bodies 8 |
        whether any body is in the message store 1 | number of blocks 2
    for each block of 1,024 sequence numbers with an expiry: its number 8 | a lower bound on its expiries 8
    for each column of `SegmentSummary`: first sequence number 8 | length 4 | the values, compressed as in `column`

A segment without a valid record is scanned as usual. A stale record is detected, because any change to the index also
changes the journal or the size of the segment file, and the record then no longer matches.
"""

from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from struct import Struct
from typing import NamedTuple

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.errors import FormatError
from forebay.msgstore.queue_index.column import PackedColumn
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.record import FILE_HEAD_SIZE, Codec, FileHead, decode_file_head, encode_file_head
from forebay.msgstore.scan import Scanner

NAME = "index.summary"
MAGIC = b"FOREBAYU"
SEGMENT = 1
"""Value of the `kind` header field in each record of the summary file. A record describes one segment."""

MIN_SUMMARIZED_BYTES = 8192
"""Total size of the segment files below which no summary is written, because scanning them is as quick."""

_JOURNAL = Struct(">QQ")
_TOTALS = Struct(">QIQQ?H")
_BLOCK = Struct(">QQ")
_COLUMN = Struct(">QI")

log = LibraryLogger(__name__)


class SummaryColumns(NamedTuple):
    """The per-message data of one segment in the summary file, as one compressed array per field.

    The fields are in the order in which the file stores them.
    """

    state: PackedColumn
    """The state of each message in the segment: 1 if it is unacknowledged, and 2 if it is acknowledged."""
    offsets: PackedColumn
    lengths: PackedColumn
    """The size of each message body that is stored in the queue index itself."""
    sizes: PackedColumn
    """The size of each message, wherever its body is stored. Empty if all sizes equal those in `lengths`."""
    transient: PackedColumn
    deliveries: PackedColumn
    expiries: PackedColumn


class SegmentSummary(NamedTuple):
    """One segment's state, saved when the queue index closes so that the next start need not read its file."""

    number: int
    file_size: int
    live: int
    body_bytes: int
    message_bytes: int
    stored: bool
    block_minimums: dict[int, int]
    columns: SummaryColumns


def save(files: IndexDirectory, summaries: Iterable[SegmentSummary]) -> int:
    """Write the summary file of a closed queue index, and return its size in bytes.

    The file is not synced. If it is lost or cannot be written, the next start scans the segment files instead.
    """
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
    """Load the summary file of a queue index, and delete it.

    Return the summaries that still match the index files, by segment number. Call it before any index file is changed.
    """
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
    """Return the file number and size of the index's newest journal, packed into bytes.

    Raises `FileNotFoundError` if there is no journal.
    """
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
