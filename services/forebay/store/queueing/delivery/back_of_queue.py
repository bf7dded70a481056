"""Puts requeued messages at the back of their queue, without writing them to disk again. No I/O."""

from collections import deque
from collections.abc import Callable, Iterator

from forebay.store.backing.run import Run, Span
from forebay.store.queueing.delivery.chosen_messages import ChosenMessages


class BackOfQueue:
    """Requeued messages that wait behind the ready ones.

    Each returns to the front of the queue once the messages ahead of it have been delivered.
    """

    __slots__ = ("_waiting", "count", "size_bytes")

    def __init__(self) -> None:
        self.count = 0
        self.size_bytes = 0
        self._waiting: deque[tuple[int, Span, int]] | None = None
        """The batches of requeued messages that wait at the back of the queue, oldest first.

        Each entry has a due count, the batch's sequence range, and its size in bytes. The batch returns to the front
        when the queue's total number of deliveries reaches the due count.
        """

    def add(self, run: Run, delivered: int, ready: int) -> None:
        """Put requeued messages at the back of the queue, behind all that are ready or were requeued earlier.

        `ready` is the number of ready messages ahead of them. `delivered` is the number of deliveries that the queue
        has made so far.
        """
        if self._waiting is None:
            self._waiting = deque()
        self._waiting.append((delivered + ready + self.count, run.span, run.size_bytes))
        self.count += len(run)
        self.size_bytes += run.size_bytes

    def ahead(self, delivered: int) -> int:
        """Return how many more deliveries must happen before the first requeued message is due again.

        `delivered` is the number of deliveries that the queue has made so far.
        """
        return self._waiting[0][0] - delivered if self._waiting else 0

    def spans(self) -> Iterator[Span]:
        """Yield the ranges of all messages at the back of the queue."""
        return (span for _, span, _ in self._waiting or ())

    def withdraw(self, chosen: ChosenMessages, size_of: Callable[[Span], int]) -> None:
        """Forget the chosen messages. The others keep their turns."""
        if self._waiting:
            self._waiting = deque(chosen.without(self._waiting, size_of))
            self.count = sum(span.count for _, span, _ in self._waiting)
            self.size_bytes = sum(size for _, _, size in self._waiting)

    def take(self, delivered: float) -> list[Span]:
        """Remove and return the requeued messages that have now reached the front of the queue.

        `delivered` is the number of deliveries that the queue has made so far.
        """
        due = []
        while self._waiting and self._waiting[0][0] <= delivered:
            _, span, size = self._waiting.popleft()
            self.count -= span.count
            self.size_bytes -= size
            due.append(span)
        return due
