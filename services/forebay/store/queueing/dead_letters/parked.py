"""Lists of dead letters that wait to be sent and are kept only on disk.

The messages stay in their source queue. A list uses just a few bytes of memory for each batch of them.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from struct import Struct
from typing import NamedTuple, Protocol

from forebay.msgstore.queue_index.records import ranges
from forebay.store.backing.positions import get_levels
from forebay.store.backing.run import Run, Span, total
from forebay.store.backing.variable_queue import VariableQueue
from forebay.store.queueing.commit.waiters import CommitWaiter
from forebay.store.queueing.dead_letters.deaths import Reason
from forebay.store.queueing.queue_core import QueueCore

BATCH_MESSAGES = 200
BATCH_BYTES = 1 << 20
"""Maximum bytes of dead letters that are forwarded in one batch. `BATCH_MESSAGES` limits their number.

A larger message is forwarded alone.
"""
MAX_REJECTIONS = 1000
"""Maximum number of consumer rejections that one list of waiting dead letters keeps track of.

A tracked rejection is confirmed to its consumer when the dead-lettering finishes. Beyond this limit, the consumer is
only told that dead-lettering has to wait.
"""
_RECORD = Struct("=BBHIQ")


class Rejection(CommitWaiter, Protocol):
    """Receives the result of a consumer's rejection of messages, which the queue must dead-letter.

    It is notified when the messages have left the queue, or that their dead-lettering has to wait.
    """

    def defer(self) -> None:
        """Report that the dead-lettering of the rejected messages cannot complete for now."""
        ...


@dataclass(slots=True)
class Cause:
    """The reason for dead-lettering a group of messages.

    If a consumer has rejected them, it also has the object through which that consumer is notified of the result.
    """

    reason: Reason
    remaining: int
    rejection: Rejection | None

    def defer(self) -> None:
        """If a consumer rejected these messages, tell it that their dead-lettering has to wait."""
        if self.rejection:
            self.rejection.defer()


class LetterBatch(NamedTuple):
    """Messages taken from a queue that await dead-lettering.

    The batch has no bodies, so the queue can page them out.
    """

    span: Span
    cause: Cause
    evicted: bool = False
    """Whether these dead letters are being pushed out of their queue to keep it within its length limit.

    This happens to dead letters that were waiting because they have no target queue.
    """

    @property
    def seqs(self) -> range:
        """The sequence numbers of the batch's messages."""
        return range(self.span.first, self.span.first + self.span.count)

    def select(self, seqs: Sequence[int]) -> list[LetterBatch]:
        """Return batches that cover these ascending sequence numbers."""
        return [self._replace(span=Span(self.span.level, part.start, len(part))) for part in ranges(seqs)]


class _Record(NamedTuple):
    level: int
    reason: Reason
    messages: int
    size_bytes: int
    first: int

    def joined(self, later: _Record) -> _Record | None:
        adjacent = (self.level, self.reason, self.first + self.messages) == (later.level, later.reason, later.first)
        both = self._replace(messages=self.messages + later.messages, size_bytes=self.size_bytes + later.size_bytes)
        return both if adjacent and both.messages <= BATCH_MESSAGES and both.size_bytes <= BATCH_BYTES else None


