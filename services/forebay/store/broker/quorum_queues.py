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
    """Records which StoreQueues a client has declared with the queue type `quorum`.

    The record is kept for as long as the queue's data exists, because publishers do not declare the queue again after
    the Store restarts.
    """

    def __init__(self, table: Table) -> None:
        self._table = table
        self._configuring = asyncio.Lock()

    async def declare(self, process: Queue) -> None:
        """Make a StoreQueue a quorum queue, durably."""
        self.remember(process.spec.uid)
        await self._table.flush()
        async with self._configuring:
            if not process.spec.is_quorum:
                log.info("declared as a quorum queue, so it stores all messages durably", queue=process.spec.name)
                process.change(self._adjusted(process.spec))

    def remember(self, uid: str) -> None:
        """Record that the StoreQueue data with this UID belongs to a quorum queue.

        The queue's settings change when the next configuration is applied.
        """
        records.QUORUM.put(self._table, uid, b"")

    @asynccontextmanager
    async def configuring(self, specs: Sequence[QueueSpec]) -> AsyncIterator[list[QueueSpec]]:
        """Context manager that yields `specs`, changed so that quorum queues store every message durably.

        The caller applies these queue settings inside the `with` block. A client that declares a quorum queue meanwhile
        waits until the block exits, because the yielded settings would overwrite its declaration.
        """
        async with self._configuring:
            yield list(map(self._adjusted, specs))

    def sweep(self, exists: Callable[[str], bool]) -> None:
        """Delete the quorum queue records of StoreQueues whose data is gone, according to `exists`."""
        for uid in records.QUORUM.keys(self._table):
            if not exists(uid):
                records.QUORUM.delete(self._table, uid)

    def _adjusted(self, spec: QueueSpec) -> QueueSpec:
        is_quorum = records.QUORUM.has(self._table, spec.uid)
        return replace(spec, always_persistent=True, persistent_by_default=False) if is_quorum else spec
