"""Names an archive's Parquet files so that the names alone show which files are current.

A file's number consists of its batch's number and its index within that batch. A merged file is named after the numbers
of its first and last input. As soon as it exists, readers and crash recovery ignore the other files in that range.
Merging therefore needs no journal.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple, Protocol

from forebay_spark.runtime.locations import Location
from forebay_spark.storage import FileInfo

PartNumber = tuple[int, int]
"""Identifies an archive's Parquet file: the number of its batch of messages, and its index in that batch."""

SMALL_FRACTION = 4
"""A file is small enough to merge if it is below the target file size divided by this number.

This limits how often rows are rewritten.
"""
MAX_MERGED_FILES = 1000
PART_NAME = re.compile(r"part-(\d+)-(\d+)(?:-to-(\d+)-(\d+))?\.parquet")


class _File(Protocol):
    @property
    def size(self) -> int: ...


class Part(NamedTuple):
    """A Parquet file of an archive."""

    location: Location
    size: int
    first: PartNumber
    last: PartNumber


def part_name(first: PartNumber, last: PartNumber) -> str:
    """Return the file name for a Parquet file of an archive, such as `part-00000007-00002.parquet`.

    `first` and `last` are (batch number, index within the batch) pairs. They are equal for a newly written file. For a
    merged file, they identify the first and last of the original files, and both appear in the name.
    """
    numbers = (f"{batch:08}-{index:05}" for batch, index in dict.fromkeys((first, last)))
    return f"part-{'-to-'.join(numbers)}.parquet"


def find_parts(files: Iterable[FileInfo]) -> list[Part]:
    """Pick the Parquet files that the archive job wrote from a directory listing, and sort them.

    They are sorted by directory and batch number. A merged file comes before the files that it was made from.
    """
    parts = []
    for file in files:
        if match := PART_NAME.fullmatch(file.location.name):
            first = int(match[1]), int(match[2])
            parts.append(Part(file.location, file.size, first, (int(match[3]), int(match[4])) if match[3] else first))
    return sorted(parts, key=lambda part: (part.location.parent, part.first, -part.last[0], -part.last[1]))


def current_parts(parts: Sequence[Part], batch: int) -> list[Part]:
    """Return the Parquet files that hold the archive's committed rows, given the result of `find_parts`.

    This omits files written after batch number `batch`, and files that a merged file has replaced.
    """
    current: list[Part] = []
    for part in parts:
        merged = current and current[-1].location.parent == part.location.parent and part.last <= current[-1].last
        if part.first[0] <= batch and not merged:
            current.append(part)
    return current


def newer_parts(parts: Iterable[Part], batch: int) -> list[Part]:
    """Return the files whose existence proves that a batch later than number `batch` was committed.

    An unmerged file of batch `batch + 1` is no proof, because a crash before the commit can leave such a file behind.
    """
    return [part for part in parts if part.last[0] > (batch + 1 if part.first == part.last else batch)]


def merge_groups(parts: Sequence[Part], target_bytes: int) -> Iterator[list[Part]]:
    """Yield groups of small Parquet files that should each be merged into one file.

    A group's files are consecutive, are in the same directory, and add up to at most `target_bytes`.
    """
    for _, directory in groupby(parts, key=lambda part: part.location.parent):
        yield from small_neighbors(directory, target_bytes)


def small_neighbors[FileT: _File](files: Iterable[FileT], target_bytes: int) -> Iterator[list[FileT]]:
    """Yield groups of two or more consecutive small files to merge into files of up to `target_bytes`."""
    for small, run in groupby(files, key=lambda file: file.size * SMALL_FRACTION < target_bytes):
        if small:
            yield from (group for group in _pack(run, target_bytes) if len(group) > 1)


def _pack[FileT: _File](files: Iterable[FileT], target_bytes: int) -> Iterator[list[FileT]]:
    group: list[FileT] = []
    size = 0
    for file in files:
        if size + file.size > target_bytes or len(group) == MAX_MERGED_FILES:
            yield group
            group, size = [], 0
        group.append(file)
        size += file.size
    yield group
