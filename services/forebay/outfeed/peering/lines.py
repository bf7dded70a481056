"""The lines of a peer: its connections, when another is opened, and when the next try is due."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import count
from random import Random
from typing import Protocol

import structlog

from forebay.outfeed.peering.connection_scaler import ConnectionScaler, GrowthSettings
from forebay.outfeed.peering.poison import DisconnectTracker
from forebay.outfeed.sending.connection import Connection, ConnectionSettings
from forebay.outfeed.sending.ending import Cause, Ending
from forebay.outfeed.sending.feed import Bodies, FeedConnection, OnLoaded, Outcome
from forebay.outfeed.sending.handshake import Login
from forebay.outfeed.token import Token
from forebay.runtime.backoff import Backoff, BackoffSettings
from forebay.runtime.clock import Clock

log = structlog.stdlib.get_logger(__name__)
_VALID_OUTCOMES = frozenset({Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.DEFERRED})
"""What a peer that works answers."""
SURPLUS_GRACE = 10.0
"""Seconds that what is in flight has on a line that is not needed any more."""


class ArticleSource(Protocol):
    """The peerfeed as its lines see it: `Feed` without the coming and going of connections."""

    def take(self, limit: int) -> list[Token]:
        """See `Feed`."""

    def load(self, tokens: Sequence[Token], on_loaded: OnLoaded) -> Bodies | None:
        """See `Feed`."""

    def suspect(self, tokens: list[Token]) -> None:
        """See `Feed`."""

    def settle(self, outcome: Outcome, tokens: list[Token], reply: str) -> None:
        """See `Feed`."""

    def requeue(self, tokens: list[Token]) -> None:
        """See `Feed`."""

    def broke(self, token: Token) -> None:
        """The peer broke the connection at this article, which was alone on it."""

    def connected(self) -> None:
        """The first line is up."""

    def disconnected(self) -> None:
        """The last line is gone."""


@dataclass(frozen=True)
class PoolSettings:
    """Where a peer is and how it is dialled."""

    hosts: tuple[tuple[str, int], ...]
    """Host and port; the next one is tried after a failure."""
    max_connections: int
    """Connections at most."""
    reconnect: BackoffSettings
    connection: ConnectionSettings
    initial: int = 1
    """Connections that are opened at the start, though nothing waits."""
    start_delay: float = 0.0
    """Seconds from the start until the first is opened."""
    growth: GrowthSettings = field(default_factory=GrowthSettings)
    """What bounds their number below `max_connections`."""
    login: Login | None = None
    """What the peer is told about us, from the next connection on: those that are open stay."""


class PooledConnection:
    """One connection and what it did. It is the `Feed` that the connection sees."""

    def __init__(self, pool: "ConnectionPool", number: int, address: str, opened: float) -> None:
        self.number = number
        self.address = address
        self.opened = opened
        """Wall clock, seconds; of the handshake's end once it is up."""
        self.is_up = False
        self.is_secured = pool.settings.connection.tls is not None
        """Articles go under TLS; where that fails none go."""
        self.has_replied = False
        """The peer answered to an article as it should."""
        self.outcomes: Counter[Outcome] = Counter()
        self.connection = Connection(self, pool.settings.connection, pool.settings.login)
        self._pool = pool
        self._source = pool.source
        self._taken = 0
        """Articles that were neither settled nor given back."""

    def take(self, limit: int) -> list[Token]:  # noqa: D102
        if self._pool.disconnects.isolating:
            limit = min(limit, 1 - self._taken)
        tokens = self._source.take(limit) if limit > 0 else []
        self._taken += len(tokens)
        return tokens

    def load(self, tokens: Sequence[Token], on_loaded: OnLoaded) -> Bodies | None:  # noqa: D102
        return self._source.load(tokens, on_loaded)

    def suspect(self, tokens: list[Token]) -> None:  # noqa: D102
        self._source.suspect(tokens)

    def settle(self, outcome: Outcome, tokens: list[Token], reply: str) -> None:  # noqa: D102
        if outcome in _VALID_OUTCOMES and not self.has_replied:
            self._pool.first_reply(self)
        self._taken -= len(tokens)
        self._pool.disconnects.answered(tokens)
        self.outcomes[outcome] += len(tokens)
        self._pool.answered(outcome, len(tokens))
        self._source.settle(outcome, tokens, reply)

    def requeue(self, tokens: list[Token]) -> None:  # noqa: D102
        self._taken -= len(tokens)
        ended_by_us = self.connection.close_requested or self.connection.failed_internally
        if not ended_by_us and self._pool.disconnects.broke(tokens):
            self._source.broke(*tokens)
        else:
            self._source.requeue(tokens)

    def up(self, connection: FeedConnection) -> None:  # noqa: D102
        self._pool.up(self)

    def down(self, connection: FeedConnection, ending: Ending) -> None:  # noqa: D102
        self._pool.down(self, ending)


