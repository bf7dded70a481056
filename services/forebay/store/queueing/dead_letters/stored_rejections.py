"""Keeps messages whose dead letters have to wait from being delivered again or dropped after a restart.

A rejected message gets the highest delivery count, and a mark of its level says how far to look for them. The others
expire or overflow again, and another mark says how far they are dead letters even if the queue has lost its target.
"""

from collections.abc import AsyncIterator, Iterator, Sequence
from itertools import groupby

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.msgstore.queue_index.segment import MAX_DELIVERIES
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.positions import REMOVE_MESSAGES, get_levels
from forebay.store.backing.protocol import set_deliveries
from forebay.store.backing.run import Run, Span
from forebay.store.queueing.dead_letters.deaths import EXPIRED, REJECTED, Reason
from forebay.store.queueing.queue_core import QueueCore

MARK = NOT_A_GAP + b"rejected:"
"""Followed by one byte, the priority. The value is the sequence number after the last such message."""
WAITING_MARK = NOT_A_GAP + b"waiting:"
"""Like `MARK`, for dead letters with any reason."""
MAX_PASSED = 50_000
"""Other messages that a start holds in memory to get at them. Those behind even more are delivered again."""


class StoredRejections:
    """The record of one queue."""

    __slots__ = ("_bounds", "_core", "_waiting")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self._bounds: dict[int, int] = {}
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

    def add(self, span: Span) -> None:
        """Record that held messages are rejected."""
        core = self._core
        if not core.spec.durable or not get_levels(core.backing):
            return
        if all(run.deliveries and min(run.deliveries) == MAX_DELIVERIES for run in core.backing.held([span])):
            return
        set_deliveries(core.backing, span, MAX_DELIVERIES)
        if span.first + span.count > self._bounds.get(span.level, 0):
            self._bounds[span.level] = span.first + span.count
            core.backing.mark(MARK + bytes([span.level]), span.first + span.count)
        core.request_lazy_commit()

    def clear(self) -> None:
        """Note that no dead letter waits any more."""
        while self._bounds:
            self._core.backing.mark(MARK + bytes([self._bounds.popitem()[0]]), REMOVED)
        while self._waiting:
            self._core.backing.mark(WAITING_MARK + bytes([self._waiting.popitem()[0]]), REMOVED)

    async def recover(self) -> AsyncIterator[tuple[Run, Reason]]:
        """Hold and yield the rejected messages of a queue that is starting, and the expired ones between them."""
        marks = self._core.backing.marks()
        for priority, level in enumerate(get_levels(self._core.backing)):
            if not (bound := marks.get(MARK + bytes([priority]))):
                continue
            self._bounds[priority] = bound
            others = []
            passed = 0
            while passed < MAX_PASSED and (head := level.head()) and head.first < bound:
                for run in level.drop(min(bound - head.first, REMOVE_MESSAGES)):
                    for part, reason in _by_reason(run, self._core.now_ms):
                        if reason is None:
                            others.append(part.span)
                            passed += len(part)
                        else:
                            yield part.at_level(priority), reason
                await level.warm_victims()
            level.requeue(others)


def _by_reason(run: Run, now_ms: int) -> Iterator["tuple[Run, Reason | None]"]:
    def reason_of(at: int) -> "Reason | None":
        if run.deliveries and run.deliveries[at] == MAX_DELIVERIES:
            return REJECTED
        return EXPIRED if run.expiries and 0 < run.expiries[at] <= now_ms else None

    for reason, group in groupby(range(len(run)), reason_of):
        positions = list(group)
        yield run.part(positions[0], positions[-1] + 1), reason
