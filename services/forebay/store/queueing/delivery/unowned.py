"""After a queue restarts, holds back the messages that consumers may still be processing. No I/O.

This gives workers, which are consumers that resume their work after a reconnect, time to ask for these messages. The
queue does not store which worker had which message. After a clean stop, it holds back the messages with a delivery
count above 0. After a crash, the counts may be missing, so any message may be held back.

The wait begins when the first worker connects, because clients cannot reach a pod immediately after it starts.
"""

from collections.abc import Iterable, Sequence
from math import inf

from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.queue_core import QueueCore

FIRST_WORKER_SECONDS = 60.0
"""Seconds after a queue's start during which workers from before the restart are expected to reconnect.

If the first worker connects within this time, the queue briefly holds back messages for the other workers.
"""


class UnownedMessages:
    """The messages that a restarted queue holds back because a disconnected worker may be processing them.

    A worker is a consumer that resumes its work after a reconnect. A message is held back only at the moment when it
    would be delivered to a worker. Ordinary consumers may still receive it.
    """

    __slots__ = ("_core", "_ends", "_started_at", "_uncertain_below", "first_repeated", "held", "until")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self._started_at = -inf
        self._ends: Sequence[int] = ()
        """The next sequence number of each priority level at the time when the queue started.

        Only a message with a lower number can have been delivered to a worker before that start.
        """
        self._uncertain_below: Sequence[int] = ()
        self.until: float | None = None
        """The monotonic time at which the wait for reconnecting workers ends; None outside that wait."""
        self.held: dict[int, Span] = {}
        """The messages kept back for workers that may still be processing them, by queue position."""
        self.first_repeated: float = inf
        """The lowest queue position of a message that may have been delivered again despite an earlier ack.

        A crash or a restore can undo an acknowledgement, so that the message is processed again. Only deliveries since
        the queue's start count. The value is infinite if there has been no such delivery.
        """

    def restore(self, uncertain_below: Sequence[int]) -> None:
        """Record which messages exist at the queue's start, since workers may still be processing them.

        `uncertain_below` has, for each priority level, the sequence number below which delivery counts may be too low.
        """
        self._uncertain_below = uncertain_below
        self._ends = [level.next_seq for level in get_levels(self._core.backing)]
        if self._ends and len(self._core.backing):
            self._started_at = self._core.clock.monotonic()

    def begin_wait(self, seconds: float) -> None:
        """Start holding back messages for `seconds`, so that workers from before the queue's restart can reconnect.

        Call it whenever a worker connects. Only the first call has an effect, and only within `FIRST_WORKER_SECONDS` of
        the queue's start.
        """
        now = self._core.clock.monotonic()
        if now < self._started_at + FIRST_WORKER_SECONDS:
            self.until = now + seconds
        self._started_at = -inf

    def end_wait(self) -> None:
        """Stop waiting for workers to reconnect, and requeue the messages that were kept back for them."""
        self.until = None
        self.release()

    def includes(self, message: Run) -> bool:
        """Return whether a fetched message must be held back, because a disconnected worker may be processing it."""
        is_old = self.until is not None and message.first < self._ends[message.level]
        return is_old and self.may_have_been_delivered(message)

    def may_have_been_delivered(self, message: Run) -> bool:
        """Return whether any consumer may have received this message. False means that certainly none has."""
        return bool(delivery_count(message)) or not self._ends or self._has_no_record(message)

    def _has_no_record(self, run: Run) -> bool:
        """Return whether the first message in `run` may have been delivered although its delivery count is 0.

        That is possible if a crash may have lost the count, or if the queue's delivery limit is 1.
        """
        # With a limit of 1, a prefetched delivery is not recorded, because it would use up the only attempt.
        if self._core.spec.delivery_limit == 1:
            return True
        return bool(self._uncertain_below) and run.first < self._uncertain_below[run.level]

    def note_delivered(self, runs: Iterable[Run]) -> bool:
        """Update `first_repeated` for messages that are being delivered, and return whether it has changed.

        It changes if one of them may already have been delivered before a crash, and is the earliest such message so
        far.
        """
        before = self.first_repeated
        for run in runs:
            if self._ends and run.first < self._ends[run.level] and self._has_no_record(run):
                self.first_repeated = min(self.first_repeated, self._core.backing.position(run.span))
        return self.first_repeated < before

    def hold(self, message: Run) -> None:
        """Hold back a fetched message, in case the worker that was processing it reconnects.

        The message's delivery count is reset to what it was before the fetch.
        """
        backing = self._core.backing
        if message.counted:
            set_deliveries(backing, message.span, delivery_count(message))
        self.held[backing.position(message.span)] = message.span

    def release(self) -> None:
        """Requeue the messages that were kept back for workers that may reconnect."""
        if self.held:
            self._core.backing.requeue(self.take())

    def take(self) -> list[Span]:
        """Remove and return the messages that were kept back for workers that may reconnect.

        They are in descending order, which is the cheapest for a requeue.
        """
        held, self.held = self.held, {}
        return [held[position] for position in sorted(held, reverse=True)]


def delivery_count(message: Run) -> int:
    """Return how many times a message has been delivered before. `message` is a batch of exactly one message."""
    return message.deliveries[0] if message.deliveries else 0
