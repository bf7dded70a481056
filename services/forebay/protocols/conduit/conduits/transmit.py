"""Sender side of one channel (conduit): sequence numbers, receivers, acknowledgements and retransmission.

- A sample leaves at once if nothing is in flight. Later ones share a datagram, which leaves when it is full, when
  everything is acknowledged, or after the latency budget. With a budget above the default, a lone sample waits too.
- A reliable sample stays in the window until every member has acknowledged it, so the slowest member sets the pace.
- Missing samples are retransmitted on request. Without an acknowledgement, the members are polled with SYNCH.
- When a member is removed, `leave` counts the samples that it had not acknowledged, so that their loss is reported.
"""

from __future__ import annotations

from collections import Counter
from math import inf
from typing import TYPE_CHECKING, Generic, NamedTuple, TypeVar

from forebay.protocols.conduit.conduits.ack_poller import AckPoller
from forebay.protocols.conduit.conduits.datagram_size import DatagramSize
from forebay.protocols.conduit.conduits.flight import Flight
from forebay.protocols.conduit.conduits.fragmenter import Fragmenter
from forebay.protocols.conduit.conduits.packer import Packer, with_ack_request
from forebay.protocols.conduit.conduits.receipts import Origin, OriginLog
from forebay.protocols.conduit.conduits.sequence_space import SequenceSpace
from forebay.protocols.conduit.conduits.settings import GROWN_WINDOW_SAMPLES, SAFE_DATAGRAM_BYTES, ConduitSettings
from forebay.protocols.conduit.conduits.transmit_window import TransmitWindow
from forebay.protocols.conduit.conduits.waiters import Obstacle, Waiters
from forebay.protocols.conduit.wire.encoder import conduit_marker, encode_synch
from forebay.protocols.conduit.wire.framing import MAX_FRAME
from forebay.protocols.conduit.wire.messages import AckNack, DiscardAck, SelectiveAck, Synch

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
    from threading import RLock

    from forebay.protocols.conduit.conduits.item_encoder import ItemEncoder
    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.wire.messages import Acknowledgement
    from forebay.protocols.congestion import CongestionController


K = TypeVar("K", bound="Hashable")
T = TypeVar("T")

ENCODE_BATCH = 256
MAX_EAGER_BYTES = 48 << 10
"""Bytes that eager writes may send before the next `take`. Larger bursts save little more."""
MAX_RUN_BYTES = MAX_FRAME - 64
"""Leaves room in a frame for the conduit marker and authentication."""
MAX_LEAD = 1024
"""Samples in flight beyond which a nearby peer lags. A node of 0.7.0 passes on 4,096 for each socket read."""
NEARBY_RTT = 0.010
"""Round trip below which a peer is nearby. A longer path needs more samples in flight."""
MAX_REPEATED_DISCARDS = 4
"""Ranges that a peer may keep repeating. Beyond that, a SYNCH tells it that they have arrived."""
SYNCH = -1
"""Key of a SYNCH among the recently requested sequence numbers."""


class Link(NamedTuple):
    """The destination of a conduit: one peer, or the multicast group."""

    path: CongestionController
    lock: RLock
    """Guards `path` and the windows, which acknowledgements change on other threads."""
    peer: int | None = None
    """Slot index of the peer; None for the group."""
    number_bits: int = 0
    """Sequence number width, if it differs from the conduit's settings."""
    selective: bool = False
    """Whether the peer sends selective acknowledgements."""
    takes_runs: Callable[[], bool] | None = None
    """Returns whether the peer may be sent runs of fragments. That changes when the session moves."""


class OutgoingDatagram(NamedTuple):
    """A conduit's datagram and its destination."""

    peer: int | None
    """Slot index of the destination peer; None for the multicast group."""
    datagram: bytes
    unreliable: bool = False
    """Whether it holds unreliable samples."""
    repeated: bool = False
    """Whether it is a retransmission."""


