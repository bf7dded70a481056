"""Decides when a consumer pauses between two deliveries to send its acks, requeues and rejections."""

import math

BURST = 32
"""Number of acknowledgements that a consumer may send one by one after an idle period.

Further acknowledgements are collected into batches.
"""
FAST_BATCH = 16
"""Minimum number of acknowledgements in one request for a consumer's message handlers to count as fast."""
FAST_INTERVALS = 10
"""Factor by which a consumer with fast handlers lengthens the interval between sending acknowledgements.

The resulting interval is longer than the OS scheduler's time slices on a busy machine.
"""
FAST_REQUESTS = 4
"""Number of consecutive small requests after which a consumer's handlers no longer count as fast.

A request is small if it carries fewer than `FAST_BATCH` acknowledgements.
"""


class SettlementPacer:
    """A token bucket that limits how often a consumer pauses to send its acks, requeues and rejections.

    If the message handlers are slow, each result is sent at once. If they are fast, results are sent in batches.
    """

    def __init__(self, interval: float) -> None:
        """Create a pacer that allows one pause for sending acknowledgements per `interval` seconds, on average."""
        self.due = -math.inf
        """The monotonic time at which the consumer must next send its buffered acknowledgements.

        Once it has passed, the consumer sends them before it gives the application another message.
        """
        self._interval = interval
        self._fast_requests = 0

    def paused(self, seconds: float, now: float) -> None:
        """Record that the consumer has paused for `seconds` to send acknowledgements.

        The pause does not count toward the time until the next pause. Otherwise, on a slow connection, the next pause
        would always be due, and every acknowledgement would get a request of its own.
        """
        self.due = min(self.due + seconds, now + self._interval)
        self.resume(now)

    def sent(self, settlements: int, now: float) -> None:
        """Record that a request was sent, and schedule the next pause for sending acknowledgements.

        `settlements` is the number of acks, requeues and rejections in the request.
        """
        self.due = min(max(self.due, now - BURST * self._interval), now) + self._interval
        if settlements:
            self._fast_requests = FAST_REQUESTS if settlements >= FAST_BATCH else max(0, self._fast_requests - 1)
        self.resume(now)

    def resume(self, now: float) -> None:
        """Record that the application is handling messages again after a wait.

        If its handlers have been fast, the next sending of acknowledgements is postponed, so that more fit into one
        request.
        """
        if self._fast_requests:
            self.due = now + FAST_INTERVALS * self._interval
