"""Who would get a publisher's samples, and whether that is enough to deliver them."""

from typing import NamedTuple

NO_SUBSCRIBER = "the URI has no subscriber: start one, or create a durable subscription"
NO_DURABLE = "the URI has no durable subscription: create one, on a node of release 0.5.0 or later"
NO_PEER = (
    "no peer is connected, so the URI has no {}: check that the peer is running and reachable, "
    "and that both nodes have the same authentication keys"
)
SKIPPED_PEER = "a subscribing peer has not confirmed the resource, because it is unreachable or has refused it"
UNRELIABLE = "the publisher is unreliable, so nothing acknowledges its samples: declare it with reliable=True"
POLL_INTERVAL = 0.2
"""Seconds between two checks of a publisher that waits for subscribers."""


class Audience(NamedTuple):
    """The subscribers of a publisher at one moment."""

    matched: bool = False
    """Whether there is any."""
    durable: bool = False
    """Whether one is a durable subscription."""
    absent_peer: bytes = b""
    """If none is, the ID of a peer that has declared one and not deleted it."""
    skipped: bool = False
    """Whether a subscriber would miss the samples although its session exists."""
    isolated: bool = False
    """Whether the node has configured peers or a multicast group, but is connected to no peer."""

    def obstacle(self, *, durable: bool) -> str:
        """Return why samples should wait, or "". With `durable`, they need a durable subscription."""
        if self.absent_peer:
            return describe_absence(self.absent_peer)
        if self.skipped:
            return SKIPPED_PEER
        if durable and not self.durable:
            return NO_PEER.format("durable subscription") if self.isolated else NO_DURABLE
        if not self.matched:
            return NO_PEER.format("subscriber") if self.isolated else NO_SUBSCRIBER
        return ""


def next_attempt_size(size: int, accepted: int, taken: int) -> int:
    """Return how many samples `deliver` sends next. A small queue would otherwise get the whole rest each time."""
    if not taken:
        return size
    return taken if taken < accepted else 2 * taken


def describe_absence(peer_id: bytes) -> str:
    """Return the reason for waiting for a peer's durable subscription, with the remedies."""
    return (
        f"the durable subscription of peer {peer_id.hex()} is unreachable: start that node, or create the subscription "
        f"on another. If it is gone for good, run `forebay conduit close {peer_id.hex()}` against the publishing node, "
        "or call its close_session"
    )
