"""Describes which subscribers would currently receive a publisher's samples.

The client's `deliver` call uses this to decide whether to send now or to wait for a subscriber.
"""

from typing import NamedTuple

NO_SUBSCRIBER = "the URI has no subscriber: start one, or create a durable subscription"
NO_DURABLE = "the URI has no durable subscription: create one"
NO_PEER = (
    "no peer is connected, so the URI has no {}: check that the peer is running and reachable, "
    "and that both nodes have the same authentication keys"
)
SKIPPED_PEER = "a subscribing peer has not confirmed the resource, because it is unreachable or has refused it"
UNRELIABLE = "the publisher is unreliable, so nothing acknowledges its samples: declare it with reliable=True"
NO_AUDIENCE = "NO_AUDIENCE"
"""The reason code with which the service refuses a batch because required subscribers are missing.

It is also used if the publisher is unreliable or has been removed.
"""
POLL_INTERVAL = 0.2
"""Seconds between checks while a publisher waits for a subscriber, or for an unreachable peer."""


class Audience(NamedTuple):
    """A snapshot of who would receive a publisher's samples, and of which subscribers would miss them."""

    matched: bool = False
    """Whether the publisher has any subscriber."""
    durable: bool = False
    """Whether one of the subscribers is a durable subscription."""
    absent_peer: bytes = b""
    """The ID of a peer whose matching durable subscription is unreachable, or empty if there is none.

    That subscription would miss any samples sent now.
    """
    skipped: bool = False
    """Whether some peer subscribes to the samples but would not be sent them.

    For example, its session may be suspended, or it may have refused the numeric ID of their URI.
    """
    isolated: bool = False
    """Whether the node has configured peers or a multicast group, but is connected to no peer."""
    suspended_peer: bytes = b""
    """The ID of a subscribing peer that would miss the samples because its session is suspended, or empty.

    It is also empty if any peer that would miss the samples must be waited for even with the option `skip_suspended`.
    """

    def obstacle(self, *, durable: bool, skip_suspended: bool = False) -> str:
        """Return a message that says why the publisher should wait before it sends, or "" if it need not wait.

        With `durable`, the publisher waits until there is a durable subscription. With `skip_suspended`, it does not
        wait for the peer in `suspended_peer`, but still waits for an unreachable durable subscription (`absent_peer`).
        """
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


def describe_suspension(peer_id: bytes, *, skip_suspended: bool = False) -> str:
    """Return a message telling the user that publishing waits for an unreachable peer, and how to proceed.

    The peer's session is suspended, and may still resume.
    """
    problem = f"peer {peer_id.hex()} is silent, and its session is suspended"
    if skip_suspended:
        return f"{problem}: it is a gateway or the only subscriber, so start it, or replace its subscription"
    return (
        f"{problem}: to continue once another subscription has the samples, use deliver(samples, skip_suspended=True) "
        "or a Shovel's `skipSuspended: true`"
    )


def describe_absence(peer_id: bytes) -> str:
    """Return a message telling the user that a peer's durable subscription is unreachable, and how to proceed."""
    return (
        f"the durable subscription of peer {peer_id.hex()} is unreachable: start that node, or create the subscription "
        f"on another. If it is gone for good, run `forebay conduit close {peer_id.hex()}` against the publishing node, "
        "or call its close_session"
    )
