"""Tracks the messages that have been fetched from a queue but not yet acknowledged or requeued."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator
from heapq import merge

from forebay.store.backing.range_set import RangeSet
from forebay.store.backing.run import Run, Span
from forebay.store.errors import UnknownSpanError


class HeldMessages:
    """A queue's fetched but unacknowledged messages, by sequence number. Their contents may be paged out."""

    def __init__(self) -> None:
        self._firsts: list[int] = []
        self._runs: list[Run] = []
        self.count = 0
        self.size_bytes = 0
        self.ram_count = 0
        """Number of messages whose contents are in memory."""
        self.ram_bytes = 0
        self.parked = RangeSet()
        """Sequence numbers of the unacknowledged messages that are kept only in the on-disk index.

        They are part of `count` and `size_bytes`, but have no batch (`Run`) in memory.
        """

    def __iter__(self) -> Iterator[Run]:
        return iter(self._runs)

    @property
    def runs(self) -> int:
        """The number of runs (batches of consecutive messages) in which the held messages are kept."""
        return len(self._runs)

    def starting_at(self, seq: int, runs: int) -> list[Run]:
        """Return the first `runs` batches that have a message with a sequence number of at least `seq`."""
        at = bisect_left(self._runs, seq, key=lambda run: run.last)
        return self._runs[at : at + runs]

    def add(self, run: Run) -> None:
        """Add a batch of consecutive messages that has been fetched."""
        if not self._firsts or run.first > self._firsts[-1]:
            self._firsts.append(run.first)
            self._runs.append(run)
        else:
            at = bisect_left(self._firsts, run.first)
            self._firsts.insert(at, run.first)
            self._runs.insert(at, run)
        self._count(run, 1)

    def find(self, span: Span) -> list[Run]:
        """Return the messages in a sequence range, in order.

        Raises `UnknownSpanError` if any of them is not in this collection, or is kept only on disk (see `parked`).
        """
        start, stop = self._bounds(span)
        end = span.first + span.count
        return [run.part(max(0, span.first - run.first), end - run.first) for run in self._runs[start:stop]]

    def check(self, spans: Iterable[Span]) -> None:
        """Raise `UnknownSpanError` unless all messages in these sequence ranges are fetched and unacknowledged.

        It is also raised for a message that is kept only on disk (see `parked`).
        """
        for span in spans:
            self._bounds(span)

    def take(self, span: Span) -> list[Run]:
        """Remove and return the messages in a sequence range. Raises like `find`."""
        _, seq, count = span
        at = bisect_left(self._firsts, seq)
        if at < len(self._runs) and (run := self._runs[at]).first == seq and len(run.ids) == count:
            del self._runs[at], self._firsts[at]
            self._count(run, -1)
            return [run]
        return self._cut(span)

    def _cut(self, span: Span) -> list[Run]:
        start, stop = self._bounds(span)
        taken = self._runs[start:stop]
        last = taken[-1]
        if (inside := span.first + span.count - last.first) < len(last.ids):
            stop -= 1
            self._runs[stop] = last.part(inside, len(last.ids))
            self._firsts[stop] += inside
            taken[-1] = last.part(0, inside)
        del self._runs[start:stop], self._firsts[start:stop]
        first = taken[0]
        if before := span.first - first.first:
            self._runs.insert(start, first.part(0, before))
            self._firsts.insert(start, first.first)
            taken[0] = first.part(before, len(first.ids))
        for run in taken:
            self._count(run, -1)
        return taken

    def park(self, span: Span) -> list[Run]:
        """Drop a range of unacknowledged messages from memory, keeping only their sequence numbers.

        Returns the dropped batches. Raises like `find`.
        """
        runs = self.take(span)
        self.parked.toggle(range(span.first, span.first + span.count))
        self.count += span.count
        self.size_bytes += sum(run.size_bytes for run in runs)
        return runs

    def unpark(self, seqs: range, size_bytes: int, runs: Iterable[Run]) -> None:
        """Bring unacknowledged messages that were kept only on disk back into memory.

        `seqs` are their sequence numbers, `size_bytes` is their total size, and `runs` has those that could be read.
        """
        self.parked.toggle(seqs)
        self.count -= len(seqs)
        self.size_bytes -= size_bytes
        for run in runs:
            self.add(run)

    def overlapping(self, seqs: range) -> Iterator[range]:
        """Yield the parts of a sequence range whose messages are fetched and unacknowledged."""
        found = self._overlapping_runs(seqs)
        return iter(merge(found, self.parked.within(seqs), key=lambda part: part.start)) if self.parked else found

    def _overlapping_runs(self, seqs: range) -> Iterator[range]:
        at = max(0, bisect_right(self._firsts, seqs.start) - 1)
        for run in self._runs[at : bisect_left(self._firsts, seqs.stop)]:
            part = range(max(run.first, seqs.start), min(run.last + 1, seqs.stop))
            if part:
                yield part

    def without(self, ranges: Iterable[range]) -> Iterator[range]:
        """Yield these ranges of sequence numbers, leaving out the fetched but unacknowledged messages."""
        for seqs in ranges:
            start = seqs.start
            for held in self.overlapping(seqs) if self.count else ():
                if held.start > start:
                    yield range(start, held.start)
                start = held.stop
            if start < seqs.stop:
                yield range(start, seqs.stop)

    def page_out(self, count: int, page_out: Callable[[Run], Run]) -> int:
        """Move the contents of about `count` unacknowledged messages from memory to disk, newest first.

        Only whole batches are moved. Return the number of messages moved.
        """
        done = 0
        for at in range(len(self._runs) - 1, -1, -1):
            if done >= count or not self.ram_count:
                break
            run = self._runs[at]
            if run.contents is not None:
                self._count(run, -1)
                self._runs[at] = page_out(run)
                self._count(self._runs[at], 1)
                done += len(run)
        return done

    def _bounds(self, span: Span) -> tuple[int, int]:
        """Return the slice bounds of the message batches that cover a sequence range."""
        stop = span.first + span.count
        start = at = bisect_right(self._firsts, span.first) - 1
        seq = span.first
        while 0 <= at < len(self._runs):
            run = self._runs[at]
            end = run.first + len(run.ids)
            if not run.first <= seq < end:
                break
            seq = end
            at += 1
            if seq >= stop:
                return start, at
        raise UnknownSpanError(f"cannot settle messages {span.first} to {stop - 1}: {seq} is not held")

    def _count(self, run: Run, sign: int) -> None:
        count = sign * len(run.ids)
        size_bytes = sign * run.size_bytes
        self.count += count
        self.size_bytes += size_bytes
        if run.contents is not None:
            self.ram_count += count
            self.ram_bytes += size_bytes
