"""Removes and counts one peer's withdrawn articles. The feed log has released them, so none is sent any more.

Each is counted once, in the state in which it is found:

- A token in memory is removed at once.
- An entry in Redis stays, and is skipped when it is read. Only a dead letter, which is never read, is deleted.
- An article on a connection is counted when it returns, unless the peer's final reply settles it first.
"""

import asyncio
from collections import deque
from collections.abc import Iterable
from typing import Protocol

from forebay.outfeed.peering.backlog import Backlog
from forebay.outfeed.peering.drop_reasons import WITHDRAWN
from forebay.outfeed.peering.parked_articles import ParkedArticles
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peer_queue import PeerQueue, extract
from forebay.outfeed.sending.feed import Bodies
from forebay.outfeed.token import Token, read_token
from forebay.spill import Kind

PAGE = 1000


class WithdrawalOwner(Protocol):
    """The peerfeed, as seen by its withdrawals."""

    backlog: Backlog
    counters: PeerCounters
    parked: ParkedArticles
    queue: PeerQueue

    def discard(self, tokens: list[Token], reason: str, kind: Kind = Kind.BACKLOG) -> None:
        """Drop articles that were taken from memory, or that wait only in the feed log."""

    def count_dropped(self, kind: Kind, tokens: list[Token], reason: str) -> None:
        """Count articles that have been released."""


class Withdrawals:
    """The withdrawn articles of a peer that have not been counted yet. Usually there are none."""

    def __init__(self, feed: WithdrawalOwner) -> None:
        self._feed = feed
        self._unfound: dict[int, Token] = {}
        self._maybe_dead: dict[int, Token] = {}
        """Those that are not in memory, of a peer that has dead letters."""
        self._sweeping = asyncio.Lock()

    def __bool__(self) -> bool:
        return bool(self._unfound)

    def add(self, tokens: Iterable[Token]) -> None:
        """Note articles that have just been released. Call `settle` next."""
        self._unfound.update((token.seq, token) for token in tokens)

    def forget(self, tokens: Iterable[Token]) -> None:
        """Note that these articles have been counted."""
        for token in tokens:
            self._unfound.pop(token.seq, None)

    def split(self, tokens: list[Token]) -> tuple[list[Token], list[Token]]:
        """Split tokens from memory or from a connection into the withdrawn ones and the others."""
        withdrawn = [token for token in tokens if token.seq in self._unfound]
        return withdrawn, [token for token in tokens if token.seq not in self._unfound]

    def withhold(self, tokens: Iterable[Token], bodies: Bodies) -> Bodies:
        """Replace the bodies of withdrawn articles with None."""
        return [None if token.seq in self._unfound else body for token, body in zip(tokens, bodies, strict=True)]

    def settle(self) -> None:
        """Remove and count those that are not on a connection, or on their way to Redis. Call it periodically."""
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
            feed.count_dropped(Kind.BACKLOG, stored, WITHDRAWN)

    def _extract(self, queue: deque[Token]) -> list[Token]:
        return extract(queue, lambda token: token.seq in self._unfound)

    def _discard(self, kind: Kind, tokens: list[Token]) -> None:
        if tokens:
            self._feed.discard(tokens, WITHDRAWN, kind)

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
            self._feed.count_dropped(kind, tokens, WITHDRAWN)
