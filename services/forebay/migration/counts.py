"""Counts, for each queue, the messages that a migration between two brokers has moved or left behind."""

from dataclasses import asdict, dataclass
from typing import Any


@dataclass
class QueueCounts:
    """The message counts of one queue in one run of a migration between brokers.

    They satisfy `before + arrived - removed == moved + left`.
    """

    queue: str
    """The queue's name, qualified with its virtual host."""
    before: int = 0
    """Number of messages in the source broker's queue when this migration run first saw the queue.

    It includes the queue's messages that an earlier run has saved in files.
    """
    moved: int = 0
    """Number of migrated messages that the target broker has confirmed."""
    possible_duplicates: int = 0
    """Number of moved messages that may be duplicates.

    For example, the source broker may have delivered a message before it was moved.
    """
    left: int = 0
    """Number of messages that are still in the source broker's queue.

    At the end of a run, it also includes the queue's messages that are still saved in files.
    """
    is_counted: bool = True
    """Whether `left` is known. It is not if a client may hold messages that the source broker does not report."""
    in_store: int | None = None
    """Number of messages in the target broker's queue when the migration ends, or None if unknown."""
    discarded: int = 0
    """Number of messages that the target broker's queue has dropped during this migration run.

    They either expired or exceeded the queue's length limit.
    """
    lost: int = 0
    """Number of messages that the target broker has deleted during this run, and that may be among the moved ones.

    It omits those of a queue with a dead-letter exchange, and those of a queue into which nothing was moved.
    """
    problem: str = ""
    """Why this queue's messages cannot be moved or were left behind, and how to fix that; otherwise empty."""
    notice: str = ""
    """A warning about what moving this queue's messages changes or risks."""

    @property
    def may_have_messages(self) -> bool:
        """Whether the source may still have messages, because some are left or their number is unknown."""
        return bool(self.left) or not self.is_counted

    @property
    def left_text(self) -> str:
        """The number of messages left in the source, formatted for display."""
        return f"{self.left:,}" if self.is_counted else "an unknown number"

    @property
    def arrived(self) -> int:
        """Net number of messages by which the source queue has grown during the migration, apart from moved ones.

        It is the number published minus the number that expired or were consumed by other clients, or 0 if that is
        negative.
        """
        return max(0, self.moved + self.left - self.before)

    @property
    def removed(self) -> int:
        """Net number of messages by which the source queue has shrunk during the migration, apart from moved ones.

        It is the number that expired or were consumed by other clients minus the number published, or 0 if that is
        negative.
        """
        return max(0, self.before - self.moved - self.left)

    def as_json(self) -> dict[str, Any]:
        """Return all fields by name, together with `arrived` and `removed`, for JSON output."""
        return asdict(self) | {"arrived": self.arrived, "removed": self.removed}
