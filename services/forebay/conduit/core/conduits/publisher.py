"""Publishers: what is written to which conduit, and what happens when its window is full."""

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
"""Writes that may wait for one conduit; more of publishers are errors."""


MAX_HELD = 1024
"""Writes that may wait for a way; more are errors."""


class Congestion(Enum):
    """What becomes of samples that the window has no room for."""

    BLOCK = "block"
    """They wait for room, until their deadline."""
    DROP = "drop"
    """They are dropped, and counted."""
    SPILL = "spill"
    """They are laid aside, and sent in order once there is room."""
    ERROR = "error"
    """The caller gets an error at once."""


@dataclass(frozen=True)
class PublisherSettings:
    """One publisher."""

    rid: int
    """The resource, or the selection."""
    conduit: int = 0
    """Id of the conduit: 0 and more for all peers, -index - 1 for the peer of that index alone."""
    reliable: bool = True
    """False: samples may be lost, and nothing waits for acknowledgement."""
    congestion: Congestion = Congestion.BLOCK
    deadline: float = inf
    """BLOCK: seconds that samples wait for room."""
    switching: bool = False
    """While one peer alone subscribes, samples go by its own conduit."""
    history: int = 0
    """So many of the last samples are kept for peers that subscribe later and ask for them, if they are reliable."""


class Publisher:
    """A publisher and its accounts."""

    __slots__ = ("dropped", "encoder", "expired", "number", "route", "settings", "spilled", "spilling", "written")

    def __init__(self, number: int, settings: PublisherSettings) -> None:
        self.number = number
        self.settings = settings
        self.encoder = SampleEncoder(settings.rid, reliable=settings.reliable)
        self.route = PublisherRoute()
        self.spilling = False
        """Earlier samples are laid aside, so later ones follow them."""
        self.written = 0
        """Samples that were sent."""
        self.dropped = 0
        """Samples that found the window full, with DROP."""
        self.spilled = 0
        """Samples that were laid aside, with SPILL."""
        self.expired = 0
        """Samples whose deadline passed, with BLOCK."""

    def name(self, rid: int) -> None:
        """Its resource has another id."""
        self.settings = replace(self.settings, rid=rid)
        self.encoder = SampleEncoder(rid, reliable=self.settings.reliable)

    def congested(
        self, write: Write, rest: Sequence[bytes], conduit: int, spill: Callable[[Sequence[bytes]], None]
    ) -> None:
        """There is no room for the rest of a write, and it is not to wait. Raises `WindowFullError`."""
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
    """What became of the items of one write. `done` is called once those that had to wait wait no more."""

    __slots__ = ("_items", "deadline", "done", "dropped", "error", "expired", "failed", "spilled", "written")

    def __init__(self, items: Sequence[object], deadline: float = inf) -> None:
        """`deadline`: the time at which it gives up."""
        self._items = items
        self.deadline = deadline
        self.done: Callable[[Write], None] = ignore
        self.written = 0
        """The first so many were sent."""
        self.dropped = 0
        self.spilled = 0
        self.expired = 0
        self.failed = 0
        """So many were not taken, since there was an error after the write had waited for its way."""
        self.error: ConduitError | None = None
        """Which error that was."""

    @property
    def pending(self) -> int:
        """Items that wait for room in the window."""
        return len(self._items) - self.written - self.dropped - self.spilled - self.expired - self.failed

    def follow(self, other: Write) -> None:
        """Its items are written by another write of the same items."""
        self.written, self.dropped = other.written, other.dropped
        self.spilled, self.expired = other.spilled, other.expired
        self.failed, self.error = other.failed, other.error
        if other.pending:
            other.done = self.follow
        else:
            self.done(self)

    def drop(self) -> None:
        """Its items are not written."""
        self.dropped += self.pending
        self.done(self)

    def expire(self) -> None:
        """Its time is up."""
        self.expired += self.pending
        self.done(self)

    def fail(self, error: ConduitError) -> None:
        """What is left of it cannot be written: who wrote it is told here, where nothing can be raised."""
        if isinstance(error, WindowFullError):
            self.written = error.accepted
        self.error = error
        self.failed = self.pending
        self.done(self)


