"""The gaps of an archive: messages or changes that are missing from it. No I/O."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Self

from forebay.util.plurals import Count

MAX_GAPS = 100
"""Gaps that stay apart for one queue. Their record is written again with each batch."""


class Cause(StrEnum):
    """How another engine has undone a commit."""

    TABLE_RESTORED = "tableRestored"
    COMMIT_OVERWRITTEN = "commitOverwritten"
    CHANGE_LOST = "changeLost"


@dataclass(frozen=True)
class Gap:
    """Messages that were found missing at one time."""

    found_at: datetime
    """In whole seconds."""
    messages: int
    """The number of missing messages, as far as they can be counted."""
    incarnation: str = ""
    positions: tuple[range, ...] = ()
    """Ranges that contain the missing messages. Empty if they are unknown."""
    replaced: bool = False
    """Whether the queue was restored or created again, which may have removed any number of messages."""
    number: int = 0
    """Counts the gaps of a queue from 1."""
    cause: str = ""
    """A `Cause`. Empty if the messages left their queue before they were archived."""
    version: int = 0
    """The version of the table that has the cause."""

    @property
    def explanation(self) -> str:
        """What the cause has done, and how to get the rows back. Empty without a cause."""
        if self.cause == Cause.TABLE_RESTORED:
            removed = Count(self.messages, "archived message")
            return (
                f"the RESTORE of version {self.version} has removed {removed} from the table: "
                f"within the table's retention, insert their rows again from version {self.version - 1}"
            )
        if self.cause == Cause.COMMIT_OVERWRITTEN:
            return (
                f"another engine has overwritten version {self.version}, and {self.messages} of its messages cannot be "
                "added again, because their files are gone or a later DELETE may apply to them: "
                "insert the wanted rows from the files that the job's log names, or from a backup"
            )
        if self.cause == Cause.CHANGE_LOST:
            return (
                f"a job and another engine have both written version {self.version}, and one of their changes to the "
                "table's rows or schema is lost, but no message: repeat the statement, the backfill or the change of "
                "the schema that was made at that time"
            )
        return ""

    def to_json(self) -> dict[str, Any]:
        """Return the stored form."""
        return {
            "number": self.number,
            "foundAt": f"{self.found_at:%Y-%m-%dT%H:%M:%SZ}",
            "messages": self.messages,
            "incarnation": self.incarnation,
            "positions": [[each.start, each.stop] for each in self.positions],
            "replaced": self.replaced,
            **({"cause": self.cause, "version": self.version} if self.cause else {}),
        }

    @classmethod
    def from_json(cls, fields: Any) -> Self:
        """Parse the result of `to_json`. Raises `KeyError`, `TypeError` or `ValueError`."""
        return cls(
            datetime.fromisoformat(fields["foundAt"]),
            int(fields["messages"]),
            str(fields["incarnation"]),
            tuple(range(start, stop) for start, stop in fields["positions"]),
            bool(fields["replaced"]),
            int(fields["number"]),
            str(fields.get("cause", "")),
            int(fields.get("version", 0)),
        )


def append_gap(gaps: Sequence[Gap], gap: Gap, cleared: int) -> tuple[Gap, ...]:
    """Number a gap and add it. Beyond `MAX_GAPS`, two old ones are merged, but not across the number `cleared`."""
    result = [*gaps, replace(gap, number=gaps[-1].number + 1 if gaps else 1)]
    if len(result) > MAX_GAPS:
        at = int(result[0].number <= cleared < result[1].number)
        one, other = result[at : at + 2]
        messages, replaced = one.messages + other.messages, one.replaced or other.replaced
        result[at : at + 2] = [Gap(other.found_at, messages, replaced=replaced, number=other.number)]
    return tuple(result)
