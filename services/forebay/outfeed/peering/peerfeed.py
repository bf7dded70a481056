"""A peerfeed: tracks each article routed to one peer, from the feed log to the peer's final reply.

- A new article goes to the memory queue, or to the backlog if the peer is down. With `backlog_first`, it also goes
  there while older articles wait, which it would otherwise overtake. If Redis is full, it waits for them too.
- If neither has room, the article stays in the feed log and is read later, so a slow peer never delays the others.
- A peer without a backlog drops and counts the articles that overflow its memory queue.
- A final reply releases the article. A deferral or an error retries it, until it becomes a dead letter.
- A dead letter that the backlog cannot take is deferred instead, so that it is not lost.
- An article whose body or record is damaged is dropped and counted, because no retry can succeed.
- The checkpoint passes only articles that are settled or in Redis, so a restart reads all others from the feed log.
"""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING

import structlog

from forebay.outfeed.log.checkpoint import Checkpoint
from forebay.outfeed.peering.drop_reasons import EXPIRED, WITHDRAWN
from forebay.outfeed.peering.flow import DelayGate, FlowSettings, PeerContext, RateLimiter
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_counters import PeerCounters, QueueOccupancy, RateMeter
from forebay.outfeed.peering.peer_queue import PeerQueue, put_back
from forebay.outfeed.peering.poison import PoisonDetector
from forebay.outfeed.peering.provenance import foreign_seqs
from forebay.outfeed.peering.reply_counter import ReplyCounter
from forebay.outfeed.peering.trimmer import BacklogTrimmer
from forebay.outfeed.peering.withdrawals import Withdrawals
from forebay.outfeed.sending.feed import Bodies, OnLoaded, Outcome
from forebay.outfeed.sending.head_feed import without_bodies
from forebay.outfeed.token import Token
from forebay.spill import Dropped, Kind

if TYPE_CHECKING:
    from forebay.outfeed.peering.backlog import Backlog
    from forebay.outfeed.peering.connection_pool import ConnectionPool

log = structlog.stdlib.get_logger(__name__)
CATCH_UP_BATCH = 1000
"""Number of records to read from the feed log at once."""
BACKLOG_LOAD_POLLS = 30
"""Seconds after a start for which `backlog_first` waits for Redis, which has older articles. It outlasts a lease."""
DISCONNECT_REASON = "the connection broke at this article"
"""Recorded in place of a reply when an article makes the peer drop the connection."""


