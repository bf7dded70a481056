"""Divides a queue's ready messages into five stages, by how much of each message is in memory.

Messages flow in this order: publish -> q1 -> q2 -> delta -> q3 -> q4 -> fetch. The design and its terms follow
RabbitMQ's variable queue:

- q1 and q4 hold messages that are fully in memory (alphas).
- q2 and q3 hold messages whose content is on disk, while their sequence number, size and expiry are in memory (betas).
  If that metadata is in the on-disk index too, the message is called a gamma.
- delta holds messages that are only on disk.

The oldest messages are in q4, and the newest in q1. Messages move as far toward q4 as they can, so a short queue uses
only q4.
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
        """Make sure that a message batch's contents are on disk, and return the batch without them."""
        ...

    def ensure_indexed(self, run: Run) -> None:
        """Make sure that these messages and their expiry times are in the on-disk queue index.

        Their metadata can then be dropped from memory.
        """
        ...


@dataclass(slots=True)
class Delta:
    """The part of a queue that is only on disk: every message in a sequence range, except unacknowledged ones."""

    start: int = 0
    stop: int = 0
    """The sequence number just after the queue's on-disk range of messages."""
    count: int = 0
    size_bytes: int = 0
    insertions: int = 0
    """Number of times that messages were inserted into this on-disk range other than at its end.

    If the number changes during a read from disk, that read may have missed messages.
    """

    def __len__(self) -> int:
        return self.count

    @property
    def seqs(self) -> range:
        """The range of sequence numbers that the queue's on-disk part covers."""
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
    """The five paging stages of a queue's ready messages, from fully in memory to only on disk, in sequence order."""

    def __init__(self, pager: Pager) -> None:
        self.q1 = RunQueue()
        self.q2 = RunQueue()
        self.delta = Delta()
        self.q3 = RunQueue()
        self.q4 = RunQueue()
        self.warmed = -1
        """Highest sequence number that was loaded for the next fetch. Messages up to it are not paged out again."""
        self.soonest = 0
        """Lower bound on the earliest expiry of the messages outside delta (the on-disk stage); 0 for none."""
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
        """The first batch of messages in the queue."""
        return next(iter(self.q4), None) or next(iter(self.q3), None)

    def track_expiry(self, run: Run) -> None:
        """Update the earliest known expiry, `soonest`, for a batch that is about to enter an in-memory stage."""
        if run.soonest and (not self.soonest or run.soonest < self.soonest):
            self.soonest = run.soonest

    def refresh_soonest(self) -> None:
        """Recompute `soonest`, the earliest expiry among the messages in the in-memory stages."""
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
        """Call `take` on each of the queue's in-memory stages, and return the messages that it removes.

        As an exception, the last message of the stage q3 is put back while the queue has messages that are only on
        disk. The paging logic requires that q3 is not empty then.
        """
        first, middle = take(self.q4), take(self.q3)
        if self.delta.count and middle and not self.q3.count:
            last = middle.pop()
            self.q3.append(last.part(len(last) - 1, len(last)))
            if len(last) > 1:
                middle.append(last.part(0, len(last) - 1))
        return [*first, *middle, *take(self.q2), *take(self.q1)]

    def to_delta(self, run: Run) -> None:
        """Move a batch of messages to the on-disk stage (delta), so that not even its metadata is in memory."""
        self._pager.ensure_indexed(run)
        self.delta.add(run.first, len(run), run.size_bytes)

    def move_up(self) -> None:
        """Move messages forward through the paging stages, when a stage closer to delivery has become empty.

        The stage q3, which keeps only metadata in memory, must not be empty while the queue has messages that are only
        on disk. If it is, the last message of the delivery stage q4 is paged out into q3.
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
        """Move the contents of up to `count` messages to disk, keeping only their metadata in memory.

        Messages that were just loaded for the next fetch stay in memory. Return `count` minus the number of messages
        moved.
        """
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
        """Drop the metadata of up to `count` paged-out messages from memory, so that they are only on disk.

        They come from the tail of the stage q3, leaving `keep` there, and then from the head of q2.
        """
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
        """Insert a message batch near the head of the queue, ahead of the paged-out messages in stage q3.

        The batch must precede all messages in q3, if there are any.
        """
        if run.contents is not None:
            self.q4.insert(run)
            return
        for later in reversed(self.q4.take_from(run.first)):
            self.q3.prepend(self._pager.page_out(later))
        self.q3.prepend(run)

    def _place_last(self, run: Run, before: RunQueue) -> None:
        """Insert a message batch, in sequence order, into one of the two paging stages at the queue's tail.

        These stages are `before`, whose messages have their contents on disk, and then q1, whose messages are fully in
        memory.
        """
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
