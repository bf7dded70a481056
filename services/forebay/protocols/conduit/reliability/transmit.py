"""Sender side of one channel (conduit): sequence numbers, acknowledgements and retransmission.

- A sample is sent at once if no earlier sample is in flight. Otherwise it waits to share a datagram with later samples.
  That datagram is sent when it is full, when all earlier samples are acknowledged, or after the delay `latency_budget`.
  If `latency_budget` is above its default, a sample waits even when nothing is in flight.
- A reliable sample stays in the transmit window until every receiver has acknowledged it. The slowest receiver
  therefore limits the rate.
- Missing samples are retransmitted when a receiver requests them. If an acknowledgement is late, the sender asks for it
  with a SYNCH message.
- When a receiver is removed, `leave` counts the samples that it had not acknowledged, so that they can be reported as
  lost.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from math import inf
from threading import RLock
from typing import NamedTuple

from forebay.protocols.conduit.reliability.ack_poller import AckPoller
from forebay.protocols.conduit.reliability.datagram_size import DatagramSize
from forebay.protocols.conduit.reliability.flight import Flight
from forebay.protocols.conduit.reliability.fragmenter import Fragmenter
from forebay.protocols.conduit.reliability.item_encoder import ItemEncoder
from forebay.protocols.conduit.reliability.packer import Packer, with_ack_request
from forebay.protocols.conduit.reliability.receipts import Origin, OriginLog
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.reliability.settings import GROWN_WINDOW_SAMPLES, SAFE_DATAGRAM_BYTES, ConduitSettings
from forebay.protocols.conduit.reliability.transmit_window import TransmitWindow
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.encoder import conduit_marker, encode_synch
from forebay.protocols.conduit.wire.framing import MAX_FRAME
from forebay.protocols.conduit.wire.messages import AckNack, Acknowledgement, DiscardAck, SelectiveAck, Synch
from forebay.protocols.congestion import CongestionController

ENCODE_BATCH = 256
MAX_EAGER_BYTES = 48 << 10
"""Number of bytes after which writes stop sending immediately to make space in a full transmit window.

Sending immediately saves event loop iterations. A higher limit would cause larger bursts and save little more.
"""
MAX_RUN_BYTES = MAX_FRAME - 64
"""Maximum size of a message with several fragments. It leaves room in a frame for headers and authentication."""
MAX_LEAD = 1024
"""Number of unacknowledged samples in flight above which a publisher pauses for a low-latency peer.

The pause keeps the peer from being flooded. A burst could otherwise overflow the queues of its subscribers.
"""
NEARBY_RTT = 0.010
"""Round-trip time, in seconds, below which the limit `MAX_LEAD` on samples in flight applies.

A path with a longer round trip needs more samples in flight to be fully used.
"""
MAX_REPEATED_DISCARDS = 4
"""Number of discarded ranges in an acknowledgement above which the sender replies with a SYNCH message.

A receiver lists the ranges of samples that no subscriber got. It repeats that list in each acknowledgement until a
SYNCH, the sender's status message, shows that the sender has seen it.
"""
SYNCH = -1
"""A placeholder sequence number under which `RecentKeys` records that a status message (SYNCH) was sent.

The record limits how often such messages are sent to a peer. Real sequence numbers are never negative.
"""


class Link(NamedTuple):
    """The destination of an outgoing channel, with its congestion controller and its capabilities.

    The destination is one peer or the multicast group.
    """

    path: CongestionController
    lock: RLock
    """The lock that protects the congestion state `path` and the transmit windows.

    It is needed because acknowledgements are processed on other threads.
    """
    peer: int | None = None
    """The peer's index in the peer table, or None if the destination is the multicast group."""
    number_bits: int = 0
    """Number of bits in a sequence number on this channel, or 0 to use the channel's settings."""
    selective: bool = False
    """Whether the peer sends selective acknowledgements."""
    takes_runs: Callable[[], bool] | None = None
    """Returns whether the peer may be sent several fragments in one message.

    That changes with the session's transport.
    """


class OutgoingDatagram(NamedTuple):
    """A conduit's datagram and its destination."""

    peer: int | None
    """The destination peer's index in the peer table, or None for the multicast group."""
    datagram: bytes
    unreliable: bool = False
    """Whether it holds unreliable samples."""
    repeated: bool = False
    """Whether it is a retransmission."""


