"""Decides when a consumer pauses between two deliveries to send its settlements."""

import math

BURST = 32
"""Settlements that can each be sent at once after a quiet period, before batching sets in."""
FAST_BATCH = 16
"""Settlements in one request that show that the handlers are fast."""
FAST_INTERVALS = 10
"""Intervals for which fast handlers run without a pause. It exceeds the time slices of a busy machine."""
FAST_REQUESTS = 4
"""Small requests in a row after which handlers no longer count as fast."""


class SettlementPacer:
    """A token bucket of requests: each settlement of a slow handler leaves at once, and fast handlers keep batching."""

    def __init__(self, interval: float) -> None:
        """`interval` is the time that earns one request, in seconds."""
        self.due = -math.inf
        """Time from which buffered settlements are sent before the next delivery."""
        self._interval = interval
        self._fast_requests = 0

    def paused(self, seconds: float, now: float) -> None:
        """Note a pause to send. It earns no request, or a slow connection would get one per settlement."""
        self.due = min(self.due + seconds, now + self._interval)
        self.resume(now)

    def sent(self, settlements: int, now: float) -> None:
        """Charge a request, whatever caused it."""
        self.due = min(max(self.due, now - BURST * self._interval), now) + self._interval
        if settlements:
            self._fast_requests = FAST_REQUESTS if settlements >= FAST_BATCH else max(0, self._fast_requests - 1)
        self.resume(now)

    def resume(self, now: float) -> None:
        """Note that the handlers continue after a wait. Fast ones earn no request by waiting."""
        if self._fast_requests:
            self.due = now + FAST_INTERVALS * self._interval