class Peerfeed:
    """Queues one peer's articles for its connections and records their outcomes.

    While `live`, it receives each article on arrival. If neither the memory queue nor the backlog can take more, it
    falls behind and later reads the feed log from `cursor` until it has caught up.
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
        """`number` is the peer's bit in the feed log's bitmaps."""
        self.name = name
        self.uid = uid
        self.number = number
        self.queue = queue
        self.poison = poison
        self.counters = PeerCounters()
        self.replies = ReplyCounter()
        self.occupancy = QueueOccupancy()
        self.trimmer = BacklogTrimmer(self, context.now)
        self.withdrawals = Withdrawals(self)
        self.parked = ParkedArticles(partial(context.feedlog.read_each, number))
        self.pool: ConnectionPool
        self.backlog: Backlog
        self.cursor = context.feedlog.checkpoint(number) + 1
        """The first feed log position that has not been dispatched."""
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
        """Whether articles of an earlier process are in Redis, which is expected to become readable."""
        self._behind = asyncio.Event()
        self._handlers: dict[Outcome, Callable[[list[Token], str], None]] = {
            Outcome.ACCEPTED: self._accepted,
            Outcome.REFUSED: self._refused,
            Outcome.REJECTED: self._rejected,
            Outcome.DEFERRED: self._deferred,
            Outcome.FAILED: self._failed,
            Outcome.MISSING: self._missing,
        }
        # Articles beyond the fan-out position are counted when they are offered.
        self.counters.offer(self._log.count_owed(number) - self._log.count_owed(number, context.fan_out.head))

    @property
    def checkpoint(self) -> int:
        """The position up to which all of this peer's articles are settled or held by Redis."""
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
        """Size of all articles that are kept for the peer, including its dead letters."""
        return self._log.owed_bytes(self.number)

    @property
    def excess_bytes(self) -> int:
        """Amount by which those articles exceed their size limit."""
        limit = self._flow.max_article_bytes
        return 0 if limit is None else self.kept_bytes - limit

    @property
    def earliest_arrival(self) -> int:
        """Arrival time before which an article has expired, in milliseconds since the epoch; 0 without a limit."""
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

    def offer(self, tokens: list[Token]) -> None:
        """Receive newly logged articles that are routed to this peer."""
        self.counters.offer(len(tokens), _total_size(tokens))
        if self.live and not self.queue.overflowing:
            self._dispatch(tokens)
        else:
            self.live = False
            self._behind.set()

    async def follow(self) -> None:
        """Run forever, dispatching articles from the feed log whenever the peer is behind and has capacity."""
        while True:
            await self._behind.wait()
            self._behind.clear()
            self._retry_parked()
            while not self.live and self._has_capacity():
                if not self._catch_up():
                    break
                await asyncio.sleep(0)

    def _retry_parked(self) -> None:
        """Queue parked articles that are due, and leave room for new ones."""
        if not (self.parked and self.pool.is_up and len(self.queue.fresh) <= self.queue.size // 2):
            return
        if tokens := self.unpark(max(1, min(CATCH_UP_BATCH, self.queue.size // 4)), self._context.now()):
            self.counters.recall(len(tokens))
            self.queue.fresh.extend(tokens)
            self.pool.wake()

    def unpark(self, limit: int, now: int | None = None) -> list[Token]:
        """Return up to `limit` parked articles to memory. With `now`, only those that are due."""
        tokens = self.parked.take(limit, now)
        self._window.add([token.seq for token in tokens])
        return tokens

    def _catch_up(self) -> bool:
        """Dispatch the next batch from the feed log, and return whether there may be more."""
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

    def _dispatch(self, tokens: list[Token]) -> None:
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
        """Return whether new articles go to the memory queue rather than the backlog."""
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
            self.discard(self.queue.take_spilling(len(self.queue.spilling)), "no-backlog")

    def oldest_in_log(self) -> int | None:
        """Return the arrival time of the first undispatched article, in milliseconds since the epoch."""
        fan_out_head = self._context.fan_out.head
        tokens = [] if self.live else self._log.read(self.cursor, 1, self.number)[0]
        return tokens[0].arrival if tokens and tokens[0].seq < fan_out_head else None

    def oldest_parked(self) -> int | None:
        """Return the arrival time of the oldest parked article, in milliseconds since the epoch."""
        first = self.parked.first
        tokens = [] if first is None else self._log.read_each(self.number, [first])
        return tokens[0].arrival if tokens else None

    def undispatched(self, limit: int) -> list[Token]:
        """Return up to `limit` of the first articles that wait only in the feed log."""
        fan_out_head, position = self._context.fan_out.head, self.cursor
        while not self.live and position < fan_out_head:
            tokens, position = self._log.read(position, limit, self.number)
            if tokens := [token for token in tokens if token.seq < fan_out_head and token.seq not in self._spilled]:
                return tokens
        return []

    def spilled(self, limit: int) -> list[Token]:
        """Return up to `limit` of the first articles that wait only in Redis, from their records in the feed log."""
        position = 0
        while position < self.cursor:
            tokens, position = self._log.read(position, limit, self.number)
            if tokens := [token for token in tokens if token.seq < self.cursor and self.backlog.lacks(token.seq)]:
                return tokens
        return []

    def poll(self) -> None:
        """Sample statistics, poll the pool and wake the background tasks. Call once per second."""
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
        """Return the number of articles that could be sent now."""
        held_back = self._log.count_owed(self.number, self.cursor) if self._delay.holds_some else 0
        queued = max(0, self.counters.queued - held_back)
        return queued or self.counters.deferred

    # The `BacklogOwner` and `SpoolOwner` protocols

    def needs(self, seq: int) -> bool:
        """Return whether the peer still needs the article."""
        return self._log.holds(self.number, seq)

    def logged(self, seq: int) -> bool:
        """Return whether the article was dispatched from the feed log and is still owned by it."""
        return seq in self._window or seq in self.parked

    def needs_all(self, seqs: list[int]) -> bool:
        """Return whether `needs` is true for every article."""
        return self._log.holds_all(self.number, seqs)

    def filter_logged(self, seqs: list[int]) -> set[int]:
        """Return the articles for which `logged` is true."""
        logged = self._window.filter_pending(seqs)
        return logged.union(filter(self.parked.__contains__, seqs)) if self.parked else logged

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """Let the checkpoint pass these articles, which are settled or held by Redis."""
        self._window.done(seqs)

    def take_back(self, seqs: list[int]) -> None:
        """Record that the feed log owns these articles again, because they lose their entries."""
        self._window.add(seqs)

    def skip_spilled(self, seqs: set[int]) -> None:
        """Skip these articles when reading the feed log, because Redis already has them."""
        self._spilled = seqs

    def dropped(self, dropped: Dropped, tokens: list[Token]) -> None:
        """Release articles that a limit or a compaction removed and that have no other copy pending."""
        self.drop_spilled(dropped.kind, tokens, dropped.reason)

    async def trim(self) -> None:
        """Drop the articles that exceed the size limit or must make room on the disk."""
        await self.withdrawals.delete_dead_letters()
        await self.trimmer.trim()

    @property
    def next_flush(self) -> int:
        """Number of the feed log flush that will make the releases so far durable."""
        return self._log.next_flush

    @property
    def flushed(self) -> int:
        """Number of the last completed flush."""
        return self._log.flushed

    @property
    def is_sending(self) -> bool:
        """Whether a connection is up."""
        return self.pool.is_up

    def refilled(self) -> None:
        """Wake a connection, because the queue has tokens again."""
        self.pool.wake()

    # The `ArticleSource` protocol

    def take(self, limit: int) -> list[Token]:
        """Return the next tokens to send; none while Redis is behind with storing deferrals."""
        if self.backlog.congested:
            return []
        # A connection asks until it gets nothing, so most calls find the queue empty.
        tokens = self._take_queued(limit) if self.queue else []
        if self.queue.running_low:
            self.backlog.request_refill()
            if not self.live or self.parked:
                self._behind.set()
        return tokens

    def _take_queued(self, limit: int) -> list[Token]:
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
        """Return whether articles that Redis cannot take have to wait for those that it has."""
        has_readable = self.backlog.is_draining and self.backlog.has_unread
        return self._flow.backlog_first and (has_readable or bool(self.queue.resent))

    def _without_withdrawn(self, tokens: list[Token]) -> list[Token]:
        """Drop the withdrawn articles that have returned to the queue since the last poll."""
        if not self.withdrawals:
            return tokens
        withdrawn, others = self.withdrawals.split(tokens)
        if withdrawn:
            self.discard(withdrawn, WITHDRAWN)
        return others

    def _without_expired(self, tokens: list[Token]) -> list[Token]:
        """Expire the articles that are too old. Redis knows only when an entry was last written."""
        if self._flow.max_age is None:
            return tokens
        earliest = self.earliest_arrival
        if expired := [token for token in tokens if token.arrival < earliest]:
            self.discard(expired, EXPIRED)
        return [token for token in tokens if token.arrival >= earliest]

    def load(self, tokens: Sequence[Token], on_loaded: OnLoaded) -> Bodies | None:
        """Load bodies in wire form; see `Feed.load`."""
        loaded = self._context.bodies.load(
            tokens, lambda read: on_loaded(read if isinstance(read, Exception) else self._to_send(tokens, read))
        )
        return loaded and self._to_send(tokens, loaded)

    def _to_send(self, tokens: Sequence[Token], bodies: Bodies) -> Bodies:
        if self.withdrawals:
            bodies = self.withdrawals.withhold(tokens, bodies)
        return without_bodies(bodies) if self._flow.headers_only else bodies

    def suspect(self, tokens: list[Token]) -> None:
        """Record articles that fail while others succeed."""
        self.poison.suspect(tokens)

    def requeue(self, tokens: list[Token]) -> None:
        """Return a closed connection's unanswered articles to the queue."""
        self.counters.requeue(len(tokens))
        fresh, resent = self.backlog.by_origin(tokens)
        if self._flow.backlog_first and self.queue.spilling:
            put_back(self.queue.spilling, fresh)  # They are older than those that wait there.
            fresh = []
        self.queue.put_back(fresh, resent)
        self.pool.wake()

    def connected(self) -> None:
        """Resume dispatching when the first connection is up."""
        self._behind.set()
        self.backlog.wake()

    def disconnected(self) -> None:
        """Spill the memory queue when the last connection closes. Tokens read from Redis are still stored there."""
        if self._flow.keeps_backlog:
            self.counters.spooled["on-close"] += len(self.queue.fresh)
            self.queue.spill_all()
            self.backlog.wake()

    # Settling outcomes

    def settle(self, outcome: Outcome, tokens: list[Token], reply: str) -> None:
        """Apply an outcome to the counters, the backlog, the feed log and the outcome log."""
        if outcome is Outcome.MISSING and self.withdrawals:
            tokens = self._without_withheld(tokens)
            if not tokens:
                return
        self._handlers[outcome](tokens, reply)
        self.replies.add(outcome, reply, len(tokens))
        if reply:
            self.counters.answers[reply[:3]] += len(tokens)
        self._context.outcomes.add(self.name, outcome.value, reply, tokens)

    def _without_withheld(self, tokens: list[Token]) -> list[Token]:
        """Drop the articles whose bodies `load` has withheld, and return those whose bodies are really missing."""
        withheld, others = self.withdrawals.split(tokens)
        if withheld:
            self.counters.lose(len(withheld), WITHDRAWN)
            self._context.outcomes.add(self.name, "dropped", WITHDRAWN, withheld)
            self._finish(withheld)
        return others

    def discard(self, tokens: list[Token], reason: str, kind: Kind = Kind.BACKLOG) -> None:
        """Drop articles that were taken from memory, or that wait only in the feed log. `kind` gives their state."""
        self.count_dropped(kind, tokens, reason)
        self._finish(tokens)

    def drop_spilled(self, kind: Kind, tokens: list[Token], reason: str) -> None:
        """Drop articles whose entries are or were in a stream of this kind."""
        foreign = foreign_seqs(self._log, self.number, tokens)
        if tokens := self._log.release(self.number, [token for token in tokens if token.seq not in foreign]):
            self.count_dropped(kind, tokens, reason)

    def drop_unreadable(self, tokens: list[Token]) -> None:
        """Drop packed articles whose records in the feed log are damaged, so that their message IDs are unknown."""
        lost = self._log.release(self.number, tokens)
        self._context.damage.add(self.name, messages=len(lost))
        self.counters.drop(len(lost), "missing")
        # Only an audit can tell which of them were deferred.
        self.backlog.needs_audit = True
        log.error("feed log records are damaged; dropping the articles", peer=self.name, articles=len(lost))

    def count_dropped(self, kind: Kind, tokens: list[Token], reason: str) -> None:
        """Count articles that are released without a reply. `kind` gives their state."""
        if kind is Kind.DEFERRED:
            self.counters.recall(len(tokens))
        elif kind is Kind.DEAD:
            self.counters.replay(len(tokens), _total_size(tokens))
        if reason == EXPIRED:
            self.counters.expire(len(tokens))
        else:
            self.counters.drop(len(tokens), reason)
        self._context.outcomes.add(self.name, "expired" if reason == EXPIRED else "dropped", reason, tokens)

    def _accepted(self, tokens: list[Token], reply: str) -> None:
        self.counters.accept(len(tokens), _total_size(tokens))
        self._answered(tokens)

    def _refused(self, tokens: list[Token], reply: str) -> None:
        self.counters.refuse(len(tokens), _total_size(tokens))
        self._answered(tokens)

    def _rejected(self, tokens: list[Token], reply: str) -> None:
        self.counters.reject(len(tokens), _total_size(tokens))
        if reply.startswith("431"):
            log.warning(
                "the peer answered TAKETHIS with 431; the article counts as rejected",
                peer=self.name,
                articles=len(tokens),
                reply=reply,
            )
        self._answered(tokens)

    def _answered(self, tokens: list[Token]) -> None:
        self.poison.good_answer()
        self._finish(tokens)

    def _finish(self, tokens: list[Token]) -> None:
        if self.withdrawals:
            self.withdrawals.forget(tokens)
        self.mark_handed_off([token.seq for token in self.backlog.finish(tokens)])
        self._log.release(self.number, tokens)

    def _missing(self, tokens: list[Token], reply: str) -> None:
        self._context.damage.add(self.name, messages=len(tokens))
        self.counters.lose(len(tokens), "missing")
        names = [token.message_id.decode("ascii", "replace") for token in tokens[:10]]
        log.error(
            "article bodies are missing; dropping the articles", peer=self.name, articles=len(tokens), first=names
        )
        self._finish(tokens)

    def _deferred(self, tokens: list[Token], reply: str) -> None:
        retry, dead_letters = self.poison.deferred(tokens, self._context.now())
        self._defer(retry)
        self._dead_letter(dead_letters, reply)

    def _failed(self, tokens: list[Token], reply: str) -> None:
        retry, dead_letters = self.poison.failed(tokens)
        self._defer(retry)
        self._dead_letter(dead_letters, reply)
        if self.poison.peer_is_failing:
            self.pool.fail(f"the peer replies only with errors: {reply}")

    def broke(self, token: Token) -> None:
        """Defer or dead-letter an article that made the peer drop the connection, so that others can proceed."""
        self.replies.add(Outcome.FAILED, DISCONNECT_REASON, 1)
        self._context.outcomes.add(self.name, Outcome.FAILED.value, DISCONNECT_REASON, [token])
        retry, dead_letters = self.poison.broke([token])
        self._defer(retry)
        self._dead_letter(dead_letters, DISCONNECT_REASON)

    def _dead_letter(self, tokens: list[Token], reply: str) -> None:
        if tokens and not self.backlog.takes_dead_letters:
            self._defer(tokens)  # They keep their tries, so their next failure ends here again.
        elif tokens:
            log.warning("articles dead-lettered", peer=self.name, articles=len(tokens), reply=reply)
            self.counters.dead_letter(len(tokens), _total_size(tokens))
            self.backlog.dead_letter(tokens, reply)
            self._context.outcomes.add(self.name, "dead-lettered", reply, tokens)

    def _defer(self, tokens: list[Token]) -> None:
        self.counters.defer(len(tokens), _total_size(tokens))
        self.backlog.defer(tokens)


def _total_size(tokens: Iterable[Token]) -> int:
    return sum([token.size for token in tokens])
