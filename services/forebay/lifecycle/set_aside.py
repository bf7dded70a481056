"""Records of unreadable messages that may still be recovered from another replica. No I/O.

The records are saved in the service's catalog file.
"""

from dataclasses import dataclass, field

from forebay.common.plurals import Count
from forebay.lifecycle.losses import MESSAGES_LOST, Loss


@dataclass(frozen=True)
class SetAside:
    """Unreadable messages of one priority level of a queue, which wait for a copy from another replica."""

    uid: str
    level: int
    name: str
    kind: str
    """Resource kind of the queue that has the unreadable messages.

    If no replica supplies a copy of them, the loss is recorded under this kind and `name`.
    """
    spans: tuple[tuple[int, int], ...] = ()
    """The sequence numbers of the unreadable messages, as ascending (start, end) ranges. The end is exclusive."""
    ids: dict[int, str] = field(default_factory=dict)
    """The IDs of the unreadable messages in hexadecimal, by sequence number, as far as they are known.

    They are used to check that another replica has the same messages. A replica that has diverged can have different
    messages under the same sequence numbers.
    """
    records: int = 0
    """Number of damaged disk records for which it is unknown which messages they contained.

    If it is not 0, `spans` includes every sequence number that those messages might have had.
    """

    @property
    def ranges(self) -> list[range]:
        """The sequence numbers of the unreadable messages, as ranges."""
        return [range(*span) for span in self.spans]

    @property
    def messages(self) -> int:
        """The number of messages that are known to be unreadable."""
        return 0 if self.records else sum(map(len, self.ranges))

    def loss(self) -> Loss:
        """Return the data loss to record if no replica has a copy of these unreadable messages."""
        return Loss(MESSAGES_LOST, self.name, self.kind, self.messages, self.records)

    def __str__(self) -> str:
        content = f"{Count(self.records, 'damaged record')}" if self.records else f"{Count(self.messages, 'message')}"
        return f"{content} of queue {self.name!r}"
