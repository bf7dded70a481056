"""Positions in a backing queue: which of them hold a message, and removal up to one."""

from collections.abc import Iterable, Sequence
from typing import Protocol

from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run, Span, spans_of, total

REMOVE_MESSAGES = 8192
"""Maximum number of messages that `remove_before` removes in one step."""


class Level(Protocol):
    """One priority level of a queue that can be read by position. Nothing here removes a message."""

    def __len__(self) -> int:
        """See `BackingQueue`."""
        ...

    @property
    def octets(self) -> int:
        """See `BackingQueue`."""
        ...

    def head(self) -> Run | None:
        """See `BackingQueue`."""
        ...

    def drop(self, count: int) -> list[Run]:
        """See `BackingQueue`."""
        ...

    async def warm_victims(self) -> None:
        """See `BackingQueue`."""
        ...

    async def hold(self, wanted: Sequence[range]) -> list[Run]:
        """Hold and return ready messages of these ascending ranges. Call it again until it returns none."""
        ...

    def requeue(self, spans: Sequence[Span]) -> None:
        """See `BackingQueue`."""
        ...

    def resume_delivery(self, seq: int, earlier: int) -> None:
        """Count a held message as being delivered, after this many earlier deliveries."""
        ...

    @property
    def next_seq(self) -> int:
        """Sequence number of the next message to be published."""
        ...

    def occupied(self, within: range) -> list[range]:
        """Return the sequence numbers of the ready and held messages, as ascending ranges that do not touch.

        Those outside `within` may be omitted.
        """
        ...

    @property
    def runs(self) -> int:
        """The number of runs in which the ready messages outside delta are kept."""
        ...

    @property
    def held_runs(self) -> int:
        """The number of runs in which the held messages are kept."""
        ...

    def shrink(self) -> None:
        """Page out all contents and the metadata of ready messages, and make a checkpoint due if that frees more."""
        ...

    def skip_to(self, seq: int) -> None:
        """Assign no sequence number below `seq` from now on."""
        ...


def get_levels(queue: BackingQueue) -> Sequence[Level]:
    """Return the queue's optional `levels` property, priority 0 first; empty if it cannot be read by position."""
    return getattr(queue, "levels", ())


def merged(ranges: Iterable[range]) -> list[range]:
    """Sort ranges, and join those that touch or overlap."""
    joined: list[range] = []
    for each in sorted(ranges, key=lambda each: each.start):
        if joined and each.start <= joined[-1].stop:
            joined[-1] = range(joined[-1].start, max(joined[-1].stop, each.stop))
        else:
            joined.append(each)
    return joined


def remove_before(queue: BackingQueue, priority: int, seq: int) -> int | None:
    """Remove some of a level's ready messages below `seq`, and return their number.

    Returns None if there are none, and 0 if the level's `warm_victims` must be awaited first.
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
