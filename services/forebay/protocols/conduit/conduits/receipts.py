"""The outcome of reliable samples. Only an acknowledgement confirms a sample; the end of a session does not."""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from forebay.protocols.conduit.conduits.discards import LOCAL

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from forebay.protocols.conduit.conduits.discards import DiscardTally, Range
    from forebay.protocols.conduit.conduits.publisher import Publisher

MAX_FORFEITS = 256
"""Ended sessions per conduit that receipts can still detect."""


class DeliveryLoss(NamedTuple):
    """Reliable samples that a subscriber had not taken when it closed or its session ended. Some may have arrived."""

    publisher: int | None
    """The publisher's number; None if the samples were written by URI, or if it has been removed."""
    uri: str
    """Empty if the resource is known by ID only."""
    peer_id: bytes
    count: int  # type: ignore[assignment]
    reason: str


class Origin(NamedTuple):
    """Who wrote samples, and for whom."""

    publisher: Publisher | None
    uri: str
    peers: tuple[int, ...]
    """Slot indexes of the subscribers."""
    tally: DiscardTally | None = None
    """None if a buffer takes the samples, so that discards do not matter."""

    def has_unmatched(self, first: int, stop: int) -> bool:
        """Return whether any sample in a range of positions is unmatched."""
        return bool(self.publisher and self.publisher.unmatched.within(first, stop))

    def withhold(self, peers: Iterable[int], first: int, stop: int) -> None:
        """Count a range of positions as discarded by peers to which it will not be sent."""
        if self.tally:
            for peer in set(peers).intersection(self.peers):
                self.tally.add(peer, first, stop)


@dataclass(slots=True)
class _Run:
    first: int
    stop: int
    origin: Origin
    fragmented: bool
    """Whether the sequence numbers are the fragments of one sample, rather than one sample each."""
    position: int
    """The position of the first sample among those of its publisher."""


class OriginLog:
    """The origins of the samples in one transmit window."""

    __slots__ = ("_runs", "forfeited")

    def __init__(self) -> None:
        self.forfeited: deque[tuple[int, int, int]] = deque(maxlen=MAX_FORFEITS)
        """The slot index of each subscriber that left or is closing, and the numbers that it did not take."""
        self._runs: deque[_Run] = deque()

    def add(self, origin: Origin, first: int, stop: int, position: int = 0, *, fragmented: bool = False) -> None:
        """Record the origin of a range of sequence numbers, and the position of its first sample."""
        last = self._runs[-1] if self._runs else None
        if (
            last
            and last.origin is origin
            and last.stop == first
            and position - last.position == first - last.first
            and not (fragmented or last.fragmented)
        ):
            last.stop = stop
        else:
            self._runs.append(_Run(first, stop, origin, fragmented, position))

    def discard(self, peer: int, first: int, stop: int) -> None:
        """Record that a peer, or `LOCAL`, had no subscriber for a range of sequence numbers."""
        for _, tally, positions in self._tallied(peer, first, stop):
            tally.add(peer, *positions)

    def give_up(self, peer: int, first: int, stop: int) -> Counter[Origin]:
        """Like `discard`, for a closing peer. Return how many samples each origin loses."""
        lost: Counter[Origin] = Counter()
        for origin, tally, positions in self._tallied(peer, first, stop):
            if count := tally.give_up(peer, *positions):
                lost[origin] += count
        if lost:
            self._note_forfeit(peer, first)
        return lost

    def _tallied(self, peer: int, first: int, stop: int) -> Iterator[tuple[Origin, DiscardTally, Range]]:
        """Yield the origins and positions of the samples for a peer in a range of sequence numbers."""
        for run in self._runs:
            if run.first >= stop:
                break
            tally = run.origin.tally
            if run.stop <= first or tally is None or not (peer == LOCAL or peer in run.origin.peers):
                continue
            if not run.fragmented:
                offset = run.position - run.first
                yield run.origin, tally, (offset + max(first, run.first), offset + min(stop, run.stop))
            elif run.stop <= stop:
                yield run.origin, tally, (run.position, run.position + 1)

    def unacknowledged(self, peer: int, acked: int, publisher: Publisher) -> Iterator[tuple[Origin, Range]]:
        """Yield the origins and positions of a publisher's samples for a peer, from `acked` onwards."""
        for run in tuple(self._runs):
            if run.stop > acked and run.origin.publisher is publisher and peer in run.origin.peers:
                offset = run.position - run.first
                samples = offset + max(acked, run.first), offset + run.stop
                yield run.origin, (run.position, run.position + 1) if run.fragmented else samples

    def includes(self, publisher: Publisher) -> bool:
        """Return whether any of the samples is from a publisher."""
        return any(run.origin.publisher is publisher for run in tuple(self._runs))

    def release(self, base: int) -> None:
        """Forget the samples before `base`."""
        while self._runs and self._runs[0].stop <= base:
            self._runs.popleft()

    def forfeit(self, peer: int, acked: int) -> Counter[Origin]:
        """Return how many of the samples for a peer, from `acked` onwards, each origin loses."""
        lost: Counter[Origin] = Counter()
        for run in self._runs:
            if run.stop > acked and peer in run.origin.peers:
                lost[run.origin] += 1 if run.fragmented else run.stop - max(run.first, acked)
        if lost:
            self._note_forfeit(peer, acked)
        return lost

    def _note_forfeit(self, peer: int, first: int) -> None:
        """A closing peer gives up its samples in many steps, which must not push the first ones out."""
        if self.forfeited:
            last_peer, last_first, last_stop = self.forfeited[-1]
            if last_peer == peer and last_first <= first <= last_stop:
                first = last_first
                self.forfeited.pop()
        self.forfeited.append((peer, first, self._runs[-1].stop))
