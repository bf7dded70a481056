"""Removes the articles that a Withdraw call has cancelled from one peer's queues, and counts them.

The feed log already marks these articles as unneeded, so they will not be sent. Each is counted once, and is handled
according to where it is:

- An article that is queued in memory is removed at once.
- An entry in Redis is left in place, and is skipped when it is read. A dead letter is deleted instead, because it would
  never be read.
- An article in flight is counted when its connection gives it back. If the peer sends a final reply first, that reply
  counts instead.
"""

import asyncio
from collections import deque
from collections.abc import Iterable
from typing import Protocol

from forebay.outfeed.article_ref import ArticleRef, read_token
from forebay.outfeed.peering.backlog import PeerBacklog
from forebay.outfeed.peering.drop_reasons import WITHDRAWN, ArticleDropper
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peer_queue import PeerQueue, extract
from forebay.outfeed.sending.feed import Bodies
from forebay.spill import Kind

PAGE = 1000


class WithdrawalOwner(Protocol):
    """The parts of a peer's feed that `Withdrawals` uses to find and drop cancelled articles."""

    backlog: PeerBacklog
    counters: PeerCounters
    parked: ParkedArticles
    queue: PeerQueue

    @property
    def settler(self) -> ArticleDropper:
        """The component that removes articles from the peer's feed unsent, and counts them as dropped."""


class Withdrawals:
    """Removes the articles that were cancelled through the Withdraw RPC from one peer's queues.

    It remembers each cancelled article until it has been removed and counted. Usually it is empty.
    """

    def __init__(self, feed: WithdrawalOwner) -> None:
        self._feed = feed
        self._unfound: dict[int, ArticleRef] = {}
        self._maybe_dead: dict[int, ArticleRef] = {}
        """Cancelled articles that must still be looked for among the peer's dead letters, by sequence number.

        They were not found in memory.
        """
        self._sweeping = asyncio.Lock()

    def __bool__(self) -> bool:
        return bool(self._unfound)

    def add(self, tokens: Iterable[ArticleRef]) -> None:
        """Remember articles that were just cancelled through the Withdraw RPC.

        Call `settle` afterward to remove them from the peer's queues.
        """
        self._unfound.update((token.seq, token) for token in tokens)

    def forget(self, tokens: Iterable[ArticleRef]) -> None:
        """Remove these articles from the set of cancelled articles that the peer still has to find and count."""
        for token in tokens:
            self._unfound.pop(token.seq, None)

    def split(self, tokens: list[ArticleRef]) -> tuple[list[ArticleRef], list[ArticleRef]]:
        """Split articles into those that a Withdraw call has cancelled and those that are still to be sent."""
        withdrawn = [token for token in tokens if token.seq in self._unfound]
        return withdrawn, [token for token in tokens if token.seq not in self._unfound]

    def withhold(self, tokens: Iterable[ArticleRef], bodies: Bodies) -> Bodies:
        """Replace the body of each article that a Withdraw call has cancelled with None, so it is not sent.

        `bodies` and the result are in the same order as `tokens`.
        """
        return [None if token.seq in self._unfound else body for token, body in zip(tokens, bodies, strict=True)]

    def settle(self) -> None:
        """Remove the articles that a Withdraw call has cancelled from the peer's queues, and count them.

        Articles that are in flight to the peer, or are being written to Redis, cannot be removed yet. Call this
        periodically to handle them later.
        """
        if not self._unfound:
            return
        feed = self._feed
        for queue in feed.queue.fresh, feed.queue.spilling, feed.queue.resent:
            self._discard(Kind.BACKLOG, self._extract(queue))
        for kind in Kind.DEFERRED, Kind.DEAD:
            self._discard(kind, feed.backlog.extract_unwritten(kind, self._unfound))
        self._discard(Kind.DEFERRED, [token for token in self._unfound.values() if feed.parked.discard(token.seq)])
        stored = [token for token in self._unfound.values() if not feed.backlog.in_memory(token.seq)]
        self.forget(stored)
        if feed.counters.dead_kept:
            self._maybe_dead.update((token.seq, token) for token in stored)
            feed.backlog.wake()
        elif stored:
            feed.settler.count_dropped(Kind.BACKLOG, stored, WITHDRAWN)

    def _extract(self, queue: deque[ArticleRef]) -> list[ArticleRef]:
        return extract(queue, lambda token: token.seq in self._unfound)

    def _discard(self, kind: Kind, tokens: list[ArticleRef]) -> None:
        if tokens:
            self._feed.settler.discard(tokens, WITHDRAWN, kind)

    async def delete_dead_letters(self) -> None:
        """Delete the dead letters of withdrawn articles. Raises `SpillError`."""
        spool = self._feed.backlog.spool
        async with self._sweeping:
            sought = set(self._maybe_dead)
            after = None
            while sought and (letters := await spool.dead_letters(PAGE, after)):
                after = letters[-1].id
                seqs = {letter.id: token.seq for letter in letters if (token := read_token(letter.data))}
                if found := {letter_id: seq for letter_id, seq in seqs.items() if seq in sought}:
                    await spool.discard_dead_letters(list(found))
                    self._count(Kind.DEAD, set(found.values()))
            self._count(Kind.BACKLOG, sought)

    def _count(self, kind: Kind, seqs: set[int]) -> None:
        if tokens := [token for seq in seqs if (token := self._maybe_dead.pop(seq, None))]:
            self._feed.settler.count_dropped(kind, tokens, WITHDRAWN)
