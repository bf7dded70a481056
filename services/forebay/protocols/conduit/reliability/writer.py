"""Writes to one outgoing channel, and queues the writes that do not fit into its transmit window."""

from collections import Counter, deque
from collections.abc import Callable, Sequence
from math import inf
from typing import NamedTuple

from forebay.protocols.conduit.errors import SampleTooLargeError
from forebay.protocols.conduit.reliability.discards import Attempt
from forebay.protocols.conduit.reliability.item_encoder import ItemEncoder
from forebay.protocols.conduit.reliability.publisher import Publisher, Write
from forebay.protocols.conduit.reliability.receipts import Origin
from forebay.protocols.conduit.reliability.transmit import TransmitConduit


class _Blocked(NamedTuple):
    """A write that is waiting for window space, and the function that continues it."""

    write: Write
    resume: Callable[[float], int]
    """A function that writes more of the waiting samples, and returns how many.

    It raises `SampleTooLargeError` if a sample is too large for a peer that has joined during the wait.
    """
    origin: Origin | None


class ConduitWriter:
    """Writes samples and messages to one outgoing channel (conduit), keeping them in order.

    Writes that do not fit into the channel's transmit window are queued until it has space.
    """

    __slots__ = ("_blocked", "_full_at", "_tried_base", "companions", "conduit", "delays_local")

    def __init__(self, conduit: TransmitConduit) -> None:
        self.conduit = conduit
        self.companions: dict[Publisher | str, Sequence[ConduitWriter]] = {}
        """For each publisher or URI that is blocked by this full channel, all the writers that it sends through.

        This shows which other peers are delayed too. The writers all refer to one shared sequence, because separate
        copies would need quadratic memory when there are many devices.
        """
        self.delays_local = False
        """Whether a publisher that is blocked by this channel's full window also has subscribers on this node."""
        self._blocked: deque[_Blocked] = deque()
        self._full_at = -1
        """The free bytes in the transmit window when a write last failed to fit, or -1."""
        self._tried_base = -1
        """The oldest unacknowledged sequence number at the time of the last attempt to write.

        If the window has advanced since then, space was freed and a blocked write can be tried again.
        """

    @property
    def blocked(self) -> bool:
        """Whether any write is waiting for window space."""
        return bool(self._blocked) or self.conduit.fragmenter.unfinished

    @property
    def waiting(self) -> int:
        """Number of writes waiting for window space."""
        return len(self._blocked)

    @property
    def messages_waiting(self) -> bool:
        """Whether any control message, such as a declaration, is waiting for window space. Samples do not count."""
        return any(blocked.origin is None for blocked in self._blocked)

    @property
    def blocked_writes(self) -> list[Write]:
        """The writes waiting for window space, in order."""
        return [blocked.write for blocked in self._blocked]

    @property
    def due(self) -> float:
        """The time at which this channel next has timer work.

        If writes are waiting and the transmit window has gained space, it is minus infinity, which means now.
        """
        if not self.blocked:
            return self.conduit.due
        window = self.conduit.window
        if window.free_samples and (window.free_bytes != self._full_at or window.base != self._tried_base):
            return -inf
        return min(self.conduit.due, min((blocked.write.deadline for blocked in self._blocked), default=inf))

    def has_room(self, samples: int, nbytes: int) -> bool:
        """Return whether this many samples and bytes can be written without waiting."""
        window = self.conduit.window
        return not self.blocked and samples <= window.free_samples and nbytes <= window.free_bytes

    def capacity_for[T](self, encoder: ItemEncoder[T], items: Sequence[T], *, large: bool) -> int:
        """Return how many of these items, from the first, the channel is certain to accept now.

        The last of them may be a large sample whose fragments have to wait for space in the transmit window.
        """
        conduit, window = self.conduit, self.conduit.window
        if self.blocked:
            return 0
        free, fitting = window.free_bytes, items[: window.free_samples]
        if not large and len(fitting) * encoder.largest(fitting, conduit.numbers.nbytes) <= free:
            return len(fitting)
        for count, item in enumerate(fitting):
            if large and not conduit.fragmenter.fits(encoder, item):
                return count + 1
            free -= encoder.largest([item], conduit.numbers.nbytes)
            if free < 0:
                return count
        return len(fitting)

    def check[T](self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        """Return whether any item needs fragmentation. Raises `SampleTooLargeError` if one cannot be sent at all."""
        return self.conduit.fragmenter.is_large(encoder, items)

    def fitting[T](self, encoder: ItemEncoder[T], items: Sequence[T]) -> Sequence[T]:
        """Return the items that are not too large to send."""
        return items if self.accepts(encoder, items) else [item for item in items if self.accepts(encoder, [item])]

    def accepts[T](self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        """Return whether no item is too large to send."""
        try:
            self.check(encoder, items)
        except SampleTooLargeError:
            return False
        return True

    def put[T](
        self,
        encoder: ItemEncoder[T],
        items: Sequence[T],
        now: float,
        origin: Origin | None,
        position: int = 0,
        *,
        large: bool,
        eager: bool = False,
    ) -> int:
        """Add samples or messages to the transmit window without waiting, and return how many fit.

        They go ahead of any writes that are waiting for space. `position` is the index of the first one among its
        publisher's samples. `large` says whether any of them needs fragmentation. With `eager`, a full window may send
        its unsent samples at once to make room.
        """
        conduit = self.conduit
        if not large:
            return conduit.write(encoder, items, now, origin, position, eager=eager)
        for at, item in enumerate(items, position):
            if conduit.fragmenter.unfinished or not conduit.write_one(encoder, item, now, origin, at, eager=eager):
                return at - position
        return len(items)

    def write[T](
        self,
        encoder: ItemEncoder[T],
        items: Sequence[T],
        now: float,
        deadline: float = inf,
        origin: Origin | None = None,
        position: int = 0,
        *,
        large: bool,
    ) -> Write:
        """Write samples or messages reliably.

        Those that do not fit into the transmit window wait for space until `deadline`. First call `check` to validate
        their sizes, and pass its result as `large`.
        """
        write, eager = Write(items, deadline), deadline == inf
        if not self.blocked:
            self._tried_base = self.conduit.window.base
            write.written = self.put(encoder, items, now, origin, position, large=large, eager=eager)
            if write.written < len(items):
                self._full_at = self.conduit.window.free_bytes
        if write.written < len(items):

            def resume(later: float) -> int:
                rest = items[write.written :]
                at = position + write.written
                if isinstance(items, Attempt) and origin and origin.has_unmatched(position, at):
                    origin.withhold(self.conduit.members, at, at + len(rest))
                    return len(rest)
                # A peer that has joined since may have a lower size limit.
                is_large = large and self.check(encoder, rest)
                return self.put(encoder, rest, later, origin, at, large=is_large, eager=eager)

            self._blocked.append(_Blocked(write, resume, origin))
        return write

    def send[T](self, encoder: ItemEncoder[T], items: Sequence[T], now: float, *, large: bool) -> None:
        """Send samples or messages without acknowledgement or retransmission.

        `large` says whether any of them needs fragmentation, as returned by `check`.
        """
        if not large:
            self.conduit.send(encoder, items, now)
            return
        for item in items:
            self.conduit.send_one(encoder, item, now)

    def resume(self, now: float) -> None:
        """Continue the waiting writes, and expire those whose deadline has passed."""
        blocked = self._blocked
        if not self.blocked:
            if (self.companions or self.delays_local) and self.has_room(1, 1):
                self.companions.clear()
                self.delays_local = False
            return
        self._tried_base = self.conduit.window.base
        self.conduit.proceed(now)
        for late in [entry for entry in blocked if entry.write.deadline <= now]:
            blocked.remove(late)
            late.write.expire()
        while blocked and not self.conduit.fragmenter.unfinished and not self._continue_write(blocked[0], now):
            blocked.popleft()
        self._full_at = self.conduit.window.free_bytes if self.blocked else -1

    def leave(self, peer: int) -> Counter[Origin]:
        """Remove a receiving peer, and return how many samples it loses, by publisher or URI.

        This counts the samples that it has not acknowledged, and those that still wait for space in the window.
        """
        lost = self.conduit.leave(peer)
        for write, _, origin in self._blocked:
            if origin and peer in origin.peers:
                lost[origin] += write.pending
        return lost

    def abandon(self) -> None:
        """Expire all waiting writes, because the conduit is being removed."""
        while self._blocked:
            self._blocked.popleft().write.expire()

    def _continue_write(self, blocked: _Blocked, now: float) -> bool:
        """Continue a blocked write and return whether it is still waiting."""
        write = blocked.write
        try:
            write.written += blocked.resume(now)
        except SampleTooLargeError as error:
            write.fail(error)
            return False
        if write.pending:
            write.progressed(write)
            return True
        write.finish()
        return False
