"""The counts of a migration for each queue."""

from dataclasses import asdict, dataclass
from typing import Any


@dataclass
class QueueCounts:
    """One run's account of a queue: `before + arrived - removed == moved + left`."""

    queue: str
    """The qualified name."""
    before: int = 0
    """Messages in the source when the run first saw the queue."""
    moved: int = 0
    """Messages that the target has confirmed."""
    possible_duplicates: int = 0
    """Those of `moved` that the source had delivered before."""
    left: int = 0
    """Messages in the source now."""
    is_counted: bool = True
    """False if the source does not tell how many are left."""
    in_store: int | None = None
    """Messages in the target's queue at the end; None if that is unknown."""
    discarded: int = 0
    """Messages that expired in the target's queue during the run, or that its length limit pushed out."""
    problem: str = ""
    """Why messages do not move, with the remedy."""
    notice: str = ""
    """What a move changes or risks for these messages."""

    @property
    def may_have_messages(self) -> bool:
        """Whether the source is not known to be empty."""
        return bool(self.left) or not self.is_counted

    @property
    def left_text(self) -> str:
        """`left`, for people."""
        return f"{self.left:,}" if self.is_counted else "an unknown number"

    @property
    def arrived(self) -> int:
        """By how much new messages exceeded those that expired or were consumed in the source."""
        return max(0, self.moved + self.left - self.before)

    @property
    def removed(self) -> int:
        """The opposite of `arrived`."""
        return max(0, self.before - self.moved - self.left)

    def as_json(self) -> dict[str, Any]:
        """Return all counts by name."""
        return asdict(self) | {"arrived": self.arrived, "removed": self.removed}
