"""Decides when to send articles without first offering them with the NNTP command CHECK.

CHECK is skipped while a moving average of the peer's replies shows that it accepts nearly every article.
"""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class NoCheckSettings:
    """Thresholds for sending TAKETHIS without a prior CHECK."""

    enabled: bool = True
    """Whether CHECK may be skipped at all."""
    on: float = 95.0
    """The percentage of articles that the peer must accept for them to be sent without a prior CHECK."""
    off: float = 90.0
    """The percentage of accepted articles below which the peer is again asked with CHECK before each article."""
    filter: float = 50.0
    """Approximate number of recent replies over which the peer's acceptance rate is averaged; at least 1."""


class NoCheckFilter:
    """Decides when to send articles without asking first with CHECK, because the peer accepts nearly all.

    Like innfeed(8), it keeps an exponential moving average f over about F replies, where F is `settings.filter`. An
    accepted article changes f to f(1-1/F)+1, and a declined one (431, 438 or 439) changes it to f(1-1/F). Other
    replies, such as a request for the body (238) or an error, leave f unchanged.

    A series of equal outcomes is applied in one step, with an exponentiation. This leads to the same decision as one
    update per reply, because f only rises or only falls during the series.
    """

    def __init__(self, settings: NoCheckSettings) -> None:
        self._enabled = settings.enabled
        self._length = settings.filter
        self._decay = 1 - 1 / settings.filter
        self._high = settings.on * settings.filter / 100
        self._low = settings.off * settings.filter / 100
        self._value = 0.0
        self.skips = False
        """Whether CHECK is currently skipped."""

    def accepted(self, count: int) -> None:
        """Update the peer's acceptance rate after it has accepted `count` articles in a row.

        If the rate is high enough and the settings allow it, CHECK is skipped until the rate drops again.
        """
        self._value = self._length - (self._length - self._value) * self._decay**count
        if self._enabled and self._value > self._high:
            self.skips = True

    def declined(self, count: int) -> None:
        """Record `count` consecutive refused, deferred or rejected articles."""
        self._value *= self._decay**count
        if self._value < self._low:
            self.skips = False
