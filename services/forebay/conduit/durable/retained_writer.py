"""Copies the retained samples of persistent resources to Redis, one row per resource."""

from forebay.common.clock import Clock
from forebay.conduit.durable.formats import encode_delivery
from forebay.conduit.durable.table_writer import TableWriter
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.sample_history import RetainedSamples
from forebay.spill import RedisTable, Row
from forebay.spill.batch_rows import UNORDERED

BATCH_BYTES = 4 << 20
"""Approximate maximum size of one write."""


class RetainedWriter(TableWriter):
    """Writes a node's retained samples, which are kept for late subscribers, to Redis.

    The samples also stay in memory, so whatever Redis loses while the node runs is written again.
    """

    def __init__(self, table: RedisTable, retained: RetainedSamples, clock: Clock) -> None:
        super().__init__(table, clock)
        self._retained = retained
        self._dirty: dict[str, int] = {}
        """The URIs whose retained samples must be written or deleted, each with a change counter."""
        table.value_bytes = lambda _: retained.nbytes
        retained.on_change = self._mark
        for uri in retained.histories:
            self._mark(uri)

    def _mark(self, uri: str) -> None:
        self.wake()
        self._dirty[uri] = self._changes

    async def _load(self) -> None:
        self._dirty |= dict.fromkeys(self._retained.histories, self._changes)

    async def _write(self) -> None:
        waiting = list(self._dirty.items())
        while waiting:
            batch, rows, deleted, nbytes = [], [], [], 0
            while waiting and nbytes < BATCH_BYTES:
                batch.append(waiting.pop())
                uri = batch[-1][0]
                if history := self._retained.histories.get(uri):
                    value = encode_delivery(pb.Delivery(uri=uri, samples=history.samples))
                    rows.append(Row(uri.encode(), UNORDERED, value))
                    nbytes += len(value)
                else:
                    deleted.append(uri.encode())
            await self._table.change(rows, deleted)
            for uri, change in batch:
                if self._dirty[uri] == change:
                    del self._dirty[uri]
