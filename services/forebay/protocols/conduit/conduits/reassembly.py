"""Reassembly of fragmented samples, with a memory limit per peer."""

from __future__ import annotations

from collections import deque
from math import inf
from threading import Lock
from typing import TYPE_CHECKING, NamedTuple

from forebay.protocols.conduit.wire.fragments import IncompleteSample, Reassembler

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.settings import NodeSettings
    from forebay.protocols.conduit.wire.messages import Data, Fragment, WriteData


MAX_LOSSES = 1024
"""Maximum losses waiting to be reported. Beyond it the oldest are only counted."""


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
    """Reassembly state of the reliable or unreliable channel of one conduit."""

    __slots__ = ("heard", "nbytes", "reassembler")

    def __init__(self, reassembler: Reassembler) -> None:
        self.reassembler = reassembler
        self.nbytes = 0
        """Memory reserved for the current sample."""
        self.heard = 0.0
        """Arrival time of the latest fragment."""


class Reassembly:
    """Reassembly for all channels of one peer. Thread-safe.

    Memory for a whole sample is reserved on its first fragment, so that two partial samples cannot deadlock.
    """

    def __init__(
        self,
        peer_id: bytes,
        largest: int,
        nbytes: int,
        seconds: float,
        on_loss: Callable[[SampleLoss], None],
    ) -> None:
        """`largest` limits one sample and `nbytes` all samples together.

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
        """Return how many fragments `add_inner` can add after a reliable one."""
        with self._lock:
            channel = self._channels.get((previous.conduit, True))
            return channel.reassembler.inner_left(previous) if channel else 0

    def add_inner(self, conduit: int, chunks: bytes | memoryview, count: int) -> None:
        """Add the payloads of reliable fragments that are neither the first nor the last of their sample."""
        with self._lock:
            self._channels[conduit, True].reassembler.add_inner(chunks, count)

    def delivered(self, fragment: Fragment) -> None:
        """Release the sample that this fragment completed."""
        with self._lock:
            channel = self._channels[fragment.conduit, fragment.reliable]
            channel.reassembler.delivered()
            channel.nbytes = 0

    def interrupted(self, conduit: int, *, reliable: bool) -> None:
        """Abandon a channel's partial sample, because another message arrived on the channel."""
        with self._lock:
            channel = self._channels.get((conduit, reliable))
            if channel and channel.reassembler.busy:
                channel.reassembler.interrupted()
                channel.nbytes = 0

    def end(self) -> None:
        """Abandon all partial samples."""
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
        """Return the time at which `expire` next has work."""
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
        """Reserve memory for a sample and return whether it fits. An oversized sample is abandoned right afterwards."""
        size = min(fragment.total * len(fragment.chunk.payload), self._largest)
        others = sum(each.nbytes for each in self._channels.values()) - channel.nbytes
        if others + size > self._nbytes:
            return False
        channel.nbytes = size
        return True


class ReassemblyManager:
    """Reassembly for all peers."""

    def __init__(self, settings: NodeSettings) -> None:
        self.broken = 0
        """Number of samples that could not be completed."""
        self.losses: deque[SampleLoss] = deque(maxlen=MAX_LOSSES)
        """Losses that housekeeping has not reported yet."""
        self._settings = settings
        self._peers: dict[Peer, Reassembly] = {}
        self._timed: dict[Peer, Reassembly] = {}
        """Those that may have a partial unreliable sample."""

    def add(self, peer: Peer, fragment: Fragment, now: float) -> tuple[bool, Data | WriteData | None]:
        """Call `Reassembly.add`. Without memory, an unreliable sample is lost and a reliable one is retransmitted."""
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
        """Return a peer's reassembly, which is created on first use."""
        return self._peers.get(peer) or self._reassembly(peer)

    def delivered(self, peer: Peer, fragment: Fragment) -> None:
        """Release the sample that this fragment completed."""
        self._peers[peer].delivered(fragment)

    def interrupted(self, peer: Peer, conduit: int, *, reliable: bool) -> None:
        """Abandon a channel's partial sample, because another message arrived on the channel."""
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
        """Return the time at which `housekeep` next has work or losses must be reported."""
        if self.losses:
            return -inf
        return min(each.due() for each in timed) if (timed := list(self._timed.values())) else inf

    def _reassembly(self, peer: Peer) -> Reassembly:
        settings = self._settings
        reassembly = self._peers[peer] = Reassembly(
            peer.peer_id, settings.largest_sample, settings.reassembly_bytes, settings.reassembly_seconds, self._lose
        )
        return reassembly

    def _lose(self, loss: SampleLoss) -> None:
        self.broken += 1
        self.losses.append(loss)
