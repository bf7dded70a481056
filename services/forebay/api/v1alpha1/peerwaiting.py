"""Queueing settings of a Peerfeed: in-memory queue, backlog, deferrals and dead letters."""

from datetime import timedelta
from typing import Annotated, ClassVar

from forebay.api.model import Model
from forebay.api.rules import NotAbove, Rule
from forebay.api.values import Flag, Number, Size, Span, Whole


class Queue(Model):
    """In-memory queue of articles for a peer."""

    size: Annotated[int, Whole(10, 1_000_000, "articles")] = 2000
    """Maximum number of articles in the queue."""
    spill_fraction: Annotated[float, Number(0.05, 1, "")] = 0.5
    """Fraction of a full queue that is moved to the backlog at once, oldest first."""


class PeerBacklog(Model):
    """Backlog of articles for a peer, stored in the Spill."""

    enabled: Flag = True
    """Whether the peer has a backlog.

    If false, the oldest articles are dropped and counted when the in-memory queue overflows. Deferred articles are
    stored in the Spill either way.
    """
    first: Flag = False
    """Whether the backlog is sent before new articles, so that the peer receives all but deferred articles in order.

    Ordering requires `connections.max: 1`. By default new articles go first, and the backlog uses spare capacity.
    """
    rotate_bytes: Annotated[int, Size("1KB", "1GB")] = 10_000_000
    """Size at which a backlog stream is closed and a new one started, provided that it is older than `rotateAge`."""
    rotate_age: Annotated[timedelta, Span("1s", "1d")] = timedelta(minutes=5)
    """Minimum time for which a backlog stream stays open."""
    max_bytes: Annotated[int, Size("4KB", "1TB")] | None = None
    """Maximum total size of the backlog, at about 70 bytes per entry.

    The oldest entries beyond it are dropped. No limit if omitted.
    """
    max_age: Annotated[timedelta, Span("1m", "365d")] | None = None
    """Maximum age of an article in the backlog. Older articles are not sent. No limit if omitted."""


class Deferral(Model):
    """Retry settings for articles that the peer defers."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("minAge", "longest"),)

    min_age: Annotated[timedelta, Span("1s", "1d")] = timedelta(seconds=30)
    """Delay before deferred articles are offered again."""
    factor: Annotated[float, Number(1, 100, "")] = 1.0
    """Multiplier applied to the delay each time the same articles are deferred again and no others are."""
    longest: Annotated[timedelta, Span("1s", "1d")] = timedelta(hours=1)
    """Maximum delay that `factor` can produce."""
    max_tries: Annotated[int, Whole(1, 65_535, "attempts")] | None = None
    """Number of deferrals after which an article is dead-lettered. No limit if omitted."""
    max_age: Annotated[timedelta, Span("1m", "365d")] | None = None
    """Age after which an article is dead-lettered on its next deferral. No limit if omitted."""


class DeadLetter(Model):
    """Retry limit for articles that the peer answers with an error."""

    max_tries: Annotated[int, Whole(1, 1000, "attempts")] = 3
    """Number of error responses after which an article is dead-lettered."""