class ConduitMembers:
    """Tracks the peers that receive an outgoing channel, and how far each has acknowledged its samples.

    A peer is identified by its index in the peer table.
    """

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
        """Add a peer as a receiver of the channel.

        `number` is the sequence number of the first sample that it must get.
        """
        self._acked[peer] = number

    def leave(self, peer: int) -> None:
        """Remove a peer from the channel's receivers. The sender then no longer waits for its acknowledgements."""
        self._acked.pop(peer, None)

    def acked(self, peer: int) -> int:
        """Return the first sequence number that a peer has not acknowledged."""
        return self._acked[peer]

    def acknowledge(self, peer: int, number: int) -> bool:
        """Record that a peer has acknowledged all sequence numbers below `number`.

        Return whether that is more than it had acknowledged before.
        """
        if number <= self._acked[peer]:
            return False
        self._acked[peer] = number
        return True

    def floor(self, number: int) -> int:
        """Return the lowest sequence number that some receiver has yet to acknowledge.

        If the channel has no receivers, return `number`.
        """
        return min(self._acked.values(), default=number)

    def lagging(self, number: int) -> list[int]:
        """Return the indexes of the receiving peers that have yet to acknowledge a sequence number below `number`."""
        return [peer for peer, acked in self._acked.items() if acked < number]


