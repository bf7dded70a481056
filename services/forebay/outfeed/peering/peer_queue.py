"""A peer's memory queue: decides which articles are sent next and which overflow to the backlog."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

from forebay.outfeed.token import Token

T = TypeVar("T")


class PeerQueue:
    """The tokens of one peer that are in memory and not on a connection.

    `fresh` holds up to `size` tokens from the feed log. When it is full, its oldest tokens move to `spilling` to be
    appended to the backlog. `resent` holds tokens read from the resend stream.
    """

    def __init__(self, size: int, spill_fraction: float) -> None:
        self.size = size
        self.fresh: deque[Token] = deque()
        self.spilling: deque[Token] = deque()
        self.resent: deque[Token] = deque()
        self.spill_fraction = spill_fraction

    def __len__(self) -> int:
        return len(self.fresh) + len(self.spilling) + len(self.resent)

    @property
    def overflowing(self) -> bool:
        """Whether the backlog has fallen so far behind that nothing more may be pushed."""
        return len(self.spilling) >= self.size

    @property
    def running_low(self) -> bool:
        """Whether the queue should be refilled."""
        return len(self.fresh) + len(self.resent) <= self.size // 4

    def push(self, tokens: Iterable[Token]) -> None:
        """Append fresh tokens. If the queue is full, its oldest tokens overflow."""
        self.fresh.extend(tokens)
        while len(self.fresh) > self.size:
            self._overflow(max(1, int(self.size * self.spill_fraction)))

    def take(self, limit: int, *, spilling_too: bool = False, resent_first: bool = False) -> list[Token]:
        """Pop up to `limit` tokens to send: fresh ones first, unless `resent_first` is set.

        Set `spilling_too` while the backlog is unavailable. Overflowed tokens are the oldest and then go first.
        """
        if spilling_too and self.spilling:
            return pop(self.spilling, limit)
        first, second = (self.resent, self.fresh) if resent_first else (self.fresh, self.resent)
        return pop(first, limit) or pop(second, limit)

    def put_back(self, fresh: Iterable[Token], resent: Iterable[Token]) -> None:
        """Return requeued tokens to the head of the queues that they came from."""
        put_back(self.fresh, list(fresh))
        put_back(self.resent, list(resent))

    def spill_all(self) -> None:
        """Mark all fresh tokens for the backlog."""
        self.spilling.extend(self.fresh)
        self.fresh.clear()

    def take_spilling(self, limit: int) -> list[Token]:
        """Pop the next batch for the backlog."""
        return pop(self.spilling, limit)

    def _overflow(self, count: int) -> None:
        self.spilling.extend(pop(self.fresh, count))


def pop(queue: deque[T], limit: int) -> list[T]:
    """Pop up to `limit` items from the head of a queue."""
    if len(queue) <= limit:
        taken = list(queue)
        queue.clear()
        return taken
    return [queue.popleft() for _ in range(limit)]


def extract(queue: deque[T], is_chosen: Callable[[T], bool]) -> list[T]:
    """Remove and return the chosen items, wherever they are in a queue."""
    if chosen := list(filter(is_chosen, queue)):
        queue.extend(item for item in pop(queue, len(queue)) if not is_chosen(item))
    return chosen


def put_back(queue: deque[T], items: Sequence[T]) -> None:
    """Return items to the head of a queue, preserving their order."""
    queue.extendleft(reversed(items))
