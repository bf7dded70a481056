"""The write path of a conduit: publishers, their routes, and congestion handling when the window is full."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, replace
from enum import Enum
from math import inf
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from forebay.conduit.core.conduits.item_encoder import SampleEncoder
from forebay.conduit.core.errors import SampleTooLargeError, WindowFullError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from forebay.conduit.core.conduits.item_encoder import ItemEncoder
    from forebay.conduit.core.conduits.transmit import TransmitConduit
    from forebay.conduit.core.errors import ConduitError


T = TypeVar("T")

MAX_BLOCKED = 1024
"""Maximum writes waiting for window space on one conduit. Further publisher writes raise an error."""


MAX_HELD = 1024
"""Maximum writes waiting for a publisher's route. Further writes raise an error."""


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


class Publisher:
    """A publisher's settings, route and counters."""

    __slots__ = ("dropped", "encoder", "expired", "number", "route", "settings", "spilled", "spilling", "written")

    def __init__(self, number: int, settings: PublisherSettings) -> None:
        self.number = number
        self.settings = settings
        self.encoder = SampleEncoder(settings.rid, reliable=settings.reliable)
        self.route = PublisherRoute()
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

    def name(self, rid: int) -> None:
        """Change the publisher's resource ID."""
        self.settings = replace(self.settings, rid=rid)
        self.encoder = SampleEncoder(rid, reliable=self.settings.reliable)

    def congested(
        self, write: Write, rest: Sequence[bytes], conduit: int, spill: Callable[[Sequence[bytes]], None]
    ) -> None:
        """Apply a non-blocking congestion policy to the samples that did not fit. Raises `WindowFullError`."""
        match self.settings.congestion:
            case Congestion.SPILL:
                write.spilled = len(rest)
                self.spilled += len(rest)
                self.spilling = True
                spill(rest)
            case Congestion.DROP:
                write.dropped = len(rest)
                self.dropped += len(rest)
            case _:
                raise WindowFullError(conduit, write.written, len(rest))


class Write:
    """Progress and outcome of one write. If items had to wait, `done` is called when none is pending any more."""

    __slots__ = ("_items", "deadline", "done", "dropped", "error", "expired", "failed", "spilled", "written")

    def __init__(self, items: Sequence[object], deadline: float = inf) -> None:
        """`deadline` is the time at which pending items expire."""
        self._items = items
        self.deadline = deadline
        self.done: Callable[[Write], None] = ignore
        self.written = 0
        """Number of leading items that were sent."""
        self.dropped = 0
        self.spilled = 0
        self.expired = 0
        self.failed = 0
        """Items rejected by an error that occurred after the write had started to wait."""
        self.error: ConduitError | None = None
        """That error."""

    @property
    def pending(self) -> int:
        """Number of items waiting for window space."""
        return len(self._items) - self.written - self.dropped - self.spilled - self.expired - self.failed

    def follow(self, other: Write) -> None:
        """Take over the outcome of another write of the same items."""
        self.written, self.dropped = other.written, other.dropped
        self.spilled, self.expired = other.spilled, other.expired
        self.failed, self.error = other.failed, other.error
        if other.pending:
            other.done = self.follow
        else:
            self.done(self)

    def drop(self) -> None:
        """Count the pending items as dropped and complete the write."""
        self.dropped += self.pending
        self.done(self)

    def expire(self) -> None:
        """Count the pending items as expired and complete the write."""
        self.expired += self.pending
        self.done(self)

    def fail(self, error: ConduitError) -> None:
        """Complete the write with an error that can no longer be raised to the caller."""
        if isinstance(error, WindowFullError):
            self.written = error.accepted
        self.error = error
        self.failed = self.pending
        self.done(self)


def ignore(_write: Write) -> None:
    """Do nothing; the default completion callback."""


class HeldWrite(NamedTuple):
    """A write that is waiting for its publisher's route."""

    write: Write
    samples: Sequence[bytes]