class RecentKeys[K: "Hashable"]:
    """A set of keys that each expire after `seconds`.

    A sender records in it what it has just sent, so that it does not send the same data again while the first copy may
    still be in flight.
    """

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
    """The sending end of one channel, which leads to one peer or to the members of the multicast group.

    Reliable samples wait in the transmit window until congestion control allows sending them. `take` then returns their
    datagrams. Unreliable samples bypass both the window and congestion control.

    One thread writes samples and calls `housekeep`. Acknowledgements may be processed on another thread.
    """

    def __init__(
        self, conduit: int, settings: ConduitSettings, first: int, link: Link, largest: int = 0, preferred: int = 0
    ) -> None:
        """Create the sending side of a channel, whose first sequence number is `first`.

        `largest` is the maximum size of a fragmented sample while the channel has no receivers. Samples are packed into
        datagrams of up to `preferred` bytes, by default `settings.mtu`.
        """
        preferred = preferred or settings.mtu
        self.conduit = conduit
        self.peer = link.peer
        self.settings = settings
        self.numbers = SequenceSpace(link.number_bits or settings.number_bits)
        self.members = ConduitMembers()
        self.closing_members: set[int] = set()
        """The peer indexes of the receivers that are shutting down.

        They will not pass their remaining samples to subscribers.
        """
        self.suspended_members: dict[int, Peer] = {}
        """The receivers whose sessions are suspended, by peer index."""
        self.window = _new_window(settings, self.numbers, first, selective=link.selective)
        self.origins = OriginLog()
        self.waiters = Waiters()
        """The callbacks that wait until the receivers have acknowledged samples up to some sequence number.

        All of them are called if the last receiver leaves, or if a receiver's session is suspended.
        """
        self.suspended = False
        """Whether the peer's session is suspended, so that nothing is sent."""
        self.retransmitted = 0
        """Number of retransmitted samples."""
        self.datagram_size = DatagramSize(preferred)
        self._path = link.path
        self._lock = link.lock
        self._takes_runs = link.takes_runs if self.window.grows else None
        self._marker = conduit_marker(conduit)
        self._flight = Flight(link.path, is_cumulative=link.peer is None)
        self._polls = AckPoller(settings, link.path)
        self._packer = Packer(self._marker, preferred, settings.latency_budget)
        self._synchs: list[OutgoingDatagram] = []
        self._early: list[OutgoingDatagram] = []
        """Datagrams that were built during a write, to free space in the transmit window.

        The next call of `take` returns them for sending.
        """
        self._early_bytes = 0
        self._is_series_eager = False
        """The `eager` option of the write whose sample is currently being split into fragments.

        If True, waiting fragments are sent at once when the transmit window is full, to make space for the next ones.
        """
        self._synch_when_sent = False
        self._paused = False
        """Whether the receiving peer has reported that its subscriber is refusing samples.

        No new reliable samples are sent meanwhile.
        """
        self._arrived = self._awaited = first
        """The sequence numbers up to which the peer's subscribers have the samples, and for which `lag` waits.

        The former is ahead of the acknowledgements while a subscriber is storing samples.
        """
        self._flush_at = inf
        """The time at which unsent samples must be sent even if they do not fill a datagram.

        It is infinity if no sample has such a deadline.
        """
        self._flushed = first
        """The sequence number up to which a flush was requested.

        Samples with lower numbers are sent even if they do not fill a datagram.
        """
        self._unreliable = first
        self._recent: RecentKeys[tuple[int | None, int]] = RecentKeys(settings.round_trip)
        self._joining: dict[int, None] = {}
        self.fragmenter = Fragmenter(settings, len(self._marker), self.numbers, largest, first, preferred)

    @property
    def due(self) -> float:
        """The time at which this channel next has something to send, such as new data or a retransmission."""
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
        """Whether this channel is blocked until an acknowledgement arrives.

        That is the case if the transmit window refuses new samples, or if unsent samples wait for space in the
        congestion window.
        """
        return self.window.drains() or (self.window.waiting > 0 and self._path.send_at == inf)

    def connected_obstacle(self, end: int) -> Obstacle | None:
        """Return an object to wait on until the connected receivers have acknowledged the samples before `end`.

        Return None if they already have. Receivers whose sessions are suspended are ignored.
        """
        lagging = self.members.lagging(min(end, self.end))
        is_awaited = any(member not in self.suspended_members for member in lagging)
        return Obstacle(self.waiters, min(end, self.end)) if is_awaited else None

    def lag(self) -> Obstacle | None:
        """Return what a publisher should wait for if it is too far ahead of a low-latency receiver, or None.

        It is too far ahead if more than `MAX_LEAD` samples are in flight and the round-trip time is below `NEARBY_RTT`.
        The result is None while the peer is suspended or its subscriber is refusing samples.
        """
        window = self.window
        position = window.sent - MAX_LEAD
        if position <= max(window.base, self._arrived):
            return None
        if self.suspended or self._paused or self._path.rtt.minimum >= NEARBY_RTT:
            return None
        self._awaited = position
        return Obstacle(self.waiters, position)

    def eager_bytes(self, now: float) -> int:
        """Return how many bytes a write could free in the transmit window by sending queued samples now.

        The window limits its unsent bytes, so sending them makes room before they are acknowledged.
        """
        with self._lock:
            # A window of less than two datagrams may be full without holding a complete one.
            is_narrow = self.settings.window_bytes < 2 * self.settings.mtu
            if is_narrow or not self.window.grows or self.suspended or self._paused:
                return 0
            # The other half is for conduit markers and retransmissions.
            return self.window.freed_by(min(self._path.allowance(now) // 2, MAX_EAGER_BYTES))

    def write[T](
        self,
        encoder: ItemEncoder[T],
        items: Sequence[T],
        now: float,
        origin: Origin | None = None,
        position: int = 0,
        *,
        eager: bool = False,
    ) -> int:
        """Add reliable samples to the transmit window, and return how many fit.

        If a sample does not fit, the window accepts no more until it has drained. If the channel has no receivers,
        nothing is stored and all samples count as written.

        With `eager`, a write that fills the window sends waiting samples immediately, and uses the freed space to
        continue. The only benefit is fewer event loop iterations. Use it for writes that would otherwise block without
        a deadline, and not for writes that would time out, drop or spill.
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

    def write_one[T](
        self,
        encoder: ItemEncoder[T],
        item: T,
        now: float,
        origin: Origin | None = None,
        position: int = 0,
        *,
        eager: bool = False,
    ) -> bool:
        """Add one reliable sample or message to the transmit window, in fragments if it is large.

        Return whether it was accepted. It is never accepted in part.
        """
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
        """Add as many further fragments of the current large sample as fit into the transmit window.

        New receivers cannot join the channel in the middle of a sample. They are added once the last fragment is in the
        window.
        """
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
        """Mark the transmit window as full.

        It then accepts no samples until enough of its space is free again.
        """
        if not self.window.draining:
            self.window.draining = True
            # Nothing can follow the last datagram of a fixed window, so only a SYNCH would reveal its loss.
            self._synch_when_sent = not self.window.grows

    def send[T](self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> None:
        """Send unreliable samples."""
        if self.members and not self.suspended:
            messages = encoder.encode(self._unreliable, self.numbers, items)
            self._unreliable += len(items)
            self._packer.add(messages, now, self._flight_time())

    def send_one[T](self, encoder: ItemEncoder[T], item: T, now: float) -> None:
        """Send one sample or message unreliably, split into fragments if it is too large for a datagram.

        All fragments are sent at once. If one fragment is lost, the whole item is lost.
        """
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
        """Send everything written so far without waiting for further samples to fill a datagram."""
        self._packer.close()
        self._flushed, self._flush_at = self.window.next, inf

    def take(self, now: float) -> list[OutgoingDatagram]:
        """Return the datagrams that this channel may send now, including retransmissions. The caller must send them."""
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
        """Return the datagrams that are due, including acknowledgement requests to receivers that are late."""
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
        """Add a peer as a receiver, and queue the SYNCH message that tells it its first sequence number.

        `largest` is the maximum size of a fragmented sample that the peer accepts. If a fragmented sample is only
        partly written, the peer is added after its last fragment. Until then, fragments go to the existing receivers by
        unicast, so that the new peer does not see them.
        """
        self.flush()
        self.fragmenter.join(peer, largest)
        if self.fragmenter.unfinished:
            self._joining[peer] = None
        else:
            self._admit(peer)

    def leave(self, peer: int) -> Counter[Origin]:
        """Remove a receiver from the channel, and free the samples that only it had not acknowledged.

        Return how many samples the receiver loses, by publisher or URI.
        """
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
        """Resume sending after the peer's session was suspended.

        An acknowledgement is requested at once, to learn which samples the peer has missed.
        """
        self.suspended = self.window.stretched = False
        self._polls.poll_now()

    def acknowledge(self, peer: int, message: Acknowledgement, now: float) -> list[OutgoingDatagram]:
        """Process a peer's acknowledgement, and return the datagrams to send in reply.

        These are retransmissions, or a status message (SYNCH) that tells the peer the sender's sequence numbers.
        """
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
            is_slowest = acked == self.window.base
            if is_slowest:
                paused = isinstance(message, SelectiveAck) and message.paused
                self.datagram_size.answered(now, stuck=number == acked and not paused)
            if self.members.acknowledge(peer, number):
                self._release()
                # A member that has refused samples requests them only when it is polled, however busy the others are.
                if is_slowest:
                    self._polls.progressed(now)
            if isinstance(message, SelectiveAck) and self.peer is not None:
                self._on_selective(number, message, now)
                return self._retransmit(now)
            self._flight.acknowledge(self.window.base, (), now)
            self._polls.answered(now)
            mask = message.mask if isinstance(message, AckNack) else None
            return [] if mask is None else self._on_request(peer, number, mask, now)

    def new_discards(self, peer: int, message: DiscardAck) -> list[tuple[int, int]]:
        """Return the ranges of sequence numbers that an acknowledgement newly reports as discarded."""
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
        if message.held and not (message.paused or message.held[0][0]):
            before, self._arrived = self._arrived, max(self._arrived, number + message.held[0][1])
            if before < self._awaited <= self._arrived:
                self.waiters.wake(self._arrived)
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
        """Return a SYNCH message that tells a peer which sequence numbers the sender has sent and still keeps.

        Return an empty list if this method has already returned one for the peer within the last `round_trip` seconds.
        """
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
        """Return the seconds for which an unreliable datagram is assumed to be still in the network.

        This is an estimate, because such datagrams are never acknowledged. It is infinity if the settings make samples
        wait even when nothing is in flight.
        """
        if self.settings.waits_when_idle:
            return inf
        rtt = self._path.rtt
        return max(self.settings.round_trip, rtt.minimum if rtt.measured else 0.0)

    def _make_space(self, now: float) -> bool:
        """Move unsent samples into datagrams now, and return whether that has made room for further writes.

        The next call of `take` returns those datagrams.
        """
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
        """Return whether there are unsent samples that should be sent now.

        That is the case if they fill a datagram, or if they must not wait for more samples, for example after a flush.
        The result is False while the peer's subscriber is refusing samples.
        """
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
        """Return the time at which congestion control allows this channel to send a new datagram.

        Several channels can share one congestion window. A channel with nothing in flight may send even if the others
        have filled that window.
        """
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
                found += [datagram._replace(repeated=True) for datagram in self._datagram(start, end, ask=end == stop)]
                sizes.append(len(found[-1].datagram))
                start = end
            self._flight.sent(*lost, sum(sizes), now)
            # In the group, a slow subscriber looks like a narrow path, so a size that is safe is never blamed.
            if first == self.window.base and (self.peer is not None or max(sizes) > SAFE_DATAGRAM_BYTES):
                self.datagram_size.resent(max(sizes), now)
            self.retransmitted += stop - first
        return found

    def _datagram(self, first: int, stop: int, *, ask: bool) -> list[OutgoingDatagram]:
        """Build the datagram for the sequence numbers from `first` up to `stop`, once per destination.

        Usually there is one destination. If some member of the multicast group must not get a sample's fragments, they
        are sent to each intended receiver by unicast.
        """
        samples = self.window.samples(first, stop)
        if ask:
            samples[-1] = with_ack_request(samples[-1])
        datagram = self._marker + b"".join(samples)
        if first < self.fragmenter.end and (self._joining or not self.fragmenter.largest):
            return [OutgoingDatagram(member, datagram) for member in self.members.lagging(stop)]
        return [OutgoingDatagram(self.peer, datagram)]

    def _poll(self, now: float) -> list[OutgoingDatagram]:
        """Return the datagrams that ask for an acknowledgement (SYNCH) from the receivers that are behind.

        If there are several such receivers, one multicast datagram usually asks them all.
        """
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
