"""Names of an archive's Parquet files, from which readers and recovery tell which files count.

A file is numbered by its batch and its index in the batch. A merged file is named after the first and last number that
it contains, so it supersedes its inputs at the instant it appears, and merging needs no journal.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple, Protocol, TypeVar

from forebay_spark.runtime.locations import Location
from forebay_spark.storage import FileInfo

PartNumber = tuple[int, int]
"""The batch, and the index within it."""

SMALL_FRACTION = 4
"""A file is merged while it is below the target size divided by this, which limits how often rows are rewritten."""
MAX_MERGED_FILES = 1000
PART_NAME = re.compile(r"part-(\d+)-(\d+)(?:-to-(\d+)-(\d+))?\.parquet")


class _File(Protocol):
    @property
    def size(self) -> int: ...


FileT = TypeVar("FileT", bound=_File)


class Part(NamedTuple):
    """A Parquet file of an archive."""

    location: Location
    size: int
    first: PartNumber
    last: PartNumber


def part_name(first: PartNumber, last: PartNumber) -> str:
    """Return the name of the file that holds these numbers."""
    numbers = (f"{batch:08}-{index:05}" for batch, index in dict.fromkeys((first, last)))
    return f"part-{'-to-'.join(numbers)}.parquet"


def find_parts(files: Iterable[FileInfo]) -> list[Part]:
    """Return the archive's own files in a listing, in order. A merged file precedes its inputs."""
    parts = []
    for file in files:
        if match := PART_NAME.fullmatch(file.location.name):
            first = int(match[1]), int(match[2])
            parts.append(Part(file.location, file.size, first, (int(match[3]), int(match[4])) if match[3] else first))
    return sorted(parts, key=lambda part: (part.location.parent, part.first, -part.last[0], -part.last[1]))


def current_parts(parts: Sequence[Part], batch: int) -> list[Part]:
    """Omit from the result of `find_parts` what follows the last committed batch, and what a merged file contains."""
    current: list[Part] = []
    for part in parts:
        merged = current and current[-1].location.parent == part.location.parent and part.last <= current[-1].last
        if part.first[0] <= batch and not merged:
            current.append(part)
    return current


def newer_parts(parts: Iterable[Part], batch: int) -> list[Part]:
    """Return the files that prove a commit after `batch`. A crash leaves only unmerged files of the next batch."""
    return [part for part in parts if part.last[0] > (batch + 1 if part.first == part.last else batch)]


def merge_groups(parts: Sequence[Part], target_bytes: int) -> Iterator[list[Part]]:
    """Yield the groups of current files to merge: small neighbors in one directory, up to the target size."""
    for _, directory in groupby(parts, key=lambda part: part.location.parent):
        yield from small_neighbors(directory, target_bytes)


def small_neighbors(files: Iterable[FileT], target_bytes: int) -> Iterator[list[FileT]]:
    """Yield groups of two or more consecutive small files, up to the target size."""
    for small, run in groupby(files, key=lambda file: file.size * SMALL_FRACTION < target_bytes):
        if small:
            yield from (group for group in _pack(run, target_bytes) if len(group) > 1)


def _pack(files: Iterable[FileT], target_bytes: int) -> Iterator[list[FileT]]:
    group: list[FileT] = []
    size = 0
    for file in files:
        if size + file.size > target_bytes or len(group) == MAX_MERGED_FILES:
            yield group
            group, size = [], 0
        group.append(file)
        size += file.size
    yield group
