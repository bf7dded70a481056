"""Columnar reading of a message file agrees with `Scanner`, even if the file is corrupt."""

import errno
import random
from collections.abc import Callable
from pathlib import Path

import pytest
from google_crc32c import extend
from hypothesis import given
from hypothesis import strategies as st

from forebay.msgstore.errors import FormatError
from forebay.msgstore.record import CHECKSUM_START, Codec, FileHead, encode_file_head
from forebay.msgstore.scan import BLOCK, Damage, Scanner
from forebay_spark.sources import record_columns
from forebay_spark.sources.record_columns import read_records
from forebay_spark.sources.sequential_file import SequentialFile

MARKER = b"\x01marker\xff"
CODEC = Codec(MARKER)
SIZES = st.lists(st.sampled_from([0, 1, 40, 500, 4000]), max_size=30)

RecordLocation = tuple[int, int, int, bytes]


def record(number: int, size: int) -> bytes:
    body = random.Random(number).randbytes(size)
    return CODEC.head(number.to_bytes(16), [body], size, 2**40 + number) + body


def written(path: Path, data: bytes) -> Path:
    path.write_bytes(encode_file_head(FileHead(1, MARKER)) + data)
    return path


def read_columnar(path: Path) -> tuple[list[RecordLocation], list[Damage]]:
    damages: list[Damage] = []
    with SequentialFile(path, "file") as file:
        found = [
            location
            for records in read_records(file, CODEC, damages)
            for location in zip(
                records.offsets.tolist(),
                records.lengths.tolist(),
                records.stamps.tolist(),
                [id.tobytes() for id in records.ids],
                strict=True,
            )
        ]
    return found, damages


def read_with_scanner(path: Path) -> tuple[list[RecordLocation], list[Damage]]:
    with SequentialFile(path, "file") as file:
        scanner = Scanner(file, CODEC)
        found = [(each.offset, each.size, each.stamp, each.id) for block in scanner.blocks() for each in block]
    return found, scanner.damages


@pytest.mark.slow
@given(SIZES, st.lists(st.integers(0, 2**32), max_size=3), st.integers(0, 200), st.sampled_from([1, 7, 8192]))
def test_columnar_record_reader_matches_the_scanner_on_corrupt_files(tmp_path_factory, sizes, damage, cut, rows):
    data = bytearray(b"".join(record(number, size) for number, size in enumerate(sizes)))
    for each in damage:
        if data:
            data[each % len(data)] ^= 0xFF
    path = written(tmp_path_factory.mktemp("files") / "file", bytes(data[: max(0, len(data) - cut)]))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(record_columns, "ROWS", rows)
        assert read_columnar(path) == read_with_scanner(path)


@pytest.mark.slow
@pytest.mark.parametrize("size", [4000, BLOCK - 1, 3 * BLOCK], ids=["short", "of a block", "longer"])
def test_records_are_found_across_read_block_boundaries(tmp_path, size):
    count = 3 * BLOCK // size + 2
    path = written(tmp_path / "file", b"".join(record(number, size) for number in range(count)))
    found, damages = read_columnar(path)
    assert (found, damages) == read_with_scanner(path)
    assert (len(found), damages) == (count, [])


def failing_read(file: SequentialFile, at: int) -> Callable[[int, int], bytes]:
    """Return a read function that fails for any range that contains offset `at`."""
    pread = file.pread

    def read(size: int, offset: int) -> bytes:
        if offset <= at < offset + size:
            raise OSError(errno.EIO, "bad block")
        return pread(size, offset)

    return read


def test_records_in_an_unreadable_disk_block_are_reported_as_damaged(tmp_path):
    path = written(tmp_path / "file", b"".join(record(number, 4000) for number in range(600)))
    damages: list[Damage] = []
    with SequentialFile(path, "file") as file:
        file.pread = failing_read(file, 1_500_000)
        found = sum(len(records.offsets) for records in read_records(file, CODEC, damages))
    # A page may span two records.
    assert 597 <= found < 600
    assert sum(damage.size for damage in damages) == (600 - found) * len(record(0, 4000))


def test_record_of_a_newer_version_is_refused(tmp_path):
    newer = bytearray(record(1, 10))
    newer[CHECKSUM_START] = 9
    newer[len(MARKER) : CHECKSUM_START] = extend(CODEC.start, bytes(newer[CHECKSUM_START:])).to_bytes(4)
    path = written(tmp_path / "file", record(0, 10) + newer)
    with pytest.raises(FormatError, match="version 9"):
        read_columnar(path)
