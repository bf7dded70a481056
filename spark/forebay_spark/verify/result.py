"""The final result of verifying a message store, and its text output."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from forebay.common.plurals import Count
from forebay.msgstore.record import FILE_HEAD_SIZE

MAX_LINES = 40
"""Maximum number of files, and of problems, that the output lists."""


class FileResult(NamedTuple):
    """The result for one message file."""

    number: int
    size: int
    live: int
    """Bytes of the records in this file that are the newest copy of a message which is still referenced."""
    damaged: int
    """Number of damaged byte ranges in this message file.

    An incomplete (torn) write counts only if its message is still referenced.
    """

    @property
    def garbage(self) -> int:
        """Bytes of this message file that are neither its header nor the newest copy of a referenced message."""
        return max(self.size - FILE_HEAD_SIZE - self.live, 0)


class Problem(NamedTuple):
    """One problem that the verification has found in a message store, such as a missing message."""

    kind: str
    description: str


@dataclass(frozen=True)
class VerifyResult:
    """The result of verifying a whole message store."""

    files: Sequence[FileResult]
    messages: int
    """Number of messages that are both referenced and stored."""
    torn: int
    """Number of files that end in an incomplete write."""
    problems: Mapping[str, int]
    """Number of problems of each kind."""
    listed: Sequence[Problem]
    """The problems that are reported individually."""

    def lines(self) -> Iterator[str]:
        """Yield a table of the files, ordered by damage and then garbage, followed by the problems."""
        yield f"{'file':>10}  {'bytes':>15}  {'garbage':>15}  {'damaged':>7}"
        for file in sorted(self.files, key=lambda file: (-file.damaged, -file.garbage, file.number))[:MAX_LINES]:
            yield f"{file.number:>10}  {file.size:>15,}  {file.garbage:>15,}  {file.damaged:>7,}"
        if len(self.files) > MAX_LINES:
            yield f"and {Count(len(self.files) - MAX_LINES, 'more file'):,}, with less garbage"
        for problem in self.listed[:MAX_LINES]:
            yield f"{problem.kind}: {problem.description}"
        if (others := sum(self.problems.values()) - len(self.listed[:MAX_LINES])) > 0:
            yield f"and {Count(others, 'more problem'):,}"
