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
NO_AUDIENCE = "NO_AUDIENCE"
"""The reason for refusing a batch that has to wait for its subscribers."""
POLL_INTERVAL = 0.2
"""Seconds between two checks of a publisher that waits for subscribers."""


class Audience(NamedTuple):
    """The subscribers of a publisher at one moment."""

    matched: bool = False
    """Whether there is any."""
    durable: bool = False
    """Whether one is a durable subscription."""
    absent_peer: bytes = b""
    """The ID of a peer whose durable subscription is expected but would miss the samples."""
    skipped: bool = False
    """Whether a subscriber would miss the samples although its session exists."""
    isolated: bool = False
    """Whether the node has configured peers or a multicast group, but is connected to no peer."""
    suspended_peer: bytes = b""
    """The ID of one of the skipped peers, if `skip_suspended` can do without all of them."""

    def obstacle(self, *, durable: bool, skip_suspended: bool = False) -> str:
        """Return why samples should wait, or "". For the options, see `deliver`."""
        if self.absent_peer:
            return describe_absence(self.absent_peer)
        if self.suspended_peer and not skip_suspended:
            return describe_suspension(self.suspended_peer)
        if self.skipped and not self.suspended_peer:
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


def describe_suspension(peer_id: bytes, *, skip_suspended: bool = False) -> str:
    """Return the reason for waiting for a suspended peer, with the remedy."""
    problem = f"peer {peer_id.hex()} is silent, and its session is suspended"
    if skip_suspended:
        return f"{problem}: it is a gateway or the only subscriber, so start it, or replace its subscription"
    return (
        f"{problem}: to continue once another subscription has the samples, use deliver(samples, skip_suspended=True) "
        "or a Shovel's `skipSuspended: true`"
    )


def describe_absence(peer_id: bytes) -> str:
    """Return the reason for waiting for a peer's durable subscription, with the remedies."""
    return (
        f"the durable subscription of peer {peer_id.hex()} is unreachable: start that node, or create the subscription "
        f"on another. If it is gone for good, run `forebay conduit close {peer_id.hex()}` against the publishing node, "
        "or call its close_session"
    )
