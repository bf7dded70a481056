"""A peer's connection pool: opens, scales and closes connections, and backs off after failures."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import count
from random import Random
from typing import Protocol

import structlog

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.clock import Clock
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.peering.connection_scaler import ConnectionScaler, GrowthSettings
from forebay.outfeed.peering.poison import DisconnectTracker
from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.connection import Connection, ConnectionSettings
from forebay.outfeed.sending.feed import Bodies, FeedConnection, OnLoaded, Outcome
from forebay.outfeed.sending.handshake import Login

log = structlog.stdlib.get_logger(__name__)
_VALID_OUTCOMES = frozenset({Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.DEFERRED})
"""Outcomes that show that the peer is working."""
SURPLUS_GRACE = 10.0
"""Seconds that a connection above the current limit has to finish its articles in flight."""


class ArticleSource(Protocol):
    """The interface through which a connection pool gets articles to send and reports their outcomes.

    It serves the whole pool of one peer, whereas `Feed` serves a single connection.
    """

    def take(self, limit: int) -> list[ArticleRef]:
        """Return up to `limit` articles to offer next, in order."""

    def load(self, tokens: Sequence[ArticleRef], on_loaded: OnLoaded) -> Bodies | None:
        """Return the articles' bodies, or None if they are passed to `on_loaded` after a disk read."""

    def suspect(self, tokens: list[ArticleRef]) -> None:
        """Report articles that the peer failed on while it handled other articles normally.

        The articles are then suspected of causing these failures, which do not count against the peer.
        """

    def settle(self, outcome: Outcome, tokens: list[ArticleRef], reply: str) -> None:
        """Report the outcome of offering articles, with the peer's reply."""

    def requeue(self, tokens: list[ArticleRef]) -> None:
        """Give back the articles that were unsent or unanswered when a connection closed."""

    def broke(self, token: ArticleRef) -> None:
        """Report that a connection was lost while `token` was its only article in flight, and so the likely cause."""

    def connected(self) -> None:
        """Report that the first connection is up."""

    def disconnected(self) -> None:
        """Report that the last connection has closed."""


@dataclass(frozen=True)
class PoolSettings:
    """A peer's addresses and connection settings."""

    hosts: tuple[tuple[str, int], ...]
    """Host and port pairs. After a failure the next one is tried."""
    max_connections: int
    reconnect: BackoffSettings
    connection: ConnectionSettings
    initial: int = 1
    """Connections to open at startup even if nothing is queued."""
    start_delay: float = 0.0
    """Seconds to wait before opening the first connection."""
    growth: GrowthSettings = field(default_factory=GrowthSettings)
    login: Login | None = None
    """Credentials for new connections. A change does not close open ones."""


class PooledConnection:
    """One connection of a pool, with its statistics. It supplies that connection with articles as a `Feed`."""

    def __init__(self, pool: ConnectionPool, number: int, address: str, opened: float) -> None:
        self.number = number
        self.address = address
        self.opened = opened
        """The Unix time at which the connection completed its handshake.

        Until that happens, it is the time at which the connection attempt began.
        """
        self.is_up = False
        self.has_replied = False
        """Whether the peer has sent a valid reply to an article."""
        self.outcomes: Counter[Outcome] = Counter()
        self.connection = Connection(self, pool.settings.connection, pool.settings.login)
        self._pool = pool
        self._source = pool.source
        self._taken = 0
        """Number of articles that this connection has taken for sending, and not yet finished or given back."""

    @property
    def is_idle(self) -> bool:
        """Whether the connection is established and has no article in flight."""
        return self.is_up and not self._taken

    def take(self, limit: int) -> list[ArticleRef]:  # noqa: D102
        if self._pool.disconnects.isolating:
            limit = min(limit, 1 - self._taken)
        tokens = self._source.take(limit) if limit > 0 else []
        self._taken += len(tokens)
        return tokens

    def load(self, tokens: Sequence[ArticleRef], on_loaded: OnLoaded) -> Bodies | None:  # noqa: D102
        return self._source.load(tokens, on_loaded)

    def suspect(self, tokens: list[ArticleRef]) -> None:  # noqa: D102
        self._source.suspect(tokens)

    def settle(self, outcome: Outcome, tokens: list[ArticleRef], reply: str) -> None:  # noqa: D102
        if outcome in _VALID_OUTCOMES and not self.has_replied:
            self._pool.first_reply(self)
        self._taken -= len(tokens)
        self._pool.disconnects.answered(tokens)
        self.outcomes[outcome] += len(tokens)
        self._pool.answered(outcome, len(tokens))
        self._source.settle(outcome, tokens, reply)

    def requeue(self, tokens: list[ArticleRef]) -> None:  # noqa: D102
        self._taken -= len(tokens)
        ended_by_us = self.connection.close_requested or self.connection.failed_internally
        if not ended_by_us and self._pool.disconnects.broke(tokens):
            self._source.broke(*tokens)
        else:
            self._source.requeue(tokens)

    def up(self, connection: FeedConnection) -> None:  # noqa: D102
        self._pool.up(self)

    def down(self, connection: FeedConnection, close_reason: CloseReason) -> None:  # noqa: D102
        self._pool.down(self, close_reason)


