"""Buffers articles that await a verdict, so that they can be resent after a disconnect."""

from bisect import bisect_right
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from forebay.client.errors import ProtocolError
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb


class Batch(NamedTuple):
    """A batch of articles that the client sends to the outfeed in one request."""

    first: int
    """Index of the batch's first article among all offered articles, counted from 0."""
    articles: Sequence[bytes]
    size_bytes: int


class OfferWindow:
    """The article batches that still await the service's verdict, in order. Articles are numbered from 0."""

    def __init__(self) -> None:
        self.size_bytes = 0
        """Total bytes of the article batches that the outfeed has not answered completely."""
        self.next = 0
        """The index that the next added article will get. The offered articles are numbered from 0."""
        self._settled = 0
        self._batches: deque[Batch] = deque()

    def __len__(self) -> int:
        return self.next - self._settled

    @property
    def settled(self) -> int:
        """Index of the first article that the service has not answered yet, counted from 0."""
        return self._settled

    def oldest(self, size: int) -> Batch:
        """Return the oldest articles that the service has not answered, up to `size` bytes but at least one."""
        batch = next(self.unsettled())
        totals = list(accumulate(map(len, batch.articles)))
        count = max(1, bisect_right(totals, size))
        return Batch(batch.first, batch.articles[:count], totals[count - 1])

    def add(self, articles: Sequence[bytes]) -> Batch:
        """Give consecutive numbers to a batch of articles, keep it for resending, and return it."""
        batch = Batch(self.next, articles, sum(map(len, articles)))
        self._batches.append(batch)
        self.next += len(articles)
        self.size_bytes += batch.size_bytes
        return batch

    def settle(self, verdict: pb.Verdict) -> None:
        """Record the service's verdict on the oldest unanswered articles, so that they are no longer resent.

        Raises `ProtocolError` if the verdict has an unknown outcome or is out of order.
        """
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
        """Yield the batches to resend after a disconnect, without the articles that were already answered."""
        for batch in list(self._batches):
            done = max(0, self._settled - batch.first)
            yield batch if not done else Batch(self._settled, batch.articles[done:], batch.size_bytes)


_OUTCOMES = {pb.OUTCOME_ACCEPTED, pb.OUTCOME_DUPLICATE, pb.OUTCOME_NO_PEER, pb.OUTCOME_REJECTED}
