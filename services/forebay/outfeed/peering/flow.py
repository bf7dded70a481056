"""Flow control for peerfeeds (rate limit, delay, ordering), and the context that they share."""

import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from forebay.msgstore.damage_log import DamageLog
from forebay.outfeed.body_cache import BodyCache
from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.log.outcome_log import OutcomeLog
from forebay.outfeed.token import Token

MIN_BURST = 2.0
"""Minimum bucket size, so that a late poll loses no tokens at low rates."""


class FanOutCursor(Protocol):
    """The feed log position up to which articles have been fanned out. Later records may already be on disk."""

    @property
    def head(self) -> int:
        """The first sequence number not yet fanned out."""


@dataclass(frozen=True)
class PeerContext:
    """The objects shared by all peerfeeds of an outfeed."""

    feedlog: FeedLog
    fan_out: FanOutCursor
    bodies: BodyCache
    outcomes: OutcomeLog
    now: Callable[[], int]
    """Wall clock, milliseconds since the epoch."""
    damage: DamageLog = field(default_factory=DamageLog)
    """Is told of the articles that a peer loses, under its name."""


@dataclass(frozen=True)
class FlowSettings:
    """Flow control settings of one peerfeed."""

    delay: float = 0.0
    """Seconds that an article stays in the feed log after arrival, before it is dispatched."""
    backlog_first: bool = False
    """Whether new articles queue behind the backlog, which preserves order."""
    keeps_backlog: bool = True
    """Whether overflow from the memory queue goes to the backlog instead of being dropped."""
    rate: float | None = None
    """Maximum articles per second over all connections; None means no limit."""
    headers_only: bool = False
    """Whether bodies are omitted."""
    max_age: float | None = None
    """Seconds after its arrival and `delay` at which an article expires; None means never."""
    max_article_bytes: int | None = None
    """Maximum total size of the articles kept for the peer; None means no limit."""


class RateLimiter:
    """A token bucket that holds one second's worth of articles, and at least `MIN_BURST`."""

    def __init__(self, rate: float | None, now: int) -> None:
        """`rate` is in articles per second, or None for no limit. Times are in milliseconds."""
        self._rate = rate
        self._tokens = 0.0
        self._updated_at = now

    def available(self, now: int) -> int:
        """Return the number of articles that may be sent now."""
        if self._rate is None:
            return sys.maxsize
        grown = self._tokens + self._rate * max(0, now - self._updated_at) / 1000
        self._tokens = min(max(MIN_BURST, self._rate), grown)
        self._updated_at = now
        return int(self._tokens)

    def spend(self, count: int) -> None:
        """Record that `count` articles were sent."""
        self._tokens -= count


class DelayGate:
    """Holds articles back for a fixed time after arrival. Articles must be passed in arrival order."""

    def __init__(self, seconds: float, now: Callable[[], int]) -> None:
        """`now` returns the wall clock time in milliseconds since the epoch."""
        self._length = int(seconds * 1000)
        self._now = now
        self._due_at = 0

    def __bool__(self) -> bool:
        return self._length > 0

    @property
    def holds_some(self) -> bool:
        """Whether the last call to `held_back` held any articles."""
        return self._due_at > 0

    @property
    def holds_all(self) -> bool:
        """Whether the oldest held article is still not due."""
        return self._now() < self._due_at

    def held_back(self, tokens: list[Token]) -> list[Token]:
        """Return the trailing tokens that are not due yet."""
        if not self:
            return []
        latest = self._now() - self._length
        first = next((index for index, token in enumerate(tokens) if token.arrival > latest), len(tokens))
        self._due_at = tokens[first].arrival + self._length if first < len(tokens) else 0
        return tokens[first:]
