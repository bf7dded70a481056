"""Exponential back-off with jitter."""

from dataclasses import dataclass
from random import Random

from forebay.common.arguments import as_seconds, check_fields
from forebay.common.clock import Clock
from forebay.common.errors import ArgumentError


@dataclass(frozen=True)
class BackoffSettings:
    """Delays that double from `first` up to `max_delay`, each reduced by random jitter."""

    first: float = 1.0
    """Seconds to wait after the first failure."""
    max_delay: float = 60.0
    """Maximum delay in seconds."""
    jitter: float = 0.25
    """The largest fraction (0 to 1) by which a delay is randomly shortened.

    This keeps clients from all retrying at the same moment.
    """

    def __post_init__(self) -> None:
        check_fields(self, as_seconds, "first", "max_delay")
        if not 0 <= self.jitter <= 1:
            raise ArgumentError("jitter", f"is {self.jitter}: use 0 to 1")


class Backoff:
    """Tracks the consecutive failures of one operation and the time of its next attempt."""

    def __init__(self, settings: BackoffSettings, clock: Clock, random: Random) -> None:
        self._settings = settings
        self._clock = clock
        self._random = random
        self._until = clock.monotonic()
        self.failures = 0

    def fail(self) -> float:
        """Record a failure, and return the seconds to wait."""
        settings = self._settings
        # Cap the exponent so that the float cannot overflow.
        delay = min(settings.max_delay, settings.first * 2.0 ** min(self.failures, 62))
        delay *= 1.0 - settings.jitter * self._random.random()
        self.failures += 1
        self._until = self._clock.monotonic() + delay
        return delay

    def remaining(self) -> float:
        """Return the seconds until the next attempt; 0 if it is due."""
        return max(0.0, self._until - self._clock.monotonic())

    def reset(self) -> None:
        """Clear the failure count and the delay after a success."""
        self.failures = 0
        self._until = self._clock.monotonic()
