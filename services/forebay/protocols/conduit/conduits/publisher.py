"""The write path of a node: publishers, their congestion policies and their writes."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.conduits.discards import RangeSet
from forebay.protocols.conduit.conduits.item_encoder import SampleEncoder
from forebay.protocols.conduit.conduits.waiters import Obstacle, Waiters
from forebay.protocols.conduit.errors import WindowFullError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from forebay.protocols.conduit.errors import ConduitError


MAX_BLOCKED = 1024
"""Maximum writes waiting for window space on one conduit. Further publisher writes raise an error."""


class Congestion(Enum):
    """Policy for reliable samples that do not fit into the transmit window."""

    BLOCK = "block"
    """Wait for window space, until the publisher's deadline."""
    DROP = "drop"
    """Drop and count the samples."""
    SPILL = "spill"
    """Queue the samples and send them in order when there is space."""
    ERROR = "error"
    """Raise `WindowFullError` immediately."""


def waits_forever(congestion: Congestion, deadline: float) -> bool:
    """Return whether a write with this policy and deadline never gives up on a full window."""
    return congestion is Congestion.BLOCK and deadline == inf


@dataclass(frozen=True)
class PublisherSettings:
    """Settings of one publisher."""

    rid: int
    """Resource or selection ID."""
    conduit: int = 0
    """Conduit ID: 0 or greater for a multicast conduit, -index - 1 for the unicast conduit of a peer."""
    reliable: bool = True
    """If False, samples are not acknowledged and may be lost."""
    congestion: Congestion = Congestion.BLOCK
    deadline: float = inf
    """Seconds that samples wait for window space, with BLOCK."""
    switching: bool = False
    """Whether to use a peer's unicast conduit while that peer is the only subscriber."""
    history: int = 0
    """Number of recent reliable samples to retain for late subscribers that request them."""

    @property
    def always_waits(self) -> bool:
        """Whether samples wait for window space, however long that takes."""
        return self.reliable and waits_forever(self.congestion, self.deadline)


class Publisher:
    """A publisher's settings and counters."""

    __slots__ = (
        "aside",
        "discarded",
        "doubtful_until",
        "dropped",
        "encoder",
        "expired",
        "lost",
        "named",
        "number",
        "position",
        "removal",
        "removed",
        "settings",
        "spilled",
        "spilling",
        "unmatched",
        "written",
    )

    def __init__(self, number: int, settings: PublisherSettings) -> None:
        self.number = number
        self.settings = settings
        self.encoder = SampleEncoder(settings.rid, reliable=settings.reliable)
        self.named = True
        """Whether the resource ID is settled. Nothing is written before that."""
        self.spilling = False
        """Whether earlier samples are spilled, so that later ones must be spilled too."""
        self.written = 0
        """Samples sent."""
        self.dropped = 0
        """Samples dropped, with DROP."""
        self.spilled = 0
        """Samples spilled, with SPILL."""
        self.expired = 0
        """Samples whose deadline passed, with BLOCK."""
        self.lost = 0
        """Samples that a subscriber had not acknowledged when its session ended, once per subscriber."""
        self.position = 0
        """The position of the next sample. Samples are numbered as they leave for their subscribers."""
        self.doubtful_until = 0
        """Its position at the latest loss, except those of peers that `skip_suspended` skips from the start."""
        self.aside = 0
        """Samples that were spilled, and have no position yet."""
        self.unmatched = RangeSet()
        """The positions of the samples that no subscription took."""
        self.discarded = 0
        """How many of those had a subscriber when they were written."""
        self.removed = False
        """Whether the publisher was removed, so that its number may belong to another."""
        self.removal = Waiters()
        """Woken when it is removed."""

    def name(self, rid: int) -> None:
        """Change the publisher's resource ID."""
        self.settings = replace(self.settings, rid=rid)
        self.encoder = SampleEncoder(rid, reliable=self.settings.reliable)

    def taken_from(self, position: int) -> int:
        """Return how many samples follow from a position before an unmatched one. Call it once they are settled."""
        unmatched = self.unmatched.within(position, self.position)
        stop = unmatched[0][0] if unmatched else self.position
        return max(0, stop - position)

    def congested(
        self, write: Write, rest: Sequence[bytes], conduit: int, spill: Callable[[Sequence[bytes]], None]
    ) -> None:
        """Apply a non-blocking congestion policy to the samples that did not fit. Raises `WindowFullError`."""
        match self.settings.congestion:
            case Congestion.SPILL:
                write.spilled = len(rest)
                self.spilled += len(rest)
                self.aside += len(rest)
                self.spilling = True
                spill(rest)
            case Congestion.DROP:
                write.dropped = len(rest)
                self.dropped += len(rest)
            case _:
                raise WindowFullError(conduit, write.written, len(rest))


class Write:
    """Progress and outcome of one write. If items had to wait, `done` is called when none is pending any more."""

    __slots__ = (
        "_items",
        "_waiters",
        "deadline",
        "done",
        "dropped",
        "error",
        "expired",
        "failed",
        "position",
        "progressed",
        "spilled",
        "unmatched",
        "written",
    )

    def __init__(self, items: Sequence[object], deadline: float = inf) -> None:
        """`deadline` is the time at which pending items expire."""
        self._items = items
        self._waiters: Waiters | None = None
        self.deadline = deadline
        self.done: Callable[[Write], None] = ignore
        self.progressed: Callable[[Write], None] = ignore
        """Called when some items were written while others still wait."""
        self.position = 0
        """The position of the first item among the samples of its publisher."""
        self.unmatched = 0
        """Written items that had no subscriber."""
        self.written = 0
        """Number of leading items that were sent."""
        self.dropped = 0
        self.spilled = 0
        self.expired = 0
        self.failed = 0
        """Items rejected by an error that occurred after the write had started to wait."""
        self.error: ConduitError | None = None
        """That error."""

    @classmethod
    def completed(cls, items: Sequence[object]) -> Write:
        """Return a write in which all items count as written."""
        write = cls(items)
        write.written = len(items)
        return write

    @property
    def pending(self) -> int:
        """Number of items waiting for window space."""
        return len(self._items) - self.written - self.dropped - self.spilled - self.expired - self.failed

    def obstacle(self) -> Obstacle | None:
        """Return what to wait for while items are pending."""
        if not self.pending:
            return None
        self._waiters = self._waiters or Waiters()
        return Obstacle(self._waiters)

    def finish(self) -> None:
        """Report that no item is pending any more."""
        self.done(self)
        if self._waiters:
            self._waiters.wake()

    def follow(self, other: Write) -> None:
        """Take over the outcome of another write of the same items."""
        self.written, self.dropped = other.written, other.dropped
        self.spilled, self.expired = other.spilled, other.expired
        self.failed, self.error = other.failed, other.error
        self.unmatched = other.unmatched
        self.position = other.position
        if other.pending:
            other.done = self.follow
        else:
            self.finish()

    def drop(self) -> None:
        """Count the pending items as dropped and complete the write."""
        self.dropped += self.pending
        self.finish()

    def expire(self) -> None:
        """Count the pending items as expired and complete the write."""
        self.expired += self.pending
        self.finish()

    def fail(self, error: ConduitError) -> None:
        """Complete the write with an error that can no longer be raised to the caller."""
        if isinstance(error, WindowFullError):
            self.written = error.accepted
        self.error = error
        self.failed = self.pending
        self.finish()


def ignore(_write: Write) -> None:
    """Do nothing; the default completion callback."""
