"""Decides how `deliver` goes on once every connected peer has answered an attempt."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, NamedTuple

from forebay.protocols.conduit.conduits.settings import HEADER_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from forebay.protocols.conduit.conduits.discards import Range
    from forebay.protocols.conduit.conduits.publisher import Publisher
    from forebay.protocols.conduit.conduits.receipts import Origin
    from forebay.protocols.conduit.conduits.transmit import TransmitConduit
    from forebay.protocols.conduit.declarations.routing_table import SampleTargets
    from forebay.protocols.conduit.session.peer import Peer


class AttemptOutcome(NamedTuple):
    """The state of a publisher's samples from one position onwards."""

    taken: int = 0
    """The number of leading samples that are delivered. The others must be repeated."""
    suspended_peer: bytes = b""
    """The ID of a suspended peer that has not acknowledged them."""
    waiting: bool = False
    """Whether the outcome depends on that peer, and so is not known yet."""


def judge_attempt(
    publisher: Publisher,
    position: int,
    suspended: Sequence[TransmitConduit],
    targets: SampleTargets,
    *,
    has_new_subscriber: bool,
    skip_suspended: bool,
) -> AttemptOutcome:
    """Return the outcome of the samples from `position`, given the conduits that lead to suspended peers."""
    # Without the option, the caller repeats the samples after any loss.
    is_doubtful = skip_suspended and publisher.doubtful_until > position
    taken = 0 if is_doubtful else publisher.taken_from(position)
    owed = list(_owed(publisher, position, suspended))
    if not owed:
        return AttemptOutcome(taken)
    peer, _, _ = owed[0]
    # A copy that overfilled the window of an awaited peer would end its session.
    if has_new_subscriber and (skip_suspended or all(each.window.can_double(HEADER_BYTES) for each in suspended)):
        return AttemptOutcome(0, peer.peer_id)
    if not skip_suspended:
        return AttemptOutcome(0, peer.peer_id, waiting=True)
    if gateway := next((each for each, _, _ in owed if each in targets.gateways), None):
        return AttemptOutcome(0, gateway.peer_id, waiting=True)
    untaken = min(_untaken(owed), default=position + taken + 1)
    return AttemptOutcome(min(taken, untaken - position), peer.peer_id, waiting=untaken == position)


def _owed(
    publisher: Publisher, position: int, conduits: Sequence[TransmitConduit]
) -> Iterator[tuple[Peer, Origin, Range]]:
    """Yield the samples from `position` that suspended peers have not acknowledged."""
    for conduit in conduits:
        for index, peer in conduit.suspended_members.items():
            # A peer that waits to join the conduit gets none of them.
            acked = conduit.members.acked(index) if index in conduit.members else conduit.end
            for origin, (first, stop) in conduit.origins.unacknowledged(index, acked, publisher):
                if stop > position:
                    yield peer, origin, (max(first, position), stop)


def _untaken(owed: Sequence[tuple[Peer, Origin, Range]]) -> Iterator[int]:
    """Yield the first position of each range that only suspended peers can still take."""
    silent: defaultdict[Origin, set[int]] = defaultdict(set)
    for peer, origin, _ in owed:
        silent[origin].add(peer.index)
    for origin, (first, stop) in {(origin, positions) for _, origin, positions in owed}:
        untaken = origin.tally.first_untaken(first, stop, silent[origin]) if origin.tally else None
        if untaken is not None:
            yield untaken
