"""Drops a peer's oldest articles, wherever they wait, to keep a size limit or to free disk space.

- Dead letters go first, because they are not sent anyway.
- Articles in flight are never dropped, because their replies settle them.
- Without Redis, articles are released in the feed log alone, so that the disk cannot fill. Their entries are skipped
  when they are read, and an audit corrects the counters.
"""

from collections import deque
from collections.abc import Callable, Iterable
from typing import Protocol

from forebay.outfeed.peering.dead_letter_trimmer import DeadLetterOwner, DeadLetterTrimmer
from forebay.outfeed.peering.drop_reasons import DISK_FULL, OVER_LIMIT
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_queue import PeerQueue, pop
from forebay.outfeed.token import Token, read_token
from forebay.spill import Kind

FIRST_BATCH, MAX_BATCH = 16, 1000
"""Articles to examine at once. A backlog that stays at its limit loses only a few each time."""
MAX_LOG_BATCHES = 20
"""Reads of the feed log in one call, which blocks the event loop."""


class TrimmedFeed(DeadLetterOwner, Protocol):
    """The peerfeed, as seen by its trimmer."""

    queue: PeerQueue
    parked: ParkedArticles

    def spilled(self, limit: int) -> list[Token]:
        """Return up to `limit` of the first articles that wait only in Redis, from their records in the feed log."""

    def undispatched(self, limit: int) -> list[Token]:
        """Return up to `limit` of the first articles that wait only in the feed log."""

    def discard(self, tokens: list[Token], reason: str, kind: Kind = Kind.BACKLOG) -> None:
        """Drop articles that were taken from memory, or that wait only in the feed log."""


class BacklogTrimmer:
    """Trims one peer's backlog. Articles in flight are never dropped."""

    def __init__(self, feed: TrimmedFeed, now: Callable[[], int]) -> None:
        self.cutoff = 0
        """Set to a feed log position to have the next trim drop the articles before it."""
        self.dead_letters = DeadLetterTrimmer(feed, now)
        self._feed = feed

    async def trim(self) -> None:
        """Drop what is due: dead letters, then the oldest. Call it from the drain task. Raises `SpillError`."""
        feed, cutoff = self._feed, self.cutoff
        await self.dead_letters.trim(cutoff)
        if not self._is_due:
            return
        self._trim_unwritten(Kind.DEAD)
        self._trim_queue(feed.queue.resent)
        count = FIRST_BATCH
        while self._is_due and (dropped := await feed.backlog.spool.trim(self._count_entries, count)):
            tokens = [token for data in dropped.entries if (token := read_token(data))]
            feed.drop_spilled(dropped.kind, [token for token in tokens if feed.backlog.lacks(token.seq)], self._reason)
            count = min(count * 4, MAX_BATCH)
        # A cutoff that was set meanwhile may not have been applied to Redis.
        if self._trim_local() and self.cutoff == cutoff:
            self.cutoff = 0

    def trim_without_redis(self) -> None:
        """Drop the oldest articles that are due. Their entries stay in Redis, and are skipped when they are read."""
        feed = self._feed
        if not self._is_due:
            return
        self._trim_unwritten(Kind.DEAD)
        self._trim_queue(feed.queue.resent)
        for _ in range(MAX_LOG_BATCHES):
            tokens = feed.spilled(MAX_BATCH)
            if not (count := self._count(tokens)):
                if self._trim_local():
                    self.cutoff = 0
                return
            # Only an audit can tell which of them were deferred or dead-lettered.
            feed.backlog.needs_audit = True
            feed.drop_spilled(Kind.BACKLOG, tokens[:count], self._reason)

    def _trim_local(self) -> bool:
        """Drop what is due from memory and the feed log, which needs no Redis. Return False if more is left."""
        feed = self._feed
        if not self._is_due:
            return True
        if not self._trim_parked():
            return False
        self._trim_unwritten(Kind.DEFERRED)
        for queue in (feed.queue.resent, feed.queue.spilling, feed.queue.fresh):
            self._trim_queue(queue)
        for _ in range(MAX_LOG_BATCHES):
            tokens = feed.undispatched(MAX_BATCH) if self._is_due else []
            if not (count := self._count(tokens)):
                return True
            feed.discard(tokens[:count], self._reason)
        return False

    def _trim_parked(self) -> bool:
        """Drop the parked articles that are due. Return False if more is left."""
        count = FIRST_BATCH
        for _ in range(MAX_LOG_BATCHES):
            tokens = self._feed.parked.take_oldest(count, self._count)
            if not tokens:
                return True
            self._feed.discard(tokens, self._reason, Kind.DEFERRED)
            count = min(count * 4, MAX_BATCH)
        return False

    @property
    def _is_due(self) -> bool:
        return self.cutoff > 0 or self._feed.excess_bytes > 0

    @property
    def _reason(self) -> str:
        return DISK_FULL if self.cutoff else OVER_LIMIT

    def _trim_unwritten(self, kind: Kind) -> None:
        if tokens := self._feed.backlog.take_unwritten(kind, self._count):
            self._feed.discard(tokens, self._reason, kind)

    def _trim_queue(self, queue: deque[Token]) -> None:
        if count := self._count(queue):
            self._feed.discard(pop(queue, count), self._reason)

    def _count_entries(self, entries: list[bytes]) -> int:
        # Dropping an unreadable or redundant entry frees nothing, but it must not shield those behind it.
        lacks = self._feed.backlog.lacks
        return self._count(token if token and lacks(token.seq) else None for token in map(read_token, entries))

    def _count(self, tokens: Iterable[Token | None]) -> int:
        """Return how many of the first tokens are to be dropped."""
        excess, count = self._feed.excess_bytes, 0
        for token in tokens:
            if token:
                if excess <= 0 and token.seq >= self.cutoff:
                    break
                excess -= token.size
            count += 1
        return count