class PublisherRoute:
    """The conduit that a publisher currently uses, and the writes held while it changes.

    There is no ordering between conduits. To deliver samples once and in order, a publisher therefore switches only
    after the subscribers have acknowledged everything it sent on the previous conduit.
    """

    __slots__ = ("_last", "_mark", "held", "named", "writer")

    def __init__(self) -> None:
        self.writer: ConduitWriter | None = None
        """Writer of the conduit last used."""
        self.named = True
        """Whether the resource ID is settled. Nothing is written before that."""
        self.held: deque[HeldWrite] = deque()
        self._last: Write | None = None
        self._mark: int | None = None

    def used(self, write: Write) -> None:
        """Record the latest write on the current conduit."""
        self._last = write
        self._mark = None

    def must_wait_to_switch(self, writer: ConduitWriter, peers: Iterable[int], now: float) -> bool:
        """Switch to `writer` if `peers` have acknowledged the earlier samples; otherwise return True."""
        old = self.writer
        if old is None or old is writer:
            self.writer = writer
            return False
        if not self._acknowledged(old, peers, now):
            return True
        self.writer, self._last, self._mark = writer, None, None
        return False

    def _acknowledged(self, old: ConduitWriter, peers: Iterable[int], now: float) -> bool:
        if self._last is not None and self._last.pending:
            return False
        if self._mark is None:
            old.conduit.flush(now)
            self._mark = old.conduit.window.next
        members = old.conduit.members
        return all(members.acked(peer) >= self._mark for peer in peers if peer in members)


class _Blocked(NamedTuple):
    """A write that is waiting for window space, and the function that continues it."""

    write: Write
    resume: Callable[[float], int]
    """Raises `SampleTooLargeError` if a peer that has joined since does not accept the sample."""
    publisher: Publisher | None