class ConduitMembers:
    """The acknowledged position of each peer on a conduit, by slot index."""

    __slots__ = ("_acked",)

    def __init__(self) -> None:
        self._acked: dict[int, int] = {}

    def __len__(self) -> int:
        return len(self._acked)

    def __iter__(self) -> Iterator[int]:
        return iter(list(self._acked))

    def __contains__(self, peer: int) -> bool:
        return peer in self._acked

    def join(self, peer: int, number: int) -> None:
        """Add a peer that receives samples from `number` onwards."""
        self._acked[peer] = number

    def leave(self, peer: int) -> None:
        """Remove a peer, so that it no longer holds back the window."""
        self._acked.pop(peer, None)

    def acked(self, peer: int) -> int:
        """Return the first sequence number that a peer has not acknowledged."""
        return self._acked[peer]

    def acknowledge(self, peer: int, number: int) -> bool:
        """Record an acknowledgement and return whether it is progress."""
        if number <= self._acked[peer]:
            return False
        self._acked[peer] = number
        return True

    def floor(self, number: int) -> int:
        """Return the lowest unacknowledged sequence number of any member, or `number` if there are no members."""
        return min(self._acked.values(), default=number)

    def lagging(self, number: int) -> list[int]:
        """Return the members that have not acknowledged everything before `number`."""
        return [peer for peer, acked in self._acked.items() if acked < number]


class RecentKeys(Generic[K]):
    """Remembers what was sent within the last `seconds`, to suppress duplicates that may still be in flight."""

    __slots__ = ("_at", "_seconds")

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._at: dict[K, float] = {}

    def new(self, keys: Iterable[K], now: float) -> list[K]:
        """Return the keys that were not sent recently, and record them as sent."""
        since = now - self._seconds
        self._at = recent = {key: at for key, at in self._at.items() if at > since}
        found = [key for key in keys if key not in recent]
        recent.update((key, now) for key in found)
        return found


