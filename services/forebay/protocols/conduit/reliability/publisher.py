"""Defines publishers, their policies for a full transmit window, and the progress of each write."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from math import inf

from forebay.protocols.conduit.errors import ConduitError, WindowFullError
from forebay.protocols.conduit.reliability.discards import RangeSet
from forebay.protocols.conduit.reliability.item_encoder import SampleEncoder
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters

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
    """ID of the channel (conduit) on which the publisher sends.

    An ID of 0 or greater selects a multicast channel. The ID `-i - 1` selects the unicast channel of the peer with the
    index `i` in the peer table.
    """
    reliable: bool = True
    """If False, samples are not acknowledged and may be lost."""
    congestion: Congestion = Congestion.BLOCK
    deadline: float = inf
    """Maximum seconds that samples wait for space in the transmit window under the policy `Congestion.BLOCK`."""
    switching: bool = False
    """Whether to send on a peer's unicast channel instead of `conduit` while only that peer subscribes."""
    history: int = 0
    """Number of recent reliable samples to retain for late subscribers that request them."""

    @property
    def always_waits(self) -> bool:
        """Whether the publisher is reliable, and blocks without a time limit when the transmit window is full."""
        return self.reliable and waits_forever(self.congestion, self.deadline)


class Publisher:
    """A publisher's settings and counters."""

    __slots__ = (
        "aside",
        "discarded",
        "doubtful_until",
        "dropped",
        "durable",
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
        "unstored",
        "written",
    )

    def __init__(self, number: int, settings: PublisherSettings) -> None:
        self.number = number
        self.settings = settings
        self.encoder = SampleEncoder(settings.rid, reliable=settings.reliable)
        self.named = True
        """Whether the peers have agreed on the numeric ID of the publisher's resource.

        No sample is written before that.
        """
        self.spilling = False
        """Whether the publisher has samples in its spill queue, the overflow for a full transmit window.

        New samples must then go to that queue too, so that they stay in order.
        """
        self.written = 0
        """Number of samples written to the outgoing channels that lead to subscribing peers."""
        self.dropped = 0
        """Number of samples that the publisher dropped instead of sending them.

        Under the DROP policy, a sample is dropped if the transmit window or a local subscriber's queue is full. A
        sample is also dropped if it waited in the overflow queue, and then proved too large for a peer that joined
        meanwhile.
        """
        self.spilled = 0
        """Number of samples spilled under the SPILL policy."""
        self.expired = 0
        """Number of samples whose deadline passed while they waited for space in a transmit window (BLOCK policy)."""
        self.lost = 0
        """Number of reliable samples that were reported as lost for a subscribing peer.

        For example, the peer's session ended before it acknowledged them, or they could not be sent to it. A sample
        that several peers missed can be counted once for each of them.
        """
        self.position = 0
        """The index of the next sample. Samples are numbered as they are sent to their subscribers."""
        self.doubtful_until = 0
        """The sample index below which this publisher's samples may have been lost.

        It is the index of the first sample written after the latest reported loss. A loss does not change this value if
        the samples were never sent to the peer, and the option `skip_suspended` allows ignoring that peer.
        """
        self.aside = 0
        """Number of this publisher's samples that wait in the spill (overflow) queue.

        They are not counted in `position` until they leave that queue.
        """
        self.unmatched = RangeSet()
        """The indexes of the samples that no subscriber received."""
        self.discarded = 0
        """Number of samples that no subscriber received, although there was one when they were written."""
        self.unstored = RangeSet()
        """The indexes of the samples that no durable subscription received."""
        self.durable = RangeSet()
        """The samples that count as delivered only once a durable subscription has received them.

        They are stored as ranges of indexes among all samples of this publisher.
        """
        self.removed = False
        """Whether the publisher was removed from the node.

        Its publisher number may then have been reused for a new one.
        """
        self.removal = Waiters()
        """The callbacks to wake when the publisher is removed."""

    def name(self, rid: int) -> None:
        """Change the publisher's resource ID."""
        self.settings = replace(self.settings, rid=rid)
        self.encoder = SampleEncoder(rid, reliable=self.settings.reliable)

    def require_storage(self, position: int, count: int) -> None:
        """Mark `count` samples, starting at the index `position`, as samples that must be stored.

        Such a sample counts as delivered only if a durable subscription has received it.
        """
        if count:
            self.durable.add(position, position + count)

    def void_positions(self, count: int) -> None:
        """Count the next `count` samples as not delivered, so that `deliver` repeats the calls that wait for them.

        Spilled samples are promised their positions in advance. Call this when other samples go ahead of them, or a
        call would be judged by the outcome of those.
        """
        if count:
            self.unmatched.add(self.position, self.position + count)

    def taken_from(self, position: int) -> int:
        """Return how many consecutive samples, starting at the index `position`, were delivered.

        Call this only after the receivers have acknowledged those samples, because any sample that was not reported as
        discarded counts as delivered.
        """
        untaken = self.unmatched.within(position, self.position)
        untaken += self.unstored.overlap(self.durable.within(position, self.position))
        stop = min(untaken)[0] if untaken else self.position
        return max(0, stop - position)

    def congested(
        self, write: Write, rest: Sequence[bytes], conduit: int, spill: Callable[[Sequence[bytes]], None]
    ) -> None:
        """Spill, drop or refuse the samples `rest`, for which a transmit window or a local subscriber has no room.

        The publisher's congestion policy decides. Raises `WindowFullError` to refuse them.
        """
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
    """The progress and result of writing one batch of samples or messages.

    Items that do not fit into the transmit window may wait for space. In that case, the callback `done` is called once
    no item is waiting any more.
    """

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
        """Create a write whose pending items expire at the time `deadline`."""
        self._items = items
        self._waiters: Waiters | None = None
        self.deadline = deadline
        self.done: Callable[[Write], None] = ignore
        self.progressed: Callable[[Write], None] = ignore
        """Called when some items were written while others still wait."""
        self.position = 0
        """The index of this write's first sample among all samples that its publisher has written."""
        self.unmatched = 0
        """Number of written items that had no subscriber."""
        self.written = 0
        """Number of this write's samples or messages that have been accepted for sending, counted from the first.

        Samples that needed no sending, because no peer subscribes to them, count too.
        """
        self.dropped = 0
        self.spilled = 0
        self.expired = 0
        self.failed = 0
        """Number of this write's samples that were not sent because of an error during their wait."""
        self.error: ConduitError | None = None
        """The error that failed the write after it had started to wait, if any."""

    @classmethod
    def completed(cls, items: Sequence[object]) -> Write:
        """Return a finished `Write`, which reports that all the samples in `items` were written."""
        write = cls(items)
        write.written = len(items)
        return write

    @property
    def pending(self) -> int:
        """Number of items waiting for window space."""
        return len(self._items) - self.written - self.dropped - self.spilled - self.expired - self.failed

    def obstacle(self) -> Obstacle | None:
        """Return an object to wait on until all samples of this write have entered a transmit window.

        Return None if no sample is waiting.
        """
        if not self.pending:
            return None
        self._waiters = self._waiters or Waiters()
        return Obstacle(self._waiters)

    def finish(self) -> None:
        """Mark the write as finished: call `done` and wake the callers that wait for it."""
        self.done(self)
        if self._waiters:
            self._waiters.wake()

    def follow(self, other: Write) -> None:
        """Copy the progress of another write of the same items, and finish when that write finishes."""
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
        """Finish this write without sending the items that are still waiting, and count those as dropped."""
        self.dropped += self.pending
        self.finish()

    def expire(self) -> None:
        """Finish this write, and count any items that are still waiting as expired."""
        self.expired += self.pending
        self.finish()

    def fail(self, error: ConduitError) -> None:
        """End a waiting write because of an error, and count its unsent samples as failed.

        The call that started the write has already returned, so the error is stored in `error` rather than raised.
        """
        if isinstance(error, WindowFullError):
            self.written = error.accepted
        self.error = error
        self.failed = self.pending
        self.finish()


def ignore(_write: Write) -> None:
    """Do nothing; the default completion callback."""
