"""A peer's memory queue: decides which articles are sent next and which overflow to the backlog."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence

from forebay.outfeed.article_ref import ArticleRef


class PeerQueue:
    """The in-memory queue of articles that wait to be sent to one peer.

    It holds references to the articles, in three parts:

    - `fresh` holds up to `size` articles from the feed log.
    - `spilling` holds the oldest articles that overflowed `fresh`, until they are written to the backlog in Redis.
    - `resent` holds articles that were read back from Redis.
    """

    def __init__(self, size: int, spill_fraction: float) -> None:
        self.size = size
        self.fresh: deque[ArticleRef] = deque()
        self.spilling: deque[ArticleRef] = deque()
        self.resent: deque[ArticleRef] = deque()
        self.spill_fraction = spill_fraction

    def __len__(self) -> int:
        return len(self.fresh) + len(self.spilling) + len(self.resent)

    @property
    def overflowing(self) -> bool:
        """Whether so many overflowed articles wait to be written to Redis that the queue takes no new ones."""
        return len(self.spilling) >= self.size

    @property
    def running_low(self) -> bool:
        """Whether the queue should be refilled."""
        return len(self.fresh) + len(self.resent) <= self.size // 4

    def push(self, tokens: Iterable[ArticleRef]) -> None:
        """Append new articles to the memory queue.

        If it overflows, its oldest articles move to `spilling`, where they wait to be written to Redis.
        """
        self.fresh.extend(tokens)
        while len(self.fresh) > self.size:
            self._overflow(max(1, int(self.size * self.spill_fraction)))

    def take(self, limit: int, *, spilling_too: bool = False, resent_first: bool = False) -> list[ArticleRef]:
        """Remove and return up to `limit` articles to send to the peer.

        By default, new articles are returned before those that were read back from Redis. `resent_first` reverses that
        order. With `spilling_too`, the articles that wait to be written to Redis come before both, because they are the
        oldest. Set it while Redis is unavailable.
        """
        if spilling_too and self.spilling:
            return pop(self.spilling, limit)
        first, second = (self.resent, self.fresh) if resent_first else (self.fresh, self.resent)
        return pop(first, limit) or pop(second, limit)

    def put_back(self, fresh: Iterable[ArticleRef], resent: Iterable[ArticleRef]) -> None:
        """Put articles back at the head of the queue, because the peer did not answer them.

        `fresh` lists the articles that were read from the feed log, and `resent` lists those that were read from Redis.
        """
        put_back(self.fresh, list(fresh))
        put_back(self.resent, list(resent))

    def spill_all(self) -> None:
        """Move all new articles in the memory queue to `spilling`, where they wait to be written to Redis."""
        self.spilling.extend(self.fresh)
        self.fresh.clear()

    def take_spilling(self, limit: int) -> list[ArticleRef]:
        """Pop the next batch of articles to write to the backlog in Redis."""
        return pop(self.spilling, limit)

    def _overflow(self, count: int) -> None:
        self.spilling.extend(pop(self.fresh, count))


def pop[T](queue: deque[T], limit: int) -> list[T]:
    """Pop up to `limit` items from the head of a queue."""
    if len(queue) <= limit:
        taken = list(queue)
        queue.clear()
        return taken
    return [queue.popleft() for _ in range(limit)]


def extract[T](queue: deque[T], is_chosen: Callable[[T], bool]) -> list[T]:
    """Remove and return the chosen items, wherever they are in a queue."""
    if chosen := list(filter(is_chosen, queue)):
        queue.extend(item for item in pop(queue, len(queue)) if not is_chosen(item))
    return chosen


def put_back[T](queue: deque[T], items: Sequence[T]) -> None:
    """Return items to the head of a queue, preserving their order."""
    queue.extendleft(reversed(items))
