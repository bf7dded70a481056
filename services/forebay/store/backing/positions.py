"""Helpers for reading a queue by message position, as Spark does.

They find the positions that hold a message, and remove the messages before a given position.
"""

from collections.abc import Iterable, Sequence
from typing import Protocol

from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run, Span, spans_of, total

REMOVE_MESSAGES = 8192
"""Maximum number of messages that `remove_before` removes in one step."""


class Level(Protocol):
    """The interface to one priority level of a queue, for readers that address messages by position.

    None of its methods deletes a message.
    """

    def __len__(self) -> int:
        """Return the number of ready messages."""
        ...

    @property
    def octets(self) -> int:
        """Size of the ready messages in bytes."""
        ...

    def head(self) -> Run | None:
        """Return the first ready message, possibly without its content, or None."""
        ...

    def drop(self, count: int) -> list[Run]:
        """Take up to `count` of this level's oldest ready messages, and return them, possibly without contents.

        They stay unacknowledged until they are acknowledged or requeued.
        """
        ...

    async def warm_victims(self) -> None:
        """Load from disk the messages that the next call of `drop` will take from the queue."""
        ...

    async def hold(self, wanted: Sequence[range]) -> list[Run]:
        """Take the ready messages with these sequence numbers, and return them as unacknowledged.

        The ranges must be ascending. One call may return only some of the messages, so repeat it until the result is
        empty.
        """
        ...

    def requeue(self, spans: Sequence[Span]) -> None:
        """Return unacknowledged messages to their original positions. See `BackingQueue`."""
        ...

    def resume_delivery(self, seq: int, earlier: int) -> None:
        """Record a new delivery of the unacknowledged message `seq`.

        `earlier` is the number of times that it was delivered before.
        """
        ...

    @property
    def next_seq(self) -> int:
        """Sequence number of the next message to be published."""
        ...

    def occupied(self, within: range) -> list[range]:
        """Return the sequence numbers of the ready and unacknowledged messages, as ascending, non-adjacent ranges.

        Those outside `within` may be omitted.
        """
        ...

    @property
    def runs(self) -> int:
        """The number of in-memory batches that hold ready messages. Messages that are only on disk need none."""
        ...

    @property
    def held_runs(self) -> int:
        """The number of in-memory batches that hold unacknowledged messages."""
        ...

    def shrink(self) -> None:
        """Free as much memory as possible by moving messages to disk.

        This moves the bodies of all messages, and the metadata of ready messages. It also requests a checkpoint of the
        queue index if that would free more memory.
        """
        ...

    def skip_to(self, seq: int) -> None:
        """Assign no sequence number below `seq` from now on."""
        ...


def get_levels(queue: BackingQueue) -> Sequence[Level]:
    """Return a queue's priority levels, starting with priority 0, for reading messages by position.

    The result is empty if the queue's implementation lacks the optional `levels` property.
    """
    return getattr(queue, "levels", ())


def merged(ranges: Iterable[range]) -> list[range]:
    """Sort ranges, and join those that touch or overlap."""
    joined: list[range] = []
    for seqs in sorted(ranges, key=lambda seqs: seqs.start):
        if joined and seqs.start <= joined[-1].stop:
            joined[-1] = range(joined[-1].start, max(joined[-1].stop, seqs.stop))
        else:
            joined.append(seqs)
    return joined


def remove_before(queue: BackingQueue, priority: int, seq: int) -> int | None:
    """Remove a batch of the ready messages with sequence numbers below `seq` from one priority level.

    Returns the number removed, or None if there are no such messages. The result is 0 if they must first be loaded from
    disk, by awaiting the level's `warm_victims`.
    """
    level = get_levels(queue)[priority]
    head = level.head()
    if head is None or head.first >= seq:
        return None
    removed: list[Run] = []
    later: list[Span] = []
    for run in level.drop(min(seq - head.first, REMOVE_MESSAGES)):
        if run.first < seq:
            removed.append(run.part(0, seq - run.first).at_level(priority))
        # Gaps in the numbering make `drop` reach beyond `seq`.
        if run.last >= seq:
            later.append(run.part(max(0, seq - run.first), len(run)).span)
    level.requeue(later)
    queue.ack(spans_of(removed))
    return total(removed)
