"""Tracks each forwarding job as it moves between the queue, the retry schedule and the workers.

A job is one client's announce, addressed to one upstream tracker. It is called pending while it is queued, waits for a
slow or suspended tracker, is scheduled for a retry, or is being sent. It is called detached while it is kept for a
tracker that is paused or not configured.
"""

from collections.abc import Callable, Container, Iterable, Iterator
from collections.abc import Set as AbstractSet
from dataclasses import dataclass

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.forwarders import ForwarderState
from forebay.announcer.forwarding.held_jobs import HeldJobs
from forebay.announcer.forwarding.job import Job, PendingKey
from forebay.announcer.forwarding.job_observer import JobObserver, NullObserver
from forebay.announcer.forwarding.job_queue import JobQueue
from forebay.announcer.forwarding.schedule import RetrySchedule
from forebay.announcer.forwarding.settings import ForwardingSettings

DEFER_SECONDS = 10.0
"""Delay for a scheduled job that finds the queue full."""
_NONE: frozenset[str] = frozenset()


@dataclass(slots=True)
class QueueCounters:
    """Cumulative counts since the process started."""

    dropped_full: int = 0
    """Jobs dropped because the queue or the retry schedule was full."""
    refused_full: int = 0
    """Number of times that a client's first announce was refused because the job queue was full."""
    rate_limited: int = 0
    """Number of times that a client's first announce of a torrent was refused by the rate limit."""
    throttled: int = 0
    """Number of times that throttling kept an announce from being sent to an eligible upstream tracker."""
    parked: int = 0
    """Number of times that a job's retry time came while the queue was full, so that it was rescheduled."""
    duplicates: int = 0
    """Number of retries dropped as duplicates.

    The retry schedule holds only one job per torrent and upstream tracker.
    """
    cancelled: int = 0
    """Jobs cancelled because their client stopped before they ran."""
    discarded: int = 0
    """Number of forwarding jobs that were discarded while they waited.

    This happens if a job is too old or no longer needed, if its upstream tracker is blocked, or if there is no room for
    it.
    """


class InFlightJob:
    """A job that a worker is executing."""

    __slots__ = ("follow_up", "forwarder", "is_overdue", "job", "started")

    def __init__(self, job: Job, forwarder: ForwarderState, now: float) -> None:
        self.job = job
        self.forwarder = forwarder
        self.started = now
        self.is_overdue = False
        self.follow_up: Announce | None = None
        """A newer event that the client sent while this job's request was running. It is forwarded next."""

    @property
    def current(self) -> Job:
        """The job to retry if the running request has no effect.

        If the client has sent a newer event since the request began, the job carries that event instead of the original
        announce.
        """
        return self.job if self.follow_up is None else self.job._replace(announce=self.follow_up)

    def set_follow_up(self, announce: Announce) -> None:
        """Record an event that the client sent while this job's request was running, to be forwarded next.

        A `started` event needs forwarding only if the running request is a `stopped` event. In any other case, a
        `started` event just cancels the event that was recorded earlier.
        """
        relevant = announce.event is not Event.STARTED or self.job.announce.event is Event.STOPPED
        self.follow_up = announce if relevant else None


