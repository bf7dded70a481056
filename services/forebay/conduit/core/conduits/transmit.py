"""One conduit as its sender sees it: numbers, window, members, packing, and the answers to acknowledgements."""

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
"""How often an acknowledgement is asked for while one window's octets go out."""
ENCODE_BATCH = 256
SYNCH = -1
"""Stands for a SYNCH among the numbers of what was sent again."""


class OutgoingDatagram(NamedTuple):
    """One of them."""

    peer: int | None
    """Index of the peer that it is for; None: all of them."""
    datagram: bytes


class ConduitMembers:
    """Peers by the index of their slot. The window's floor is the lowest acknowledgement of any of them."""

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
        """The peer gets the samples from `number` on."""
        self._acked[peer] = number

    def leave(self, peer: int) -> None:
        """The peer no longer holds the window up."""
        self._acked.pop(peer, None)

    def acked(self, peer: int) -> int:
        """The first number that the peer has not acknowledged."""
        return self._acked[peer]

    def acknowledge(self, peer: int, number: int) -> bool:
        """Whether that is more than the peer had acknowledged before."""
        if number <= self._acked[peer]:
            return False
        self._acked[peer] = number
        return True

    def floor(self, number: int) -> int:
        """The first number that some member has not acknowledged; `number` when there are no members."""
        return min(self._acked.values(), default=number)

    def lagging(self, number: int) -> list[int]:
        """The members that have not acknowledged everything before `number`."""
        return [peer for peer, acked in self._acked.items() if acked < number]


class RecentKeys(Generic[K]):
    """Keys of the last so many seconds; older ones are forgotten."""

    __slots__ = ("_at", "_seconds")

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._at: dict[K, float] = {}

    def new(self, keys: Iterable[K], now: float) -> list[K]:
        """Those that were not sent recently; they are now."""
        since = now - self._seconds
        self._at = recent = {key: at for key, at in self._at.items() if at > since}
        found = [key for key in keys if key not in recent]
        recent.update((key, now) for key in found)
        return found


class SynchTimer:
    """The interval doubles with each SYNCH up to the longest; it is the first again once something was acknowledged."""

    __slots__ = ("_first", "_interval", "_maximum", "due")

    def __init__(self, first: float, maximum: float) -> None:
        """In seconds."""
        self.due = inf
        """When the next SYNCH goes out; infinity while everything is acknowledged."""
        self._first = first
        self._maximum = max(first, maximum)
        self._interval = first

    def start(self, now: float) -> None:
        """Samples went out; nothing changes while others still wait."""
        if self.due == inf:
            self.due = now + self._interval

    def progressed(self, now: float) -> None:
        """Something was acknowledged, though not everything."""
        self._interval = self._first
        self.due = now + self._first

    def sent(self, now: float) -> None:
        """A SYNCH went out."""
        self._interval = min(self._maximum, self._interval * 2)
        self.due = now + self._interval

    def stop(self) -> None:
        """Everything is acknowledged."""
        self._interval = self._first
        self.due = inf


class TransmitConduit:
    """A conduit to one peer or to all of them.

    One thread writes and keeps house. Acknowledgements may come on another: they move nothing but the window's base.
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
        """`first`: number of the first sample; `peer`: the only one it is for; `shared`: a datagram reaches all.

        `largest`: octets of the largest sample that goes in pieces while there are no members.
        """
        self.conduit = conduit
        self.peer = peer
        self.settings = settings
        self.numbers = SequenceSpace(settings.number_bits)
        self.members = ConduitMembers()
        self.window = TransmitWindow(settings.window_octets, settings.window_samples, first, settings.drain_to)
        self.retransmitted = 0
        """Samples that were sent again."""
        self.synchs = 0
        """SYNCHs that were sent because nobody answered, or because a window was full."""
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
        """When `housekeep` has something to do."""
        return min(self._packer.due, self._timer.due)

    @property
    def idle(self) -> bool:
        """Whether nothing is to be sent, and nothing waits for acknowledgement."""
        return not self.window.unacknowledged and self._packer.empty and not self._copies and not self._joining

    @property
    def sent(self) -> int:
        """The number after the last reliable sample that went out."""
        return self.window.next - self._packer.unsent

    def write(self, encoder: ItemEncoder[T], items: Sequence[T], now: float) -> int:
        """Send reliable samples; returns how many the window took. One that it did not take makes it drain."""
        if not self.members:
            return len(items)
        window, written = self.window, 0
        while written < len(items) and (room := window.free_samples):
            # Not all at once: what does not fit would be encoded for nothing.
            some = items[written : written + min(room, ENCODE_BATCH)]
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
        """Send one that may have to be cut; whether it was taken. It is when the first piece is, as one sample."""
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
        """Go on with the sample that goes out in pieces; who had to wait for its end joins then."""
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
        """Send one that may have to be cut: all pieces go at once, and without one of them the sample is lost."""
        message = None if self.fragmenter.fits(encoder, item) else encoder.message(item)
        if message is None or not self.members:
            self.send(encoder, [item], now)
            return
        fragments = self.fragmenter.fragment_all(message, self._unreliable)
        self._unreliable += len(fragments)
        self._packer.add(fragments, now)
        # None waits in a datagram that somebody might get who has not agreed on pieces.
        self._packer.close()

    def flush(self, now: float) -> None:
        """What waits for others to share its datagram goes out."""
        self._packer.close()
        if self.window.unacknowledged:
            self._timer.start(now)

    def take(self) -> list[OutgoingDatagram]:
        """The datagrams that are to be sent now."""
        if self._joining:
            self._copy_to_members()
        full, self._packer.full = self._packer.full, []
        copies, self._copies = self._copies, []
        return [*(OutgoingDatagram(self.peer, datagram) for datagram in full), *copies]

    def join(self, peer: int, now: float, largest: int = 0) -> None:
        """The peer gets everything from now on, and is told so; `largest`: see `Fragmenter.join`.

        Nobody joins within a sample that goes out in pieces: while one waits for its end, the others get copies.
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
        """The peer gets nothing any more, and holds nothing up."""
        self._joining.pop(peer, None)
        self.fragmenter.leave(peer)
        with self._ack_lock:
            self.members.leave(peer)
            self._release()
        if not self.members:
            self.fragmenter.give_up()

    def housekeep(self, now: float) -> list[OutgoingDatagram]:
        """Send what has waited long enough, and a SYNCH to whom owes an acknowledgement."""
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
        """What to answer to an acknowledgement, or to a request for samples: the samples, or how far they go."""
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
        """Tell one peer how far the numbers go, at most once a round trip."""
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
        # There may be pieces in the window, and a member that takes none, since it came after them.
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
        """A SYNCH to the one member that lags, or to all when several do."""
        lagging = self.members.lagging(self.sent)
        if not lagging:
            # All that is unacknowledged still waits in the open datagram.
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
        """What is to be sent is for those who are members now, by a copy each."""
        full, self._packer.full = self._packer.full, []
        self._copies += [OutgoingDatagram(member, datagram) for datagram in full for member in self.members]

    def _drain(self, now: float) -> None:
        """The window is full: ask for acknowledgements at once."""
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
