"""A peer's deferred articles that Redis cannot take, and that wait in the feed log instead (parked articles).

- Only their sequence numbers stay in memory, so there may be millions, and the peer's feed need not stop.
- They are offered again after the usual delay, with their number of tries.
- They move to Redis when it has room, because they hold the peer's checkpoint back.
- Those that Redis refuses after all keep their due times. Otherwise, repeated attempts would postpone them forever.
- After a restart, they are read from the feed log like any article after the checkpoint, and their tries start again.
"""

from array import array
from collections import defaultdict
from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from itertools import islice
from typing import NamedTuple

from forebay.outfeed.peering.seq_set import SeqSet
from forebay.outfeed.token import Token


class _Batch(NamedTuple):
    due: int
    tries: int
    seqs: "array[int]"
    """In descending order. Some may have been removed since."""


class ParkedArticles:
    """Times are in milliseconds since the epoch."""

    def __init__(self, read: Callable[[list[int]], list[Token]]) -> None:
        """`read` returns the tokens for ascending sequence numbers from the feed log."""
        self._read = read
        self._seqs = SeqSet()
        self._batches: list[_Batch] = []
        """A heap."""
        self._moving: dict[tuple[int, int], int] = {}
        """The due times of the articles that were last taken for Redis, by sequence number and tries."""

    def __len__(self) -> int:
        return len(self._seqs)

    def __contains__(self, seq: int) -> bool:
        return seq in self._seqs

    @property
    def first(self) -> int | None:
        """The lowest sequence number, if there is one."""
        return next(iter(self._seqs), None)

    def add(self, tokens: Iterable[Token], due: Callable[[int], int]) -> None:
        """Park articles. `due` returns the time of the next attempt for a number of tries."""
        groups: defaultdict[tuple[int | None, int], list[int]] = defaultdict(list)
        for token in tokens:
            if self._seqs.add(token.seq):
                earlier_due = self._moving.pop((token.seq, token.tries), None)
                groups[earlier_due, token.tries].append(token.seq)
        for (earlier_due, tries), seqs in groups.items():
            time = due(tries) if earlier_due is None else earlier_due
            heappush(self._batches, _Batch(time, tries, array("Q", sorted(seqs, reverse=True))))

    def discard(self, seq: int) -> bool:
        """Remove an article, and return whether it was parked."""
        return self._seqs.discard(seq)

    def has_due(self, now: int) -> bool:
        """Return whether `take` may find something at this time."""
        return bool(self._batches) and self._batches[0].due <= now

    def take(self, limit: int, now: int | None = None) -> list[Token]:
        """Remove and return up to `limit` articles, in the order in which they are due. With `now`, only due ones."""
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
        return [token._replace(tries=taken[token.seq].tries) for token in self._read(sorted(taken))]

    def take_oldest(self, limit: int, choose: Callable[[list[Token]], int]) -> list[Token]:
        """Remove and return as many of the `limit` oldest articles as `choose` returns."""
        tokens = self._read(list(islice(self._seqs, limit)))
        chosen = tokens[: choose(tokens)]
        for token in chosen:
            self._seqs.discard(token.seq)
        if not self._seqs:
            self._batches.clear()
        return chosen
