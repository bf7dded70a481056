"""The five stages that hold a queue's ready messages: publish -> q1 -> q2 -> delta -> q3 -> q4 -> fetch.

The design and its terms follow RabbitMQ's variable queue. q1 and q4 hold alphas, which are fully in memory. q2 and q3
hold betas and gammas: sequence number, size and expiry are in memory and the content is on disk, and for a gamma the
metadata is in the index too. Delta is only on disk. Sequence numbers increase from q4 to q1. Messages move as far
toward q4 as they can, so a short queue uses only q4.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from forebay.store.backing.run import Run
from forebay.store.backing.run_queue import RunQueue
from forebay.store.errors import BrokenQueueError


class Pager(Protocol):
    """Moves messages out of memory."""

    def page_out(self, run: Run) -> Run:
        """Make sure that the contents are on disk, and return the run without them."""
        ...

    def ensure_indexed(self, run: Run) -> None:
        """Make sure that the index has these messages and their expiries, so that they can move to delta."""
        ...


@dataclass(slots=True)
class Delta:
    """The part of a queue that is only on disk: every message in a sequence range, except held ones."""

    start: int = 0
    stop: int = 0
    """End of the range, exclusive."""
    count: int = 0
    size_bytes: int = 0
    insertions: int = 0
    """Number of additions before the end of the range. A read that overlaps one may have missed messages."""

    def __len__(self) -> int:
        return self.count

    @property
    def seqs(self) -> range:
        """The range of sequence numbers."""
        return range(self.start, self.stop)

    def add(self, first: int, count: int, size_bytes: int) -> None:
        """Add consecutive messages."""
        if self.count and first < self.stop:
            self.insertions += 1
        self.start = min(self.start, first) if self.count else first
        self.stop = max(self.stop, first + count) if self.count else first + count
        self.count += count
        self.size_bytes += size_bytes

    def clear(self) -> None:
        """Reset to empty."""
        self.start = self.stop = self.count = self.size_bytes = 0


class QueueStages:
    """The five stages of a queue, kept in sequence order."""

    def __init__(self, pager: Pager) -> None:
        self.q1 = RunQueue()
        self.q2 = RunQueue()
        self.delta = Delta()
        self.q3 = RunQueue()
        self.q4 = RunQueue()
        self.warmed = -1
        """Highest sequence number that was loaded for the next fetch. Messages up to it are not paged out again."""
        self.soonest = 0
        """Lower bound on the earliest expiry outside delta; 0 for none."""
        self._pager = pager

    def __len__(self) -> int:
        return self.q1.count + self.q2.count + self.delta.count + self.q3.count + self.q4.count

    @property
    def size_bytes(self) -> int:
        """Total size of the messages."""
        return self.q1.size_bytes + self.q2.size_bytes + self.delta.size_bytes + self.q3.size_bytes + self.q4.size_bytes

    @property
    def ram_count(self) -> int:
        """Number of messages whose contents are in memory."""
        return self.q1.count + self.q4.count

    @property
    def ram_bytes(self) -> int:
        """Size of the contents in memory."""
        return self.q1.size_bytes + self.q4.size_bytes

    @property
    def head(self) -> Run | None:
        """The first run."""
        return next(iter(self.q4), None) or next(iter(self.q3), None)

    def track_expiry(self, run: Run) -> None:
        """Update `soonest` for a run that is about to enter q1 to q4."""
        if run.soonest and (not self.soonest or run.soonest < self.soonest):
            self.soonest = run.soonest

    def refresh_soonest(self) -> None:
        """Recompute `soonest`."""
        times = (queue.soonest() for queue in (self.q4, self.q3, self.q2, self.q1) if queue.count)
        self.soonest = min(filter(None, times), default=0)

    def append(self, run: Run) -> None:
        """Append newly published messages, which are in memory."""
        if run.soonest:
            self.track_expiry(run)
        (self.q1 if self.q3.count else self.q4).append(run)

    def place(self, run: Run) -> None:
        """Insert requeued messages at their original position."""
        self.track_expiry(run)
        if not self.q3.count or run.first < self.q3.first:
            self._place_first(run)
        elif self.delta.count and run.first >= self.delta.start:
            if run.first < self.delta.stop:
                self.to_delta(run)
            else:
                self._place_last(run, self.q2)
        elif self.delta.count or run.first < self.q3.last:
            self.q3.insert(self._pager.page_out(run))
            # Delta has no message before the end of this run, so its range can start after it.
            self.delta.start = max(self.delta.start, run.last + 1)
        else:
            self._place_last(run, self.q3)

    def take_each(self, take: Callable[[RunQueue], list[Run]]) -> list[Run]:
        """Return what a function removes from each stage but delta.

        q3 must not be empty while delta has messages, so its last one may stay until the next refill.
        """
        first, middle = take(self.q4), take(self.q3)
        if self.delta.count and middle and not self.q3.count:
            last = middle.pop()
            self.q3.append(last.part(len(last) - 1, len(last)))
            if len(last) > 1:
                middle.append(last.part(0, len(last) - 1))
        return [*first, *middle, *take(self.q2), *take(self.q1)]

    def to_delta(self, run: Run) -> None:
        """Move messages out of memory entirely."""
        self._pager.ensure_indexed(run)
        self.delta.add(run.first, len(run), run.size_bytes)

    def move_up(self) -> None:
        """Advance messages into stages that have become empty.

        q3 must not be empty while delta has messages, so the last message of q4 moves back to q3 if necessary.
        """
        if self.delta.count and not self.q3.count and self.q4.count:
            self.q3.prepend(self._pager.page_out(self.q4.take_last(1)))
        if not self.delta.count:
            while self.q2.count:
                self.q3.append(self.q2.pop_first())
        if not self.q3.count and not self.delta.count:
            while self.q1.count:
                self.q4.append(self.q1.pop_first())

    def alphas_to_betas(self, count: int) -> int:
        """Page out up to `count` contents, those to be fetched first going last. Return the unused count."""
        target = self.q2 if self.delta.count else self.q3
        while count > 0 and self.q1.count:
            run = self._pop_up_to(self.q1, count)
            target.append(self._pager.page_out(run))
            count -= len(run)
        while count > 0 and self.q4.count and self.q4.last > self.warmed:
            run = self.q4.take_last(min(count, self.q4.last - self.warmed))
            self.q3.prepend(self._pager.page_out(run))
            count -= len(run)
        return max(count, 0)

    def betas_to_delta(self, count: int, keep: int) -> None:
        """Move up to `count` messages to delta: from the tail of q3, leaving `keep`, then from the head of q2."""
        while count > 0 and self.q3.count > keep:
            run = self.q3.take_last(min(count, self.q3.count - keep))
            self.to_delta(run)
            count -= len(run)
        while count > 0 and self.q2.count:
            run = self._pop_up_to(self.q2, count)
            self.to_delta(run)
            count -= len(run)

    def check(self) -> None:
        """Raise `BrokenQueueError` when an invariant does not hold."""
        queues = (self.q1, self.q2, self.q3, self.q4)
        rules = {
            "q1 without q3": self.q1.count and not self.q3.count,
            "q2 without delta": self.q2.count and not self.delta.count,
            "delta without q3": self.delta.count and not self.q3.count,
            "an in-memory message in q2 or q3": any(run.contents is not None for run in (*self.q2, *self.q3)),
            "a paged-out message in q1 or q4": any(run.contents is None for run in (*self.q1, *self.q4)),
            "a negative count": min(self.delta.count, self.delta.size_bytes) < 0,
            "messages out of order": not self._ascending(),
            "a wrong count": any(queue.count != sum(map(len, queue)) for queue in queues),
            "a wrong size": any(queue.size_bytes != sum(sum(run.sizes) for run in queue) for queue in queues),
        }
        if broken := [rule for rule, holds in rules.items() if holds]:
            raise BrokenQueueError(f"queue invariant violated: {', '.join(broken)}: {self}")

    def __repr__(self) -> str:
        delta = f"{self.delta.start}..{self.delta.stop}:{self.delta.count}"
        stages = {name: list(getattr(self, name)) for name in ("q4", "q3", "q2", "q1")}
        return f"<Stages delta {delta} {stages}>"

    def _place_first(self, run: Run) -> None:
        """Insert a run that precedes q3, or any run if q3 is empty."""
        if run.contents is not None:
            self.q4.insert(run)
            return
        for later in reversed(self.q4.take_from(run.first)):
            self.q3.prepend(self._pager.page_out(later))
        self.q3.prepend(run)

    def _place_last(self, run: Run, before: RunQueue) -> None:
        """Insert a run that follows delta (or q3 if delta is empty) into `before`, which holds betas, or into q1."""
        if before.count and run.first < before.last:
            before.insert(self._pager.page_out(run))
        elif run.contents is not None:
            self.q1.insert(run)
        else:
            for earlier in self.q1.take_until(run.first):
                before.append(self._pager.page_out(earlier))
            before.append(run)

    def _pop_up_to(self, queue: RunQueue, count: int) -> Run:
        run = queue.pop_first()
        if len(run) > count:
            run, rest = run.split(count)
            queue.prepend(rest)
        return run

    def _ascending(self) -> bool:
        before = -1
        for first, last in self._bounds():
            if first <= before:
                return False
            before = last
        return True

    def _bounds(self) -> list[tuple[int, int]]:
        bounds = [(run.first, run.last) for queue in (self.q4, self.q3) for run in queue]
        if self.delta.count:
            bounds.append((self.delta.start, self.delta.stop - 1))
        return bounds + [(run.first, run.last) for queue in (self.q2, self.q1) for run in queue]
