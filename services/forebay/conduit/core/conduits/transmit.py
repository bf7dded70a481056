"""Sender side of one channel (conduit): sequence numbers, receivers, acknowledgements and retransmission."""

from __future__ import annotations

from math import inf
from threading import Lock
from typing import TYPE_CHECKING, Generic, NamedTuple, TypeVar

from forebay.conduit.core.conduits.fragmenter import Fragmenter
from forebay.conduit.core.conduits.item_encoder import ItemEncoder, take_fitting
from forebay.conduit.core.conduits.packer import Packer, pack, with_ack_request
from forebay.conduit.core.conduits.sequence_space import SequenceSpace
from forebay.conduit.core.conduits.transmitwindow import TransmitWindow
from forebay.conduit.core.wire.encoder import conduit_marker, encode_synch
from forebay.conduit.core.wire.messages import Synch

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Sequence

    from forebay.conduit.core.conduits.settings import ConduitSettings


K = TypeVar("K", bound="Hashable")


T = TypeVar("T")

ACK_REQUESTS_PER_WINDOW = 4
"""Number of acknowledgements requested while sending one full window."""
ENCODE_BATCH = 256
SYNCH = -1
"""Key of a SYNCH among the recently retransmitted sequence numbers."""


class OutgoingDatagram(NamedTuple):
    """A conduit's datagram and its destination."""

    peer: int | None
    """Slot index of the destination peer; None for all peers."""
    datagram: bytes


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


class SynchTimer:
    """Schedules SYNCHs with exponential backoff. Any acknowledgement resets the interval."""

    __slots__ = ("_first", "_interval", "_maximum", "due")

    def __init__(self, first: float, maximum: float) -> None:
        """`first` and `maximum` are the initial and maximum intervals in seconds."""
        self.due = inf
        """Time of the next SYNCH; infinity while everything is acknowledged."""
        self._first = first
        self._maximum = max(first, maximum)
        self._interval = first

    def start(self, now: float) -> None:
        """Start the timer after sending samples, unless it is already running."""
        if self.due == inf:
            self.due = now + self._interval

    def progressed(self, now: float) -> None:
        """Reset the backoff after a partial acknowledgement."""
        self._interval = self._first
        self.due = now + self._first

    def sent(self, now: float) -> None:
        """Double the interval after sending a SYNCH."""
        self._interval = min(self._maximum, self._interval * 2)
        self.due = now + self._interval

    def stop(self) -> None:
        """Stop the timer, because everything is acknowledged."""
        self._interval = self._first
        self.due = inf


