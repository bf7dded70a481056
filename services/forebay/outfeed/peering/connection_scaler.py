"""Scales a peer's connection limit with throughput and queue occupancy."""

from dataclasses import dataclass

PERIOD = 10
"""Number of one-second samples over which throughput is measured."""
COOLDOWN_PERIODS = 6
"""Number of measurement periods to wait after an additional connection did not raise throughput."""
MIN_GAIN = 1.05
"""Minimum factor by which throughput must rise for a connection that was added on trial to be kept."""
ACCEPT_RATIO_WINDOW = 100
"""Approximate number of recent replies over which the share of articles that a peer accepts is averaged."""


@dataclass(frozen=True)
class GrowthSettings:
    """Settings for adjusting the number of connections to a peer automatically.

    They are equivalent to the values 0 to 3 of `dynamic-method` in innfeed(8).
    """

    by_rate: bool = False
    """Whether to adjust the number of connections to the peer according to the measured throughput."""
    by_queue: bool = False
    """Whether the number of connections scales with how full the peer's memory queue is.

    If `by_rate` is also set, the connection limit is a weighted average of a queue-based limit and a throughput-based
    limit. The larger the share of articles that the peer accepts, the more weight the queue-based limit has.
    """
    low: float = 20.0
    """Queue occupancy, in percent, below which a connection is removed."""
    high: float = 50.0
    """The fill level of the peer's memory queue, in percent, above which a connection is added."""
    filter: float = 0.7
    """Smoothing factor for the moving average of how full the peer's memory queue is.

    It is the weight of the previous average, and must be at least 0 and below 1.
    """


class ThroughputProbe:
    """Finds a good number of connections to a peer by trial.

    It allows one more connection, and keeps it only if throughput improves.
    """

    def __init__(self) -> None:
        self.limit = 1
        self._samples = 0
        self._settled = 0
        self._cooldown = 0
        self._probing = False
        self._before = 0

    def settle(self, count: int) -> None:
        """Add `count` articles that the peer has answered to the throughput measurement."""
        self._settled += count

    def sample(self, maximum: int) -> None:
        """Adjust the allowed number of connections to the measured throughput, without exceeding `maximum`.

        Call this once per second.
        """
        self._samples += 1
        if self._samples < PERIOD:
            return
        settled, self._settled, self._samples = self._settled, 0, 0
        if self._probing and settled < MIN_GAIN * self._before:
            self.limit, self._cooldown = max(1, self.limit - 1), COOLDOWN_PERIODS
        self._probing = self._cooldown == 0 and settled > 0 and self.limit < maximum
        self._cooldown = max(0, self._cooldown - 1)
        self._before = settled
        self.limit = min(maximum, self.limit + self._probing)


class ConnectionScaler:
    """Computes how many connections to a peer may be open, from its throughput and its queue length."""

    def __init__(self, settings: GrowthSettings) -> None:
        self.settings = settings
        self._probe = ThroughputProbe()
        self._by_queue = 1
        self._fullness = 0.0
        self._accept_ratio = 1.0

    def limit(self, maximum: int) -> int:
        """Return how many connections to the peer are currently allowed, between 1 and `maximum`."""
        match self.settings.by_rate, self.settings.by_queue:
            case False, False:
                return maximum
            case True, False:
                limit = self._probe.limit
            case False, True:
                limit = self._by_queue
            case _:
                limit = round(self._accept_ratio * self._by_queue + (1 - self._accept_ratio) * self._probe.limit)
        return max(1, min(maximum, limit))

    def settle(self, taken: int, declined: int) -> None:
        """Record how many articles the peer accepted and declined, for its throughput and acceptance ratio."""
        self._probe.settle(taken + declined)
        decay = 1 - 1 / ACCEPT_RATIO_WINDOW
        self._accept_ratio = 1 - (1 - self._accept_ratio) * decay**taken
        self._accept_ratio *= decay**declined

    def sample(self, fullness: float, maximum: int) -> None:
        """Update the connection limit from the peer's queue fill level and throughput. Call this once per second.

        `fullness` says how full the peer's memory queue is, from 0 to 1. The limit does not rise above `maximum`.
        """
        settings = self.settings
        self._fullness = settings.filter * self._fullness + (1 - settings.filter) * 100 * fullness
        if self._fullness > settings.high:
            self._by_queue += 1
        elif self._fullness < settings.low:
            self._by_queue -= 1
        self._by_queue = max(1, min(maximum, self._by_queue))
        self._probe.sample(maximum)
