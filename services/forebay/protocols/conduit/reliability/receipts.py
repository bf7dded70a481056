"""Tracks which publisher wrote each unacknowledged sample, to report discards and losses to it.

A reliable sample counts as received only when the peer acknowledges it. If the peer's session ends first, the sample
counts as lost.
"""

from collections import Counter, deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from forebay.protocols.conduit.reliability.discards import LOCAL, DiscardTally, Range
from forebay.protocols.conduit.reliability.publisher import Publisher

MAX_FORFEITS = 256
"""Maximum number of loss records that a channel keeps.

Each record says which samples a departing subscriber has missed.
"""


class DeliveryLoss(NamedTuple):
    """Reliable samples that a subscriber may have missed, for example because its session ended.

    The subscriber has not confirmed them, but some may have arrived.
    """

    publisher: int | None
    """The publisher's number; None if the samples were written by URI, or if it has been removed."""
    uri: str
    """The URI of the lost samples, or empty if only the numeric ID of their resource is known."""
    peer_id: bytes
    count: int  # type: ignore[assignment]
    reason: str


class Origin(NamedTuple):
    """The source and the destinations of some outgoing samples.

    The source is their publisher, or just a URI if they were written without a publisher. The destinations are the
    subscribing peers.
    """

    publisher: Publisher | None
    uri: str
    peers: tuple[int, ...]
    """The subscribing peers, as their indexes in the peer table."""
    tally: DiscardTally
    """Collects the receiving nodes' reports of which samples they discarded."""

    def has_unmatched(self, first: int, stop: int) -> bool:
        """Return whether any sample in a range of the publisher's sample indexes reached no subscriber."""
        return bool(self.publisher and self.publisher.unmatched.within(first, stop))

    def withhold(self, peers: Iterable[int], first: int, stop: int) -> None:
        """Record that the samples from index `first` up to `stop` will not be sent to these peers.

        The samples are counted as if those peers had reported them as discarded.
        """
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
    """The index of the first sample in this range among all samples that its publisher has written."""


class OriginLog:
    """Records which publisher wrote each sample in a transmit window, and for which peers."""

    __slots__ = ("_runs", "forfeited")

    def __init__(self) -> None:
        self.forfeited: deque[tuple[int, int, int]] = deque(maxlen=MAX_FORFEITS)
        """The samples lost by subscribers that left or are shutting down.

        Each entry is a peer index, and the start and end of the sequence numbers that the peer missed.
        """
        self._runs: deque[_Run] = deque()

    def add(self, origin: Origin, first: int, stop: int, position: int = 0, *, fragmented: bool = False) -> None:
        """Record that the samples with the sequence numbers from `first` up to `stop` come from `origin`.

        `position` is the index of the first of them among all samples of their publisher. `fragmented` means that the
        sequence numbers are the fragments of one sample.
        """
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
        """Record that a peer, or this node (`LOCAL`), had no subscriber for a range of sequence numbers."""
        for origin, positions in self._sent(peer, first, stop):
            origin.tally.add(peer, *positions)

    def give_up(self, peer: int, first: int, stop: int) -> Counter[Origin]:
        """Record that a peer that is shutting down has abandoned a range of sequence numbers.

        Return, for each `Origin`, how many of those samples are now lost because every receiving node has abandoned
        them.
        """
        lost: Counter[Origin] = Counter()
        for origin, positions in self._sent(peer, first, stop):
            if count := origin.tally.give_up(peer, *positions):
                lost[origin] += count
        if lost:
            self._note_forfeit(peer, first)
        return lost

    def _sent(self, peer: int, first: int, stop: int) -> Iterator[tuple[Origin, Range]]:
        """Find out which publishers wrote the samples that a peer was sent under some sequence numbers.

        For each group of consecutive samples between `first` and `stop`, yield its `Origin`, and the range of the
        samples in the publisher's own numbering.
        """
        for run in self._runs:
            if run.first >= stop:
                break
            if run.stop <= first or not (peer == LOCAL or peer in run.origin.peers):
                continue
            if run.fragmented:
                yield run.origin, (run.position, run.position + 1)
            else:
                offset = run.position - run.first
                yield run.origin, (offset + max(first, run.first), offset + min(stop, run.stop))

    def unacknowledged(self, peer: int, acked: int, publisher: Publisher) -> Iterator[tuple[Origin, Range]]:
        """Yield the ranges of a publisher's samples that a peer has not acknowledged, each with its `Origin`.

        `acked` is the first sequence number that the peer has not acknowledged. The ranges are indexes among all
        samples of the publisher.
        """
        for run in tuple(self._runs):
            if run.stop > acked and run.origin.publisher is publisher and peer in run.origin.peers:
                offset = run.position - run.first
                samples = offset + max(acked, run.first), offset + run.stop
                yield run.origin, (run.position, run.position + 1) if run.fragmented else samples

    def includes(self, publisher: Publisher) -> bool:
        """Return whether the transmit window contains any sample that `publisher` has written."""
        return any(run.origin.publisher is publisher for run in tuple(self._runs))

    def release(self, base: int) -> None:
        """Forget who wrote the samples with sequence numbers below `base`.

        Those samples have left the transmit window.
        """
        while self._runs and self._runs[0].stop <= base:
            self._runs.popleft()

    def forfeit(self, peer: int, acked: int) -> Counter[Origin]:
        """Count the samples that a departing peer has not acknowledged as lost.

        They start at the sequence number `acked`. Return the number of lost samples for each source, which is a
        publisher or a URI.
        """
        lost: Counter[Origin] = Counter()
        for run in self._runs:
            if run.stop > acked and peer in run.origin.peers:
                lost[run.origin] += 1 if run.fragmented else run.stop - max(run.first, acked)
        if lost:
            self._note_forfeit(peer, acked)
        return lost

    def _note_forfeit(self, peer: int, first: int) -> None:
        """Record that a peer will never acknowledge the samples from the sequence number `first` onward.

        If the latest entry in `forfeited` is for the same peer and reaches `first`, that entry is extended. A peer that
        is shutting down gives up its samples in many small steps. With an entry for each step, the earliest ones could
        be pushed out of `forfeited`, whose length is limited.
        """
        if self.forfeited:
            last_peer, last_first, last_stop = self.forfeited[-1]
            if last_peer == peer and last_first <= first <= last_stop:
                first = last_first
                self.forfeited.pop()
        self.forfeited.append((peer, first, self._runs[-1].stop))
