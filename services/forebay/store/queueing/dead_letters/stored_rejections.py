"""Keeps messages whose dead letters have to wait from being delivered again or dropped after a restart.

A rejected message gets the highest delivery count, and a mark of its level says how far to look for them. The others
expire or overflow again, and another mark says how far they are dead letters even if the queue has lost its target.

With an ordering key, later messages of the key are delivered meanwhile, so a letter must not return even if the
queue's limits have been raised. Those that a limit has discarded are therefore recorded too, each with its own count.
"""

from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from itertools import groupby
from math import inf

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.msgstore.queue_index.segment import MAX_DELIVERIES
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.positions import REMOVE_MESSAGES, get_levels
from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.dead_letters.deaths import DELIVERY_LIMIT, EXPIRED, MAXLEN, REJECTED, Reason
from forebay.store.queueing.queue_core import QueueCore

MARKS = {
    REJECTED: NOT_A_GAP + b"rejected:",
    MAXLEN: NOT_A_GAP + b"overflowed:",
    DELIVERY_LIMIT: NOT_A_GAP + b"exhausted:",
}
"""Each is followed by one byte, the priority. The value is the sequence number after the last such message."""
COUNTS = {REJECTED: MAX_DELIVERIES, MAXLEN: MAX_DELIVERIES - 1, DELIVERY_LIMIT: MAX_DELIVERIES - 2}
"""The delivery count that stands for each reason, in a message below the value of its mark."""
WAITING_MARK = NOT_A_GAP + b"waiting:"
"""Like `MARKS`, for dead letters with any reason."""
MAX_PASSED = 50_000
"""Other messages that a start holds in memory to get at them. Those behind even more are delivered again.

It does not apply with an ordering key, where the memory budget has already bounded the messages before a letter.
"""


class StoredRejections:
    """The record of one queue."""

    __slots__ = ("_bounds", "_core", "_waiting")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self._bounds: dict[bytes, int] = {}
        """By the name of their mark."""
        self._waiting: dict[int, int] = {}

    def add_waiting(self, span: Span) -> None:
        """Record that held messages are dead letters."""
        core = self._core
        if core.spec.durable and not core.spec.delays and span.first + span.count > self._waiting.get(span.level, 0):
            self._waiting[span.level] = span.first + span.count
            core.backing.mark(WAITING_MARK + bytes([span.level]), span.first + span.count)
            core.request_lazy_commit()

    def restore_waiting(self) -> None:
        """Read what `add_waiting` has recorded."""
        marks = self._core.backing.marks().items()
        self._waiting = {name[-1]: bound for name, bound in marks if name[:-1] == WAITING_MARK}

    def split_waiting(self, runs: Sequence[Run]) -> tuple[Sequence[Run], Sequence[Run]]:
        """Divide messages into those that may have been dead letters before, and the others."""
        if not self._waiting:
            return (), runs
        cuts = [(run, max(0, min(len(run), self._waiting.get(run.level, 0) - run.first))) for run in runs]
        earlier = [run.part(0, at) for run, at in cuts if at]
        return earlier, [run.part(at, len(run)) for run, at in cuts if at < len(run)]

    def add(self, span: Span, reason: Reason) -> None:
        """Record the reason of held messages whose letters wait, if they must never be delivered again."""
        core = self._core
        is_needed = reason == REJECTED or (reason in MARKS and core.spec.ordering_key)
        if not (is_needed and core.spec.durable and get_levels(core.backing)):
            return
        count = COUNTS[reason]
        if not all(run.deliveries and set(run.deliveries) == {count} for run in core.backing.held([span])):
            set_deliveries(core.backing, span, count)
            core.request_lazy_commit()
        name = MARKS[reason] + bytes([span.level])
        if span.first + span.count > self._bounds.get(name, 0):
            self._bounds[name] = span.first + span.count
            core.backing.mark(name, span.first + span.count)
            core.request_lazy_commit()

    def clear(self) -> None:
        """Note that no dead letter waits any more."""
        while self._bounds:
            self._core.backing.mark(self._bounds.popitem()[0], REMOVED)
        while self._waiting:
            self._core.backing.mark(WAITING_MARK + bytes([self._waiting.popitem()[0]]), REMOVED)

    async def recover(self) -> AsyncIterator[tuple[Run, Reason]]:
        """Hold and yield the recorded messages of a queue that is starting, and the expired ones between them."""
        marks = self._core.backing.marks()
        max_passed = inf if self._core.spec.ordering_key else MAX_PASSED
        for priority, level in enumerate(get_levels(self._core.backing)):
            names = {reason: mark + bytes([priority]) for reason, mark in MARKS.items()}
            bounds = {reason: marks[name] for reason, name in names.items() if name in marks}
            if not bounds:
                continue
            self._bounds |= {names[reason]: bound for reason, bound in bounds.items()}
            bound = max(bounds.values())
            others = []
            passed = 0
            while passed < max_passed and (head := level.head()) and head.first < bound:
                for run in level.drop(min(bound - head.first, REMOVE_MESSAGES)):
                    for part, reason in _by_reason(run, bounds, self._core.now_ms):
                        if reason is None:
                            others.append(part.span)
                            passed += len(part)
                        else:
                            yield part.at_level(priority), reason
                await level.warm_victims()
            level.requeue(others)


def _by_reason(run: Run, bounds: Mapping[Reason, int], now_ms: int) -> Iterator["tuple[Run, Reason | None]"]:
    def reason_of(at: int) -> "Reason | None":
        for reason, bound in bounds.items():
            if run.deliveries and run.deliveries[at] == COUNTS[reason] and run.first + at < bound:
                return reason
        return EXPIRED if run.expiries and 0 < run.expiries[at] <= now_ms else None

    for reason, group in groupby(range(len(run)), reason_of):
        positions = list(group)
        yield run.part(positions[0], positions[-1] + 1), reason
