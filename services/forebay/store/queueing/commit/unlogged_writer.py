"""Writes and syncs the queues that have no part in the write-ahead log: plug-ins and temporary queues."""

import asyncio
from collections.abc import Sequence
from concurrent.futures import Executor
from time import perf_counter
from typing import NamedTuple

from forebay.msgstore import DiskFullError
from forebay.store.backing.protocol import Batch
from forebay.store.queueing.commit.participant import CommitParticipant, Errors

WRITERS = 4
"""Number of threads for checkpoints, and for the writes of queues that are not logged."""


class _WriteResult(NamedTuple):
    participant: CommitParticipant
    error: Exception | None
    seconds: float


class UnloggedWriter:
    """Lets each queue write its own files, several queues at a time."""

    def __init__(self, pool: Executor) -> None:
        self.writes = 0
        """Number of writes since startup."""
        self.syncs = 0
        """Number of syncs since startup."""
        self.sync_seconds = 0.0
        """Total duration of those syncs."""
        self._pool = pool
        self._loop = asyncio.get_running_loop()
        self._unsynced: dict[CommitParticipant, None] = {}
        """Participants that were written without a sync."""

    async def write(self, batches: Sequence[tuple[CommitParticipant, Batch]], *, sync: bool) -> Errors:
        """Write the batches, and return the errors."""
        self.writes += len(batches)
        results: list[_WriteResult] = []
        parts = [batches[start::WRITERS] for start in range(min(WRITERS, len(batches)))]
        for write in [self._loop.run_in_executor(self._pool, _write_part, part, sync, results) for part in parts]:
            await write
        if sync:
            self._count_syncs(len(results), sum(each.seconds for each in results))
        else:
            self._unsynced.update(dict.fromkeys(participant for participant, _ in batches))
        return {each.participant: each.error for each in results if each.error}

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
    """Write batches in a worker thread, and append each result to `results`."""
    for participant, batch in batches:
        started = perf_counter()
        error: Exception | None = None
        try:
            participant.write(batch, sync=sync)
        except Exception as failure:  # noqa: BLE001 - it affects only that queue
            error = failure
        results.append(_WriteResult(participant, error, perf_counter() - started))