class TransmitConduit:
    """An outgoing unicast or multicast conduit.

    One thread writes and runs housekeeping. Acknowledgements may arrive on another; they only advance the window base.
    """

    def __init__(
        self,
        conduit: int,
        settings: ConduitSettings,
        first: int,
        *,
        peer: int | None = None,
        shared: bool = True,
        largest: int = 0,
    ) -> None:
        """`first` is the first sequence number, and `peer` the destination of a unicast conduit.

        `shared` means that one datagram reaches all members. `largest` is the maximum size of a fragmented sample while
        there are no members.
        """
        self.conduit = conduit
        self.peer = peer
        self.settings = settings
        self.numbers = SequenceSpace(settings.number_bits)
        self.members = ConduitMembers()
        self.window = TransmitWindow(settings.window_octets, settings.window_samples, first, settings.drain_to)
        self.retransmitted = 0
        """Number of retransmitted samples."""
        self.synchs = 0
        """Number of SYNCHs sent because of a missing acknowledgement or a full window."""
        self._shared = shared
        self._marker = conduit_marker(conduit)
        asks_every = settings.window_octets // ACK_REQUESTS_PER_WINDOW
        self._packer = Packer(self._marker, settings.mtu, settings.latency_budget, asks_every)
        self._timer = SynchTimer(settings.synch_interval, settings.synch_longest)
        self._ack_lock = Lock()
        self._copies: list[OutgoingDatagram] = []
        self._unreliable = first
        self._recent: RecentKeys[tuple[int | None, int]] = RecentKeys(settings.round_trip)
        self._joining: dict[int, None] = {}
        self.fragmenter = Fragmenter(settings, len(self._marker), self.numbers, largest, first)

    @property
    def due(self) -> float:
        """Time at which `housekeep` next has work."""
        return min(self._packer.due, self._timer.due)

    @property
    def idle(self) -> bool:
        """Whether there is no unsent or unacknowledged data."""
        return not self.window.unacknowledged and self._packer.empty and not self._copies and not self._joining

    @property
    def sent(self) -> int:
        """Sequence number after the last reliable sample that was sent."""
        return self.window.next - self._packer.unsent

    def write(self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> int:
        """Send reliable samples and return how many fit into the window.

        If any does not, the window starts draining.
        """
        if not self.members:
            return len(items)
        window, written = self.window, 0
        while written < len(items) and (space := window.free_samples):
            # Encode in batches, to waste little work on samples that do not fit.
            some = items[written : written + min(space, ENCODE_BATCH)]
            messages = take_fitting(encoder.encode(window.next, self.numbers, some), window.free_bytes)
            window.append(messages)
            self._packer.add_reliable(messages, now)
            written += len(messages)
            if len(messages) < len(some):
                break
        if self._packer.full:
            self._timer.start(now)
        if written < len(items):
            self._drain(now)
        return written

    def write_one(self, encoder: ItemEncoder[T], item: T, now: float) -> bool:
        """Send one reliable item, fragmenting it if needed. Return whether it was accepted, which is all or nothing."""
        message = None if self.fragmenter.fits(encoder, item) else encoder.message(item)
        if message is None or not self.members:
            return bool(self.write(encoder, [item], now))
        if not self.window.free_samples:
            self._drain(now)
            return False
        self.fragmenter.begin(message, self.window.next)
        self.proceed(now)
        return True

    def proceed(self, now: float) -> None:
        """Continue sending the current fragmented sample. Once it is complete, admit the peers waiting to join."""
        window, fragmenter = self.window, self.fragmenter
        while messages := fragmenter.take(min(window.free_samples, ENCODE_BATCH), window.free_bytes):
            window.append(messages)
            self._packer.add_reliable(messages, now)
        if self._packer.full:
            self._timer.start(now)
        if fragmenter.unfinished:
            self._drain(now)
        elif self._joining:
            self.flush(now)
            self._copy_to_members()
            while self._joining:
                self._admit(self._joining.popitem()[0])

    def send(self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> None:
        """Send unreliable samples."""
        if self.members:
            messages = encoder.encode(self._unreliable, self.numbers, items)
            self._unreliable += len(items)
            self._packer.add(messages, now)

    def send_one(self, encoder: ItemEncoder[T], item: T, now: float) -> None:
        """Send one unreliable item, fragmenting it if needed. All fragments are sent at once; losing one loses it."""
        message = None if self.fragmenter.fits(encoder, item) else encoder.message(item)
        if message is None or not self.members:
            self.send(encoder, [item], now)
            return
        fragments = self.fragmenter.fragment_all(message, self._unreliable)
        self._unreliable += len(fragments)
        self._packer.add(fragments, now)
        # Close the datagram: a peer without fragment support could join before it is sent.
        self._packer.close()

    def flush(self, now: float) -> None:
        """Complete the open datagram without waiting for the latency budget."""
        self._packer.close()
        if self.window.unacknowledged:
            self._timer.start(now)

    def take(self) -> list[OutgoingDatagram]:
        """Remove and return the datagrams that are ready to send."""
        if self._joining:
            self._copy_to_members()
        full, self._packer.full = self._packer.full, []
        copies, self._copies = self._copies, []
        return [*(OutgoingDatagram(self.peer, datagram) for datagram in full), *copies]

    def join(self, peer: int, now: float, largest: int = 0) -> None:
        """Add a member and queue its first SYNCH. For `largest`, see `Fragmenter.join`.

        A peer cannot join in the middle of a fragmented sample. While it waits, the other members get unicast copies.
        """
        self.flush(now)
        if self.fragmenter.end > self.window.base:
            self._copy_to_members()
        self.fragmenter.join(peer, largest)
        if self.fragmenter.unfinished:
            self._joining[peer] = None
        else:
            self._admit(peer)

    def leave(self, peer: int) -> None:
        """Remove a member and release the samples that only it had not acknowledged."""
        self._joining.pop(peer, None)
        self.fragmenter.leave(peer)
        with self._ack_lock:
            self.members.leave(peer)
            self._release()
        if not self.members:
            self.fragmenter.give_up()

    def housekeep(self, now: float) -> list[OutgoingDatagram]:
        """Return the datagrams that are due, including a SYNCH to members that owe an acknowledgement."""
        if now >= self._packer.due:
            self.flush(now)
        if self._joining:
            self.proceed(now)
        found = self.take()
        if self.sent > self.window.base:
            # An acknowledgement may have stopped the timer just when the next sample started it.
            self._timer.start(now)
        if now >= self._timer.due:
            found += self._send_synch(now)
        return found

    def acknowledge(self, peer: int, number: int, mask: int | None, now: float) -> list[OutgoingDatagram]:
        """Process an ACKNACK and return the retransmissions or the SYNCH to send in reply."""
        if peer not in self.members:
            return []
        window = self.window
        number = self.numbers.after(number, window.base)
        if number > self.sent:
            return self.inform(peer, now)
        acked = self.members.acked(peer)
        if number < acked:
            return []
        if number > acked:
            self._progress(peer, number, now)
        return [] if mask is None else self._retransmit(peer, number, mask, now)

    def inform(self, peer: int, now: float) -> list[OutgoingDatagram]:
        """Return a SYNCH for one peer, at most once per round trip."""
        if not self._recent.new([(peer, SYNCH)], now):
            return []
        return [OutgoingDatagram(peer, self._marker + self._synch_message(self.members.acked(peer)))]

    def _progress(self, peer: int, number: int, now: float) -> None:
        with self._ack_lock:
            self.members.acknowledge(peer, number)
            self._release()
        if self.window.unacknowledged:
            self._timer.progressed(now)

    def _release(self) -> None:
        window = self.window
        floor = self.members.floor(window.next)
        if floor > window.base:
            window.release(floor)
        if not window.unacknowledged:
            self._timer.stop()

    def _retransmit(self, peer: int, number: int, mask: int, now: float) -> list[OutgoingDatagram]:
        wanted = [number, *(number + 1 + bit for bit in range(mask.bit_length()) if mask >> bit & 1)]
        sent, base = self.sent, self.window.base
        available = [each for each in wanted if base <= each < sent]
        answer = self.inform(peer, now) if len(available) < len(wanted) else []
        # The window may hold fragments from before a member without fragment support joined.
        shared = self._shared and (self.fragmenter.largest or self.fragmenter.end <= self.window.base)
        target = self.peer if self.peer is not None or shared else peer
        new = self._recent.new([(target, each) for each in available], now)
        samples = [self.window.samples(each, each + 1) for _, each in new]
        if not samples:
            return answer
        self.retransmitted += len(samples)
        samples[-1] = with_ack_request(samples[-1])
        packed = pack(self._marker, samples, self.settings.mtu)
        return [*(OutgoingDatagram(target, datagram) for datagram in packed), *answer]

    def _send_synch(self, now: float) -> list[OutgoingDatagram]:
        """Return a SYNCH for the one lagging member, or for all members if several are lagging."""
        lagging = self.members.lagging(self.sent)
        if not lagging:
            # Everything unacknowledged is still in the open datagram.
            self._timer.stop()
            return []
        self._timer.sent(now)
        self.synchs += 1
        target = self.peer if self.peer is not None or len(lagging) != 1 else lagging[0]
        base = self.window.base if target is None else self.members.acked(lagging[0])
        return [OutgoingDatagram(target, self._marker + self._synch_message(base))]

    def _admit(self, peer: int) -> None:
        with self._ack_lock:
            self.members.join(peer, self.window.next)
        self._copies.append(OutgoingDatagram(peer, self._marker + self._synch_message(self.window.next)))

    def _copy_to_members(self) -> None:
        """Turn the completed datagrams into one unicast copy per current member."""
        full, self._packer.full = self._packer.full, []
        self._copies += [OutgoingDatagram(member, datagram) for datagram in full for member in self.members]

    def _drain(self, now: float) -> None:
        """Start draining the full window and request acknowledgements immediately."""
        if self.window.draining:
            return
        self.window.draining = True
        self._packer.close()
        self._packer.add([self._synch_message(self.window.base)], now)
        self.synchs += 1
        self.flush(now)

    def _synch_message(self, base: int) -> bytes:
        sent, out = self.sent, bytearray()
        encode_synch(out, Synch(self.conduit, True, True, sent & self.numbers.mask, sent - base))
        return bytes(out)
