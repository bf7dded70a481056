"""Decides how many samples of a published batch count as delivered to subscribers.

A publisher's `deliver` call publishes samples repeatedly until they are confirmed, and each try is an attempt. This
module runs on the publishing node and evaluates one attempt. `deliver_call.py` then decides what to publish again.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from forebay.protocols.conduit.declarations.routing_table import SampleTargets
from forebay.protocols.conduit.reliability.discards import Range
from forebay.protocols.conduit.reliability.publisher import Publisher
from forebay.protocols.conduit.reliability.receipts import Origin
from forebay.protocols.conduit.reliability.settings import HEADER_BYTES
from forebay.protocols.conduit.reliability.transmit import TransmitConduit
from forebay.protocols.conduit.session.peer import Peer


class AttemptOutcome(NamedTuple):
    """The result of one attempt to publish a batch: how many samples were delivered, and whether to keep waiting."""

    taken: int = 0
    """Number of samples at the start of the attempt that were delivered.

    Unless `waiting` is set, the samples after them must be published again.
    """
    suspended_peer: bytes = b""
    """The ID of a suspended peer that has not acknowledged the samples, if any."""
    waiting: bool = False
    """Whether the publisher must keep waiting, because the outcome depends on an unreachable peer.

    That peer's session is suspended and may still resume.
    """


def judge_attempt(
    publisher: Publisher,
    position: int,
    suspended: Sequence[TransmitConduit],
    targets: SampleTargets,
    *,
    has_new_subscriber: bool,
    skip_suspended: bool,
) -> AttemptOutcome:
    """Decide how many consecutive samples of a publisher count as delivered to subscribers.

    Counting starts at `position`, an index among all samples that the publisher has written. `suspended` lists the
    outgoing channels to peers that are unreachable but whose sessions may still resume.
    """
    # Without the option, the caller repeats the samples after any loss.
    is_doubtful = skip_suspended and publisher.doubtful_until > position
    taken = 0 if is_doubtful else publisher.taken_from(position)
    owed = list(_owed(publisher, position, suspended))
    if not owed:
        return AttemptOutcome(taken)
    peer, _, _ = owed[0]
    # A copy that overfilled the window of an awaited peer would end its session.
    if has_new_subscriber and (skip_suspended or all(conduit.window.can_double(HEADER_BYTES) for conduit in suspended)):
        return AttemptOutcome(0, peer.peer_id)
    if not skip_suspended:
        return AttemptOutcome(0, peer.peer_id, waiting=True)
    if gateway := next((debtor for debtor, _, _ in owed if debtor in targets.gateways), None):
        return AttemptOutcome(0, gateway.peer_id, waiting=True)
    untaken = min(_untaken(publisher, owed), default=position + taken + 1)
    return AttemptOutcome(min(taken, untaken - position), peer.peer_id, waiting=untaken == position)


def _owed(
    publisher: Publisher, position: int, conduits: Sequence[TransmitConduit]
) -> Iterator[tuple[Peer, Origin, Range]]:
    """Yield the ranges of a publisher's samples that temporarily unreachable peers have not acknowledged.

    Each range comes with the peer and the source of the samples. Ranges are indexes among all samples of the publisher,
    and samples before the index `position` are left out.
    """
    for conduit in conduits:
        for index, peer in conduit.suspended_members.items():
            # A peer that waits to join the conduit gets none of them.
            acked = conduit.members.acked(index) if index in conduit.members else conduit.end
            for origin, (first, stop) in conduit.origins.unacknowledged(index, acked, publisher):
                if stop > position:
                    yield peer, origin, (max(first, position), stop)


def _untaken(publisher: Publisher, owed: Sequence[tuple[Peer, Origin, Range]]) -> Iterator[int]:
    """Yield the first index of each range of samples whose delivery now depends on an unreachable peer.

    Those are the samples that all other receiving nodes have discarded. A sample that must reach a durable subscription
    is also included once all other nodes with such a subscription have discarded it. `owed` lists the ranges that
    unreachable peers have not acknowledged.
    """
    silent: defaultdict[Origin, set[int]] = defaultdict(set)
    for peer, origin, _ in owed:
        silent[origin].add(peer.index)
    for origin, (first, stop) in {(origin, positions) for _, origin, positions in owed}:
        untaken = origin.tally.untaken(first, stop, silent[origin])
        unstored = publisher.durable.overlap(origin.tally.unstored(first, stop, silent[origin]))
        yield from (start for start, _ in untaken + unstored)
