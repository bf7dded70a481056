"""Forwarding jobs that wait outside the queue because their upstream tracker is slow or suspended."""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from itertools import takewhile

from forebay.announcer.forwarding.job import Job, PendingKey


class HeldJobs:
    """Jobs that wait for a slow or suspended upstream tracker, in one FIFO list per tracker.

    `take` looks only at the lists that `release` has marked as possibly ready.
    """

    def __init__(self) -> None:
        self._lists: dict[str, OrderedDict[PendingKey, Job]] = {}
        self.released: OrderedDict[str, None] = OrderedDict()
        """Names of the forwarders that have waiting jobs here and may now be able to start one."""

    def __iter__(self) -> Iterator[Job]:
        for jobs in self._lists.values():
            yield from jobs.values()

    def count(self, forwarder: str) -> int:
        """Return the number of jobs that wait outside the main queue for one upstream tracker."""
        return len(self._lists.get(forwarder, ()))

    def add(self, job: Job) -> None:
        """Append a job to its forwarder's list."""
        self._lists.setdefault(job.forwarder, OrderedDict())[job.pending_key] = job

    def release(self, forwarder: str) -> None:
        """Note that an upstream tracker may accept requests again, so that `take` tries the jobs waiting for it."""
        if forwarder in self._lists:
            self.released[forwarder] = None

    def release_all(self) -> None:
        """Mark all upstream trackers as possibly ready, so that `take` tries their waiting jobs again."""
        self.released.update(dict.fromkeys(self._lists))

    def take(self, admits: Callable[[str], bool]) -> Job | None:
        """Remove and return the oldest waiting job of an upstream tracker that is ready, or return None.

        The trackers that `release` has marked as possibly ready are tried in turn. `admits` returns whether a tracker
        can take another request now.
        """
        while self.released:
            forwarder, _ = self.released.popitem(last=False)
            if forwarder in self._lists and admits(forwarder):
                job = next(iter(self._lists[forwarder].values()))
                self.remove(job.pending_key)
                self.release(forwarder)
                return job
        return None

    def get(self, key: PendingKey) -> Job | None:
        """Return the job with this key, if any."""
        jobs = self._lists.get(key[1])
        return jobs.get(key) if jobs else None

    def replace(self, job: Job) -> None:
        """Replace the waiting job for the same torrent, tracker and client, keeping its place in the list."""
        self._lists[job.forwarder][job.pending_key] = job

    def remove(self, key: PendingKey) -> None:
        """Remove the job with this key."""
        jobs = self._lists[key[1]]
        del jobs[key]
        if not jobs:
            del self._lists[key[1]]

    def remove_if(self, matches: Callable[[Job], bool]) -> list[Job]:
        """Remove and return the matching jobs."""
        removed = [job for job in self if matches(job)]
        for job in removed:
            self.remove(job.pending_key)
        return removed

    def remove_oldest(self, matches: Callable[[Job], bool]) -> list[Job]:
        """Remove and return the oldest waiting jobs of each upstream tracker, as long as they satisfy `matches`."""
        removed = [job for jobs in self._lists.values() for job in takewhile(matches, jobs.values())]
        for job in removed:
            self.remove(job.pending_key)
        return removed
