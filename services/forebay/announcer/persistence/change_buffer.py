"""Buffers job changes that have not been written to Redis yet.

- Only the latest change of a job is kept, because its row holds only its current state.
- Changes that free memory can be taken apart from the others, so that a full Redis can still be drained.
- A batch whose write has failed returns to the buffer. It may have been written, so its rows are assumed to exist.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from forebay.announcer.forwarding.job import Job, PendingKey

Batch = dict["PendingKey", "Job | None"]
"""Jobs to write by key; None deletes the row."""


class ChangeBuffer:
    """Holds the latest change per key. A job that is created and removed between two writes is never written."""

    def __init__(self) -> None:
        self._unwritten: Batch = {}
        self._freeing: set[PendingKey] = set()
        """Keys whose change lets Redis free memory: deletions, and jobs that have left the overflow stream."""
        self._taken_freeing: set[PendingKey] = set()
        self._rows: set[PendingKey] = set()
        """Keys that have, or may have, a row in Redis."""

    def __len__(self) -> int:
        return len(self._unwritten)

    def __contains__(self, key: PendingKey) -> bool:
        return key in self._unwritten

    def job_updated(self, job: Job, *, is_moved: bool = False) -> None:
        """Buffer a job's current state. `is_moved` means that its row replaces an entry of the overflow stream."""
        self._unwritten[job.pending_key] = job
        if is_moved:
            self._freeing.add(job.pending_key)

    def job_removed(self, key: PendingKey) -> None:
        """Buffer a job's removal, or drop its unwritten state if it has no row."""
        if key in self._rows:
            self.delete_row(key)
        else:
            self._unwritten.pop(key, None)
            self._freeing.discard(key)

    def found(self, key: PendingKey) -> None:
        """Record that Redis has a row with this key."""
        self._rows.add(key)

    def delete_row(self, key: PendingKey) -> None:
        """Buffer the deletion of an existing row."""
        self._unwritten[key] = None
        self._freeing.add(key)

    @property
    def freeing(self) -> int:
        """Number of the changes that let Redis free memory."""
        return len(self._freeing)

    def take(self, limit: int, *, only_freeing: bool = False) -> Batch:
        """Remove and return up to `limit` changes: the oldest, or any that let Redis free memory."""
        keys = list(islice(self._freeing if only_freeing else self._unwritten, limit))
        batch = {key: self._unwritten.pop(key) for key in keys}
        self._taken_freeing = self._freeing.intersection(keys)
        self._freeing -= self._taken_freeing
        self._rows.update(key for key, job in batch.items() if job is not None)
        return batch

    def written(self, batch: Batch) -> None:
        """Record that the last batch was written."""
        self._rows.difference_update(key for key, job in batch.items() if job is None)

    def failed(self, batch: Batch) -> None:
        """Put back the last batch, whose write may have failed. Newer changes to the same keys take precedence."""
        self._unwritten = batch | self._unwritten
        self._freeing |= self._taken_freeing

    def count_missing(self, rows: set[PendingKey]) -> int:
        """Count the rows that were written, have not changed since, and are not among these."""
        return len(self._rows - rows - self._unwritten.keys())

    def reconcile(self, rows: set[PendingKey], jobs: Iterable[Job]) -> None:
        """Buffer the changes needed, given all the rows in Redis and all the jobs that should be there."""
        for job in jobs:
            if job.pending_key not in rows:
                self._unwritten[job.pending_key] = job
        self._unwritten = {key: job for key, job in self._unwritten.items() if job is not None or key in rows}
        self._freeing.intersection_update(self._unwritten)
        self._rows = rows