class ConduitWriter:
    """Orders the writes to one conduit and queues those that wait for window space."""

    __slots__ = ("_blocked", "_full_at", "conduit")

    def __init__(self, conduit: TransmitConduit) -> None:
        self.conduit = conduit
        self._blocked: deque[_Blocked] = deque()
        self._full_at = -1
        """The window's base when it was last found full."""

    @property
    def blocked(self) -> bool:
        """Whether any write is waiting for window space."""
        return bool(self._blocked) or self.conduit.fragmenter.unfinished

    @property
    def waiting(self) -> int:
        """Number of writes waiting for window space."""
        return len(self._blocked)

    @property
    def due(self) -> float:
        """Time of the next work: immediately if writes are waiting and the window has space."""
        if not self.blocked:
            return self.conduit.due
        if self.conduit.window.base != self._full_at and self.conduit.window.free_samples:
            return -inf
        return min(self.conduit.due, min((each.write.deadline for each in self._blocked), default=inf))

    def has_room(self, samples: int, nbytes: int) -> bool:
        """Return whether this many samples and bytes can be written without waiting."""
        window = self.conduit.window
        return not self.blocked and samples <= window.free_samples and nbytes <= window.free_bytes

    def publish(
        self, publisher: Publisher, samples: Sequence[bytes], now: float, spill: Callable[[Sequence[bytes]], None]
    ) -> Write:
        """Write samples under the publisher's congestion policy, passing overflow to `spill` if that is the policy.

        Raises `SampleTooLargeError`, `WindowFullError`.
        """
        settings = publisher.settings
        large = self.check(publisher.encoder, samples)
        if not settings.reliable:
            self.send(publisher.encoder, samples, now, large=large)
            return self._sent(publisher, samples)
        if settings.congestion is Congestion.BLOCK:
            if len(self._blocked) >= MAX_BLOCKED:
                raise WindowFullError(self.conduit.conduit, 0, len(samples))
            return self._write(publisher.encoder, samples, now, now + settings.deadline, publisher, large=large)
        write = Write(samples)
        if not publisher.spilling and not self.blocked:
            write.written = self._put(publisher.encoder, samples, now, large=large)
            publisher.written += write.written
        if write.pending:
            publisher.congested(write, samples[write.written :], self.conduit.conduit, spill)
        return write

    def unspill(self, publisher: Publisher, samples: Sequence[bytes], now: float) -> int:
        """Write previously spilled samples and return how many were consumed.

        A sample that is too large for a peer that has joined since is dropped.
        """
        if self.blocked:
            return 0
        encoder, fitting = publisher.encoder, samples
        if len(self.fitting(encoder, samples)) < len(samples):
            fitting = samples[
                : next(position for position, each in enumerate(samples) if not self._is_sendable(encoder, each))
            ]
        written = self._put(encoder, fitting, now, large=self.check(encoder, fitting))
        publisher.written += written
        if written < len(fitting) or len(fitting) == len(samples):
            return written
        publisher.dropped += 1
        return written + 1

    def check(self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        """Return whether any item needs fragmentation. Raises `SampleTooLargeError` if one cannot be sent at all."""
        return self.conduit.fragmenter.is_large(encoder, items)

    def write(self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> Write:
        """Write items that have no publisher. They wait without a deadline. Raises `SampleTooLargeError`."""
        return self._write(encoder, items, now, inf, None, large=self.check(encoder, items))

    def send(self, encoder: ItemEncoder[T], items: Sequence[T], now: float, *, large: bool) -> None:
        """Send items unreliably. `large` is the result of `check`."""
        if not large:
            self.conduit.send(encoder, items, now)
            return
        for item in items:
            self.conduit.send_one(encoder, item, now)

    def resume(self, now: float) -> None:
        """Continue the waiting writes, and expire those whose deadline has passed."""
        blocked = self._blocked
        if not self.blocked:
            return
        self._full_at = self.conduit.window.base
        self.conduit.proceed(now)
        for late in [each for each in blocked if each.write.deadline <= now]:
            blocked.remove(late)
            self._expire(late)
        while blocked and not self.conduit.fragmenter.unfinished:
            if self._continue_write(blocked[0], now):
                return
            blocked.popleft()

    def abandon(self) -> None:
        """Expire all waiting writes, because the conduit is being removed."""
        while self._blocked:
            self._expire(self._blocked.popleft())

    def _write(
        self,
        encoder: ItemEncoder[T],
        items: Sequence[T],
        now: float,
        deadline: float,
        publisher: Publisher | None,
        *,
        large: bool,
    ) -> Write:
        write = Write(items, deadline)
        if not self.blocked:
            write.written = self._put(encoder, items, now, large=large)
        if publisher:
            publisher.written += write.written
        if write.pending:

            def resume(later: float) -> int:
                rest = items[write.written :]
                # A peer that has joined since may have a lower size limit.
                return self._put(encoder, rest, later, large=large and self.check(encoder, rest))

            self._full_at = self.conduit.window.base
            self._blocked.append(_Blocked(write, resume, publisher))
        return write

    def _put(self, encoder: ItemEncoder[T], items: Sequence[T], now: float, *, large: bool) -> int:
        conduit = self.conduit
        if not large:
            return conduit.write(encoder, items, now)
        for position, item in enumerate(items):
            if conduit.fragmenter.unfinished or not conduit.write_one(encoder, item, now):
                return position
        return len(items)

    def _continue_write(self, blocked: _Blocked, now: float) -> bool:
        """Continue a blocked write and return whether it is still waiting."""
        write, resume, publisher = blocked
        try:
            written = resume(now)
        except SampleTooLargeError as error:
            write.fail(error)
            return False
        write.written += written
        if publisher:
            publisher.written += written
        if write.pending:
            return True
        write.done(write)
        return False

    def fitting(self, encoder: ItemEncoder[T], items: Sequence[T]) -> Sequence[T]:
        """Return the items that are not too large to send."""
        try:
            self.check(encoder, items)
        except SampleTooLargeError:
            return [item for item in items if self._is_sendable(encoder, item)]
        return items

    def _is_sendable(self, encoder: ItemEncoder[T], item: T) -> bool:
        try:
            self.check(encoder, [item])
        except SampleTooLargeError:
            return False
        return True

    def _sent(self, publisher: Publisher, samples: Sequence[bytes]) -> Write:
        write = Write(samples)
        write.written = len(samples)
        publisher.written += len(samples)
        return write

    def _expire(self, late: _Blocked) -> None:
        late.write.expired = late.write.pending
        if late.publisher:
            late.publisher.expired += late.write.expired
        late.write.done(late.write)
