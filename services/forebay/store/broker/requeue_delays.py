"""Stores the delays of requeued messages durably, so that they outlast a restart or failover."""

from collections.abc import Callable, Iterator, Sequence

from forebay.store.backing.run import Span
from forebay.store.broker.records import REQUEUE, RequeuedMessage
from forebay.store.broker.table import Table


class RequeueDelays:
    """Stores the redelivery delays of one durable queue's requeued messages. It implements `StoredDelays`."""

    __slots__ = ("_table", "_uid", "due")

    def __init__(self, table: Table, uid: str) -> None:
        self.due: dict[tuple[int, int], int] = {}
        self._table = table
        self._uid = uid

    @classmethod
    def load(cls, table: Table) -> dict[str, RequeueDelays]:
        """Read the stored redelivery delays of all queues from `table`, and return them by queue ID."""
        queues: dict[str, RequeueDelays] = {}
        for (uid, level, seq), due_ms in REQUEUE.items(table):
            queues.setdefault(uid, cls(table, uid)).due[level, seq] = due_ms
        return queues

    def save(self, spans: Sequence[Span], due_ms: int, done: Callable[[], None]) -> None:
        """Record delays, and call `done` when they are durable."""
        for message, key in self._keys(spans):
            self.due[message] = due_ms
            REQUEUE.put(self._table, key, due_ms)
        self._table.when_durable(done)

    def forget(self, spans: Sequence[Span]) -> None:
        """Delete the stored redelivery delays of the messages in these sequence ranges."""
        for message, key in self._keys(spans):
            if self.due.pop(message, None) is not None:
                REQUEUE.delete(self._table, key)

    def forget_until(self, time_ms: float) -> None:
        """Remove the records of the delays that end by a time."""
        self.forget([Span(*message, 1) for message, due_ms in self.due.items() if due_ms <= time_ms])

    def _keys(self, spans: Sequence[Span]) -> Iterator[tuple[tuple[int, int], RequeuedMessage]]:
        for level, first, count in spans:
            for seq in range(first, first + count):
                yield (level, seq), RequeuedMessage(self._uid, level, seq)
