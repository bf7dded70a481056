"""The StoreQueues that a client has declared as quorum queues, and that therefore store every message durably."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace

import structlog

from forebay.store.broker import records
from forebay.store.broker.queue import Queue
from forebay.store.broker.table import Table
from forebay.store.queueing.spec import QueueSpec

log = structlog.stdlib.get_logger(__name__)


class QuorumQueues:
    """A declaration lasts as long as the data, because publishers do not repeat it after a restart."""

    def __init__(self, table: Table) -> None:
        self._table = table
        self._configuring = asyncio.Lock()

    async def declare(self, process: Queue) -> None:
        """Make a StoreQueue a quorum queue, durably."""
        self.remember(process.spec.uid)
        await self._table.flush()
        async with self._configuring:
            if not process.spec.always_persistent:
                log.info("declared as a quorum queue, so it stores all messages durably", queue=process.spec.name)
                process.change(self._adjusted(process.spec))

    def remember(self, uid: str) -> None:
        """Make a queue's data that of a quorum queue, from the next configuration on."""
        records.QUORUM.put(self._table, uid, b"")

    @asynccontextmanager
    async def configuring(self, specs: Sequence[QueueSpec]) -> AsyncIterator[list[QueueSpec]]:
        """Provide the settings to apply. Declarations wait meanwhile, since those settings would undo them."""
        async with self._configuring:
            yield list(map(self._adjusted, specs))

    def sweep(self, exists: Callable[[str], bool]) -> None:
        """Forget the queues whose data is gone."""
        for uid in records.QUORUM.keys(self._table):
            if not exists(uid):
                records.QUORUM.delete(self._table, uid)

    def _adjusted(self, spec: QueueSpec) -> QueueSpec:
        return replace(spec, always_persistent=True) if records.QUORUM.has(self._table, spec.uid) else spec
