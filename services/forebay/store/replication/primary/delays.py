"""Measures how long the primary's commits wait for each mirror, to detect slow mirrors. No I/O."""

from collections import deque
from collections.abc import Mapping

from forebay.common.clock import Clock

TOLERATED_SECONDS = 0.2
"""Seconds that a commit may wait for a mirror before it counts as late.

They are counted from when the primary has stored the commit. A large commit gets extra time, in proportion to its size.
"""
TOLERATED_BYTES_PER_SECOND = 16 << 20
WINDOW_SECONDS = 30.0
LATE_COMMITS = 3
"""Number of late commits within `WINDOW_SECONDS` at which a mirror counts as slow."""


class Delays:
    """Tracks how long the primary's commits wait for each mirror, to detect slow mirrors."""

    def __init__(self, clock: Clock) -> None:
        self.seconds: dict[str, float] = {}
        """The total seconds that commits have waited, by mirror name."""
        self._clock = clock
        self._late: dict[str, deque[float]] = {}

    def record(self, waited: Mapping[str, float], size: int) -> None:
        """Add the seconds that a commit of `size` bytes has waited for each mirror."""
        tolerated = TOLERATED_SECONDS + size / TOLERATED_BYTES_PER_SECOND
        for name, seconds in waited.items():
            self.seconds[name] = self.seconds.get(name, 0.0) + seconds
            if seconds > tolerated:
                self._late.setdefault(name, deque(maxlen=LATE_COMMITS)).append(self._clock.monotonic())

    def slow(self) -> list[str]:
        """Return the names of the slow mirrors."""
        since = self._clock.monotonic() - WINDOW_SECONDS
        return sorted(name for name, times in self._late.items() if len(times) == LATE_COMMITS and times[0] > since)
