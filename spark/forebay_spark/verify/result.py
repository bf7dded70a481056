"""What a verification of a message store has found, in figures and for people."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from forebay.msgstore.record import FILE_HEAD_SIZE

MAX_LINES = 40
"""Files, and faults, that the table names."""


class FileResult(NamedTuple):
    """A message file."""

    number: int
    size: int
    live: int
    """Octets of records that somebody needs."""
    damaged: int
    """Stretches without a whole record."""

    @property
    def garbage(self) -> int:
        """Octets that nobody needs."""
        return max(self.size - FILE_HEAD_SIZE - self.live, 0)


class Problem(NamedTuple):
    """Something wrong."""

    kind: str
    description: str
    """What and where."""


@dataclass(frozen=True)
class VerifyResult:
    """The state of a store."""

    files: Sequence[FileResult]
    messages: int
    """That somebody needs, and that are there."""
    torn: int
    """Files that end in an unfinished write."""
    problems: Mapping[str, int]
    """How many there are of each kind."""
    listed: Sequence[Problem]
    """Some of them."""

    def lines(self) -> Iterator[str]:
        """A table of the files, those with damage and most garbage first, and the faults."""
        yield f"{'file':>10}  {'octets':>15}  {'garbage':>15}  {'damaged':>7}"
        for file in sorted(self.files, key=lambda file: (-file.damaged, -file.garbage, file.number))[:MAX_LINES]:
            yield f"{file.number:>10}  {file.size:>15,}  {file.garbage:>15,}  {file.damaged:>7,}"
        if len(self.files) > MAX_LINES:
            yield f"and {len(self.files) - MAX_LINES:,} more files, with less garbage"
        for problem in self.listed[:MAX_LINES]:
            yield f"{problem.kind}: {problem.description}"
        if (others := sum(self.problems.values()) - len(self.listed[:MAX_LINES])) > 0:
            yield f"and {others:,} more faults"
