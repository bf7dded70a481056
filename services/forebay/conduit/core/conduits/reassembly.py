"""Samples that come in pieces: what is not whole yet, within bounds for each peer."""

from __future__ import annotations

from collections import deque
from math import inf
from threading import Lock
from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.wire.extras import LONG_NUMBER_BITS
from forebay.conduit.core.wire.fragments import IncompleteSample, Reassembler

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.conduit.core.session.peer import Peer
    from forebay.conduit.core.settings import NodeSettings
    from forebay.conduit.core.wire.messages import Data, Fragment, WriteData


MAX_LOSSES = 1024
"""Losses that wait to be told of; of more the first are forgotten, but counted."""


class SampleLoss(NamedTuple):
    """A sample of which pieces came, and which does not come whole: nothing of it was handed over."""

    peer_id: bytes
    conduit: int
    reliable: bool
    total: int
    """In all, as the sender told."""
    received: int
    """Of them."""
    reason: str
    """For people."""


class _Channel:
    """One channel of one conduit."""

    __slots__ = ("heard", "nbytes", "reassembler")

    def __init__(self, reassembler: Reassembler) -> None:
        self.reassembler = reassembler
        self.nbytes = 0
        """What is set aside for the sample that is being put together."""
        self.heard = 0.0
        """When its last piece came."""


class Reassembly:
    """Room for a whole sample is set aside with its first piece, so that two never wait for each other.

    Any thread may bring pieces.
    """

    def __init__(
        self,
        peer_id: bytes,
        largest: int,
        nbytes: int,
        seconds: float,
        on_loss: Callable[[SampleLoss], None],
    ) -> None:
        """`largest`: octets of the largest sample; `nbytes`: of all samples together; `seconds`: how long the next
        piece of an unreliable one may take; `on_loss` hears of losses.
        """
        self._peer_id = peer_id
        self._largest = largest
        self._nbytes = nbytes
        self._seconds = seconds
        self._on_loss = on_loss
        self._lock = Lock()
        self._channels: dict[tuple[int, bool], _Channel] = {}

    def add(self, fragment: Fragment, number_bits: int, now: float) -> tuple[bool, Data | WriteData | None]:
        """Take the next piece of its channel: whether there was room, and the sample once it is whole.

        That one has to be `delivered`; before that, its last piece may come again.
        """
        with self._lock:
            channel = self._channel(fragment, number_bits)
            if channel.reassembler.begins(fragment) and not self._reserve_memory(channel, fragment):
                return False, None
            channel.heard = now
            sample = channel.reassembler.add(fragment)
            if not channel.reassembler.busy:
                channel.nbytes = 0
            return True, sample

    def delivered(self, fragment: Fragment) -> None:
        """The sample that came with this piece was taken."""
        with self._lock:
            channel = self._channels[fragment.conduit, fragment.reliable]
            channel.reassembler.delivered()
            channel.nbytes = 0

    def interrupted(self, conduit: int, *, reliable: bool) -> None:
        """Something else came over a channel: what was begun is lost."""
        with self._lock:
            channel = self._channels.get((conduit, reliable))
            if channel and channel.reassembler.busy:
                channel.reassembler.interrupted()
                channel.nbytes = 0

    def end(self) -> None:
        """Nothing more comes."""
        with self._lock:
            for channel in self._channels.values():
                channel.reassembler.interrupted()

    def expire(self, now: float) -> None:
        """Give up unreliable samples whose next piece takes too long."""
        with self._lock:
            for channel in [channel for channel, due in self._dues() if due <= now]:
                channel.reassembler.interrupted()
                channel.nbytes = 0

    def due(self) -> float:
        """When `expire` has something to do."""
        with self._lock:
            return min((due for _, due in self._dues()), default=inf)

    def _dues(self) -> list[tuple[_Channel, float]]:
        unreliable = [channel for (_, reliable), channel in self._channels.items() if not reliable]
        return [(channel, channel.heard + self._seconds) for channel in unreliable if channel.reassembler.busy]

    def _channel(self, fragment: Fragment, number_bits: int) -> _Channel:
        key = fragment.conduit, fragment.reliable
        channel = self._channels.get(key)
        if channel is None:

            def lost(loss: IncompleteSample) -> None:
                self._on_loss(SampleLoss(self._peer_id, *key, loss.total, loss.received, loss.reason))

            channel = self._channels[key] = _Channel(Reassembler(self._largest, number_bits, lost))
        return channel

    def _reserve_memory(self, channel: _Channel, fragment: Fragment) -> bool:
        """Whether there is room for a sample; for one that is too large there need not be: it is given up at once."""
        size = min(fragment.total * len(fragment.chunk.payload), self._largest)
        others = sum(each.nbytes for each in self._channels.values()) - channel.nbytes
        if others + size > self._nbytes:
            return False
        channel.nbytes = size
        return True


class ReassemblyManager:
    """Of all peers."""

    def __init__(self, settings: NodeSettings) -> None:
        self.broken = 0
        """Samples of which only some pieces came."""
        self.losses: deque[SampleLoss] = deque(maxlen=MAX_LOSSES)
        """Of these, for who keeps house to take away."""
        self._settings = settings
        self._peers: dict[Peer, Reassembly] = {}

    def add(self, peer: Peer, fragment: Fragment, now: float) -> tuple[bool, Data | WriteData | None]:
        """See `Reassembly.add`; what there is no room for is lost if it is unreliable, else it comes again."""
        reassembly = self._peers.get(peer) or self._reassembly(peer)
        long = fragment.conduit == peer.long_conduit
        room, sample = reassembly.add(fragment, LONG_NUMBER_BITS if long else self._settings.number_bits, now)
        if not room and not fragment.reliable:
            self._lose(
                SampleLoss(peer.peer_id, fragment.conduit, False, fragment.total, 0, "the reassembly buffer is full")
            )
        return room, sample

    def delivered(self, peer: Peer, fragment: Fragment) -> None:
        """The sample that came with this piece was taken."""
        self._peers[peer].delivered(fragment)

    def interrupted(self, peer: Peer, conduit: int, *, reliable: bool) -> None:
        """Something else came over a channel: what was begun is lost."""
        if self._peers and (reassembly := self._peers.get(peer)) is not None:
            reassembly.interrupted(conduit, reliable=reliable)

    def remove_peer(self, peer: Peer) -> None:
        """The session has ended, and what was begun is lost."""
        reassembly = self._peers.pop(peer, None)
        if reassembly:
            reassembly.end()

    def housekeep(self, now: float) -> None:
        """Give up what takes too long."""
        for reassembly in list(self._peers.values()):
            reassembly.expire(now)

    def due(self) -> float:
        """When `housekeep` has something to do, or there are losses to be told of."""
        if self.losses:
            return -inf
        return min((reassembly.due() for reassembly in list(self._peers.values())), default=inf)

    def _reassembly(self, peer: Peer) -> Reassembly:
        settings = self._settings
        reassembly = self._peers[peer] = Reassembly(
            peer.peer_id, settings.largest_sample, settings.reassembly_bytes, settings.reassembly_seconds, self._lose
        )
        return reassembly

    def _lose(self, loss: SampleLoss) -> None:
        self.broken += 1
        self.losses.append(loss)
