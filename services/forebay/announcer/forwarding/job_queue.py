"""A bounded FIFO queue of jobs that are ready for a worker."""

from collections import OrderedDict
from collections.abc import Callable, Iterator

from forebay.announcer.forwarding.job import Job, PendingKey


class JobQueue:
    """Up to `capacity` jobs with unique keys. Any job can be removed or replaced in place.

    If the capacity is reduced, excess jobs stay and new ones are refused until the queue has drained enough.
    """

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self._jobs: OrderedDict[PendingKey, Job] = OrderedDict()

    def __iter__(self) -> Iterator[Job]:
        """Iterate over the jobs, oldest first."""
        return iter(self._jobs.values())

    @property
    def depth(self) -> int:
        """Number of queued jobs."""
        return len(self._jobs)

    @property
    def free_slots(self) -> int:
        """Number of additional jobs that fit."""
        return max(0, self.capacity - self.depth)

    @property
    def fill(self) -> float:
        """Depth as a percentage of capacity."""
        return self.depth * 100 / self.capacity

    def reaches(self, threshold: int) -> bool:
        """Return whether the queue is at least `threshold` percent full, using exact integer arithmetic."""
        return self.depth * 100 >= threshold * self.capacity

    def put(self, job: Job) -> bool:
        """Append a job. Returns False if the queue is full."""
        if not self.free_slots:
            return False
        self._jobs[job.pending_key] = job
        return True

    def take(self) -> Job | None:
        """Remove and return the oldest job, or None if the queue is empty."""
        return self._jobs.popitem(last=False)[1] if self._jobs else None

    def put_back(self, job: Job) -> None:
        """Put a job back at the head of the queue, undoing the `take` that removed it."""
        self._jobs[job.pending_key] = job
        self._jobs.move_to_end(job.pending_key, last=False)

    def get(self, key: PendingKey) -> Job | None:
        """Return the job with this key, if any."""
        return self._jobs.get(key)

    def replace(self, job: Job) -> None:
        """Replace the queued job that has the same key, keeping its position."""
        self._jobs[job.pending_key] = job

    def remove(self, key: PendingKey) -> None:
        """Remove the job with this key."""
        del self._jobs[key]

    def remove_if(self, matches: Callable[[Job], bool]) -> list[Job]:
        """Remove and return the matching jobs."""
        removed = [job for job in self._jobs.values() if matches(job)]
        for job in removed:
            self.remove(job.pending_key)
        return removed
