"""What a peerfeed stands on: what all of them share, and how articles flow through each."""

import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from forebay.outfeed.body_cache import BodyCache
from forebay.outfeed.log.feedlog import FeedLog
from forebay.outfeed.log.outcomelog import OutcomeLog
from forebay.outfeed.token import Token

MIN_BURST = 2.0
"""Articles that it grows to however low the rate is, so that what a late look would cost is not lost."""


class FanOutCursor(Protocol):
    """How far the feed log was fanned out to the peers. Records behind it may be on disk already."""

    @property
    def head(self) -> int:
        """The first seq that was not."""


@dataclass(frozen=True)
class PeerContext:
    """What all peerfeeds of an outfeed share."""

    feedlog: FeedLog
    front: FanOutCursor
    bodies: BodyCache
    outcomes: OutcomeLog
    now: Callable[[], int]
    """Wall clock, milliseconds since the epoch."""


@dataclass(frozen=True)
class FlowSettings:
    """How articles flow through a peerfeed."""

    delay: float = 0.0
    """Seconds since its arrival before an article is handed out; until then it rests in the feed log."""
    backlog_first: bool = False
    """What comes in queues up behind the backlog, so that all goes out in order."""
    keeps_backlog: bool = True
    """What the memory queue cannot take goes to the backlog; else it is dropped."""
    rate: float | None = None
    """Articles a second that go to the peer at most, over all its lines; None sets no limit."""
    headers_only: bool = False
    """Articles go without their bodies."""


class RateLimiter:
    """Grows with the time, up to what a second allows, or to `MIN_BURST`."""

    def __init__(self, rate: float | None, now: int) -> None:
        """`rate` is in articles a second, None sets no limit; times are in milliseconds of one clock."""
        self._rate = rate
        self._tokens = 0.0
        self._updated_at = now

    def available(self, now: int) -> int:
        """How many may go now."""
        if self._rate is None:
            return sys.maxsize
        grown = self._tokens + self._rate * max(0, now - self._updated_at) / 1000
        self._tokens = min(max(MIN_BURST, self._rate), grown)
        self._updated_at = now
        return int(self._tokens)

    def spend(self, count: int) -> None:
        """So many went."""
        self._tokens -= count


class DelayGate:
    """Tells which articles have rested long enough; they come in the order in which they came in."""

    def __init__(self, seconds: float, now: Callable[[], int]) -> None:
        """`now` is the wall clock, milliseconds since the epoch."""
        self._length = int(seconds * 1000)
        self._now = now
        self._due_at = 0

    def __bool__(self) -> bool:
        return self._length > 0

    @property
    def holds_some(self) -> bool:
        """At the last look some had not rested long enough."""
        return self._due_at > 0

    @property
    def holds_all(self) -> bool:
        """None has rested long enough since."""
        return self._now() < self._due_at

    def held_back(self, tokens: list[Token]) -> list[Token]:
        """Those at the end that have not rested long enough."""
        if not self:
            return []
        latest = self._now() - self._length
        first = next((index for index, token in enumerate(tokens) if token.arrival > latest), len(tokens))
        self._due_at = tokens[first].arrival + self._length if first < len(tokens) else 0
        return tokens[first:]
