"""Reassembly of fragmented samples, with a memory limit per peer."""

from collections import deque
from collections.abc import Callable
from math import inf
from threading import Lock
from typing import NamedTuple

from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.wire.fragments import IncompleteSample, Reassembler
from forebay.protocols.conduit.wire.messages import Data, Fragment, WriteData

MAX_LOSSES = 1024
"""Maximum number of reports about incomplete fragmented samples that wait to be passed on.

Beyond it, the oldest report is dropped, but its sample is still counted as lost.
"""


class SampleLoss(NamedTuple):
    """A fragmented sample that could not be completed. No part of it was delivered."""

    peer_id: bytes
    conduit: int
    reliable: bool
    total: int
    """Number of fragments announced by the sender."""
    received: int
    reason: str


class _Channel:
    """The partly reassembled sample of one incoming channel, and the memory reserved for it.

    A channel has one such object for reliable samples and another for unreliable ones.
    """

    __slots__ = ("heard", "nbytes", "reassembler")

    def __init__(self, reassembler: Reassembler) -> None:
        self.reassembler = reassembler
        self.nbytes = 0
        """Memory reserved for the current sample."""
        self.heard = 0.0
        """Arrival time of the latest fragment."""


class Reassembly:
    """Reassembles the fragmented samples that one peer sends, on all of its channels. Thread-safe.

    The memory for a whole sample is reserved when its first fragment arrives. Otherwise two partial samples could use
    up the memory limit together, and neither could be completed.
    """

    def __init__(
        self,
        peer_id: bytes,
        largest: int,
        nbytes: int,
        seconds: float,
        on_loss: Callable[[SampleLoss], None],
    ) -> None:
        """Create the state for one peer. `largest` limits one sample, and `nbytes` all samples together.

        `seconds` is the timeout for the next fragment of an unreliable sample.
        """
        self._peer_id = peer_id
        self._largest = largest
        self._nbytes = nbytes
        self._seconds = seconds
        self._on_loss = on_loss
        self._lock = Lock()
        self._channels: dict[tuple[int, bool], _Channel] = {}

    def add(self, fragment: Fragment, number_bits: int, now: float) -> tuple[bool, Data | WriteData | None]:
        """Add a fragment. Return whether memory was available, and the sample if it is now complete.

        Call `delivered` once the sample is accepted. Until then, its last fragment may be added again.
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

    def inner_left(self, previous: Fragment) -> int:
        """Return how many middle fragments of a reliable sample follow the fragment `previous`.

        Middle fragments are all but the sample's first and last. The result is 0 if `previous` is not the most recently
        added fragment, or if its size differs from that of the first fragment.
        """
        with self._lock:
            channel = self._channels.get((previous.conduit, True))
            return channel.reassembler.inner_left(previous) if channel else 0

    def add_inner(self, conduit: int, chunks: bytes | memoryview, count: int) -> None:
        """Add `count` consecutive fragments to the reliable sample that is being reassembled on a channel.

        `chunks` is their joined payloads. They must not include the sample's first or last fragment.
        """
        with self._lock:
            self._channels[conduit, True].reassembler.add_inner(chunks, count)

    def delivered(self, fragment: Fragment) -> None:
        """Free the memory of the reassembled sample that this fragment completed, now that it is delivered."""
        with self._lock:
            channel = self._channels[fragment.conduit, fragment.reliable]
            channel.reassembler.delivered()
            channel.nbytes = 0

    def interrupted(self, conduit: int, *, reliable: bool) -> None:
        """Discard a channel's partly reassembled sample, because another message came between its fragments."""
        with self._lock:
            channel = self._channels.get((conduit, reliable))
            if channel and channel.reassembler.busy:
                channel.reassembler.interrupted()
                channel.nbytes = 0

    def end(self) -> None:
        """Discard all of this peer's samples for which only some fragments have arrived."""
        with self._lock:
            for channel in self._channels.values():
                channel.reassembler.interrupted()

    def expire(self, now: float) -> None:
        """Abandon the unreliable samples whose next fragment is overdue."""
        with self._lock:
            for channel in [channel for channel, due in self._dues() if due <= now]:
                channel.reassembler.interrupted()
                channel.nbytes = 0

    def due(self) -> float:
        """Return the time at which a partly received unreliable sample next times out. Call `expire` at that time."""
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
        """Reserve memory for the whole sample that a fragment begins, and return whether there was enough.

        At most the maximum sample size is reserved, because a larger sample is abandoned right after this call.
        """
        size = min(fragment.total * len(fragment.chunk.payload), self._largest)
        others = sum(other.nbytes for other in self._channels.values()) - channel.nbytes
        if others + size > self._nbytes:
            return False
        channel.nbytes = size
        return True


