"""The retry schedule: jobs that run at a later time, at most one per torrent and forwarder."""

import heapq
from collections.abc import Callable, Iterator
from itertools import count

from forebay.announcer.forwarding.job import Job, PendingKey, ScheduleKey


class RetrySchedule:
    """Up to `capacity` jobs, ordered by their scheduled time."""

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self._jobs: dict[ScheduleKey, Job] = {}
        # A heap with lazy deletion: entries of removed or rescheduled jobs are skipped when popped.
        self._times: list[tuple[float, int, ScheduleKey]] = []
        self._order = count()

    def __len__(self) -> int:
        return len(self._jobs)

    def __iter__(self) -> Iterator[Job]:
        """Iterate over the jobs in arbitrary order."""
        return iter(self._jobs.values())

    @property
    def full(self) -> bool:
        """Whether the schedule is at capacity."""
        return len(self._jobs) >= self.capacity

    def add(self, job: Job) -> bool:
        """Schedule a forwarding job.

        Returns False if a job for the same torrent and upstream tracker is already scheduled.
        """
        key = job.schedule_key
        if key in self._jobs:
            return False
        assert job.scheduled is not None  # noqa: S101 callers set the time
        self._jobs[key] = job
        heapq.heappush(self._times, (job.scheduled, next(self._order), key))
        return True

    def pop_due(self, now: float) -> list[Job]:
        """Remove and return the jobs that are due, earliest first."""
        due: list[Job] = []
        while self._times and self._times[0][0] <= now:
            at, _, key = heapq.heappop(self._times)
            job = self._jobs.get(key)
            if job is not None and job.scheduled == at:
                due.append(self._jobs.pop(key))
        return due

    def get(self, key: PendingKey) -> Job | None:
        """Return the job for this client, torrent and forwarder, if any."""
        job = self._jobs.get(key[:2])
        return job if job is not None and job.pending_key == key else None

    def replace(self, job: Job) -> None:
        """Replace a scheduled job with one that has the same key and time."""
        self._jobs[job.schedule_key] = job

    def remove(self, key: PendingKey) -> None:
        """Remove the job for this client, torrent and forwarder."""
        del self._jobs[key[:2]]

    def remove_if(self, matches: Callable[[Job], bool]) -> list[Job]:
        """Remove and return the matching jobs."""
        removed = [job for job in self._jobs.values() if matches(job)]
        for job in removed:
            self.remove(job.pending_key)
        return removed

    def upcoming(self, number: int) -> list[Job]:
        """Return the next `number` jobs, earliest first, without scanning the whole schedule."""
        found: dict[ScheduleKey, Job] = {}
        frontier = [(self._times[0], 0)] if self._times else []
        while frontier and len(found) < number:
            (time, _, key), at = heapq.heappop(frontier)
            job = self._jobs.get(key)
            if job is not None and job.scheduled == time:
                found[key] = job
            # No heap entry is earlier than its parent, so only now do the children become candidates.
            for child in (2 * at + 1, 2 * at + 2):
                if child < len(self._times):
                    heapq.heappush(frontier, (self._times[child], child))
        return list(found.values())
