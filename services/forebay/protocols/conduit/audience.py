"""Who would get a publisher's samples, and whether that is enough to deliver them."""

from typing import NamedTuple

NO_SUBSCRIBER = "the URI has no subscriber: start one, or create a durable subscription"
NO_DURABLE = "the URI has no durable subscription: create one, on a node of release 0.5.0 or later"
DURABLE_ABSENT = (
    "the durable subscription is unreachable: start its node or, if that is gone for good, restart the publishing node"
)
UNRELIABLE = "the publisher is unreliable, so nothing acknowledges its samples: declare it with reliable=True"
POLL_INTERVAL = 0.2
"""Seconds between two checks of a publisher that waits for subscribers."""


class Audience(NamedTuple):
    """The subscribers of a publisher at one moment."""

    matched: bool = False
    """Whether there is any."""
    durable: bool = False
    """Whether one is a durable subscription."""
    durable_absent: bool = False
    """Whether none is, although a peer has declared one and not deleted it."""

    def obstacle(self, *, durable: bool) -> str:
        """Return why samples should wait, or "". With `durable`, they need a durable subscription."""
        if self.durable_absent:
            return DURABLE_ABSENT
        if durable and not self.durable:
            return NO_DURABLE
        return "" if self.matched else NO_SUBSCRIBER
