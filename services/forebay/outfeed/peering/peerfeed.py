"""A peerfeed: one peer's share of the masterfeed, from the feed log to its final answer."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter
from typing import TYPE_CHECKING

import structlog

from forebay.outfeed.log.checkpoint import Checkpoint
from forebay.outfeed.peering.flow import DelayGate, FlowSettings, PeerContext, RateLimiter
from forebay.outfeed.peering.peer_counters import PeerCounters, QueueOccupancy, RateMeter
from forebay.outfeed.peering.peerqueue import PeerQueue
from forebay.outfeed.peering.poison import PoisonDetector
from forebay.outfeed.peering.provenance import foreign_seqs
from forebay.outfeed.peering.reply_counter import ReplyCounter
from forebay.outfeed.sending.feed import Bodies, OnLoaded, Outcome
from forebay.outfeed.sending.headfeed import without_bodies
from forebay.outfeed.token import Token
from forebay.spill import Dropped, Kind

if TYPE_CHECKING:
    from forebay.outfeed.peering.backlog import Backlog
    from forebay.outfeed.peering.lines import ConnectionPool

log = structlog.stdlib.get_logger(__name__)
CATCH_UP_BATCH = 1000
"""Records read from the feed log at once."""
_size = attrgetter("size")
DISCONNECT_REASON = "the connection broke at this article"
"""What stands for the answer then."""


class Peerfeed:
    """Takes what the masterfeed routes to a peer, hands it to the peer's lines, and keeps account of it.

    While it is *live* it is handed each article as it comes in. When neither its queue nor its backlog takes more it
    falls behind: the feed log then is its backlog, and is read from `cursor` on until it has caught up.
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
        self.ledger = PeerCounters()
        self.replies = ReplyCounter()
        self.occupancy = QueueOccupancy()
        self.pool: ConnectionPool
        self.backlog: Backlog
        self.cursor = context.feedlog.checkpoint(number) + 1
        """The first article of the feed log that was not handed out."""
        self.live = False
        self.rate = RateMeter()
        self._flow = flow
        self._rate_limiter = RateLimiter(flow.rate, context.now())
        self._delay = DelayGate(flow.delay, context.now)
        self._context = context
        self._log = context.feedlog
        self._window = Checkpoint(self.cursor - 1)
        self._spilled: set[int] = set()
        self._behind = asyncio.Event()
        self._handlers: dict[Outcome, Callable[[list[Token], str], None]] = {
            Outcome.ACCEPTED: self._accepted,
            Outcome.REFUSED: self._refused,
            Outcome.REJECTED: self._rejected,
            Outcome.DEFERRED: self._deferred,
            Outcome.FAILED: self._failed,
            Outcome.MISSING: self._missing,
        }
        # Articles beyond the front are counted when they are offered.
        self.ledger.offer(self._log.count_owed(number) - self._log.count_owed(number, context.front.head))

    @property
    def checkpoint(self) -> int:
        """Up to here the feed log owns nothing of this peer's."""
        if len(self._window):
            return self._window.low_water
        return (self._context.front.head if self.live else self.cursor) - 1

    @property
    def flow(self) -> FlowSettings:
        """How articles flow through it."""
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
        """Articles that were just logged and are for this peer."""
        self.ledger.offer(len(tokens), sum(token.size for token in tokens))
        if self.live and not self.queue.overflowing:
            self._dispatch(tokens)
        else:
            self.live = False
            self._behind.set()

    async def follow(self) -> None:
        """As a task: hand out what the feed log has for this peer, as far as there is a place for it."""
        while True:
            await self._behind.wait()
            self._behind.clear()
            while not self.live and self._has_capacity():
                if not self._catch_up():
                    break
                await asyncio.sleep(0)

    def _catch_up(self) -> bool:
        """Hand out the next of the feed log; whether there may be more."""
        front, start = self._context.front.head, self.cursor
        if self._delay.holds_all:
            return False
        tokens, cursor = self._log.read(start, CATCH_UP_BATCH, self.number)
        tokens = [token for token in tokens if token.seq < front and token.seq not in self._spilled]
        if held_back := self._delay.held_back(tokens):
            tokens, cursor = tokens[: -len(held_back)], held_back[0].seq
        if tokens:
            self._dispatch(tokens)
        self.cursor = min(cursor, front)
        if self.cursor == front:
            self.live = not self._delay
            self._spilled.clear()
        return self.cursor > start

    def _has_capacity(self) -> bool:
        if not self._flow.keeps_backlog:
            return True
        if self.pool.is_up and len(self.queue.fresh) <= self.queue.size // 2:
            return True
        return self.backlog.writable and not self.queue.overflowing

    def _dispatch(self, tokens: list[Token]) -> None:
        self._window.add([token.seq for token in tokens])
        self.cursor = tokens[-1].seq + 1
        spilling = len(self.queue.spilling)
        if self._queues_fresh():
            self.queue.push(tokens)
        else:
            self.queue.spilling.extend(tokens)
        if self.pool.is_up:
            self.pool.wake()
        else:
            self.pool.connect_if_needed()
        if self.queue.spilling:
            self._overflowed(len(self.queue.spilling) - spilling)

    def _queues_fresh(self) -> bool:
        """Whether what comes in is to be sent from memory, not from the backlog."""
        if not self._flow.keeps_backlog:
            return True
        behind = self.queue.spilling or self.queue.resent or self.backlog.has_unread
        return self.pool.is_up and not (self._flow.backlog_first and behind)

    def _overflowed(self, count: int) -> None:
        if self._flow.keeps_backlog:
            self.ledger.spooled["overflow" if self.pool.is_up else "sleeping"] += count
            self.backlog.wake()
        else:
            self._discard(self.queue.take_spilling(len(self.queue.spilling)), "no-backlog")

    def oldest_in_log(self) -> int | None:
        """When the first article came in that was not handed out, milliseconds since the epoch."""
        front = self._context.front.head
        tokens = [] if self.live else self._log.read(self.cursor, 1, self.number)[0]
        return tokens[0].arrival if tokens and tokens[0].seq < front else None

    def poll(self) -> None:
        """Once a second: go on with whatever can go on."""
        self.rate.sample(self.ledger.settled)
        self.occupancy.sample(len(self.queue.fresh), self.queue.size)
        self.pool.poll(self._waiting(), min(1.0, len(self.queue.fresh) / self.queue.size))
        self._behind.set()
        self.backlog.wake()

    def _waiting(self) -> int:
        """Articles that could be sent now."""
        held_back = self._log.count_owed(self.number, self.cursor) if self._delay.holds_some else 0
        queued = max(0, self.ledger.queued - held_back)
        return queued or self.ledger.deferred

    # What the backlog asks for (`backlogowner.Owner`, `custody.Ward`)

    def needs(self, seq: int) -> bool:
        """Whether the peer still needs the article."""
        return self._log.holds(self.number, seq)

    def logged(self, seq: int) -> bool:
        """Whether an article was handed out of the feed log and is still its own."""
        return seq in self._window

    def needs_all(self, seqs: list[int]) -> bool:
        """Whether `needs` is true of each."""
        return self._log.holds_all(self.number, seqs)

    def filter_logged(self, seqs: list[int]) -> set[int]:
        """Those of which `logged` is true."""
        return self._window.filter_pending(seqs)

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """These are safe on Redis: the feed log need not keep them for this peer."""
        self._window.done(seqs)

    def skip_spilled(self, seqs: set[int]) -> None:
        """Redis has these, which the feed log would hand out still."""
        self._spilled = seqs

    def dropped(self, dropped: Dropped, tokens: list[Token]) -> None:
        """A limit or a compaction removed these, of which nothing else is on its way."""
        foreign = foreign_seqs(self._log, self.number, tokens)
        self._record_dropped(dropped, [token for token in tokens if token.seq not in foreign])

    @property
    def next_flush(self) -> int:
        """Number of the flush of the feed log that makes durable what was dropped until now."""
        return self._log.next_flush

    @property
    def flushed(self) -> int:
        """Number of the last one that is done."""
        return self._log.flushed

    @property
    def is_sending(self) -> bool:
        """A line is up that takes what is read back."""
        return self.pool.is_up

    def refilled(self) -> None:
        """There is something to send again."""
        self.pool.wake()

    # What lines ask for (`pool.Source`)

    def take(self, limit: int) -> list[Token]:
        """The next tokens to send; none while what was put off cannot be kept."""
        if self.backlog.congested:
            return []
        limit = min(limit, self._rate_limiter.available(self._context.now()))
        spilling_too = not self.backlog.writable
        # What was on a line that broke comes first: one of it may be what the peer breaks at.
        resent_first = self._flow.backlog_first or self.pool.disconnects.isolating
        tokens = self.queue.take(limit, spilling_too=spilling_too, resent_first=resent_first)
        self._rate_limiter.spend(len(tokens))
        self.ledger.send(len(tokens))
        if self.queue.running_low:
            self.backlog.wake()
            if not self.live:
                self._behind.set()
        return tokens

    def load(self, tokens: Sequence[Token], on_loaded: OnLoaded) -> Bodies | None:
        """Bodies in wire form."""
        bodies = self._context.bodies
        if not self._flow.headers_only:
            return bodies.load(tokens, on_loaded)
        loaded = bodies.load(
            tokens, lambda read: on_loaded(read if isinstance(read, Exception) else without_bodies(read))
        )
        return loaded and without_bodies(loaded)

    def suspect(self, tokens: list[Token]) -> None:
        """The peer fails at these and not at others."""
        self.poison.suspect(tokens)

    def requeue(self, tokens: list[Token]) -> None:
        """A line ended with these unanswered."""
        self.ledger.requeue(len(tokens))
        fresh, resent = self.backlog.by_origin(tokens)
        self.queue.put_back(fresh, resent)
        self.pool.wake()

    def connected(self) -> None:
        """The first line is up."""
        self._behind.set()
        self.backlog.wake()

    def disconnected(self) -> None:
        """The last line is gone: what is queued goes to the backlog; what came from there is safe as it is."""
        if self._flow.keeps_backlog:
            self.ledger.spooled["on-close"] += len(self.queue.fresh)
            self.queue.spill_all()
            self.backlog.wake()

    # Settling outcomes

    def settle(self, outcome: Outcome, tokens: list[Token], reply: str) -> None:
        """An answer, or what stands for one."""
        self._handlers[outcome](tokens, reply)
        self.replies.add(outcome, reply, len(tokens))
        if reply:
            self.ledger.answers[reply[:3]] += len(tokens)
        self._context.outcomes.add(self.name, outcome.value, reply, tokens)

    def _discard(self, tokens: list[Token], reason: str) -> None:
        """Queued articles that are not kept for the peer."""
        self.ledger.drop(len(tokens), reason)
        self._finish(tokens)
        self._context.outcomes.add(self.name, "dropped", reason, tokens)

    def _record_dropped(self, dropped: Dropped, tokens: list[Token]) -> None:
        """A limit or a compaction removed these from Redis."""
        tokens = self._log.release(self.number, tokens)
        if not tokens:
            return
        ledger, expired = self.ledger, dropped.reason == "limit-age"
        if dropped.kind is Kind.DEFERRED:
            ledger.recall(len(tokens))
        if expired:
            ledger.expire(len(tokens))
        else:
            ledger.drop(len(tokens), dropped.reason)
        self._context.outcomes.add(self.name, "expired" if expired else "dropped", dropped.reason, tokens)

    def _accepted(self, tokens: list[Token], reply: str) -> None:
        self.ledger.accept(len(tokens), _total_size(tokens))
        self._answered(tokens)

    def _refused(self, tokens: list[Token], reply: str) -> None:
        self.ledger.refuse(len(tokens), _total_size(tokens))
        self._answered(tokens)

    def _rejected(self, tokens: list[Token], reply: str) -> None:
        self.ledger.reject(len(tokens), _total_size(tokens))
        if reply.startswith("431"):
            log.warning("a 431 to TAKETHIS counts as rejected", peer=self.name, articles=len(tokens), reply=reply)
        self._answered(tokens)

    def _answered(self, tokens: list[Token]) -> None:
        self.poison.good_answer()
        self._finish(tokens)

    def _finish(self, tokens: list[Token]) -> None:
        self.mark_handed_off([token.seq for token in self.backlog.finish(tokens)])
        self._log.release(self.number, tokens)

    def _missing(self, tokens: list[Token], reply: str) -> None:
        self.ledger.lose(len(tokens), "missing")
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
        """The peer broke the connection at this article: it makes way for the others."""
        self.replies.add(Outcome.FAILED, DISCONNECT_REASON, 1)
        self._context.outcomes.add(self.name, Outcome.FAILED.value, DISCONNECT_REASON, [token])
        retry, dead_letters = self.poison.broke([token])
        self._defer(retry)
        self._dead_letter(dead_letters, DISCONNECT_REASON)

    def _dead_letter(self, tokens: list[Token], reply: str) -> None:
        if tokens:
            log.warning("articles dead-lettered", peer=self.name, articles=len(tokens), reply=reply)
            self.ledger.dead_letter(len(tokens))
            self.backlog.dead_letter(tokens, reply)
            self._context.outcomes.add(self.name, "dead-lettered", reply, tokens)

    def _defer(self, tokens: list[Token]) -> None:
        self.ledger.defer(len(tokens), _total_size(tokens))
        self.backlog.defer(tokens)


def _total_size(tokens: Iterable[Token]) -> int:
    return sum(map(_size, tokens))