class ParkedLetters:
    """A FIFO list of dead letters that wait to be sent and are kept only on disk.

    If a plug-in implements the queue's storage, they are kept as ordinary unacknowledged messages instead.
    """

    __slots__ = ("_causes", "_core", "_records", "count", "size_bytes")

    def __init__(self, core: QueueCore) -> None:
        self.count = 0
        self.size_bytes = 0
        self._core = core
        self._records = bytearray()
        self._causes: dict[tuple[int, int], Cause] = {}
        """The `Cause` of each batch of dead letters whose rejecting consumer still waits to be notified.

        The key is the batch's priority level and first sequence number.
        """

    @property
    def memory_bytes(self) -> int:
        """Estimated bytes of memory for tracking these on-disk dead letters, in this list and in their queue."""
        return 2 * len(self._records) + 400 * len(self._causes)

    def extend(self, batches: Iterable[LetterBatch]) -> None:
        """Append dead letters to the list, and keep them only on disk."""
        core = self._core
        for span, cause, _ in batches:
            size = sum(run.size_bytes for run in core.backing.held([span]))
            if (level := self._level(span.level)) is not None:
                level.park(span._replace(level=0))
                core.parked += span.count
                core.request_lazy_commit()
            if cause.rejection and len(self._causes) < MAX_REJECTIONS:
                self._causes[span.level, span.first] = cause
            else:
                cause.defer()
            self._append(_Record(span.level, cause.reason, span.count, size, span.first))

    def defer_rejections(self) -> None:
        """Tell the consumers that rejected these messages that the dead-lettering cannot complete for now."""
        for cause in self._causes.values():
            cause.defer()

    def prepend(self, other: ParkedLetters) -> None:
        """Move all dead letters from the list `other` to the front of this list, leaving `other` empty."""
        self._records[:0] = other._records
        self._causes |= other._causes
        self.count += other.count
        self.size_bytes += other.size_bytes
        other._records.clear()
        other._causes.clear()
        other.count = other.size_bytes = 0

    def take(self, count: int, max_bytes: float) -> ParkedLetters:
        """Remove the first dead letters, and return them as a new list.

        Whole ranges of messages are taken until they reach `count` messages or `max_bytes`.
        """
        taken = ParkedLetters(self._core)
        while self._records and taken.count < count and taken.size_bytes < max_bytes:
            record = _Record(*_RECORD.unpack_from(self._records))
            del self._records[: _RECORD.size]
            self.count -= record.messages
            self.size_bytes -= record.size_bytes
            if cause := self._causes.pop((record.level, record.first), None):
                taken._causes[record.level, record.first] = cause
            taken._append(record)
        return taken

    async def load(self, count: int = BATCH_MESSAGES) -> list[LetterBatch]:
        """Take about `count` dead letters from the front of this list, read them from disk, and return them.

        Their queue still keeps them as unacknowledged messages.
        """
        taken = self.take(count, BATCH_BYTES)
        records = [_Record(*fields) for fields in _RECORD.iter_unpack(taken._records)]
        try:
            read = await self._read(records)
        except BaseException:
            self.prepend(taken)
            raise
        batches = []
        for record, runs in zip(records, read, strict=True):
            cause = taken._causes.get((record.level, record.first)) or Cause(record.reason, record.messages, None)
            self._unpark(record, runs, cause)
            whole = LetterBatch(Span(record.level, record.first, record.messages), cause)
            batches += whole.select([seq for run in runs for seq in run.seqs])
        return batches

    def _append(self, record: _Record) -> None:
        self.count += record.messages
        self.size_bytes += record.size_bytes
        if self._records and (record.level, record.first) not in self._causes:
            last = _Record(*_RECORD.unpack_from(self._records, -_RECORD.size))
            if (last.level, last.first) not in self._causes and (joined := last.joined(record)):
                del self._records[-_RECORD.size :]
                record = joined
        self._records += _RECORD.pack(*record)

    async def _read(self, records: Sequence[_Record]) -> list[list[Run]]:
        found: list[list[Run]] = []
        for number, group in groupby(records, lambda record: record.level):
            if (level := self._level(number)) is None:
                found += [self._core.backing.held([Span(number, r.first, r.messages)]) for r in group]
            else:
                found += await level.read_parked([range(r.first, r.first + r.messages) for r in group])
        return found

    def _unpark(self, record: _Record, runs: Sequence[Run], cause: Cause) -> None:
        core = self._core
        if (level := self._level(record.level)) is not None:
            level.unpark(range(record.first, record.first + record.messages), record.size_bytes, runs)
            core.parked -= record.messages
        if damaged := record.messages - total(runs):  # The index reports them.
            core.dead_lettering -= damaged
            core.dead_lettering_bytes -= record.size_bytes - sum(run.size_bytes for run in runs)
            cause.defer()

    def _level(self, number: int) -> VariableQueue | None:
        levels = get_levels(self._core.backing)
        level = levels[number] if levels else None
        return level if isinstance(level, VariableQueue) else None