class ReassemblyManager:
    """Reassembles incoming fragments into samples, with separate state and a memory limit for each peer."""

    def __init__(self, settings: NodeSettings) -> None:
        self.broken = 0
        """Number of samples that could not be completed."""
        self.losses: deque[SampleLoss] = deque(maxlen=MAX_LOSSES)
        """Lost samples that the node's periodic housekeeping has not reported yet."""
        self._settings = settings
        self._peers: dict[Peer, Reassembly] = {}
        self._timed: dict[Peer, Reassembly] = {}
        """The peers that may have a partial unreliable sample, which can time out."""

    def add(self, peer: Peer, fragment: Fragment, now: float) -> tuple[bool, Data | WriteData | None]:
        """Add a peer's fragment. Return whether memory was available, and the sample if it is now complete.

        Without memory, an unreliable sample is lost and a reliable one is retransmitted.
        """
        reassembly = self.of(peer)
        accepted, sample = reassembly.add(fragment, peer.bits(fragment.conduit) or self._settings.number_bits, now)
        if not fragment.reliable:
            self._timed[peer] = reassembly
        if not accepted and not fragment.reliable:
            self._lose(
                SampleLoss(peer.peer_id, fragment.conduit, False, fragment.total, 0, "the reassembly buffer is full")
            )
        return accepted, sample

    def of(self, peer: Peer) -> Reassembly:
        """Return a peer's state for reassembling fragments, which is created on first use."""
        return self._peers.get(peer) or self._reassembly(peer)

    def delivered(self, peer: Peer, fragment: Fragment) -> None:
        """Free the memory of a reassembled sample after it has been delivered.

        `fragment` is the sample's last fragment.
        """
        self._peers[peer].delivered(fragment)

    def interrupted(self, peer: Peer, conduit: int, *, reliable: bool) -> None:
        """Discard a peer's partly reassembled sample, because another message came between its fragments."""
        if self._peers and (reassembly := self._peers.get(peer)) is not None:
            reassembly.interrupted(conduit, reliable=reliable)

    def remove_peer(self, peer: Peer) -> None:
        """Abandon the partial samples of a peer whose session ended."""
        reassembly = self._peers.pop(peer, None)
        if reassembly:
            reassembly.end()

    def housekeep(self, now: float) -> None:
        """Abandon the unreliable samples whose next fragment is overdue."""
        for peer, reassembly in list(self._timed.items()):
            del self._timed[peer]
            reassembly.expire(now)
            if reassembly.due() < inf:
                self._timed[peer] = reassembly

    def due(self) -> float:
        """Return the time at which a partly received sample next times out.

        If lost samples are waiting to be reported, return minus infinity, which means now.
        """
        if self.losses:
            return -inf
        return min(reassembly.due() for reassembly in timed) if (timed := list(self._timed.values())) else inf

    def _reassembly(self, peer: Peer) -> Reassembly:
        settings = self._settings
        reassembly = self._peers[peer] = Reassembly(
            peer.peer_id, settings.largest_sample, settings.reassembly_bytes, settings.reassembly_seconds, self._lose
        )
        return reassembly

    def _lose(self, loss: SampleLoss) -> None:
        self.broken += 1
        self.losses.append(loss)
