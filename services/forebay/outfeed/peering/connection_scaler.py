"""Growth: how many connections a peer may have at the moment, told by what more of them have brought."""

from dataclasses import dataclass

PERIOD = 10
"""Looks, one a second, over which articles are counted before another number of connections is tried."""
COOLDOWN_PERIODS = 6
"""Periods without a trial after one that brought nothing."""
MIN_GAIN = 1.05
"""A connection more is worth it where so many times the articles go out."""
ACCEPT_RATIO_WINDOW = 100
"""About how many answers tell what share of its articles a peer takes."""


@dataclass(frozen=True)
class GrowthSettings:
    """What bounds the number of connections below the most there may be: methods 0 to 3 of innfeed(8)."""

    by_rate: bool = False
    """Articles a second do."""
    by_queue: bool = False
    """The fullness of the queue does. With both, the share of articles that the peer takes decides between them."""
    low: float = 20.0
    """Per cent of the queue below which there is one less."""
    high: float = 50.0
    """Per cent of the queue above which there is one more."""
    filter: float = 0.7
    """The part of the fullness that is that of the look before, from 0 up to but without 1."""


class ThroughputProbe:
    """Tries one connection more and keeps it where more articles go out for it."""

    def __init__(self) -> None:
        self.limit = 1
        self._samples = 0
        self._settled = 0
        self._cooldown = 0
        self._probing = False
        self._before = 0

    def settle(self, count: int) -> None:
        """So many articles were answered."""
        self._settled += count

    def sample(self, maximum: int) -> None:
        """Once a second; `maximum` is what the limit may be at most."""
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
    """The limit of a peer's connections, which follows `sample` and `settle`."""

    def __init__(self, settings: GrowthSettings) -> None:
        self.settings = settings
        self._probe = ThroughputProbe()
        self._by_queue = 1
        self._fullness = 0.0
        self._accept_ratio = 1.0

    def limit(self, maximum: int) -> int:
        """How many connections there may be, at least 1 and at most `maximum`."""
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
        """The peer answered about so many articles that it takes, or does not."""
        self._probe.settle(taken + declined)
        decay = 1 - 1 / ACCEPT_RATIO_WINDOW
        self._accept_ratio = 1 - (1 - self._accept_ratio) * decay**taken
        self._accept_ratio *= decay**declined

    def sample(self, fullness: float, maximum: int) -> None:
        """Once a second; `fullness` of the queue is from 0 to 1."""
        settings = self.settings
        self._fullness = settings.filter * self._fullness + (1 - settings.filter) * 100 * fullness
        if self._fullness > settings.high:
            self._by_queue += 1
        elif self._fullness < settings.low:
            self._by_queue -= 1
        self._by_queue = max(1, min(maximum, self._by_queue))
        self._probe.sample(maximum)