class JobTable:
    """Holds the announcer's forwarding jobs, and moves them between the queue, the retry schedule and the workers.

    It keeps the index of pending jobs consistent with them.
    """

    def __init__(self, settings: ForwardingSettings) -> None:
        self.queue = JobQueue(settings.queue_size)
        self.schedule = RetrySchedule(settings.schedule_size)
        self.held = HeldJobs()
        self.pending = PendingIndex()
        self.detached = DetachedJobs()
        """Jobs that are kept until their paused or removed upstream tracker returns.

        They do not count as pending, but `observer` still persists them like other jobs.
        """
        self.counters = QueueCounters()
        self.observer: JobObserver = NullObserver()
        """Notified of every change to a job."""
        self._in_flight: dict[PendingKey, InFlightJob] = {}

    def __iter__(self) -> Iterator[Job]:
        """Iterate over the pending jobs: running, waiting for a slow or suspended tracker, queued, and scheduled."""
        for in_flight in self._in_flight.values():
            yield in_flight.current
        yield from self.held
        yield from self.queue
        yield from self.schedule

    def in_flight(self) -> Iterable[InFlightJob]:
        """Return the jobs that are being executed."""
        return self._in_flight.values()

    def resize(self, settings: ForwardingSettings) -> None:
        """Set the capacities of the job queue and the retry schedule from `settings`."""
        self.queue.capacity = settings.queue_size
        self.schedule.capacity = settings.schedule_size

    def enqueue(self, job: Job) -> bool:
        """Queue a new job. Returns False if the queue is full."""
        if not self.queue.put(job):
            return False
        self.pending.mark(job.pending_key)
        self.observer.job_updated(job)
        return True

    def hold(self, job: Job) -> None:
        """Add a new job to the waiting list of its slow or suspended tracker. It takes no space in the queue."""
        self.held.add(job)
        self.pending.mark(job.pending_key)
        self.observer.job_updated(job)

    def restore(self, job: Job, now: float) -> bool:
        """Add a job that was stored or set aside to the queue, or to the retry schedule if it must wait.

        Returns False if a job with the same key is already pending, or if the retry schedule cannot take it.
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
        """Remove and return the next forwarding job that may run now, or None.

        Queued jobs whose time has not come are moved to the retry schedule.
        """
        while (job := self.queue.take()) is not None:
            if job.scheduled is None or job.scheduled <= now:
                return job
            self.reschedule(job, job.scheduled)
        return None

    def mark_in_flight(self, job: Job, forwarder: ForwarderState, now: float) -> None:
        """Record that a worker has started the job."""
        self._in_flight[job.pending_key] = InFlightJob(job, forwarder, now)

    def pop_in_flight(self, job: Job) -> InFlightJob:
        """Record that a worker has finished running a forwarding job.

        The job still counts as pending, so the caller must drop or reschedule it.
        """
        return self._in_flight.pop(job.pending_key)

    def drop(self, job: Job) -> None:
        """Remove a job from the index of pending jobs. It must already have left the queue and the retry schedule."""
        self._forget(job.pending_key)

    def discard(self, job: Job) -> None:
        """Remove a job from the index of pending jobs, and count it as discarded.

        It must already have left the queue and the retry schedule.
        """
        self.counters.discarded += 1
        self.drop(job)

    def reschedule(self, job: Job, at: float) -> None:
        """Put a job into the retry schedule to run at time `at`. It must not be queued or scheduled already.

        It is dropped if the schedule is full or already has a job for the same torrent and forwarder.
        """
        later = job._replace(scheduled=at)
        if self.schedule.full:
            self.counters.dropped_full += 1
            self.drop(job)
        elif self.schedule.add(later):
            self.observer.job_updated(later)
        else:
            self.counters.duplicates += 1
            # After a restart, the scheduled job may be this client's own. Its key must then stay pending.
            if self.schedule.get(job.pending_key) is None:
                self.drop(job)

    def enqueue_scheduled(self, job: Job, now: float) -> None:
        """Move a job whose retry time has come into the queue. If the queue is full, reschedule it for later."""
        if not self.queue.put(job):
            self.counters.parked += 1
            self.reschedule(job, now + DEFER_SECONDS)

    def supersede(self, key: PendingKey, announce: Announce) -> None:
        """Replace the announce of a waiting job with a newer one from the same client.

        If the job's request is already running, the newer announce is recorded to be sent afterward, unless it is a
        redundant `started` event.
        """
        if in_flight := self._in_flight.get(key):
            in_flight.set_follow_up(announce)
            self.observer.job_updated(in_flight.current)
        for container in self._waiting:
            if job := container.get(key):
                job = job._replace(announce=announce)
                container.replace(job)
                self.observer.job_updated(job)

    def cancel(self, key: PendingKey) -> bool:
        """Cancel a waiting job. Returns False if it is in flight."""
        if key in self._in_flight:
            return False
        next(container for container in self._waiting if container.get(key)).remove(key)
        self._forget(key)
        return True

    def withdraw(self, forwarders: Container[str]) -> list[Job]:
        """Remove and return the waiting jobs of these forwarders."""
        containers = self._waiting
        jobs = [job for container in containers for job in container.remove_if(lambda job: job.forwarder in forwarders)]
        for job in jobs:
            self.drop(job)
        return jobs

    def detach(self, job: Job) -> bool:
        """Keep a job separately until its paused or removed upstream tracker returns.

        Returns False if there is no room. The limit is the combined capacity of the queue and the retry schedule.
        """
        if len(self.detached) >= self.queue.capacity + self.schedule.capacity:
            return False
        self.detached.add(job)
        return True

    @property
    def _waiting(self) -> tuple[HeldJobs | JobQueue | RetrySchedule, ...]:
        return self.held, self.queue, self.schedule

    def _forget(self, key: PendingKey) -> None:
        self.pending.unmark(key)
        self.observer.job_removed(key)


class PendingIndex:
    """An index of the forwarding jobs that are not finished yet.

    It groups their keys by torrent and client, so that an announce needs only one lookup.
    """

    def __init__(self) -> None:
        self._forwarders: dict[tuple[bytes, bytes], set[str]] = {}
        self.count = 0
        """Number of pending jobs."""

    def __contains__(self, key: PendingKey) -> bool:
        return key[1] in self.forwarders(key[0], key[2])

    def forwarders(self, info_hash: bytes, peer_id: bytes) -> AbstractSet[str]:
        """Return the forwarders for which this client has a pending job for this torrent."""
        return self._forwarders.get((info_hash, peer_id), _NONE)

    def mark(self, key: PendingKey) -> None:
        """Record that a job with this key is pending. The key must not be in the index yet."""
        self._forwarders.setdefault((key[0], key[2]), set()).add(key[1])
        self.count += 1

    def unmark(self, key: PendingKey) -> None:
        """Record that the job with this key is no longer pending."""
        client = key[0], key[2]
        forwarders = self._forwarders[client]
        forwarders.remove(key[1])
        if not forwarders:
            del self._forwarders[client]
        self.count -= 1


class DetachedJobs:
    """Forwarding jobs that are kept until their paused or removed upstream tracker returns.

    There is one per key, and they take no space in the queue or the retry schedule.
    """

    def __init__(self) -> None:
        self._jobs: dict[PendingKey, Job] = {}
        self.forwarders: set[str] = set()
        """Names of the paused or removed upstream trackers for which jobs are being kept."""

    def __len__(self) -> int:
        return len(self._jobs)

    def __iter__(self) -> Iterator[Job]:
        return iter(self._jobs.values())

    def __contains__(self, key: PendingKey) -> bool:
        return key in self._jobs

    def add(self, job: Job) -> None:
        """Keep a job until its upstream tracker returns, replacing any job with the same key."""
        self._jobs[job.pending_key] = job
        self.forwarders.add(job.forwarder)

    def remove_if(self, matches: Callable[[Job], bool]) -> list[Job]:
        """Remove and return the matching jobs, in the order in which they were added."""
        removed = [self._jobs.pop(key) for key, job in list(self._jobs.items()) if matches(job)]
        if removed:
            self.forwarders = {job.forwarder for job in self}
        return removed

    def supersede(self, announce: Announce) -> Iterator[Job]:
        """Replace the announce in each of a client's kept jobs with its newer one, and yield the updated jobs.

        These are the jobs kept for paused or removed upstream trackers. An announce without an event changes nothing.
        """
        if announce.event is Event.NONE:
            return
        for name in self.forwarders:
            key = (announce.info_hash, name, announce.peer_id)
            if job := self._jobs.get(key):
                self._jobs[key] = job._replace(announce=announce)
                yield self._jobs[key]
