"""Buffers articles that await a verdict, so that they can be resent after a disconnect."""

from bisect import bisect_right
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from forebay.client.errors import ProtocolError
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb


class Batch(NamedTuple):
    """Articles that are sent together."""

    first: int
    """Number of the first article; the others follow consecutively."""
    articles: Sequence[bytes]
    size_bytes: int


class OfferWindow:
    """The unsettled batches, in order. Articles are numbered from 0."""

    def __init__(self) -> None:
        self.size_bytes = 0
        """Total size of the batches that are not fully settled."""
        self.next = 0
        """Number of the next article."""
        self._settled = 0
        self._batches: deque[Batch] = deque()

    def __len__(self) -> int:
        return self.next - self._settled

    @property
    def settled(self) -> int:
        """Number of the first article without a verdict."""
        return self._settled

    def oldest(self, size: int) -> Batch:
        """Return the first articles without a verdict: at most this many bytes of them, or else only one."""
        batch = next(self.unsettled())
        totals = list(accumulate(map(len, batch.articles)))
        count = max(1, bisect_right(totals, size))
        return Batch(batch.first, batch.articles[:count], totals[count - 1])

    def add(self, articles: Sequence[bytes]) -> Batch:
        """Number a batch of articles and buffer it."""
        batch = Batch(self.next, articles, sum(map(len, articles)))
        self._batches.append(batch)
        self.next += len(articles)
        self.size_bytes += batch.size_bytes
        return batch

    def settle(self, verdict: pb.Verdict) -> None:
        """Drop the articles that a verdict covers. Raises `ProtocolError` if it is unknown or out of order."""
        if verdict.outcome not in _OUTCOMES:
            raise ProtocolError(f"the service returned unknown outcome {verdict.outcome}")
        if verdict.first != self._settled or not 0 < verdict.count <= len(self):
            raise ProtocolError(
                f"the service returned a verdict for {verdict.count} articles from {verdict.first}, but expected "
                f"{self._settled} to {self.next - 1}"
            )
        self._settled += verdict.count
        while self._batches and self._batches[0].first + len(self._batches[0].articles) <= self._settled:
            self.size_bytes -= self._batches.popleft().size_bytes

    def unsettled(self) -> Iterator[Batch]:
        """Yield the batches to resend, without the articles that already have a verdict."""
        for batch in list(self._batches):
            done = max(0, self._settled - batch.first)
            yield batch if not done else Batch(self._settled, batch.articles[done:], batch.size_bytes)


_OUTCOMES = {pb.OUTCOME_ACCEPTED, pb.OUTCOME_DUPLICATE, pb.OUTCOME_NO_PEER, pb.OUTCOME_REJECTED}