class ConnectionPool:
    """The connections to one peer. At most one is being opened at a time."""

    def __init__(self, peer: str, source: ArticleSource, settings: PoolSettings, clock: Clock) -> None:
        self.source = source
        self.settings = settings
        self.held = ""
        """The reason that sending to the peer is paused, or "" if it is not.

        While the peer is paused, the pool keeps all connections closed.
        """
        self.last_error = ""
        self.last_error_at: float | None = None
        self._peer = peer
        self._clock = clock
        self._backoff = Backoff(settings.reconnect, clock, Random())  # noqa: S311 - jitter, not security
        self._connections: list[PooledConnection] = []
        self._numbers = count(1)
        self._host = 0
        self._cause: CloseCause | None = None
        self._failing_since: float | None = None
        self._failure: CloseReason | None = None
        """The reason for the latest connection failure, or None if the peer is not considered to be failing.

        A successful handshake alone does not reset this value. It resets only `error_cause`.
        """
        self._dial: asyncio.Task[None] | None = None
        self._initial = settings.initial
        """Number of initial connections that are still to be opened, even if no article is queued.

        It is set at startup, and again when the hosts or the settings for connecting to them change.
        """
        self._probe_at: float | None = None
        """The time at which to reconnect after a failure even if no article is waiting, or None.

        This attempt detects that the peer is reachable again.
        """
        self._start = clock.monotonic() + settings.start_delay
        self._scaler = ConnectionScaler(settings.growth)
        self.disconnects = DisconnectTracker()
        self._was_busy = False
        self._ended = asyncio.Event()

    @property
    def open(self) -> list[PooledConnection]:
        """The established connections, oldest first."""
        return [pooled for pooled in self._connections if pooled.is_up]

    @property
    def is_up(self) -> bool:
        """Whether at least one connection is established."""
        return any(pooled.is_up for pooled in self._connections)

    @property
    def error_cause(self) -> CloseCause | None:
        """The cause of `last_error`; None while connected or if there was no error."""
        return None if self.is_up else self._cause

    def lasting_failure(self, seconds: float) -> CloseReason | None:
        """Return the latest failure if the peer has not worked for at least `seconds`, and is not paused."""
        since = None if self.held else self._failing_since
        return self._failure if since is not None and self._clock.monotonic() - since >= seconds else None

    @property
    def dialing(self) -> bool:
        """Whether a connection is being opened."""
        return len(self.open) < len(self._connections)

    @property
    def next_try_in(self) -> float:
        """Seconds until the backoff allows another attempt."""
        return self._backoff.remaining()

    def wake(self) -> None:
        """Tell the oldest connection that has room for more articles to start sending.

        Preferring the oldest lets connections that are not needed become idle.
        """
        for pooled in self._connections:
            if pooled.connection.capacity > 0:
                pooled.connection.wake()
                return

    def connect_if_needed(self) -> None:
        """Open a connection if there is none and one is allowed now."""
        if not self._connections and self._may_open():
            self._open()

    def poll(self, waiting: int, fullness: float) -> None:
        """Check the connections' timeouts, and adjust the number of connections. Call this once per second.

        If the connection limit and the backoff allow it, a connection is added when articles were waiting and all
        connections were busy on two calls in a row. `waiting` is the number of articles that are ready to send.
        `fullness` says how full the peer's queue is, from 0 to 1.
        """
        for pooled in list(self._connections):
            pooled.connection.poll(asyncio.get_running_loop().time())
        self._scaler.sample(fullness, self.settings.max_connections)
        limit = self._scaler.limit(self.settings.max_connections)
        self._shrink(limit)
        # Initial connections beyond the current limit are not carried over.
        self._initial = min(self._initial, max(0, limit - len(self._connections)))
        is_probe_due = self._probe_at is not None and self._clock.monotonic() >= self._probe_at
        if waiting or self._initial or is_probe_due:
            self.connect_if_needed()
        busy = waiting > 0 and all(pooled.connection.capacity <= 0 for pooled in self._connections)
        if (self._initial or (busy and self._was_busy)) and self._may_add(limit):
            self._open()
        self._was_busy = busy
        if self._failure and not waiting and self._needs_nothing():
            self._cause = None
            self._end_failure()

    def _needs_nothing(self) -> bool:
        """Return whether the pool is idle: it has no article in flight, and is not trying to reconnect.

        This is the case after an idle timeout, for example.
        """
        is_retrying = (bool(self._initial) or self._probe_at is not None) and not self.is_up
        return not is_retrying and all(pooled.is_idle for pooled in self._connections)

    def _shrink(self, limit: int) -> None:
        active = [pooled for pooled in self._connections if not pooled.connection.close_requested]
        for pooled in active[limit:]:
            pooled.connection.close("scaling down connections", SURPLUS_GRACE)

    def _may_open(self) -> bool:
        return not self.held and not self.next_try_in and self._clock.monotonic() >= self._start

    def _may_add(self, limit: int) -> bool:
        return len(self._connections) < limit and not self.dialing and self._may_open()

    def answered(self, outcome: Outcome, count: int) -> None:
        """Report `count` articles with this outcome to the component that scales the number of connections."""
        taken = outcome is Outcome.ACCEPTED
        self._scaler.settle(count if taken else 0, 0 if taken else count)

    def hold(self, reason: str, grace: float) -> None:
        """Pause the peer: close all connections within `grace` seconds, and open none until `release`."""
        self.held = reason
        for pooled in list(self._connections):
            pooled.connection.close(reason, grace)

    async def wait_closed(self) -> None:
        """Wait until all connections have closed."""
        while self._connections:
            self._ended.clear()
            await self._ended.wait()

    def release(self) -> None:
        """Resume connecting to the peer after `hold` has paused the pool. Any reconnection backoff is reset."""
        self.held = ""
        self._backoff.reset()
        self._hasten_probe()

    def _hasten_probe(self) -> None:
        if self._probe_at is not None:
            self._probe_at = self._clock.monotonic()

    def renew(self, settings: PoolSettings, grace: float) -> None:
        """Apply new settings to the pool.

        If the hosts or the connection settings have changed, close all connections; otherwise close only those above
        the new maximum. Each has `grace` seconds to finish its articles.
        """
        same = settings.hosts == self.settings.hosts and settings.connection == self.settings.connection
        if not same or (settings.reconnect, settings.login) != (self.settings.reconnect, self.settings.login):
            self._backoff = Backoff(settings.reconnect, self._clock, Random())  # noqa: S311 - as above
            self._initial = settings.initial
            self._hasten_probe()
        if settings.growth != self._scaler.settings:
            self._scaler = ConnectionScaler(settings.growth)
        self.settings = settings
        extra = self._connections[settings.max_connections :] if same else list(self._connections)
        for pooled in extra:
            pooled.connection.close("the settings changed", grace)

    def fail(self, reason: str) -> None:
        """Record that the peer is failing on every article, close all connections and back off."""
        failure = CloseReason(CloseCause.ARTICLES_FAILED, reason)
        self._record_error(failure)
        self._record_failure(failure)
        self._backoff.fail()
        for pooled in list(self._connections):
            pooled.connection.close(reason)

    def first_reply(self, pooled: PooledConnection) -> None:
        """Reset the backoff when a connection receives its first valid reply to an article."""
        pooled.has_replied = True
        self._end_failure()
        self._backoff.reset()
        log.debug("first valid reply from peer", peer=self._peer, line=pooled.number, address=pooled.address)

    def up(self, pooled: PooledConnection) -> None:
        """Mark a connection as established after its NNTP handshake, and tell it to start sending."""
        first = not self.is_up
        pooled.is_up = True
        self._probe_at = None
        pooled.opened = self._clock.wall()
        self._cause = None
        log.info("connection established", peer=self._peer, line=pooled.number, address=pooled.address)
        if first:
            self.source.connected()
        pooled.connection.wake()

    def down(self, pooled: PooledConnection, close_reason: CloseReason) -> None:
        """Handle a closed connection. After a failure, back off and move to the next host."""
        self._connections.remove(pooled)
        self._ended.set()
        if not pooled.connection.close_requested:
            self._record_error(close_reason)
            self._backoff.fail()
            if close_reason.cause is not CloseCause.INTERNAL_ERROR:
                self._host += 1
            if not self.is_up:
                self._record_failure(close_reason)
                if not pooled.is_up:
                    self._schedule_probe(close_reason.cause)
        log.info(
            "connection closed",
            peer=self._peer,
            line=pooled.number,
            address=pooled.address,
            reason=close_reason.reason,
        )
        if pooled.is_up and not self.is_up:
            self.source.disconnected()

    def _schedule_probe(self, cause: CloseCause) -> None:
        # Servers ban an address after several refusals in a short time.
        was_refused = cause in (CloseCause.AUTH_FAILED, CloseCause.REFUSED)
        delay = self.settings.reconnect.max_delay if was_refused else 0.0
        self._probe_at = self._clock.monotonic() + delay

    def _record_error(self, close_reason: CloseReason) -> None:
        self.last_error = close_reason.reason
        self._cause = close_reason.cause
        self.last_error_at = self._clock.wall()

    def _record_failure(self, failure: CloseReason) -> None:
        self._failure = failure
        if self._failing_since is None and not self.held:
            self._failing_since = self._clock.monotonic()

    def _end_failure(self) -> None:
        self._failure = None
        self._failing_since = None

    def _open(self) -> None:
        self._initial = max(0, self._initial - 1)
        host, port = self.settings.hosts[self._host % len(self.settings.hosts)]
        address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        pooled = PooledConnection(self, next(self._numbers), address, self._clock.wall())
        self._connections.append(pooled)
        self._dial = asyncio.get_running_loop().create_task(
            pooled.connection.connect(host, port), name=f"dial {self._peer} {address}"
        )
