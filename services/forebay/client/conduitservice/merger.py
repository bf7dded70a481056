"""Decides which small batches share a request. No I/O.

The service sets the window, because only it knows whether the subscribers can take the higher rate.
"""

from collections.abc import Sequence
from math import inf

MAX_SAMPLE_BYTES = 1024
"""Average size of the samples above which a batch is not merged."""
MAX_COST = 32 * 1024
"""Bytes of the window above which a batch is not merged."""
SAMPLE_OVERHEAD = 64
"""Bytes that a sample takes of the window, in addition to its payload."""
BURST_SECONDS = 0.001
"""The longest pause between the calls of a burst."""
REQUEST_SECONDS = 0.004
"""The longest time for which a request takes further batches, and a burst keeps the event loop to itself."""
WINDOW_SECONDS = 0.1
"""Age at which a window is no longer used, because the subscribers may have changed."""
_IMMUTABLE = frozenset([bytes])


def merge_cost(samples: object) -> int:
    """Return the bytes that a batch takes of the window, or 0 if it cannot be merged."""
    if not isinstance(samples, (list, tuple)) or not _IMMUTABLE.issuperset(map(type, samples)):
        return 0
    nbytes = sum(map(len, samples))
    cost = nbytes + SAMPLE_OVERHEAD * len(samples)
    return cost if cost <= MAX_COST and nbytes <= MAX_SAMPLE_BYTES * len(samples) else 0


class BatchMerger:
    """The batches of the next merged request, and the window. Times are monotonic, in seconds."""

    def __init__(self) -> None:
        self.batches: list[Sequence[bytes]] = []
        """The batches that are not written yet."""
        self.unanswered = 0
        """The cost of the merged batches that have no outcome yet."""
        self.returned_at = -inf
        """When the latest call returned."""
        self._window = 0
        self._window_ends = -inf
        self._request_ends = -inf
        self._request_cost = 0

    def set_window(self, nbytes: int, now: float) -> None:
        """Apply the window of a response; 0 ends the merging."""
        self._window = nbytes
        self._window_ends = now + WINDOW_SECONDS if nbytes else -inf

    def is_burst(self, now: float) -> bool:
        """Return whether a call closely follows the previous one, and the service allows merging."""
        return now - self.returned_at < BURST_SECONDS and now < self._window_ends

    def is_full(self, cost: int) -> bool:
        """Return whether a call has to wait for outcomes."""
        return 0 < self._window < self.unanswered + cost and self.unanswered > 0

    def fits(self, cost: int, now: float) -> bool:
        """Return whether a call can be added without first writing the request or waiting."""
        if self.unanswered + cost > self._window:
            return False
        # The service works on one half of the window while the other fills.
        return not self.batches or (now < self._request_ends and 2 * (self._request_cost + cost) <= self._window)

    def add(self, samples: Sequence[bytes], cost: int, now: float) -> None:
        """Add a batch to the request."""
        if not self.batches:
            self._request_ends, self._request_cost = now + REQUEST_SECONDS, 0
        self.batches.append(samples)
        self._request_cost += cost
        self.unanswered += cost
        self.returned_at = now

    def take(self) -> list[Sequence[bytes]]:
        """Remove and return the batches of the request."""
        taken, self.batches = self.batches, []
        return taken
