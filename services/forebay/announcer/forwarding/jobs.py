"""All jobs: each is queued, scheduled or in flight, and pending all the while."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.job_observer import NullObserver
from forebay.announcer.forwarding.jobqueue import JobQueue
from forebay.announcer.forwarding.schedule import RetrySchedule

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Iterator
    from collections.abc import Set as AbstractSet

    from forebay.announcer.forwarding.forwarders import ForwarderState
    from forebay.announcer.forwarding.job import Job, PendingKey
    from forebay.announcer.forwarding.job_observer import JobObserver
    from forebay.announcer.forwarding.settings import ForwardingSettings

DEFER_SECONDS = 10.0
"""Seconds that a scheduled job is put off which finds the queue full."""
_NONE: frozenset[str] = frozenset()


@dataclass(slots=True)
class QueueCounters:
    """What happened since the start."""

    dropped_full: int = 0
    """Jobs dropped for want of room."""
    refused_full: int = 0
    """First announces refused for want of room."""
    rate_limited: int = 0
    """First announces refused by the rate limit."""
    throttled: int = 0
    """Forwarders that the throttle left out of announces."""
    parked: int = 0
    """Times that a scheduled job found the queue full and was put off."""
    duplicates: int = 0
    """Retries dropped since their torrent and forwarder had one scheduled already."""
    cancelled: int = 0
    """Jobs taken back since their client stopped before they were carried out."""
    discarded: int = 0
    """Waiting jobs that were too old, no longer due, for a blocked forwarder, or without room when restored."""


class InFlightJob:
    """A job that a worker carries out."""

    __slots__ = ("follow_up", "forwarder", "job", "started")

    def __init__(self, job: Job, forwarder: ForwarderState, now: float) -> None:
        self.job = job
        self.forwarder = forwarder
        self.started = now
        self.follow_up: Announce | None = None
        """An event that its client told of meanwhile, and that has to go the same way."""

    @property
    def current(self) -> Job:
        """What would have to be sent if nothing came of the request."""
        return self.job if self.follow_up is None else self.job._replace(announce=self.follow_up)

    def set_follow_up(self, announce: Announce) -> None:
        """The client told of an event. That it started is news only to who is just told that it stopped."""
        relevant = announce.event is not Event.STARTED or self.job.announce.event is Event.STOPPED
        self.follow_up = announce if relevant else None


class JobTable:
    """Moves jobs between queue, schedule and workers, so that what is pending is right at any time."""

    def __init__(self, settings: ForwardingSettings) -> None:
        self.queue = JobQueue(settings.queue_size)
        self.schedule = RetrySchedule(settings.schedule_size)
        self.pending = PendingIndex()
        self.detached = DetachedJobs()
        """Not pending, but kept by the watcher like the others."""
        self.counters = QueueCounters()
        self.observer: JobObserver = NullObserver()
        """Is told of all that becomes of jobs."""
        self._in_flight: dict[PendingKey, InFlightJob] = {}

    def __iter__(self) -> Iterator[Job]:
        """All jobs: those in flight, queued and scheduled."""
        for in_flight in self._in_flight.values():
            yield in_flight.current
        yield from self.queue
        yield from self.schedule

    def resize(self, settings: ForwardingSettings) -> None:
        """Take other bounds from now on."""
        self.queue.capacity = settings.queue_size
        self.schedule.capacity = settings.schedule_size

    def enqueue(self, job: Job) -> bool:
        """Queue a new job; False when there is no room."""
        if not self.queue.put(job):
            return False
        self.pending.mark(job.pending_key)
        self.observer.job_updated(job)
        return True

    def restore(self, job: Job, now: float) -> bool:
        """Take back a job of before a restart; False when another has its key, or there is no room.

        Where only the queue is full, it is put off.
        """
        if job.pending_key in self.pending:
            return False
        if job.scheduled is not None or not self.queue.put(job):
            later = job if job.scheduled is not None else job._replace(scheduled=now + DEFER_SECONDS)
            if self.schedule.full or not self.schedule.add(later):
                return False
        self.pending.mark(job.pending_key)
        return True

    def take(self, now: float) -> Job | None:
        """The next job that may run, out of the queue; those that came too early go back to the schedule."""
        while (job := self.queue.take()) is not None:
            if job.scheduled is None or job.scheduled <= now:
                return job
            self.reschedule(job, job.scheduled)
        return None

    def mark_in_flight(self, job: Job, forwarder: ForwarderState, now: float) -> None:
        """A worker carries it out from now on."""
        self._in_flight[job.pending_key] = InFlightJob(job, forwarder, now)

    def pop_in_flight(self, job: Job) -> InFlightJob:
        """The worker is done with it. The job is pending until it is dropped or scheduled."""
        return self._in_flight.pop(job.pending_key)

    def drop(self, job: Job) -> None:
        """There is no more to do about this job, which is neither queued nor scheduled."""
        self._forget(job.pending_key)

    def reschedule(self, job: Job, at: float) -> None:
        """Let a job, which is neither queued nor scheduled, wait for this time.

        It is dropped when another about its torrent and forwarder waits already, or when too many wait.
        """
        later = job._replace(scheduled=at)
        if self.schedule.full:
            self.counters.dropped_full += 1
            self.drop(job)
        elif self.schedule.add(later):
            self.observer.job_updated(later)
        else:
            self.counters.duplicates += 1
            # The other may be this client's own, restored after a restart: then the key is that one's.
            if self.schedule.get(job.pending_key) is None:
                self.drop(job)

    def enqueue_scheduled(self, job: Job, now: float) -> None:
        """Queue a job whose time has come. Where the queue is full, it is put off."""
        if not self.queue.put(job):
            self.counters.parked += 1
            self.reschedule(job, now + DEFER_SECONDS)

    def supersede(self, key: PendingKey, announce: Announce) -> None:
        """Send this in place of a request that still waits, or after the one that is in flight."""
        if in_flight := self._in_flight.get(key):
            in_flight.set_follow_up(announce)
            self.observer.job_updated(in_flight.current)
        elif job := self.queue.get(key):
            self._replace(self.queue, job._replace(announce=announce))
        elif job := self.schedule.get(key):
            self._replace(self.schedule, job._replace(announce=announce))

    def cancel(self, key: PendingKey) -> bool:
        """Take back a job that still waits; False when it is in flight."""
        if key in self._in_flight:
            return False
        container = self.queue if self.queue.get(key) else self.schedule
        container.remove(key)
        self._forget(key)
        return True

    def withdraw(self, forwarders: Container[str]) -> list[Job]:
        """Take out and return all jobs that wait for these forwarders."""
        containers = (self.queue, self.schedule)
        jobs = [job for container in containers for job in container.remove_if(lambda job: job.forwarder in forwarders)]
        for job in jobs:
            self.drop(job)
        return jobs

    def detach(self, job: Job) -> bool:
        """Retain a job until its forwarder returns; False if as many are retained as queue and schedule hold."""
        if len(self.detached) >= self.queue.capacity + self.schedule.capacity:
            return False
        self.detached.add(job)
        return True

    def _replace(self, container: JobQueue | RetrySchedule, job: Job) -> None:
        container.replace(job)
        self.observer.job_updated(job)

    def _forget(self, key: PendingKey) -> None:
        self.pending.unmark(key)
        self.observer.job_removed(key)


class PendingIndex:
    """The keys of all jobs, grouped by client and torrent: an announce asks about all its forwarders at once."""

    def __init__(self) -> None:
        self._forwarders: dict[tuple[bytes, bytes], set[str]] = {}
        self.count = 0
        """How many jobs there are."""

    def __contains__(self, key: PendingKey) -> bool:
        return key[1] in self.forwarders(key[0], key[2])

    def forwarders(self, info_hash: bytes, peer_id: bytes) -> AbstractSet[str]:
        """The forwarders for which this client has a job about this torrent."""
        return self._forwarders.get((info_hash, peer_id), _NONE)

    def mark(self, key: PendingKey) -> None:
        """There is a job with this key now, and was none."""
        self._forwarders.setdefault((key[0], key[2]), set()).add(key[1])
        self.count += 1

    def unmark(self, key: PendingKey) -> None:
        """The job with this key is gone."""
        client = key[0], key[2]
        forwarders = self._forwarders[client]
        forwarders.remove(key[1])
        if not forwarders:
            del self._forwarders[client]
        self.count -= 1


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
