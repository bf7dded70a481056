"""After a queue starts, keeps the messages that may be running jobs away from workers that do not name them. No I/O.

Owners are not stored. After a clean stop, every delivered message has a delivery count. After a crash, any message may
have been delivered. The wait begins with the first worker, because clients cannot reach a pod as soon as it starts.
"""

from collections.abc import Iterable, Sequence
from math import inf

from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.queue_core import QueueCore

FIRST_WORKER_SECONDS = 60.0
"""A queue that gets its first worker later than this after its start does not wait for others."""


class UnownedMessages:
    """Messages are held here only once a worker would have got them. Other consumers may still take them."""

    __slots__ = ("_core", "_ends", "_started_at", "_uncertain_below", "first_repeated", "held", "until")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self._started_at = -inf
        self._ends: Sequence[int] = ()
        """The next sequence number of each level at the start."""
        self._uncertain_below: Sequence[int] = ()
        self.until: float | None = None
        """The monotonic time at which the wait ends; None outside it."""
        self.held: dict[int, Span] = {}
        """Single messages by position."""
        self.first_repeated: float = inf
        """The lowest position that has been delivered although a crash or restore may have undone its removal."""

    def restore(self, uncertain_below: Sequence[int]) -> None:
        """Note that the queue has started, with this result of `restore_bounds`."""
        self._uncertain_below = uncertain_below
        self._ends = [level.next_seq for level in get_levels(self._core.backing)]
        if self._ends and len(self._core.backing):
            self._started_at = self._core.clock.monotonic()

    def begin_wait(self, seconds: float) -> None:
        """Begin the wait, if a worker that has just arrived is the first."""
        now = self._core.clock.monotonic()
        if now < self._started_at + FIRST_WORKER_SECONDS:
            self.until = now + seconds
        self._started_at = -inf

    def end_wait(self) -> None:
        """Let any worker have the messages."""
        self.until = None
        self.release()

    def includes(self, message: Run) -> bool:
        """Return whether a fetched message has to wait for the worker that may be running it."""
        is_old = self.until is not None and message.first < self._ends[message.level]
        return is_old and self.may_have_been_delivered(message)

    def may_have_been_delivered(self, message: Run) -> bool:
        """Return False if it is certain that no consumer has had a single message."""
        return bool(delivery_count(message)) or not self._ends or self._has_no_record(message)

    def _has_no_record(self, run: Run) -> bool:
        """Return whether a run begins with a message whose deliveries may have left no count."""
        # With a limit of 1, a prefetched delivery is not recorded, because it would use up the only attempt.
        if self._core.spec.delivery_limit == 1:
            return True
        return bool(self._uncertain_below) and run.first < self._uncertain_below[run.level]

    def note_delivered(self, runs: Iterable[Run]) -> bool:
        """Update `first_repeated`, and return whether it has changed."""
        before = self.first_repeated
        for run in runs:
            if self._ends and run.first < self._ends[run.level] and self._has_no_record(run):
                self.first_repeated = min(self.first_repeated, self._core.backing.position(run.span))
        return self.first_repeated < before

    def hold(self, message: Run) -> None:
        """Keep a fetched message, whose fetch then does not count as a delivery."""
        backing = self._core.backing
        if message.counted:
            set_deliveries(backing, message.span, delivery_count(message))
        self.held[backing.position(message.span)] = message.span

    def release(self) -> None:
        """Make the held messages ready again."""
        if self.held:
            self._core.backing.requeue(self.take())

    def take(self) -> list[Span]:
        """Remove and return the held messages, last first, which is the cheapest order for a requeue."""
        held, self.held = self.held, {}
        return [held[position] for position in sorted(held, reverse=True)]


def delivery_count(message: Run) -> int:
    """Return the number of earlier deliveries of a single message."""
    return message.deliveries[0] if message.deliveries else 0
