"""The peerfeed, which tracks each article for one peer until the peer has given a final reply to it.

- A new article goes to the peer's memory queue, or to its backlog in Redis if the peer is down.
- With `backlog_first`, a new article must not overtake older ones, so it goes to Redis while any wait there. If Redis
  is full, it waits until the older ones have been sent.
- If neither memory nor Redis has room, the article stays in the feed log on disk and is read from there later. A slow
  peer therefore never delays other peers.
- If the peer's backlog is disabled, articles that do not fit into its memory queue are dropped and counted.
- The peer's checkpoint in the feed log advances only past articles that are finished or stored in Redis. After a
  restart, all other articles are read from the feed log again.

`Settler` handles the peer's replies, and drops articles.
"""

import asyncio
from collections.abc import Iterable, Sequence
from functools import partial

from forebay.outfeed.article_ref import ArticleRef, total_size
from forebay.outfeed.log.checkpoint import Checkpoint
from forebay.outfeed.peering.backlog import PeerBacklog
from forebay.outfeed.peering.connection_pool import ConnectionPool
from forebay.outfeed.peering.drop_reasons import EXPIRED, WITHDRAWN
from forebay.outfeed.peering.flow import DelayGate, FlowSettings, PeerContext, RateLimiter
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_counters import PeerCounters, QueueOccupancy, RateMeter
from forebay.outfeed.peering.peer_queue import PeerQueue, put_back
from forebay.outfeed.peering.poison import PoisonDetector
from forebay.outfeed.peering.settler import Settler
from forebay.outfeed.peering.trimmer import BacklogTrimmer
from forebay.outfeed.peering.withdrawals import Withdrawals
from forebay.outfeed.sending.feed import Bodies, OnLoaded, Outcome
from forebay.outfeed.sending.head_feed import without_bodies
from forebay.spill import Dropped

CATCH_UP_BATCH = 1000
"""Number of records to read from the feed log at once."""
BACKLOG_LOAD_POLLS = 30
"""Seconds to wait after startup for the peer's Redis backlog to become readable.

With `backlog_first`, new articles are not sent during this wait, so that they do not overtake the backlog. The time is
long enough for a previous process's lease on the backlog to expire.
"""