class ConnectionPool:
    """All connections of one peer. At most one is being opened at a time."""

    def __init__(self, peer: str, source: ArticleSource, settings: PoolSettings, clock: Clock) -> None:
        self.source = source
        self.settings = settings
        self.held = ""
        """Why no line may be open; empty when they may."""
        self.last_error = ""
        self.last_error_at: float | None = None
        self._peer = peer
        self._clock = clock
        self._backoff = Backoff(settings.reconnect, clock, Random())  # noqa: S311 - spreads tries, guards nothing
        self._connections: list[PooledConnection] = []
        self._numbers = count(1)
        self._host = 0
        self._cause: Cause | None = None
        self._dial: asyncio.Task[None] | None = None
        self._initial = settings.initial
        """Lines still to be opened though nothing waits."""
        self._start = clock.monotonic() + settings.start_delay
        self._scaler = ConnectionScaler(settings.growth)
        self.disconnects = DisconnectTracker()
        self._was_busy = False
        self._ended = asyncio.Event()

    @property
    def open(self) -> list[PooledConnection]:
        """Lines that take articles, the oldest first."""
        return [pooled for pooled in self._connections if pooled.is_up]

    @property
    def is_up(self) -> bool:
        """At least one line takes articles."""
        return any(pooled.is_up for pooled in self._connections)

    @property
    def error_cause(self) -> Cause | None:
        """What `last_error` was; None while a line is up, and when nothing went wrong."""
        return None if self.is_up else self._cause

    @property
    def dialling(self) -> bool:
        """A line is being opened."""
        return len(self.open) < len(self._connections)

    @property
    def next_try_in(self) -> float:
        """Seconds until a line may be opened again."""
        return self._backoff.remaining()

    def wake(self) -> None:
        """Let one line that has room take articles; the oldest such one, so that spare lines can fall idle."""
        for pooled in self._connections:
            if pooled.connection.capacity > 0:
                pooled.connection.wake()
                return

    def connect_if_needed(self) -> None:
        """There is something to send and no line: open one, unless it is not yet time."""
        if not self._connections and self._may_open():
            self._open()

    def poll(self, waiting: int, fullness: float) -> None:
        """Once a second: time-outs, and a line more while `waiting` articles find all lines busy twice in a row.

        `fullness` is that of the queue in memory, from 0 to 1.
        """
        for pooled in list(self._connections):
            pooled.connection.poll(asyncio.get_running_loop().time())
        self._scaler.sample(fullness, self.settings.max_connections)
        limit = self._scaler.limit(self.settings.max_connections)
        self._shrink(limit)
        # What may not be opened at the start is not left over for later.
        self._initial = min(self._initial, max(0, limit - len(self._connections)))
        if waiting or self._initial:
            self.connect_if_needed()
        busy = waiting > 0 and all(pooled.connection.capacity <= 0 for pooled in self._connections)
        if (self._initial or (busy and self._was_busy)) and self._may_add(limit):
            self._open()
        self._was_busy = busy

    def _shrink(self, limit: int) -> None:
        active = [pooled for pooled in self._connections if not pooled.connection.close_requested]
        for pooled in active[limit:]:
            pooled.connection.close("scaling down connections", SURPLUS_GRACE)

    def _may_open(self) -> bool:
        return not self.held and not self.next_try_in and self._clock.monotonic() >= self._start

    def _may_add(self, limit: int) -> bool:
        return len(self._connections) < limit and not self.dialling and self._may_open()

    def answered(self, outcome: Outcome, count: int) -> None:
        """The peer answered about so many articles."""
        taken = outcome is Outcome.ACCEPTED
        self._scaler.settle(count if taken else 0, 0 if taken else count)

    def hold(self, reason: str, grace: float) -> None:
        """Close all lines and open none until `release`."""
        self.held = reason
        for pooled in list(self._connections):
            pooled.connection.close(reason, grace)

    async def wait_closed(self) -> None:
        """Wait until no line is left."""
        while self._connections:
            self._ended.clear()
            await self._ended.wait()

    def release(self) -> None:
        """Lines may be opened again, at once."""
        self.held = ""
        self._backoff.reset()

    def renew(self, settings: PoolSettings, grace: float) -> None:
        """Use other settings: lines to another place or of another kind end, the next are opened with the new ones."""
        same = settings.hosts == self.settings.hosts and settings.connection == self.settings.connection
        if not same or (settings.reconnect, settings.login) != (self.settings.reconnect, self.settings.login):
            self._backoff = Backoff(settings.reconnect, self._clock, Random())  # noqa: S311 - as above
            self._initial = settings.initial
        if settings.growth != self._scaler.settings:
            self._scaler = ConnectionScaler(settings.growth)
        self.settings = settings
        extra = self._connections[settings.max_connections :] if same else list(self._connections)
        for pooled in extra:
            pooled.connection.close("the settings changed", grace)

    def fail(self, reason: str) -> None:
        """Something is wrong with the peer itself: wait as long as a failed try would, and say why."""
        self._record_error(Ending(Cause.ARTICLES_FAILED, reason))
        self._backoff.fail()
        for pooled in list(self._connections):
            pooled.connection.close(reason)

    def first_reply(self, pooled: PooledConnection) -> None:
        """`pooled` got its first proper answer about an article: the peer works."""
        pooled.has_replied = True
        self._backoff.reset()
        log.debug("first valid reply from peer", peer=self._peer, connection=pooled.number, address=pooled.address)

    def up(self, pooled: PooledConnection) -> None:
        """`pooled` may be used."""
        first = not self.is_up
        pooled.is_up = True
        pooled.opened = self._clock.wall()
        self._cause = None
        log.info("connection established", peer=self._peer, connection=pooled.number, address=pooled.address)
        if first:
            self.source.connected()
        pooled.connection.wake()

    def down(self, pooled: PooledConnection, ending: Ending) -> None:
        """`pooled` ended."""
        self._connections.remove(pooled)
        self._ended.set()
        if not pooled.connection.close_requested:
            self._record_error(ending)
            self._backoff.fail()
            if ending.cause is not Cause.INTERNAL_ERROR:
                self._host += 1
        log.info(
            "connection closed", peer=self._peer, connection=pooled.number, address=pooled.address, reason=ending.reason
        )
        if pooled.is_up and not self.is_up:
            self.source.disconnected()

    def _record_error(self, ending: Ending) -> None:
        self.last_error = ending.reason
        self._cause = ending.cause
        self.last_error_at = self._clock.wall()

    def _open(self) -> None:
        self._initial = max(0, self._initial - 1)
        host, port = self.settings.hosts[self._host % len(self.settings.hosts)]
        address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        pooled = PooledConnection(self, next(self._numbers), address, self._clock.wall())
        self._connections.append(pooled)
        self._dial = asyncio.get_running_loop().create_task(
            pooled.connection.connect(host, port), name=f"dial {self._peer} {address}"
        )
