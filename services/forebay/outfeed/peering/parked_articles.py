"""Tracks the articles that a peer has deferred while Redis cannot store them, called parked articles.

- The articles wait in the feed log on disk, and only their sequence numbers stay in memory. There can therefore be
  millions of them, and sending to the peer need not stop.
- They are sent again after the usual retry delay, and keep their attempt counts.
- They are moved to Redis once it has room, because the peer's feed log checkpoint cannot advance past them until then.
- If Redis refuses that move, they keep their original retry times. Otherwise, each failed move would postpone the retry
  again.
- After a restart, they are read from the feed log like any other unsent article, and their attempt counts start over.
"""

from array import array
from collections import defaultdict
from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from itertools import islice
from typing import NamedTuple

from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.peering.seq_set import SeqSet


class _Batch(NamedTuple):
    due: int
    tries: int
    failures: int
    seqs: array[int]
    """The feed log sequence numbers of this batch's articles, in descending order.

    An article that is removed from `ParkedArticles` with `discard` stays listed here, and is skipped later.
    """


class ParkedArticles:
    """The articles that wait in the feed log for a retry, because Redis could not store them.

    Most were deferred by the peer, which asked to retry them later. Others got an error reply, or were lost by Redis.
    This object keeps their retry times, in milliseconds since the epoch.
    """

    def __init__(self, read: Callable[[list[int]], list[ArticleRef]]) -> None:
        """Create an empty set. `read` returns the feed log's article references for ascending sequence numbers."""
        self._read = read
        self._seqs = SeqSet()
        self._batches: list[_Batch] = []
        """The waiting articles in batches, as a heap ordered by the time of their next attempt."""
        self._moving: dict[tuple[int, int], int] = {}
        """The retry times of the articles that were last taken for a move to Redis, by (sequence number, attempts).

        If Redis refuses to store those articles, they are added again and get their original retry times from here.
        """

    def __len__(self) -> int:
        return len(self._seqs)

    def __contains__(self, seq: int) -> bool:
        return seq in self._seqs

    @property
    def first(self) -> int | None:
        """The lowest feed log sequence number among these deferred articles, or None if there are none."""
        return next(iter(self._seqs), None)

    def add(self, tokens: Iterable[ArticleRef], due: Callable[[int], int]) -> None:
        """Add deferred articles, and schedule their next attempts.

        `due` takes an article's number of attempts so far, and returns the time of its next attempt.
        """
        groups: defaultdict[tuple[int | None, int, int], list[int]] = defaultdict(list)
        for token in tokens:
            if self._seqs.add(token.seq):
                earlier_due = self._moving.pop((token.seq, token.tries), None)
                groups[earlier_due, token.tries, token.failures].append(token.seq)
        for (earlier_due, tries, failures), seqs in groups.items():
            time = due(tries) if earlier_due is None else earlier_due
            heappush(self._batches, _Batch(time, tries, failures, array("Q", sorted(seqs, reverse=True))))

    def discard(self, seq: int) -> bool:
        """Remove an article, and return whether it was waiting here."""
        return self._seqs.discard(seq)

    def has_due(self, now: int) -> bool:
        """Return whether an article may be due for its next attempt at this time."""
        return bool(self._batches) and self._batches[0].due <= now

    def take(self, limit: int, now: int | None = None) -> list[ArticleRef]:
        """Remove and return up to `limit` deferred articles, choosing those whose retry is due first.

        With `now`, only articles that are already due are returned.
        """
        taken: dict[int, _Batch] = {}
        while self._batches and len(taken) < limit and (now is None or self.has_due(now)):
            batch = self._batches[0]
            seq = batch.seqs.pop()
            if self._seqs.discard(seq):
                taken[seq] = batch
            if not batch.seqs:
                heappop(self._batches)
        if now is None:
            self._moving = {(seq, batch.tries): batch.due for seq, batch in taken.items()}
        tokens = self._read(sorted(taken))
        return [token._replace(tries=taken[token.seq].tries, failures=taken[token.seq].failures) for token in tokens]

    def take_oldest(self, limit: int, choose: Callable[[list[ArticleRef]], int]) -> list[ArticleRef]:
        """Remove and return some of the oldest deferred articles that wait in the feed log.

        `choose` receives up to `limit` articles, oldest first. It returns how many of them to remove.
        """
        tokens = self._read(list(islice(self._seqs, limit)))
        chosen = tokens[: choose(tokens)]
        for token in chosen:
            self._seqs.discard(token.seq)
        if not self._seqs:
            self._batches.clear()
        return chosen