class TransmitConduit:
    """An outgoing conduit, to one peer or to the members of the multicast group.

    Reliable samples wait in the window until congestion control lets `take` send them. Unreliable samples are sent
    without it. One thread writes and runs housekeeping; acknowledgements may arrive on another.
    """

    def __init__(
        self, conduit: int, settings: ConduitSettings, first: int, link: Link, largest: int = 0, preferred: int = 0
    ) -> None:
        """`first` is the first sequence number, and `largest` the size limit of a fragmented sample without members.

        `preferred` is the size to fill datagrams to, by default `mtu`.
        """
        preferred = preferred or settings.mtu
        self.conduit = conduit
        self.peer = link.peer
        self.settings = settings
        self.numbers = SequenceSpace(link.number_bits or settings.number_bits)
        self.members = ConduitMembers()
        self.closing_members: set[int] = set()
        """The members that will give up the rest of their samples."""
        self.suspended_members: dict[int, Peer] = {}
        """The members whose sessions are suspended, by slot index."""
        self.window = _new_window(settings, self.numbers, first, selective=link.selective)
        self.origins = OriginLog()
        self.waiters = Waiters()
        """Woken with the window's base, and all of them if the last member leaves or one is suspended."""
        self.suspended = False
        """Whether the peer's session is suspended, so that nothing is sent."""
        self.retransmitted = 0
        """Number of retransmitted samples."""
        self.datagram_size = DatagramSize(preferred)
        self._path = link.path
        self._lock = link.lock
        self._takes_runs = link.takes_runs if self.window.grows else None
        self._marker = conduit_marker(conduit)
        self._flight = Flight(link.path)
        self._polls = AckPoller(settings, link.path)
        self._packer = Packer(self._marker, preferred, settings.latency_budget)
        self._synchs: list[OutgoingDatagram] = []
        self._early: list[OutgoingDatagram] = []
        """Datagrams that eager writes have sent since the last `take`."""
        self._early_bytes = 0
        self._is_series_eager = False
        """Whether the write of the current fragmented sample is eager."""
        self._synch_when_sent = False
        self._paused = False
        """Whether the peer's subscriber refuses samples, so that no new ones are sent."""
        self._flush_at = inf
        """Time at which the latency budget of the waiting samples ends."""
        self._flushed = first
        """Samples before this one do not wait for others to fill their datagram."""
        self._unreliable = first
        self._recent: RecentKeys[tuple[int | None, int]] = RecentKeys(settings.round_trip)
        self._joining: dict[int, None] = {}
        self.fragmenter = Fragmenter(settings, len(self._marker), self.numbers, largest, first, preferred)

    @property
    def due(self) -> float:
        """Time at which `housekeep` next has work."""
        with self._lock:
            due = min(self._packer.due, self._flush_at)
            if self.suspended:
                return due
            if self.window.sent > self.window.base:
                due = min(due, self._flight.due, self._polls.due)
            return min(due, self._send_at()) if self._ready() else due

    @property
    def idle(self) -> bool:
        """Whether there is no unsent or unacknowledged data."""
        return not self.window.unacknowledged and self._packer.empty and not self._synchs and not self._joining

    @property
    def end(self) -> int:
        """Sequence number after the last accepted sample, including fragments that are not in the window yet."""
        return self.fragmenter.end if self.fragmenter.unfinished else self.window.next

    @property
    def stalled(self) -> bool:
        """Whether writing or sending has to wait for an acknowledgement."""
        return self.window.drains() or (self.window.waiting > 0 and self._path.send_at == inf)

    def connected_obstacle(self, end: int) -> Obstacle | None:
        """Return what to wait for until the members that are not suspended have acknowledged up to `end`."""
        lagging = self.members.lagging(min(end, self.end))
        is_awaited = any(each not in self.suspended_members for each in lagging)
        return Obstacle(self.waiters, min(end, self.end)) if is_awaited else None

    def lag(self) -> Obstacle | None:
        """Return what to wait for while a nearby peer is behind with reading."""
        window = self.window
        position = window.sent - MAX_LEAD
        if position <= window.base or self.suspended or self._paused or self._path.rtt.minimum >= NEARBY_RTT:
            return None
        return Obstacle(self.waiters, position)

    def eager_bytes(self, now: float) -> int:
        """Return how much more than the window's free bytes an eager write can add now."""
        with self._lock:
            # A window of less than two datagrams may be full without holding a complete one.
            is_narrow = self.settings.window_bytes < 2 * self.settings.mtu
            if is_narrow or not self.window.grows or self.suspended or self._paused:
                return 0
            # The other half is for conduit markers and retransmissions.
            return self.window.freed_by(min(self._path.allowance(now) // 2, MAX_EAGER_BYTES))

    def write(
        self,
        encoder: ItemEncoder[T],
        items: Sequence[T],
        now: float,
        origin: Origin | None = None,
        position: int = 0,
        *,
        eager: bool = False,
    ) -> int:
        """Add reliable samples and return how many fit into the window. If any does not, the window starts draining.

        An `eager` write that fills the window sends what it can, and goes on. This only saves the turns in which it
        would wait for that, so it suits writes that have no deadline and no other congestion policy.
        """
        if not self.members:
            return len(items)
        window, written = self.window, 0
        with self._lock:
            first = window.next
            while written < len(items) and (space := window.free_samples):
                # Encode in batches, to waste little work on samples that do not fit.
                free, some = window.free_bytes, items[written : written + min(space, ENCODE_BATCH)]
                if len(some) > 1:
                    some = some[: 1 + free // encoder.largest(some[:1], 1)]
                count = window.append(encoder.encode(window.next, self.numbers, some), free)
                written += count
                if count < len(some) and not (eager and self._make_space(now)):
                    break
            if written:
                self._start_budget(now)
                if origin:
                    self.origins.add(origin, first, window.next, position)
        if written < len(items):
            self.drain()
        return written

    def write_one(
        self,
        encoder: ItemEncoder[T],
        item: T,
        now: float,
        origin: Origin | None = None,
        position: int = 0,
        *,
        eager: bool = False,
    ) -> bool:
        """Add one reliable item, fragmenting it if needed. Return whether it was accepted, which is all or nothing."""
        message = None if self.fragmenter.fits(encoder, item) else encoder.message(item)
        if message is None or not self.members:
            return bool(self.write(encoder, [item], now, origin, position, eager=eager))
        if not self.window.free_samples:
            self.drain()
            return False
        with self._lock:
            self.fragmenter.begin(message, self.window.next, deferred=self._sends_runs())
            if origin:
                self.origins.add(origin, self.window.next, self.fragmenter.end, position, fragmented=True)
            self._is_series_eager = eager
            self.proceed(now)
        return True

    def proceed(self, now: float) -> None:
        """Continue the current fragmented sample. Once it is complete, admit the peers waiting to join."""
        window, fragmenter = self.window, self.fragmenter
        with self._lock:
            while fragmenter.unfinished:
                room = window.free_bytes
                if self._sends_runs():
                    # What can leave at once does not count as waiting.
                    room += window.freed_by(max(0, self._path.allowance(now) - window.waiting))
                messages = fragmenter.take(min(window.free_samples, ENCODE_BATCH), room)
                if messages:
                    window.append(messages)
                    self._start_budget(now)
                elif not (self._is_series_eager and self._make_space(now)):
                    break
            if fragmenter.unfinished:
                self.drain()
                return
            while self._joining:
                self._admit(self._joining.popitem()[0])

    def drain(self) -> None:
        """Start draining the full window."""
        if not self.window.draining:
            self.window.draining = True
            # Nothing can follow the last datagram of a fixed window, so only a SYNCH would reveal its loss.
            self._synch_when_sent = not self.window.grows

    def send(self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> None:
        """Send unreliable samples."""
        if self.members and not self.suspended:
            messages = encoder.encode(self._unreliable, self.numbers, items)
            self._unreliable += len(items)
            self._packer.add(messages, now, self._flight_time())

    def send_one(self, encoder: ItemEncoder[T], item: T, now: float) -> None:
        """Send one unreliable item, fragmenting it if needed. All fragments are sent at once; losing one loses it."""
        message = None if self.fragmenter.fits(encoder, item) else encoder.message(item)
        if message is None or not self.members or self.suspended:
            self.send(encoder, [item], now)
            return
        fragments = self.fragmenter.fragment_all(message, self._unreliable)
        self._unreliable += len(fragments)
        self._packer.add(fragments, now)
        # Close the datagram: a peer without fragment support could join before it is sent.
        self._packer.close()

    def flush(self) -> None:
        """End the latency budget of everything written so far."""
        self._packer.close()
        self._flushed, self._flush_at = self.window.next, inf

    def take(self, now: float) -> list[OutgoingDatagram]:
        """Remove and return the datagrams that may be sent now."""
        with self._lock:
            found, self._synchs = self._synchs, []
            if found:
                self._polls.started(now)
            found += self._take_early()
            if not self.suspended and self._ready():
                found += self._retransmit(now)
                found += self._transmit(now)
            if self._packer.full:
                found += [OutgoingDatagram(self.peer, datagram, unreliable=True) for datagram in self._packer.full]
                self._packer.full = []
            if self._synch_when_sent and not (self.window.waiting or self.suspended):
                found += self._poll(now)
            return found

    def housekeep(self, now: float) -> list[OutgoingDatagram]:
        """Return the datagrams that are due, including a SYNCH to members that owe an acknowledgement."""
        self._packer.expire(now)
        if now >= self._flush_at:
            self.flush()
        if self._joining:
            self.proceed(now)
        if self.suspended:
            return self.take(now)
        with self._lock:
            found = self._take_early() + self._retransmit(now) + self.take(now)
            if self.window.sent > self.window.base and now >= self._polls.due:
                found += self._poll(now)
            return found

    def join(self, peer: int, largest: int = 0) -> None:
        """Add a member and queue its first SYNCH. For `largest`, see `Fragmenter.join`.

        A peer cannot join in the middle of a fragmented sample. While it waits, the other members get unicast copies.
        """
        self.flush()
        self.fragmenter.join(peer, largest)
        if self.fragmenter.unfinished:
            self._joining[peer] = None
        else:
            self._admit(peer)

    def leave(self, peer: int) -> Counter[Origin]:
        """Remove a member, release the samples that only it had not acknowledged, and return those meant for it."""
        self._joining.pop(peer, None)
        self.closing_members.discard(peer)
        self.suspended_members.pop(peer, None)
        self.fragmenter.leave(peer)
        with self._lock:
            lost: Counter[Origin] = Counter()
            if peer in self.members:
                lost = self.origins.forfeit(peer, self.members.acked(peer))
            self.members.leave(peer)
            self._release()
            self._flight.discard(self.window.base)
            if not self.members:
                self.fragmenter.give_up()
                self.origins.release(self.fragmenter.end)
                self.waiters.wake()
        return lost

    def resume(self) -> None:
        """End the suspension, and ask the peer what it has missed."""
        self.suspended = self.window.stretched = False
        self._polls.poll_now()

    def acknowledge(self, peer: int, message: Acknowledgement, now: float) -> list[OutgoingDatagram]:
        """Process an acknowledgement and return the retransmissions or the SYNCH to send in reply."""
        with self._lock:
            if peer not in self.members:
                return []
            if isinstance(message, DiscardAck):
                return self._on_discards(peer, message, now)
            number, acked = self.numbers.after(message.number, self.window.base), self.members.acked(peer)
            if number > max(self.window.sent, acked):
                return self._inform(peer, now)
            if number < acked:
                return []
            if acked == self.window.base:
                paused = isinstance(message, SelectiveAck) and message.paused
                self.datagram_size.answered(now, stuck=number == acked and not paused)
            if self.members.acknowledge(peer, number):
                self._release()
                self._polls.progressed(now)
            if isinstance(message, SelectiveAck) and self.peer is not None:
                self._on_selective(number, message, now)
                return self._retransmit(now)
            self._flight.acknowledge(self.window.base, (), now)
            self._polls.answered(now)
            mask = message.mask if isinstance(message, AckNack) else None
            return [] if mask is None else self._on_request(peer, number, mask, now)

    def new_discards(self, peer: int, message: DiscardAck) -> list[tuple[int, int]]:
        """Return the ranges of discarded sequence numbers that the peer has not acknowledged before."""
        if peer not in self.members:
            return []
        number, acked = self.numbers.after(message.ack.number, self.window.base), self.members.acked(peer)
        if not acked < number <= self.window.sent:
            return []
        return [(max(acked, number + first), number + stop) for first, stop in message.ranges if number + stop > acked]

    def _on_discards(self, peer: int, message: DiscardAck, now: float) -> list[OutgoingDatagram]:
        acked = self.members.acked(peer)
        if not message.is_loss:
            for first, stop in self.new_discards(peer, message):
                self.origins.discard(peer, first, stop)
        found = self.acknowledge(peer, message.ack, now)
        if len(message.ranges) > MAX_REPEATED_DISCARDS:
            is_progress = self.members.acked(peer) > acked
            found += [self._synch_for(peer)] if is_progress else self._inform(peer, now)
        return found

    def _on_selective(self, number: int, message: SelectiveAck, now: float) -> None:
        self._paused = message.paused
        if self._flight.acknowledge(number, [(number + first, number + stop) for first, stop in message.held], now):
            self._polls.progressed(now)
        if message.announced:
            self._flight.missed(self._flight.before(number + message.announced), now)

    def _on_request(self, peer: int, number: int, mask: int, now: float) -> list[OutgoingDatagram]:
        wanted = [number, *(number + 1 + bit for bit in range(mask.bit_length()) if mask >> bit & 1)]
        new = self._recent.new([(None, key) for key in self._flight.containing(wanted)], now)
        self._flight.missed([key for _, key in new], now)
        found = self._retransmit(now)
        return found + self._inform(peer, now) if wanted[-1] >= self.window.sent else found

    def _inform(self, peer: int, now: float) -> list[OutgoingDatagram]:
        """Return a SYNCH for one peer, at most once per `round_trip`."""
        return [self._synch_for(peer)] if self._recent.new([(peer, SYNCH)], now) else []

    def _release(self) -> None:
        floor = self.members.floor(self.window.next)
        if floor > self.window.base:
            self.window.release(floor)
            self.origins.release(floor)
            self.waiters.wake(floor)
        if self.suspended_members:
            # They hold back the base, although the others may have arrived.
            self.waiters.wake()

    def _flight_time(self) -> float:
        """Return for how long an unreliable datagram, which nothing acknowledges, counts as in flight."""
        if self.settings.waits_when_idle:
            return inf
        rtt = self._path.rtt
        return max(self.settings.round_trip, rtt.minimum if rtt.measured else 0.0)

    def _make_space(self, now: float) -> bool:
        """Send waiting samples ahead of `take`, and return whether that has freed any of the window."""
        window = self.window
        if not window.grows or self.suspended or self._early_bytes >= MAX_EAGER_BYTES or not self._ready():
            return False
        waiting, free = window.waiting, window.free_bytes
        self._early += self._retransmit(now) + self._transmit(now)
        self._early_bytes += waiting - window.waiting
        return window.free_bytes > free

    def _take_early(self) -> list[OutgoingDatagram]:
        early, self._early = self._early, []
        self._early_bytes = 0
        return early

    def _start_budget(self, now: float) -> None:
        if self.settings.latency_budget <= 0:
            self._flushed = self.window.next
        elif self._flush_at == inf:
            self._flush_at = now + self.settings.latency_budget

    def _ready(self) -> bool:
        """Return whether a new datagram is complete, or must not wait to be filled."""
        window = self.window
        if not window.waiting or self._paused:
            return False
        return (
            window.waiting + len(self._marker) > self.datagram_size.limit
            or self._flushed > window.sent
            or window.drains()
            or (window.sent == window.base and not self.settings.waits_when_idle)
        )

    def _send_at(self) -> float:
        """Return when congestion control allows a new datagram. Other conduits cannot withhold the first in flight."""
        send_at = self._path.send_at
        return -inf if send_at == inf and self.window.sent == self.window.base else send_at

    def _sends_runs(self) -> bool:
        if not (self._takes_runs and self._takes_runs()):
            return False
        return not (self.suspended or self._paused or self._path.is_slow)

    def _transmit(self, now: float) -> list[OutgoingDatagram]:
        window, found = self.window, []
        marker = len(self._marker)
        is_ready, send_at = self._ready(), self._send_at()
        while is_ready and now >= send_at:
            first, stop = window.sent, window.fitting(self.datagram_size.limit - marker)
            run = window.deferred(first) if first < self.fragmenter.end and self._sends_runs() else None
            if run is not None:
                stop = min(run.numbers.stop, window.fitting(min(self._path.allowance(now), MAX_RUN_BYTES)))
            elif first < self.fragmenter.end < stop:
                # A peer without fragment support may join behind the last fragment.
                stop = self.fragmenter.end
            if first == window.base:
                self._polls.started(now)
                self._polls.progressed(now)
            size = window.waiting
            window.mark_sent(stop)
            size += marker - window.waiting
            record = self._flight.sent if run is None else self._flight.sent_run
            record(first, stop, size, now)
            is_ready, send_at = self._ready(), self._path.send_at
            # Until a lone datagram is acknowledged, the next sample has to wait.
            is_lone = not is_ready and first == window.base and self.settings.latency_budget > 0
            ask = self._polls.sent(size, now, last=not is_ready, urgent=is_lone or send_at == inf)
            if run is None:
                found += self._datagram(first, stop, ask=ask)
            else:
                found.append(OutgoingDatagram(self.peer, self._marker + run.encode(first, stop, ask=ask)))
        if found:
            self._flush_at = (
                now + self.settings.latency_budget if window.next > max(window.sent, self._flushed) else inf
            )
        return found

    def _retransmit(self, now: float) -> list[OutgoingDatagram]:
        found: list[OutgoingDatagram] = []
        while (lost := self._flight.next_lost(now)) is not None:
            first, stop = max(lost[0], self.window.base), lost[1]
            sizes, start = [], first
            while start < stop:
                # In several datagrams if the path has turned out to drop large ones.
                end = min(stop, self.window.fitting(self.datagram_size.limit - len(self._marker), start))
                found += [each._replace(repeated=True) for each in self._datagram(start, end, ask=end == stop)]
                sizes.append(len(found[-1].datagram))
                start = end
            self._flight.sent(*lost, sum(sizes), now)
            # In the group, a slow subscriber looks like a narrow path, so a size that is safe is never blamed.
            if first == self.window.base and (self.peer is not None or max(sizes) > SAFE_DATAGRAM_BYTES):
                self.datagram_size.resent(max(sizes), now)
            self.retransmitted += stop - first
        return found

    def _datagram(self, first: int, stop: int, *, ask: bool) -> list[OutgoingDatagram]:
        """Return the datagram with these samples, as unicast copies if someone in the group must not see fragments."""
        samples = self.window.samples(first, stop)
        if ask:
            samples[-1] = with_ack_request(samples[-1])
        datagram = self._marker + b"".join(samples)
        if first < self.fragmenter.end and (self._joining or not self.fragmenter.largest):
            return [OutgoingDatagram(member, datagram) for member in self.members.lagging(stop)]
        return [OutgoingDatagram(self.peer, datagram)]

    def _poll(self, now: float) -> list[OutgoingDatagram]:
        """Return a SYNCH for the members that owe an acknowledgement, by multicast if there are several."""
        window = self.window
        self._synch_when_sent = False
        self._polls.polled(now)
        lagging = self.members.lagging(window.sent)
        # A member that joined behind waiting samples must not be told an earlier position.
        if len(lagging) < 2 or any(self.members.acked(member) > window.sent for member in self.members):
            return [self._synch_for(member) for member in lagging]
        return [OutgoingDatagram(None, self._synch(window.base))]

    def _admit(self, peer: int) -> None:
        with self._lock:
            self.members.join(peer, self.window.next)
            self._synchs.append(self._synch_for(peer))

    def _synch_for(self, peer: int) -> OutgoingDatagram:
        return OutgoingDatagram(peer, self._synch(self.members.acked(peer)))

    def _synch(self, base: int) -> bytes:
        sent, out = max(self.window.sent, base), bytearray(self._marker)
        encode_synch(out, Synch(self.conduit, True, True, sent & self.numbers.mask, sent - base))
        return bytes(out)


def _new_window(settings: ConduitSettings, numbers: SequenceSpace, first: int, *, selective: bool) -> TransmitWindow:
    samples, grow_to = min(settings.window_samples, numbers.half - 1), 0
    if selective and settings.growth_limit > settings.window_bytes:
        samples, grow_to = max(samples, min(GROWN_WINDOW_SAMPLES, numbers.half * 3 // 4)), settings.growth_limit
    return TransmitWindow(settings.window_bytes, samples, first, settings.drain_to, grow_to)
