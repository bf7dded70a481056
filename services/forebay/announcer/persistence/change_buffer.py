"""Buffers the changes to forwarding jobs that have not been written to Redis yet.

- Only the latest change of each job is kept, because Redis stores only a job's current state.
- Changes that free Redis memory, such as deletions, can be fetched on their own. They can then be written even while
  Redis is full.
- If writing a batch fails, its changes return to the buffer. Redis may have applied the write anyway, so the batch's
  jobs are assumed to be stored there.
"""

from collections.abc import Iterable
from itertools import islice

from forebay.announcer.forwarding.job import Job, PendingKey

Batch = dict["PendingKey", "Job | None"]
"""A set of changes to the Redis job table, by job key. Each value is the job to store, or None to delete the job."""


class ChangeBuffer:
    """Buffers the changes to forwarding jobs until they are written to Redis.

    Only the latest change of each job is kept. A job that is created and removed between two writes never reaches
    Redis.
    """

    def __init__(self) -> None:
        self._unwritten: Batch = {}
        self._freeing: set[PendingKey] = set()
        """Keys of the jobs whose buffered change frees Redis memory when it is written.

        Deleting a job is such a change. So is saving a job that came from the overflow stream, because its entry in
        that stream can be deleted afterward.
        """
        self._taken_freeing: set[PendingKey] = set()
        self._rows: set[PendingKey] = set()
        """Keys of the jobs that are stored, or may be stored, in the Redis job table."""

    def __len__(self) -> int:
        return len(self._unwritten)

    def __contains__(self, key: PendingKey) -> bool:
        return key in self._unwritten

    def job_updated(self, job: Job, *, is_moved: bool = False) -> None:
        """Buffer a job's current state for writing to Redis.

        `is_moved` means that the job came from the overflow stream, so that writing it lets Redis delete the stream
        entry.
        """
        self._unwritten[job.pending_key] = job
        if is_moved:
            self._freeing.add(job.pending_key)

    def job_removed(self, key: PendingKey) -> None:
        """Buffer the deletion of a job from Redis. If Redis does not have the job, only discard its buffered change."""
        if key in self._rows:
            self.delete_row(key)
        else:
            self._unwritten.pop(key, None)
            self._freeing.discard(key)

    def found(self, key: PendingKey) -> None:
        """Record that the Redis job table already contains the job with this key."""
        self._rows.add(key)

    def delete_row(self, key: PendingKey) -> None:
        """Buffer the deletion of a job that is stored in the Redis job table."""
        self._unwritten[key] = None
        self._freeing.add(key)

    @property
    def freeing(self) -> int:
        """Number of buffered changes that would free Redis memory when written."""
        return len(self._freeing)

    def take(self, limit: int, *, only_freeing: bool = False) -> Batch:
        """Remove and return up to `limit` buffered changes, oldest first.

        With `only_freeing`, return only changes that free Redis memory, in any order.
        """
        keys = list(islice(self._freeing if only_freeing else self._unwritten, limit))
        batch = {key: self._unwritten.pop(key) for key in keys}
        self._taken_freeing = self._freeing.intersection(keys)
        self._freeing -= self._taken_freeing
        self._rows.update(key for key, job in batch.items() if job is not None)
        return batch

    def written(self, batch: Batch) -> None:
        """Record that a batch of job changes was written to Redis, so that its deleted rows no longer exist."""
        self._rows.difference_update(key for key, job in batch.items() if job is None)

    def failed(self, batch: Batch) -> None:
        """Return a batch of job changes to the buffer after its write to Redis may have failed.

        Newer changes to the same jobs take precedence.
        """
        self._unwritten = batch | self._unwritten
        self._freeing |= self._taken_freeing

    def count_missing(self, rows: set[PendingKey]) -> int:
        """Count the jobs that should be in Redis but are missing from `rows`, the keys found there.

        Jobs with unwritten changes are not counted.
        """
        return len(self._rows - rows - self._unwritten.keys())

    def reconcile(self, rows: set[PendingKey], jobs: Iterable[Job]) -> None:
        """Update the buffered changes after the job table has been read from Redis.

        `rows` has the keys found there. Each of `jobs` that Redis lacks is buffered for writing, and deletions of
        absent rows are dropped.
        """
        for job in jobs:
            if job.pending_key not in rows:
                self._unwritten[job.pending_key] = job
        self._unwritten = {key: job for key, job in self._unwritten.items() if job is not None or key in rows}
        self._freeing.intersection_update(self._unwritten)
        self._rows = rows
