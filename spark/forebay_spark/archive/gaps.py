"""The gaps of an archive: messages that left their queue before they were archived. No I/O."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Self

MAX_GAPS = 100
"""Gaps that stay apart for one queue. Their record is written again with each batch."""


@dataclass(frozen=True)
class Gap:
    """What one batch has found missing."""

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

    def to_json(self) -> dict[str, Any]:
        """Return the stored form."""
        return {
            "number": self.number,
            "foundAt": f"{self.found_at:%Y-%m-%dT%H:%M:%SZ}",
            "messages": self.messages,
            "incarnation": self.incarnation,
            "positions": [[each.start, each.stop] for each in self.positions],
            "replaced": self.replaced,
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
