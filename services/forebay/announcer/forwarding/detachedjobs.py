"""Jobs whose forwarder is paused or missing from the configuration."""

from collections.abc import Callable, Iterator

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.job import Job, PendingKey


class DetachedJobs:
    """At most one job per client, torrent and forwarder. They take no room in the queue or the schedule."""

    def __init__(self) -> None:
        self._jobs: dict[PendingKey, Job] = {}
        self.forwarders: set[str] = set()
        """Names of the forwarders that have jobs here."""

    def __len__(self) -> int:
        return len(self._jobs)

    def __iter__(self) -> Iterator[Job]:
        return iter(self._jobs.values())

    def __contains__(self, key: PendingKey) -> bool:
        return key in self._jobs

    def add(self, job: Job) -> None:
        """Retain a job, in place of any with the same key."""
        self._jobs[job.pending_key] = job
        self.forwarders.add(job.forwarder)

    def remove_if(self, matches: Callable[[Job], bool]) -> list[Job]:
        """Remove and return the matching jobs, in the order in which they were added."""
        removed = [self._jobs.pop(key) for key, job in list(self._jobs.items()) if matches(job)]
        if removed:
            self.forwarders = {job.forwarder for job in self}
        return removed

    def supersede(self, announce: Announce) -> Iterator[Job]:
        """Put a client's event in place of its retained requests. Yields the changed jobs."""
        if announce.event is Event.NONE:
            return
        for name in self.forwarders:
            key = (announce.info_hash, name, announce.peer_id)
            if job := self._jobs.get(key):
                self._jobs[key] = job._replace(announce=announce)
                yield self._jobs[key]