class Peerfeed:
    """Queues the articles for one peer, and supplies them to that peer's connections.

    While `live` is true, new articles are queued as they arrive. If neither the memory queue nor the backlog in Redis
    has room, `live` becomes false and new articles stay in the feed log on disk. They are later read from there,
    starting at `cursor`, until the peer has caught up.
    """

    def __init__(
        self,
        name: str,
        uid: str,
        number: int,
        queue: PeerQueue,
        poison: PoisonDetector,
        context: PeerContext,
        flow: FlowSettings,
    ) -> None:
        """Create a peerfeed. `number` is the peer's bit in the feed log's bitmaps."""
        self.name = name
        self.uid = uid
        self.number = number
        self.queue = queue
        self.counters = PeerCounters()
        self.settler = Settler(self, poison, context)
        self.occupancy = QueueOccupancy()
        self.trimmer = BacklogTrimmer(self, context.now)
        self.withdrawals = Withdrawals(self)
        self.parked = ParkedArticles(partial(context.feedlog.read_each, number))
        self.pool: ConnectionPool
        self.backlog: PeerBacklog
        self.cursor = context.feedlog.checkpoint(number) + 1
        """The sequence number at which to continue reading the feed log when the peer has to catch up."""
        self.live = False
        self.rate = RateMeter()
        self._flow = flow
        self._rate_limiter = RateLimiter(flow.rate, context.now())
        self._delay = DelayGate(flow.delay, context.now)
        self._context = context
        self._log = context.feedlog
        self._window = Checkpoint(self.cursor - 1)
        self._spilled: set[int] = set()
        self._polls_without_redis = 0
        self._awaits_backlog = self._log.count_owed(number) > self._log.count_owed(number, self.cursor)
        """Whether this process is still waiting for access to the backlog that its predecessor left in Redis."""
        self._behind = asyncio.Event()
        # Articles beyond the fan-out position are counted when they are offered.
        self.counters.offer(self._log.count_owed(number) - self._log.count_owed(number, context.fan_out.head))

    @property
    def checkpoint(self) -> int:
        """The feed log sequence number up to which the peer's articles are finished or stored in Redis."""
        if len(self._window):
            position = self._window.low_water
        else:
            position = (self._context.fan_out.head if self.live else self.cursor) - 1
        first_parked = self.parked.first
        return position if first_parked is None else min(position, first_parked - 1)

    @property
    def article_bytes(self) -> int:
        """Size of the articles that are kept for the peer, except for its dead letters."""
        return max(0, self._log.owed_bytes(self.number) - (self.counters.dead_bytes or 0))

    @property
    def kept_bytes(self) -> int:
        """Total bytes of the stored articles that the peer still needs, including its dead letters."""
        return self._log.owed_bytes(self.number)

    @property
    def excess_bytes(self) -> int:
        """The number of bytes by which the peer's stored articles exceed the size limit of its backlog.

        It is 0 or negative if they are within the limit.
        """
        limit = self._flow.max_article_bytes
        return 0 if limit is None else self.kept_bytes - limit

    @property
    def earliest_arrival(self) -> int:
        """The expiry cutoff in milliseconds since the epoch: articles that arrived earlier are too old to send.

        It is 0 if the peer has no age limit.
        """
        if self._flow.max_age is None:
            return 0
        return self._context.now() - int((self._flow.max_age + self._flow.delay) * 1000)

    @property
    def flow(self) -> FlowSettings:
        """The flow control settings."""
        return self._flow

    @flow.setter
    def flow(self, flow: FlowSettings) -> None:
        if flow.rate != self._flow.rate:
            self._rate_limiter = RateLimiter(flow.rate, self._context.now())
        self._flow = flow
        self._delay = DelayGate(flow.delay, self._context.now)
        if self._delay:
            self.live = False
        self._behind.set()

    # From the masterfeed and the feed log

    def offer(self, tokens: list[ArticleRef]) -> None:
        """Receive newly logged articles that are routed to this peer."""
        self.counters.offer(len(tokens), total_size(tokens))
        if self.live and not self.queue.overflowing:
            self._dispatch(tokens)
        else:
            self.live = False
            self._behind.set()

    async def follow(self) -> None:
        """Run the task that lets a peer catch up after it has fallen behind.

        Whenever the peer's queues have room, it reads the missed articles from the feed log and queues them.
        """
        while True:
            await self._behind.wait()
            self._behind.clear()
            self._retry_parked()
            while not self.live and self._has_capacity():
                if not self._catch_up():
                    break
                await asyncio.sleep(0)

    def _retry_parked(self) -> None:
        """Queue the deferred articles that wait in the feed log and are due for a retry.

        Only part of the memory queue is used for them, to leave room for new articles.
        """
        if not (self.parked and self.pool.is_up and len(self.queue.fresh) <= self.queue.size // 2):
            return
        if tokens := self.unpark(max(1, min(CATCH_UP_BATCH, self.queue.size // 4)), self._context.now()):
            self.counters.recall(len(tokens))
            self.queue.fresh.extend(tokens)
            self.pool.wake()

    def unpark(self, limit: int, now: int | None = None) -> list[ArticleRef]:
        """Read up to `limit` deferred articles back from the feed log.

        They were left there because Redis could not store them. If `now` is given, read only articles whose retry is
        due by then.
        """
        tokens = self.parked.take(limit, now)
        self._window.add([token.seq for token in tokens])
        return tokens

    def _catch_up(self) -> bool:
        """Read the next batch of the peer's articles from the feed log, and queue them for sending.

        Return whether there may be more to read.
        """
        fan_out_head, start = self._context.fan_out.head, self.cursor
        if self._delay.holds_all:
            return False
        tokens, cursor = self._log.read(start, CATCH_UP_BATCH, self.number)
        tokens = [token for token in tokens if token.seq < fan_out_head and token.seq not in self._spilled]
        if held_back := self._delay.held_back(tokens):
            tokens, cursor = tokens[: -len(held_back)], held_back[0].seq
        if tokens:
            self._dispatch(tokens)
        self.cursor = min(cursor, fan_out_head)
        if self.cursor == fan_out_head:
            self.live = not self._delay
            self._spilled.clear()
        return self.cursor > start

    def _has_capacity(self) -> bool:
        if not self._flow.keeps_backlog:
            return True
        if self._flow.backlog_first and self._awaits_backlog and not self.backlog.is_draining:
            return False
        # With `backlog_first`, articles wait in `spilling` while Redis is unavailable.
        waiting = len(self.queue.fresh) + (len(self.queue.spilling) if self._flow.backlog_first else 0)
        if self.pool.is_up and waiting <= self.queue.size // 2:
            return True
        return self.backlog.writable and not self.queue.overflowing

    def _dispatch(self, tokens: list[ArticleRef]) -> None:
        self._window.add([token.seq for token in tokens])
        self.cursor = tokens[-1].seq + 1
        spilling = len(self.queue.spilling)
        if not self._queues_fresh():
            if self._flow.backlog_first:
                self.queue.spill_all()  # The backlog is sent first, and would overtake these older articles.
            self.queue.spilling.extend(tokens)
        else:
            self.queue.push(tokens)
            if self.queue.spilling and self._flow.backlog_first and self._flow.keeps_backlog:
                self.queue.spill_all()  # The oldest have overflowed, and the others must not overtake them.
        if self.pool.is_up:
            self.pool.wake()
        else:
            self.pool.connect_if_needed()
        if self.queue.spilling:
            self._overflowed(len(self.queue.spilling) - spilling)

    def _queues_fresh(self) -> bool:
        """Return whether new articles should wait in the memory queue instead of going straight to Redis."""
        if not self._flow.keeps_backlog:
            return True
        if not self.pool.is_up:
            return False
        return not (self._flow.backlog_first and (self.queue.spilling or self.queue.resent or self.backlog.has_unread))

    def _overflowed(self, count: int) -> None:
        if self._flow.keeps_backlog:
            self.counters.spooled["overflow" if self.pool.is_up else "sleeping"] += count
            self.backlog.wake()
        else:
            self.settler.discard(self.queue.take_spilling(len(self.queue.spilling)), "no-backlog")

    def oldest_in_log(self) -> int | None:
        """Return the arrival time of the oldest article that is in the feed log but not yet queued, or None.

        The time is in milliseconds since the epoch.
        """
        fan_out_head = self._context.fan_out.head
        tokens = [] if self.live else self._log.read(self.cursor, 1, self.number)[0]
        return tokens[0].arrival if tokens and tokens[0].seq < fan_out_head else None

    def oldest_parked(self) -> int | None:
        """Return the arrival time of the oldest deferred article that waits in the feed log, in epoch milliseconds."""
        first = self.parked.first
        tokens = [] if first is None else self._log.read_each(self.number, [first])
        return tokens[0].arrival if tokens else None

    def undispatched(self, limit: int) -> list[ArticleRef]:
        """Return up to `limit` of the peer's oldest articles that are in the feed log but not yet queued."""
        fan_out_head, position = self._context.fan_out.head, self.cursor
        while not self.live and position < fan_out_head:
            tokens, position = self._log.read(position, limit, self.number)
            if tokens := [token for token in tokens if token.seq < fan_out_head and token.seq not in self._spilled]:
                return tokens
        return []

    def spilled(self, limit: int) -> list[ArticleRef]:
        """Return up to `limit` of the oldest articles in the peer's Redis backlog that are not also in memory.

        They are looked up in the feed log, so this works while Redis is unavailable.
        """
        position = 0
        while position < self.cursor:
            tokens, position = self._log.read(position, limit, self.number)
            if tokens := [token for token in tokens if token.seq < self.cursor and self.backlog.lacks(token.seq)]:
                return tokens
        return []

    def poll(self) -> None:
        """Do the periodic work for this peer's queue. Call this once per second.

        It samples statistics, polls the connection pool, and wakes the tasks that read the feed log and the Redis
        backlog.
        """
        self.withdrawals.settle()
        self.rate.sample(self.counters.settled)
        self.occupancy.sample(len(self.queue.fresh), self.queue.size)
        self.pool.poll(self._waiting(), min(1.0, len(self.queue.fresh) / self.queue.size))
        self.backlog.park_deferrals()
        self._polls_without_redis = 0 if self.backlog.is_draining else self._polls_without_redis + 1
        if self.backlog.is_draining or self._polls_without_redis > BACKLOG_LOAD_POLLS:
            self._awaits_backlog = False
        # The first poll precedes the connection to Redis, with which dead letters would be dropped first.
        if self._polls_without_redis > 1:
            self.trimmer.trim_without_redis()
        self._behind.set()
        self.backlog.wake()

    def _waiting(self) -> int:
        """Return how many articles are waiting to be sent, which tells the pool whether it needs connections.

        Articles within the peer's configured delay do not count. Deferred articles count only if nothing else is
        waiting.
        """
        held_back = self._log.count_owed(self.number, self.cursor) if self._delay.holds_some else 0
        queued = max(0, self.counters.queued - held_back)
        return queued or self.counters.deferred

    # The `BacklogOwner` and `SpoolOwner` protocols

    def needs(self, seq: int) -> bool:
        """Return whether the peer still needs the article."""
        return self._log.holds(self.number, seq)

    def logged(self, seq: int) -> bool:
        """Return whether the article `seq` has been queued for the peer, and is neither finished nor safely in Redis.

        The feed log then keeps track of the article. `seq` is its sequence number in that log.
        """
        return seq in self._window or seq in self.parked

    def needs_all(self, seqs: list[int]) -> bool:
        """Return whether the peer still needs all of these articles."""
        return self._log.holds_all(self.number, seqs)

    def filter_logged(self, seqs: list[int]) -> set[int]:
        """Return the sequence numbers among `seqs` of unfinished articles that are not safely in Redis.

        These articles were queued for the peer, and the feed log keeps track of them.
        """
        logged = self._window.filter_pending(seqs)
        return logged.union(filter(self.parked.__contains__, seqs)) if self.parked else logged

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """Record that these articles are finished, are stored in Redis, or wait for a retry in `parked`.

        The peer's checkpoint may then advance past them, so that a restart does not read them from the feed log again.
        It does not advance past an article that is still in `parked`.
        """
        self._window.done(seqs)

    def take_back(self, seqs: list[int]) -> None:
        """Mark these unsent articles as pending in the feed log again, as their Redis entries are being removed."""
        self._window.add(seqs)

    def skip_spilled(self, seqs: set[int]) -> None:
        """Set the articles to skip when the peer's queue is filled from the feed log.

        They are already in the peer's backlog in Redis.
        """
        self._spilled = seqs

    def dropped(self, dropped: Dropped, tokens: list[ArticleRef]) -> None:
        """Count articles as dropped for this peer, because their Redis entries were dropped.

        `dropped` gives the cause: a size limit, an age limit or a compaction. `tokens` must not include articles that
        are still queued for the peer somewhere else.
        """
        self.settler.drop_spilled(dropped.kind, tokens, dropped.reason)

    async def trim(self) -> None:
        """Drop the peer's oldest articles if its backlog is over a limit or the disk is nearly full.

        Also delete the dead letters of articles that were cancelled through the Withdraw RPC.
        """
        await self.withdrawals.delete_dead_letters()
        await self.trimmer.trim()

    @property
    def next_flush(self) -> int:
        """Number of the next feed log flush, which records on disk that finished articles are not needed."""
        return self._log.next_flush

    @property
    def flushed(self) -> int:
        """The number of the feed log's last completed flush to disk. Flushes are numbered consecutively."""
        return self._log.flushed

    @property
    def is_sending(self) -> bool:
        """Whether a connection is up."""
        return self.pool.is_up

    def refilled(self) -> None:
        """Wake a connection, because the memory queue has articles to send again."""
        self.pool.wake()

    # The `ArticleSource` protocol

    def take(self, limit: int) -> list[ArticleRef]:
        """Remove and return up to `limit` articles for a connection to send.

        The list is empty while deferred articles or dead letters pile up faster than Redis can store them.
        """
        if self.backlog.congested:
            return []
        # A connection asks until it gets nothing, so most calls find the queue empty.
        tokens = self._take_queued(limit) if self.queue else []
        if self.queue.running_low:
            self.backlog.request_refill()
            if not self.live or self.parked:
                self._behind.set()
        return tokens

    def _take_queued(self, limit: int) -> list[ArticleRef]:
        limit = min(limit, self._rate_limiter.available(self._context.now()))
        spilling_too = not (self.backlog.writable or self._has_older_in_backlog())
        # Articles from a dropped connection go first: one of them may be the cause.
        resent_first = self._flow.backlog_first or self.pool.disconnects.isolating
        while tokens := self.queue.take(limit, spilling_too=spilling_too, resent_first=resent_first):
            if tokens := self._without_expired(self._without_withdrawn(tokens)):
                break
        self._rate_limiter.spend(len(tokens))
        self.counters.send(len(tokens))
        return tokens

    def _has_older_in_backlog(self) -> bool:
        """Return whether `backlog_first` is set and older articles from Redis still have to be sent.

        If so, new articles must wait for them, even if Redis has no room for the new ones.
        """
        has_readable = self.backlog.is_draining and self.backlog.has_unread
        return self._flow.backlog_first and (has_readable or bool(self.queue.resent))

    def _without_withdrawn(self, tokens: list[ArticleRef]) -> list[ArticleRef]:
        """Drop the articles that were cancelled through the Withdraw RPC, and return the remaining ones.

        This is checked before sending, because a cancelled article may have been requeued since the queue was last
        cleaned.
        """
        if not self.withdrawals:
            return tokens
        withdrawn, others = self.withdrawals.split(tokens)
        if withdrawn:
            self.settler.discard(withdrawn, WITHDRAWN)
        return others

    def _without_expired(self, tokens: list[ArticleRef]) -> list[ArticleRef]:
        """Drop the articles that are older than the peer's age limit, and return the others.

        The age limit on the Redis backlog is not enough, because it counts from when an entry was last written, and not
        from the article's arrival.
        """
        if self._flow.max_age is None:
            return tokens
        earliest = self.earliest_arrival
        if expired := [token for token in tokens if token.arrival < earliest]:
            self.settler.discard(expired, EXPIRED)
        return [token for token in tokens if token.arrival >= earliest]

    def load(self, tokens: Sequence[ArticleRef], on_loaded: OnLoaded) -> Bodies | None:
        """Return the data to send for these articles, or None if it must first be read from disk.

        In that case, `on_loaded` receives the data later.
        """
        loaded = self._context.bodies.load(
            tokens, lambda read: on_loaded(read if isinstance(read, Exception) else self._to_send(tokens, read))
        )
        return loaded and self._to_send(tokens, loaded)

    def _to_send(self, tokens: Sequence[ArticleRef], bodies: Bodies) -> Bodies:
        if self.withdrawals:
            bodies = self.withdrawals.withhold(tokens, bodies)
        return without_bodies(bodies) if self._flow.headers_only else bodies

    def suspect(self, tokens: list[ArticleRef]) -> None:
        """Mark articles as possible poison messages, because they failed while other articles succeeded."""
        self.settler.poison.suspect(tokens)

    def settle(self, outcome: Outcome, tokens: list[ArticleRef], reply: str) -> None:
        """Apply the peer's reply to some articles."""
        self.settler.settle(outcome, tokens, reply)

    def broke(self, token: ArticleRef) -> None:
        """Handle an article that made the peer drop the connection."""
        self.settler.broke(token)

    def requeue(self, tokens: list[ArticleRef]) -> None:
        """Return a closed connection's unanswered articles to the queue."""
        self.counters.requeue(len(tokens))
        fresh, resent = self.backlog.by_origin(tokens)
        if self._flow.backlog_first and self.queue.spilling:
            put_back(self.queue.spilling, fresh)  # They are older than those that wait there.
            fresh = []
        self.queue.put_back(fresh, resent)
        self.pool.wake()

    def connected(self) -> None:
        """Wake the tasks that fill the peer's memory queue, because the first connection to the peer is now open."""
        self._behind.set()
        self.backlog.wake()

    def disconnected(self) -> None:
        """Handle the closing of the peer's last connection: move its memory queue to Redis, if the backlog is enabled.

        Articles that were read back from Redis need not be moved, because their entries are still there.
        """
        if self._flow.keeps_backlog:
            self.counters.spooled["on-close"] += len(self.queue.fresh)
            self.queue.spill_all()
            self.backlog.wake()
