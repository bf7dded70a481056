"""The record of unreadable messages that another replica may still hold. It is in the catalog. No I/O."""

from dataclasses import dataclass, field

from forebay.lifecycle.losses import MESSAGES_LOST, Loss
from forebay.util.plurals import Count


@dataclass(frozen=True)
class SetAside:
    """Messages of one priority level of a queue that are neither acknowledged nor lost yet."""

    uid: str
    level: int
    name: str
    kind: str
    """With `name`, the subject of the loss that this may become."""
    spans: tuple[tuple[int, int], ...] = ()
    """Start and end (exclusive) of each range of sequence numbers, ascending."""
    ids: dict[int, str] = field(default_factory=dict)
    """Message IDs in hexadecimal, as far as they are known. A diverged replica has others under the same numbers."""
    records: int = 0
    """Damaged records whose messages are unknown. If there are any, `spans` has all numbers that they may have had."""

    @property
    def ranges(self) -> list[range]:
        """The sequence numbers."""
        return [range(*span) for span in self.spans]

    @property
    def messages(self) -> int:
        """The number of messages that are known to be unreadable."""
        return 0 if self.records else sum(map(len, self.ranges))

    def loss(self) -> Loss:
        """Return what is lost if no replica has a copy."""
        return Loss(MESSAGES_LOST, self.name, self.kind, self.messages, self.records)

    def __str__(self) -> str:
        content = f"{Count(self.records, 'damaged record')}" if self.records else f"{Count(self.messages, 'message')}"
        return f"{content} of queue {self.name!r}"
