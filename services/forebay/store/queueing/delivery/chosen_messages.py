"""A set of a queue's messages that are to be taken out of the lists in which they wait. No I/O."""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from forebay.store.backing.run import Span


class ChosenMessages(NamedTuple):
    """Some messages of one priority level, as ascending ranges of sequence numbers."""

    level: int
    ranges: Sequence[range]

    def within(self, span: Span) -> Iterator[Span]:
        """Yield the parts of a range of messages that are chosen."""
        if span.level != self.level:
            return
        stop = span.first + span.count
        for at in range(bisect_right(self.ranges, span.first, key=lambda seqs: seqs.stop), len(self.ranges)):
            if not (part := range(max(self.ranges[at].start, span.first), min(self.ranges[at].stop, stop))):
                return
            yield Span(self.level, part.start, len(part))

    def overlaps(self, span: Span) -> bool:
        """Return whether any message of a range is chosen."""
        is_near = span.first < self.ranges[-1].stop and self.ranges[0].start < span.first + span.count
        return is_near and any(self.within(span))

    def outside(self, span: Span) -> Iterator[Span]:
        """Yield the parts of a range of messages that are not chosen."""
        start, stop = span.first, span.first + span.count
        for part in self.within(span):
            if start < part.first:
                yield Span(span.level, start, part.first - start)
            start = part.first + part.count
        if start < stop:
            yield Span(span.level, start, stop - start)

    def without[T](
        self, entries: Iterable[tuple[T, Span, int]], size_of: Callable[[Span], int]
    ) -> Iterator[tuple[T, Span, int]]:
        """Yield the entries of a schedule without the chosen messages. Each has a due time, a range and its bytes."""
        for entry in entries:
            if self.overlaps(entry[1]):
                yield from ((entry[0], part, size_of(part)) for part in self.outside(entry[1]))
            else:
                yield entry
