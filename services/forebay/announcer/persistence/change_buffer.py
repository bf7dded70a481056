"""Buffers job changes that have not been written to Redis yet."""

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
        self._rows: set[PendingKey] = set()
        """Keys that have, or may have, a row in Redis."""

    def __len__(self) -> int:
        return len(self._unwritten)

    def __contains__(self, key: PendingKey) -> bool:
        return key in self._unwritten

    def job_updated(self, job: Job) -> None:
        """Buffer a job's current state."""
        self._unwritten[job.pending_key] = job

    def job_removed(self, key: PendingKey) -> None:
        """Buffer a job's removal, or drop its unwritten state if it has no row."""
        if key in self._rows:
            self._unwritten[key] = None
        else:
            self._unwritten.pop(key, None)

    def found(self, key: PendingKey) -> None:
        """Record that Redis has a row with this key."""
        self._rows.add(key)

    def delete_row(self, key: PendingKey) -> None:
        """Buffer the deletion of an existing row."""
        self._unwritten[key] = None

    def take(self, limit: int) -> Batch:
        """Remove and return up to `limit` changes, oldest first."""
        batch = dict(islice(self._unwritten.items(), limit))
        for key, job in batch.items():
            del self._unwritten[key]
            if job is not None:
                self._rows.add(key)
        return batch

    def written(self, batch: Batch) -> None:
        """Record that a batch was written."""
        self._rows.difference_update(key for key, job in batch.items() if job is None)

    def failed(self, batch: Batch) -> None:
        """Put back a batch whose write may have failed. Newer changes to the same keys take precedence."""
        self._unwritten = batch | self._unwritten

    def count_missing(self, rows: set[PendingKey]) -> int:
        """Count the rows that were written, have not changed since, and are not among these."""
        return len(self._rows - rows - self._unwritten.keys())

    def reconcile(self, rows: set[PendingKey], jobs: Iterable[Job]) -> None:
        """Buffer the changes needed, given all the rows in Redis and all the jobs that should be there."""
        for job in jobs:
            if job.pending_key not in rows:
                self._unwritten[job.pending_key] = job
        self._unwritten = {key: job for key, job in self._unwritten.items() if job is not None or key in rows}
        self._rows = rows
