"""Defines gaps, which are the records of messages or changes that an archive is missing. No I/O."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Self

from forebay.common.plurals import Count

MAX_GAPS = 100
"""Maximum number of separate reports of missing messages (gaps) per queue.

Beyond this, older reports are merged. The list must stay small because it is rewritten with every archived batch.
"""


class Cause(StrEnum):
    """How another Delta writer undid a change to the archive: by overwriting a commit, or with a RESTORE."""

    TABLE_RESTORED = "tableRestored"
    COMMIT_OVERWRITTEN = "commitOverwritten"
    CHANGE_LOST = "changeLost"


@dataclass(frozen=True)
class Gap:
    """A record of messages, or of a change to the table, that were found to be missing from the archive."""

    found_at: datetime
    """The time at which the gap was found, in whole seconds."""
    messages: int
    """The number of missing messages, as far as they can be counted."""
    incarnation: str = ""
    positions: tuple[range, ...] = ()
    """Ranges of queue positions that contain the missing messages. Empty if the positions are unknown."""
    replaced: bool = False
    """Whether the messages are missing because the queue was restored or recreated.

    In that case, any number of messages may have been lost.
    """
    number: int = 0
    """Sequence number of the gap within its queue, starting at 1."""
    cause: str = ""
    """How another Delta writer caused the loss, as a `Cause` value.

    It is empty if the messages were lost from their queue before they could be archived. It is also empty in a record
    that was merged from several older ones.
    """
    version: int = 0
    """The Delta table version involved in the loss: the overwritten commit, or the RESTORE commit."""

    @property
    def explanation(self) -> str:
        """A text for the user that says why the archived data is missing and how to recover it.

        It is empty if `cause` is empty.
        """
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
        """Return this record of missing messages as a dict for storing as JSON."""
        return {
            "number": self.number,
            "foundAt": f"{self.found_at:%Y-%m-%dT%H:%M:%SZ}",
            "messages": self.messages,
            "incarnation": self.incarnation,
            "positions": [[span.start, span.stop] for span in self.positions],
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
    """Number a new gap (a record of missing messages), and return `gaps` with it appended.

    If that makes more than `MAX_GAPS`, two of the oldest gaps are merged into one. The user has dismissed the gaps
    numbered up to `cleared`. A dismissed gap is never merged with one that is not dismissed.
    """
    result = [*gaps, replace(gap, number=gaps[-1].number + 1 if gaps else 1)]
    if len(result) > MAX_GAPS:
        at = int(result[0].number <= cleared < result[1].number)
        one, other = result[at : at + 2]
        messages, replaced = one.messages + other.messages, one.replaced or other.replaced
        result[at : at + 2] = [Gap(other.found_at, messages, replaced=replaced, number=other.number)]
    return tuple(result)
