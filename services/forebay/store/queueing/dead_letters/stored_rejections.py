"""Records on disk which messages are waiting to be dead-lettered, so that a restart does not forget it.

Without the record, such a message could be delivered again or dropped after a restart.

A rejected message is flagged by setting its delivery count to the highest possible value. A counter for each priority
level stores up to which sequence number a restart must search for flagged messages.

Messages that have expired or exceeded a limit normally need no flag, because the same happens to them again after a
restart. A second counter stores up to which sequence number they remain dead letters, even if the queue no longer has a
dead-letter target.

In a queue with an ordering key, later messages with the same key are delivered while a dead letter waits. The message
must therefore not return, even if the queue's limits are raised. So these queues also flag the messages that exceeded a
limit, with a different delivery count for each reason.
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
"""For each dead-letter reason, the name prefix of the counters that locate the waiting dead letters.

The counters are stored in the queue's index, with one byte for the priority after the prefix. Each value is the
sequence number after the last message that awaits dead-lettering for that reason.
"""
COUNTS = {REJECTED: MAX_DELIVERIES, MAXLEN: MAX_DELIVERIES - 1, DELIVERY_LIMIT: MAX_DELIVERIES - 2}
"""For each dead-letter reason, the special delivery count that flags a message as awaiting dead-lettering.

The count is a flag only if the message's sequence number is below the bound stored for that reason; see `MARKS`.
"""
WAITING_MARK = NOT_A_GAP + b"waiting:"
"""Name prefix of the counters in the queue's index that locate messages awaiting dead-lettering.

Each priority level has one counter. Its value is the sequence number after the last such message.
"""
MAX_PASSED = 50_000
"""Maximum number of ordinary messages that a starting queue skips to find its waiting dead letters.

The skipped messages take memory during the search. A dead letter that lies further back is not found, and is delivered
again as an ordinary message.

Queues with an ordering key have no such maximum. There, the memory budget has already limited the number of messages
that can precede a dead letter.
"""


class StoredRejections:
    """Durably records which of one queue's messages are waiting dead letters."""

    __slots__ = ("_bounds", "_core", "_waiting")

    def __init__(self, core: QueueCore) -> None:
        self._core = core
        self._bounds: dict[bytes, int] = {}
        """Upper bounds on the sequence numbers of the dead letters whose reason is recorded on disk.

        There is one bound for each reason and priority level. The key is the name under which the queue's index stores
        it.
        """
        self._waiting: dict[int, int] = {}

    def add_waiting(self, span: Span) -> None:
        """Record on disk that these messages are waiting to be dead-lettered.

        After a restart, they are then not simply deleted if the queue has lost its dead-letter target. Nothing is
        recorded unless the queue is durable and has such a target.
        """
        core = self._core
        has_target = core.spec.durable and core.spec.dead_letter_exchange is not None
        if has_target and span.first + span.count > self._waiting.get(span.level, 0):
            self._waiting[span.level] = span.first + span.count
            core.backing.mark(WAITING_MARK + bytes([span.level]), span.first + span.count)
            core.request_lazy_commit()

    def restore_waiting(self) -> None:
        """Load from the queue's index which messages were waiting to be dead-lettered before a restart.

        For each priority level, the index has the sequence number that follows the last such message.
        """
        marks = self._core.backing.marks().items()
        self._waiting = {name[-1]: bound for name, bound in marks if name[:-1] == WAITING_MARK}

    def may_have_waited(self, span: Span) -> bool:
        """Return whether any of these messages may have been waiting for a dead-letter target."""
        return span.first < self._waiting.get(span.level, 0)

    def split_waiting(self, runs: Sequence[Run]) -> tuple[Sequence[Run], Sequence[Run]]:
        """Split messages in two: those that may have been waiting to be dead-lettered earlier, and the rest.

        For each priority level, `add_waiting` records only the highest sequence number that has had to wait. The first
        group has the messages up to that number, so it can include messages that did not wait.
        """
        if not self._waiting:
            return (), runs
        cuts = [(run, max(0, min(len(run), self._waiting.get(run.level, 0) - run.first))) for run in runs]
        earlier = [run.part(0, at) for run, at in cuts if at]
        return earlier, [run.part(at, len(run)) for run, at in cuts if at < len(run)]

    def add(self, span: Span, reason: Reason) -> None:
        """Record on disk why these messages became dead letters, so that a restart does not deliver them again.

        This is done for rejected messages, and for some other reasons if the queue has an ordering key. The queue must
        be durable and use the built-in storage.
        """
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
        """Delete the on-disk notes of which messages await dead-lettering. Call it when none is waiting any more."""
        while self._bounds:
            self._core.backing.mark(self._bounds.popitem()[0], REMOVED)
        while self._waiting:
            self._core.backing.mark(WAITING_MARK + bytes([self._waiting.popitem()[0]]), REMOVED)

    async def recover(self) -> AsyncIterator[tuple[Run, Reason]]:
        """Find the messages that were awaiting dead-lettering before the queue restarted.

        They are taken out of the queue, and yielded with their dead-letter reasons. So are any expired messages that
        the search passes.
        """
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


def _by_reason(run: Run, bounds: Mapping[Reason, int], now_ms: int) -> Iterator[tuple[Run, Reason | None]]:
    def reason_of(at: int) -> Reason | None:
        for reason, bound in bounds.items():
            if run.deliveries and run.deliveries[at] == COUNTS[reason] and run.first + at < bound:
                return reason
        return EXPIRED if run.expiries and 0 < run.expiries[at] <= now_ms else None

    for reason, group in groupby(range(len(run)), reason_of):
        positions = list(group)
        yield run.part(positions[0], positions[-1] + 1), reason
