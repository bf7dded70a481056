"""Flow control for peerfeeds (rate limit, delay, ordering), and the context that they share."""

import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from forebay.msgstore.damage_log import DamageLog
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.body_cache import BodyCache
from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.log.outcome_log import OutcomeLog

MIN_BURST = 2.0
"""Minimum capacity of the rate limiter's token bucket, in articles.

At a low rate, a smaller bucket would overflow when it is checked late, and fewer articles would be sent than the rate
allows.
"""


class FanOutCursor(Protocol):
    """Gives the feed log position up to which new articles have been passed to the peers' queues.

    The log may already contain later articles, which the peers have not been given yet.
    """

    @property
    def head(self) -> int:
        """The first sequence number that has not been passed to the peers yet."""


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
    """The log in which articles that were lost to missing or damaged data are counted, under the peer's name."""


@dataclass(frozen=True)
class FlowSettings:
    """Flow control settings of one peerfeed."""

    delay: float = 0.0
    """Seconds to wait after an article's arrival before queuing it for the peer.

    It stays in the feed log on disk meanwhile.
    """
    backlog_first: bool = False
    """Whether new articles queue behind the backlog, which preserves order."""
    keeps_backlog: bool = True
    """Whether articles that do not fit into the memory queue are queued in Redis. If not, they are dropped."""
    rate: float | None = None
    """Maximum articles per second over all connections; None means no limit."""
    headers_only: bool = False
    """Whether only the headers of articles are sent to the peer, without their bodies."""
    max_age: float | None = None
    """Seconds after which an unsent article expires, or None for no limit.

    The time starts once `delay` has passed since the article's arrival.
    """
    max_article_bytes: int | None = None
    """Maximum total size of the articles kept for the peer; None means no limit."""


class RateLimiter:
    """A token bucket that limits how many articles per second are sent to a peer.

    Its capacity is the number allowed in one second, but at least `MIN_BURST`.
    """

    def __init__(self, rate: float | None, now: int) -> None:
        """Create a limiter for `rate` articles per second, or without a limit for None. Times are in milliseconds."""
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
    """Holds back each article until a fixed time after its arrival, for a peer with a configured delay.

    Articles must be given to it in arrival order.
    """

    def __init__(self, seconds: float, now: Callable[[], int]) -> None:
        """Create a gate that lets an article pass `seconds` after its arrival.

        `now` returns the wall clock time in milliseconds since the epoch.
        """
        self._length = int(seconds * 1000)
        self._now = now
        self._due_at = 0

    def __bool__(self) -> bool:
        return self._length > 0

    @property
    def holds_some(self) -> bool:
        """Whether the latest check found articles that must still wait for the peer's configured delay."""
        return self._due_at > 0

    @property
    def holds_all(self) -> bool:
        """Whether no article may be sent yet, because even the oldest one is within the peer's configured delay."""
        return self._now() < self._due_at

    def held_back(self, tokens: list[ArticleRef]) -> list[ArticleRef]:
        """Return those of these articles that must still wait for the peer's configured delay."""
        if not self:
            return []
        latest = self._now() - self._length
        first = next((index for index, token in enumerate(tokens) if token.arrival > latest), len(tokens))
        self._due_at = tokens[first].arrival + self._length if first < len(tokens) else 0
        return tokens[first:]