def ignore(_write: Write) -> None:
    """Nobody waits for it."""


class HeldWrite(NamedTuple):
    """A write that waits for the way."""

    write: Write
    samples: Sequence[bytes]


class PublisherRoute:
    """One publisher's.

    A peer that gets samples by another conduit than before gets them only once it has acknowledged the earlier ones:
    what two conduits carry has no order.
    """

    __slots__ = ("_last", "_mark", "held", "named", "writer")

    def __init__(self) -> None:
        self.writer: ConduitWriter | None = None
        """Where samples went last."""
        self.named = True
        """Whether the id of the resource is settled: before that nothing is written."""
        self.held: deque[HeldWrite] = deque()
        self._last: Write | None = None
        self._mark: int | None = None

    def used(self, write: Write) -> None:
        """That was written to the outlet."""
        self._last = write
        self._mark = None

    def must_wait_to_switch(self, writer: ConduitWriter, peers: Iterable[int], now: float) -> bool:
        """Go by another outlet, to these peers; whether that has to wait."""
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
    """A write that waits, and how the rest of it is written."""

    write: Write
    resume: Callable[[float], int]
    """Raises `SampleTooLargeError` when peers that have joined since do not take it."""
    publisher: Publisher | None


class ConduitWriter:
    """The writers of one conduit."""

    __slots__ = ("_blocked", "_full_at", "conduit")

    def __init__(self, conduit: TransmitConduit) -> None:
        self.conduit = conduit
        self._blocked: deque[_Blocked] = deque()
        self._full_at = -1
        """The window's base when it had no room for what waits."""

    @property
    def blocked(self) -> bool:
        """Whether writes wait for room."""
        return bool(self._blocked) or self.conduit.fragmenter.unfinished

    @property
    def waiting(self) -> int:
        """How many writes wait for room."""
        return len(self._blocked)

    @property
    def due(self) -> float:
        """When there is something to do: at once, if writes wait although there is room."""
        if not self.blocked:
            return self.conduit.due
        if self.conduit.window.base != self._full_at and self.conduit.window.free_samples:
            return -inf
        return min(self.conduit.due, min((each.write.deadline for each in self._blocked), default=inf))

    def has_room(self, samples: int, nbytes: int) -> bool:
        """Whether that many would be written without having to wait."""
        window = self.conduit.window
        return not self.blocked and samples <= window.free_samples and nbytes <= window.free_bytes

    def publish(
        self, publisher: Publisher, samples: Sequence[bytes], now: float, spill: Callable[[Sequence[bytes]], None]
    ) -> Write:
        """Write samples as the publisher's congestion says; `spill` lays samples aside.

        Raises `SampleTooLargeError`, and `WindowFullError`.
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
        """Write samples that had been laid aside; returns how many were taken.

        Those that peers which came in the meantime do not take are dropped.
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
        """Whether some of the items go in pieces. Raises `SampleTooLargeError` when one of them can never be sent."""
        return self.conduit.fragmenter.is_large(encoder, items)

    def write(self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> Write:
        """Write what is no publisher's; it waits for room as long as it takes. Raises `SampleTooLargeError`."""
        return self._write(encoder, items, now, inf, None, large=self.check(encoder, items))

    def send(self, encoder: ItemEncoder[T], items: Sequence[T], now: float, *, large: bool) -> None:
        """Write what nobody acknowledges; `large`: what `check` says."""
        if not large:
            self.conduit.send(encoder, items, now)
            return
        for item in items:
            self.conduit.send_one(encoder, item, now)

    def resume(self, now: float) -> None:
        """Go on with the writes that wait, and give up those whose time has passed."""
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
        """The conduit is no more: nothing waits for it any longer."""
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
                # Peers that have joined since may not take it.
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
        """Whether the write still waits."""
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
        """Those of the items that can be sent."""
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
