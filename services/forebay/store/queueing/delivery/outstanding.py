"""Tracks the messages that a consumer has received but not yet acknowledged, rejected or requeued.

The consumer refers to each by its delivery number.
"""

from bisect import bisect_right
from collections.abc import Sequence

from forebay.store.backing.run import Run, Span, make_span
from forebay.store.errors import UnknownDeliveryError
from forebay.store.queueing.delivery.shared_prefetch import SharedPrefetch


class OutstandingDeliveries:
    """One consumer's unsettled deliveries. Consecutive deliveries of consecutive messages are stored as one range."""

    def __init__(self, shared: SharedPrefetch | None = None) -> None:
        self._firsts: list[int] = []
        self._spans: list[Span] = []
        self.next = 1
        """The delivery number for the next message that is sent to this consumer. Numbers start at 1."""
        self.count = 0
        self._shared = shared

    def add(self, run: Run) -> None:
        """Assign the next delivery numbers to these messages."""
        count = len(run.ids)
        last = self._spans[-1] if self._spans else None
        if (
            last
            and self._firsts[-1] + last.count == self.next
            and (last.level, last.first + last.count) == (run.level, run.first)
        ):
            self._spans[-1] = make_span((last.level, last.first, last.count + count))
        else:
            self._firsts.append(self.next)
            self._spans.append(make_span((run.level, run.first, count)))
        self.next += count
        self.count += count
        if self._shared:
            self._shared.used += count

    def insert(self, number: int, message: Span) -> None:
        """Add one message as an unsettled delivery under an earlier, unused delivery number.

        `number` must be below `next`, and the consumer must not have a shared prefetch limit.
        """
        at = bisect_right(self._firsts, number)
        self._firsts.insert(at, number)
        self._spans.insert(at, message)
        self.count += 1

    def each(self) -> list[tuple[int, Span]]:
        """Return the consumer's unsettled deliveries, oldest first.

        Each is a pair of its delivery number and the place of its message in the queue.
        """
        return [
            (number + at, make_span((level, first + at, 1)))
            for number, (level, first, count) in zip(self._firsts, self._spans, strict=True)
            for at in range(count)
        ]

    def take(self, first: int, count: int) -> list[Span]:
        """Stop tracking `count` deliveries from delivery number `first` on, and return their messages.

        If any of them is not outstanding, raise `UnknownDeliveryError` and change nothing.
        """
        if self._firsts and self._firsts[0] == first and self._spans[0].count == count:
            del self._firsts[0]
            taken = [self._spans.pop(0)]
        elif self._firsts and self._firsts[0] == first and 0 < count < self._spans[0].count:
            level, seq, length = self._spans[0]
            self._firsts[0] += count
            self._spans[0] = make_span((level, seq + count, length - count))
            taken = [make_span((level, seq, count))]
        else:
            taken = self._cut(first, count)
        self.count -= count
        if self._shared:
            self._shared.used -= count
        return taken

    def _cut(self, first: int, count: int) -> list[Span]:
        start, stop = self._bounds(first, count)
        taken: list[Span] = []
        firsts: list[int] = []
        remaining: list[Span] = []
        for number, span in zip(self._firsts[start:stop], self._spans[start:stop], strict=True):
            before, end = max(0, first - number), min(span.count, first + count - number)
            if before:
                firsts.append(number)
                remaining.append(span._replace(count=before))
            taken.append(Span(span.level, span.first + before, end - before))
            if end < span.count:
                firsts.append(number + end)
                remaining.append(Span(span.level, span.first + end, span.count - end))
        self._firsts[start:stop] = firsts
        self._spans[start:stop] = remaining
        return taken

    @property
    def spans(self) -> Sequence[Span]:
        """The sequence ranges in the queue of all messages that the consumer has not settled yet."""
        return self._spans

    @property
    def oldest(self) -> int:
        """The delivery number of the consumer's oldest unsettled delivery.

        If there is none, it is the number that the next delivery will get.
        """
        return self._firsts[0] if self._firsts else self.next

    def take_from(self, number: int) -> list[Span]:
        """Stop tracking the unsettled deliveries from delivery number `number` on, and return their messages."""
        taken: list[Span] = []
        while self._spans and (stop := self._firsts[-1] + self._spans[-1].count) > number:
            start = max(number, self._firsts[-1])
            taken += self.take(start, stop - start)
        return taken[::-1]

    def take_all(self) -> list[Span]:
        """Stop tracking all of the consumer's unsettled deliveries, and return their messages."""
        if self._shared:
            self._shared.used -= self.count
        spans = self._spans
        self._spans = []
        self._firsts = []
        self.count = 0
        return spans

    def _bounds(self, first: int, count: int) -> tuple[int, int]:
        """Return the start and stop index of the entries in `_spans` that cover `count` deliveries from `first`.

        Raises `UnknownDeliveryError` if any of those deliveries is not outstanding.
        """
        start = at = bisect_right(self._firsts, first) - 1
        number, stop = first, first + count
        while count > 0 and 0 <= at < len(self._firsts) and number < self._firsts[at] + self._spans[at].count:
            if self._firsts[at] > number:
                break
            number = self._firsts[at] + self._spans[at].count
            at += 1
            if number >= stop:
                return start, at
        raise UnknownDeliveryError(first, count)
