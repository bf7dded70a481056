"""Drops a peer's oldest waiting articles, to stay within a size limit or to free disk space.

- Dead letters are dropped first, because they would not be sent anyway.
- Articles in flight are never dropped. The peer's reply decides what happens to them.
- While Redis is unavailable, articles are only marked as unneeded in the feed log, so that the disk does not fill up.
  Their Redis entries are skipped when they are read later, and a scan of Redis corrects the peer's counters.
"""

from collections import deque
from collections.abc import Callable, Iterable
from typing import Protocol

from forebay.outfeed.article_ref import ArticleRef, read_token
from forebay.outfeed.peering.dead_letter_trimmer import DeadLetterOwner, DeadLetterTrimmer
from forebay.outfeed.peering.drop_reasons import DISK_FULL, OVER_LIMIT
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_queue import PeerQueue, pop
from forebay.spill import Kind

FIRST_BATCH, MAX_BATCH = 16, 1000
"""The initial and the maximum number of articles that one step of trimming a backlog examines.

The first step is small, because a backlog that stays at its size limit needs only a few articles dropped each time.
"""
MAX_LOG_BATCHES = 20
"""Maximum number of batches that each trimming loop reads from the feed log, since reading blocks the event loop."""


class TrimmedFeed(DeadLetterOwner, Protocol):
    """The parts of a peer's feed that `BacklogTrimmer` uses to find and drop the oldest articles."""

    queue: PeerQueue
    parked: ParkedArticles

    def spilled(self, limit: int) -> list[ArticleRef]:
        """Return up to `limit` of the oldest articles in the peer's Redis backlog that are not also in memory.

        They are looked up in the feed log, so this works while Redis is unavailable.
        """

    def undispatched(self, limit: int) -> list[ArticleRef]:
        """Return up to `limit` of the peer's oldest articles that are in the feed log but not yet queued."""


class BacklogTrimmer:
    """Drops a peer's articles when its backlog exceeds its limits or the disk is nearly full.

    Dead letters go first, then the oldest waiting articles. Articles that are being sent are never dropped.
    """

    def __init__(self, feed: TrimmedFeed, now: Callable[[], int]) -> None:
        self.cutoff = 0
        """The feed log sequence number below which the peer's waiting articles are dropped to free disk space.

        Articles in flight are not dropped. The value is 0 when no disk space has to be freed.
        """
        self.dead_letters = DeadLetterTrimmer(feed, now)
        self._feed = feed

    async def trim(self) -> None:
        """Drop articles to bring the peer within its limits, and to free any requested disk space.

        Dead letters are dropped first, then the oldest waiting articles. If very many wait in the feed log, some are
        left to the next call. Call this from the task that runs `Backlog.drain`. Raises `SpillError`.
        """
        feed, cutoff = self._feed, self.cutoff
        await self._discount_compacted()
        await self.dead_letters.trim(cutoff)
        if not self._is_due:
            return
        self._trim_unwritten(Kind.DEAD)
        self._trim_queue(feed.queue.resent)
        count = FIRST_BATCH
        while self._is_due and (dropped := await feed.backlog.spool.trim(self._count_entries, count)):
            tokens = [token for data in dropped.entries if (token := read_token(data))]
            feed.settler.drop_spilled(
                dropped.kind, [token for token in tokens if feed.backlog.lacks(token.seq)], self._reason
            )
            count = min(count * 4, MAX_BATCH)
            await self._discount_compacted()
        # A cutoff that was set meanwhile may not have been applied to Redis.
        if self._trim_local() and self.cutoff == cutoff:
            self.cutoff = 0

    async def _discount_compacted(self) -> None:
        """Release the articles that a compaction has dropped. They would otherwise push others over the size limit."""
        if self._feed.excess_bytes > 0:
            await self._feed.backlog.discards.release_all()

    def trim_without_redis(self) -> None:
        """Drop the peer's oldest articles to meet its size limit or free disk space, without using Redis.

        The articles are only marked as unneeded in the feed log. Their Redis entries remain, and are skipped when they
        are read later.
        """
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
            feed.settler.drop_spilled(Kind.BACKLOG, tokens[:count], self._reason)

    def _trim_local(self) -> bool:
        """Drop the oldest articles that wait outside Redis, to meet the size limit or free disk space.

        These are the articles in memory or only in the feed log. Return False if more must be dropped in a later call.
        """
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
            feed.settler.discard(tokens[:count], self._reason)
        return False

    def _trim_parked(self) -> bool:
        """Drop the oldest deferred articles that wait in the feed log, to meet the size limit or free disk space.

        One call does a limited amount of work. Return False if more articles may have to be dropped.
        """
        count = FIRST_BATCH
        for _ in range(MAX_LOG_BATCHES):
            tokens = self._feed.parked.take_oldest(count, self._count)
            if not tokens:
                return True
            self._feed.settler.discard(tokens, self._reason, Kind.DEFERRED)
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
            self._feed.settler.discard(tokens, self._reason, kind)

    def _trim_queue(self, queue: deque[ArticleRef]) -> None:
        if count := self._count(queue):
            self._feed.settler.discard(pop(queue, count), self._reason)

    def _count_entries(self, entries: list[bytes]) -> int:
        # Dropping an unreadable or redundant entry frees nothing, but it must not shield those behind it.
        lacks = self._feed.backlog.lacks
        return self._count(token if token and lacks(token.seq) else None for token in map(read_token, entries))

    def _count(self, tokens: Iterable[ArticleRef | None]) -> int:
        """Return how many articles at the start of `tokens` must be dropped.

        That is enough to meet the peer's size limit, and includes all articles before `cutoff`, which are dropped to
        free disk space.
        """
        excess, count = self._feed.excess_bytes, 0
        for token in tokens:
            if token:
                if excess <= 0 and token.seq >= self.cutoff:
                    break
                excess -= token.size
            count += 1
        return count
