"""Decides when a consumer pauses between two deliveries to send its acks, requeues and rejections."""

import math

BURST = 32
"""Number of acknowledgements that a consumer may send one by one after an idle period."""
LONGEST_INTERVALS = 10
"""Number of intervals after which even a consumer with fast handlers pauses."""
WAIT_WEIGHT = 0.1
"""The share of a wait for deliveries that counts as the time of a handler.

At full weight, a slow Store would get a request for each message, which would slow it further.
"""


class SettlementPacer:
    """A token bucket that gains a token in each interval, and loses one for each ack, requeue or rejection.

    While it has tokens, the handlers are slow, and each result is sent at once. Fast handlers overdraw it, so their
    results are sent in batches. Their debt also absorbs the times in which a busy machine runs other programs.
    """

    def __init__(self, interval: float) -> None:
        """Create a pacer for which a handler is slow if it takes `interval` seconds."""
        self.due = -math.inf
        """The monotonic time at which the consumer must next send its buffered acknowledgements.

        Once it has passed, the consumer sends them before it gives the application another message.
        """
        self._interval = interval
        self._next_token = -math.inf
        """The time from which the bucket has a token."""

    def sent(self, settlements: int, now: float) -> None:
        """Record that a request with this number of acks, requeues and rejections was sent."""
        depth = BURST * self._interval
        self._next_token = min(max(self._next_token, now - depth) + settlements * self._interval, now + depth)
        self._schedule(now)

    def waited(self, seconds: float, now: float) -> None:
        """Record that the consumer has waited for deliveries."""
        self.paused((1 - WAIT_WEIGHT) * seconds, now)

    def paused(self, seconds: float, now: float) -> None:
        """Record that the consumer has paused to send acknowledgements. That time earns no tokens."""
        self._next_token += seconds
        self._schedule(now)

    def _schedule(self, now: float) -> None:
        self.due = min(self._next_token, now + LONGEST_INTERVALS * self._interval)
