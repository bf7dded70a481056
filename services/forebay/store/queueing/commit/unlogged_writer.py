"""Writes and syncs the changes of queues that do not use the Store's shared write-ahead log.

Those are temporary queues, and queues whose storage is implemented by a plug-in.
"""

import asyncio
from collections.abc import Sequence
from concurrent.futures import Executor
from time import perf_counter
from typing import NamedTuple

from forebay.msgstore import DiskFullError
from forebay.store.backing.protocol import Batch
from forebay.store.queueing.commit.participant import CommitParticipant, Errors

WRITERS = 4
"""Number of threads that run checkpoints and write the queues which do not use the write-ahead log."""


class _WriteResult(NamedTuple):
    participant: CommitParticipant
    error: Exception | None
    seconds: float


class UnloggedWriter:
    """Writes the changes of queues that use their own files instead of the shared write-ahead log.

    Several queues are written in parallel, in worker threads.
    """

    def __init__(self, pool: Executor) -> None:
        self.writes = 0
        """Number of times since startup that a queue has written changes to its own files."""
        self.syncs = 0
        """Number of times since startup that a queue has synced its own files to disk."""
        self.sync_seconds = 0.0
        """Total seconds spent in syncs since startup."""
        self._pool = pool
        self._loop = asyncio.get_running_loop()
        self._unsynced: dict[CommitParticipant, None] = {}
        """The queues whose changes were written to their files, but not yet synced to disk."""

    async def write(self, batches: Sequence[tuple[CommitParticipant, Batch]], *, sync: bool) -> Errors:
        """Write each queue's batch of changes to the queue's own files.

        Return the exception of each queue whose write has failed.
        """
        self.writes += len(batches)
        results: list[_WriteResult] = []
        parts = [batches[start::WRITERS] for start in range(min(WRITERS, len(batches)))]
        for write in [self._loop.run_in_executor(self._pool, _write_part, part, sync, results) for part in parts]:
            await write
        if sync:
            self._count_syncs(len(results), sum(result.seconds for result in results))
        else:
            self._unsynced.update(dict.fromkeys(participant for participant, _ in batches))
        return {result.participant: result.error for result in results if result.error}

    async def sync(self) -> None:
        """Sync the queues that were written without a sync."""
        participants = [participant for participant in self._unsynced if participant.unsynced]
        self._unsynced.clear()
        for participant in participants:
            started = perf_counter()
            try:
                await self._loop.run_in_executor(self._pool, participant.sync)
            except DiskFullError:
                self._unsynced[participant] = None
            self._count_syncs(1, perf_counter() - started)

    def forget(self, participant: CommitParticipant) -> None:
        """Leave a queue out of future syncs."""
        self._unsynced.pop(participant, None)

    def _count_syncs(self, number: int, seconds: float) -> None:
        self.syncs += number
        self.sync_seconds += seconds


def _write_part(batches: Sequence[tuple[CommitParticipant, Batch]], sync: bool, results: list[_WriteResult]) -> None:
    """Write each queue's batch of changes to disk, and append its duration and any error to `results`.

    It runs in a worker thread.
    """
    for participant, batch in batches:
        started = perf_counter()
        error: Exception | None = None
        try:
            participant.write(batch, sync=sync)
        except Exception as failure:  # noqa: BLE001 - it affects only that queue
            error = failure
        results.append(_WriteResult(participant, error, perf_counter() - started))
