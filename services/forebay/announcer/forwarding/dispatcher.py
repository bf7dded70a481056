"""Decides which announces are forwarded to which upstream trackers and when, and handles the results.

A job is one client's announce, addressed to one tracker. The rules are:

- A regular announce goes to each tracker whose announce interval has passed. A suspended tracker misses it, which is
  harmless because the client repeats regular announces.
- A `stopped` event goes to the trackers that have seen the client. `completed` and `paused` events go to these
  trackers, and also to trackers whose interval has passed. Clients do not repeat events, so an event for a suspended
  tracker is kept for later.
- A client's new event replaces its waiting job. If the client stops before the tracker has seen it, the job is
  cancelled instead.
- If neither the queue nor the Redis overflow stream has room, a client's first announce is refused, so that the client
  retries. Its later announces are answered, but not forwarded.
- A job for a tracker that cannot take a request now moves to that tracker's own waiting list. If that list is full, the
  job is discarded so that it does not block the queue. The job stays in the queue only if no other tracker can take a
  request either.

The dispatcher does no I/O and has no clock: `now` is always monotonic seconds. The worker pool calls `tick` every
`TICK` seconds, `scale` every second, and `check_requests` frequently while requests are running. Workers call `take`
and `finish_job`.
"""

from collections.abc import Callable, Iterable, Sequence
from collections.abc import Set as AbstractSet
from random import Random
from typing import NamedTuple

from forebay.announcer.announce import STOPPED, Announce, Event
from forebay.announcer.forwarding.eligibility import EligibilityTable
from forebay.announcer.forwarding.failure_policy import FailureAction, FailureDecision, decide
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.forwarders import ForwarderRegistry, ForwarderState
from forebay.announcer.forwarding.interval import due_after
from forebay.announcer.forwarding.isolation import SLOW_REQUEST
from forebay.announcer.forwarding.job import Job, PendingKey
from forebay.announcer.forwarding.job_observer import NoOverflow, Overflow
from forebay.announcer.forwarding.jobs import InFlightJob, JobTable
from forebay.announcer.forwarding.load_control import Refusal, RefusalReason, TokenBucket, WorkerScaler, quota
from forebay.announcer.forwarding.outcome import FailureCause, Outcome, UpstreamFailure, UpstreamResponse
from forebay.announcer.forwarding.settings import ForwardingSettings

TICK = 5.0
"""Seconds between checks of the retry schedule."""
MAX_JOB_AGE = 3 * 3600.0
"""Seconds after which a job is discarded: by then its client has left or has announced again."""
_REGULAR = (Event.NONE, Event.STARTED)
"""The event types of ordinary announces, which are forwarded only once the tracker's interval has passed."""


class Assignment(NamedTuple):
    """A forwarding job handed to a worker, with the settings of the upstream tracker to send it to."""

    job: Job
    spec: ForwarderSpec
    is_isolated: bool
    """Whether the request must run without occupying the worker, because its tracker is slower than others."""


class Dispatcher:
    """Decides which announces are forwarded to which upstream trackers and when, and handles the results.

    It coordinates the job queue, the retry schedule, the load limits and the state of each tracker.
    """

    def __init__(self, settings: ForwardingSettings, random: Random, now: float) -> None:
        self.settings = settings
        self.jobs = JobTable(settings)
        self.eligibility = EligibilityTable()
        self.forwarders = ForwarderRegistry(self.eligibility.invalidate)
        self.overflow: Overflow = NoOverflow()
        """Storage for forwarding jobs that do not fit in the in-memory queue."""
        self.wake: Callable[[], None] = lambda: None
        """Called after jobs are queued, to wake idle workers."""
        self._unpaused = self.forwarders.all()
        """A live view of the upstream trackers that are not paused. Every announce checks whether it is empty."""
        self._scaler = WorkerScaler(settings)
        self._random = random
        self._bucket = _bucket(settings, now)

    def configure(
        self,
        settings: ForwardingSettings,
        specs: Iterable[ForwarderSpec],
        now: float,
        paused: Iterable[ForwarderSpec] = (),
    ) -> None:
        """Apply new forwarding settings and a new list of forwarders (upstream trackers).

        Waiting jobs stay with the forwarder of the same name. If that forwarder is paused or absent, they are set aside
        until it returns.
        """
        removed = self.forwarders.configure(specs, paused)
        withdrawn = []
        if removed:
            withdrawn = self.jobs.withdraw({state.name for state in removed})
            self.eligibility.forget_slots(state.slot for state in removed)
        if settings != self.settings:
            self.settings = self._scaler.settings = settings
            self.jobs.resize(settings)
            self._bucket = _bucket(settings, now)
            for state in self.forwarders.with_paused():
                state.lift_disablement(settings)
        for job in self.jobs.detached.remove_if(lambda job: self.forwarders.get(job.forwarder) is not None):
            self._reassign(job, now)
        for job in withdrawn:
            self._reassign(job.restarted() if self.forwarders.get(job.forwarder) else job, now)

    def _reassign(self, job: Job, now: float) -> None:
        """Add a forwarding job that was taken out of its queue back to the pending jobs, unless it is obsolete.

        If its upstream tracker is paused or not configured, the job is kept separately until that tracker returns.
        """
        if self.restore(job, now):
            self.jobs.observer.job_updated(job)
            self.wake()
        elif job.pending_key not in self.jobs.pending and job.pending_key not in self.jobs.detached:
            self.jobs.observer.job_removed(job.pending_key)

    def enable(self, name: str) -> bool:
        """Enable a disabled or suspended forwarder. Returns False if it is unknown or paused."""
        forwarder = self.forwarders.get(name)
        if forwarder is not None:
            forwarder.enable()
            self.jobs.held.release(name)
            self.wake()
        return forwarder is not None

    def handle_announce(self, announce: Announce, knows: Callable[[Announce], bool], now: float) -> Refusal | None:
        """Queue an announce for the eligible forwarders, or refuse it.

        Only a client's first announce of a torrent can be refused, and then no forwarder receives it. `knows` returns
        whether the client has announced the torrent before, and is called only when that matters.
        """
        if self.jobs.detached.forwarders:
            for job in self.jobs.detached.supersede(announce):
                self.jobs.observer.job_updated(job)
        if announce.event is STOPPED and not self.overflow.is_empty:
            self.overflow.stopped(announce.info_hash, announce.peer_id, now)
        if not self._unpaused:
            return None
        pending = self.jobs.pending.forwarders(announce.info_hash, announce.peer_id)
        if pending and announce.event is not Event.NONE:
            self._supersede(announce, tuple(pending))
        if announce.event not in _REGULAR:
            self._hold_for_suspended(announce, now)
        eligible = self._eligible(announce, pending, now)
        if not eligible:
            return None
        initial = not knows(announce)
        if initial and self._rate_limited(now):
            self.jobs.counters.rate_limited += 1
            return Refusal(RefusalReason.RATE_LIMITED, self.settings.retry_period)
        return self._enqueue(announce, eligible, initial, now)

    def is_due(self, info_hash: bytes, now: float) -> bool:
        """Return whether a routine announce of this torrent may need forwarding by `handle_announce`.

        A routine announce has no event such as `started` or `stopped`.
        """
        if self.jobs.detached.forwarders:
            return True
        return bool(self._unpaused and self.eligibility.due(info_hash, self._unpaused, now).forwarders)

    def _supersede(self, announce: Announce, pending: Iterable[str]) -> None:
        for name in pending:
            key = (announce.info_hash, name, announce.peer_id)
            if self._is_relevant(announce, name) or not self.jobs.cancel(key):
                self.jobs.supersede(key, announce)
            else:
                self.jobs.counters.cancelled += 1

    def _hold_for_suspended(self, announce: Announce, now: float) -> None:
        """Keep an announce event for the suspended upstream trackers that have seen its client.

        The client will not send the event again.
        """
        for forwarder in self.forwarders.all():
            if forwarder.blocked_until <= now or forwarder.disabled:
                continue
            job = Job(announce, forwarder.name, now)
            if job.pending_key not in self.jobs.pending and self._knows_client(forwarder, announce):
                self._hold(job)

    def _hold(self, job: Job) -> None:
        if self._can_hold(job.forwarder):
            self.jobs.hold(job)
        else:
            self.jobs.counters.discarded += 1

    def _can_hold(self, name: str) -> bool:
        return self.jobs.held.count(name) < self.settings.held_limit(len(self.forwarders))

    def _knows_client(self, forwarder: ForwarderState, announce: Announce) -> bool:
        return self.eligibility.knows(announce.info_hash, announce.peer_id, forwarder)

    def _is_relevant(self, announce: Announce, name: str) -> bool:
        """Return whether an announce is worth sending to the upstream tracker `name`.

        A `stopped` event is worth sending only if that tracker has seen the client. Any other announce always is.
        """
        if announce.event is not Event.STOPPED:
            return True
        forwarder = self.forwarders.get(name)
        return forwarder is not None and self._knows_client(forwarder, announce)

    def _eligible(self, announce: Announce, pending: AbstractSet[str], now: float) -> Sequence[ForwarderState]:
        """Return the upstream trackers that should receive an announce now.

        A regular announce goes to each tracker whose announce interval for the torrent has passed. A `stopped` event
        goes to each tracker that has seen the client. `completed` and `paused` events go to both groups.

        Trackers that are disabled or are waiting for a suspension to end are left out. So are those named in `pending`,
        because an announce of this client is already on its way to them.
        """
        forwarders = self.forwarders.all()
        if announce.event in _REGULAR:
            return self.eligibility.due(announce.info_hash, forwarders, now).without(pending)
        informed = self.eligibility.informed(announce.info_hash, announce.peer_id, forwarders, now)
        if announce.event is not Event.STOPPED:
            due = self.eligibility.due(announce.info_hash, forwarders, now).forwarders
            informed += [forwarder for forwarder in due if forwarder not in informed]
        return [forwarder for forwarder in informed if forwarder.name not in pending]

    def reaches(self, threshold: int) -> bool:
        """Return whether the queue is at least `threshold` percent full, and the overflow takes no jobs either."""
        return self.jobs.queue.reaches(threshold) and not self.overflow.is_open

    def _rate_limited(self, now: float) -> bool:
        return self.reaches(self.settings.rate_limit_threshold) and not self._bucket.take(now)

    def _enqueue(
        self, announce: Announce, eligible: Sequence[ForwarderState], initial: bool, now: float
    ) -> Refusal | None:
        limit = quota(len(eligible), self, self.settings)
        self.jobs.counters.throttled += limit.throttled
        fitting = min(limit.forwarders, self._free_slots)
        if self.overflow.is_open:
            number = limit.forwarders
        elif initial and not fitting:
            self.jobs.counters.refused_full += 1
            return Refusal(RefusalReason.QUEUE_FULL, self.settings.retry_period)
        else:
            self.jobs.counters.dropped_full += limit.forwarders - fitting
            number = fitting
        if not number:
            return None
        # sample() returns a random order, so the jobs that fit in the queue are a random subset too.
        jobs = [Job(announce, forwarder.name, now) for forwarder in self._random.sample(eligible, number)]
        for job in jobs[:fitting]:
            self.jobs.enqueue(job)
        for job in jobs[fitting:]:
            self.overflow.put(job)
        self.wake()
        return None

    @property
    def _free_slots(self) -> int:
        """Return how many new forwarding jobs may enter the in-memory queue.

        This is 0 while older jobs wait in Redis and Redis accepts more, so that new jobs do not overtake them.
        """
        return self.jobs.queue.free_slots if self.overflow.is_empty or not self.overflow.is_open else 0

    def requeue_overflow(self, job: Job, now: float) -> bool:
        """Move a forwarding job from the Redis overflow stream to the in-memory queue.

        An obsolete job is discarded instead. Returns False if the queue is full.
        """
        if not self.jobs.queue.free_slots:
            return False
        if job.pending_key in self.jobs.pending:
            if job.announce.event is not Event.NONE:
                self._supersede(job.announce, (job.forwarder,))
        elif self.forwarders.get(job.forwarder) is None:
            self._reassign(job, now)
        elif self._is_wanted(job, now):
            self.jobs.enqueue(job)
        else:
            self.jobs.counters.discarded += 1
        return True

    def restore(self, job: Job, now: float) -> bool:
        """Add a previously stored job again, or return False if it is discarded.

        A job whose forwarder (upstream tracker) is absent is set aside until that forwarder returns.
        """
        restored = now - job.created <= MAX_JOB_AGE and self._restore(job, now)
        self.jobs.counters.discarded += not restored
        return restored

    def _restore(self, job: Job, now: float) -> bool:
        forwarder = self.forwarders.get(job.forwarder)
        if forwarder is None:
            return self.jobs.detach(job)
        if forwarder.disabled:
            return False
        if (job.scheduled is None and not self._is_wanted(job, now)) or not self.jobs.restore(job, now):
            return False
        if job.scheduled is not None:
            self.eligibility.defer(job.announce.info_hash, forwarder, job.scheduled, now)
        return True

    def _is_wanted(self, job: Job, now: float) -> bool:
        """Return whether a delayed forwarding job should still be sent to its upstream tracker."""
        forwarder, announce = self.forwarders.get(job.forwarder), job.announce
        if forwarder is None or forwarder.disabled or now - job.created > MAX_JOB_AGE:
            return False
        # An event was relevant when its job was created, even if the eligibility table has since forgotten why.
        is_event = announce.event not in _REGULAR
        return is_event or self.eligibility.next_announce(announce.info_hash, forwarder) <= now

    def tick(self, now: float) -> None:
        """Move the jobs whose retry time has come into the queue, and discard expired jobs and state.

        A due job that does not fit into the queue is rescheduled.
        """
        for job in self.jobs.schedule.pop_due(now):
            if self._may_run(job, now):
                self.jobs.enqueue_scheduled(job, now)
        for job in self.jobs.detached.remove_if(lambda job: now - job.created > MAX_JOB_AGE):
            self.jobs.counters.discarded += 1
            self.jobs.observer.job_removed(job.pending_key)
        for job in self.jobs.held.remove_oldest(lambda job: now - job.created > MAX_JOB_AGE or self._is_disabled(job)):
            self.jobs.discard(job)
        self.jobs.held.release_all()
        self.eligibility.expire(now)

    def take(self, now: float) -> Assignment | None:
        """Return the next forwarding job for a worker, or None if none is ready.

        Jobs that were waiting outside the queue for a slow or suspended tracker are older, so they come first.
        """
        held = self.jobs.held
        job = held.take(lambda name: self._admits(name, now)) if held.released else None
        job = job or self._take_queued(now)
        if job is None or (forwarder := self.forwarders.get(job.forwarder)) is None:
            return None
        forwarder.timer.in_flight += 1
        self.jobs.mark_in_flight(job, forwarder, now)
        return Assignment(job, forwarder.spec, self.forwarders.isolation.applies_to(forwarder.timer))

    def _take_queued(self, now: float) -> Job | None:
        """Dequeue jobs until one can start, and return it. Return None if no job can start now.

        A job whose tracker cannot take a request now is moved to that tracker's waiting list, if the list has room.
        """
        while (job := self.jobs.take(now)) is not None:
            if not self._may_run(job, now):
                continue
            if self._admits(job.forwarder, now):
                return job
            if self._can_hold(job.forwarder):
                self.jobs.held.add(job)
            elif any(self._admits(other.name, now) for other in self.forwarders.all()):
                self.jobs.discard(job)
            else:
                # It delays nobody, so the queue and the overflow can keep their jobs until the outage ends.
                self.jobs.queue.put_back(job)
                return None
        return None

    def _admits(self, name: str, now: float) -> bool:
        """Return whether another request may be sent to the upstream tracker `name` now."""
        forwarder = self.forwarders.get(name)
        if forwarder is None or forwarder.blocked_until > now:
            return False
        if forwarder.breaker.is_open:
            return not forwarder.timer.in_flight
        return self.forwarders.isolation.admits(forwarder.timer, self.settings.workers)

    def _is_disabled(self, job: Job) -> bool:
        forwarder = self.forwarders.get(job.forwarder)
        return forwarder is None or forwarder.disabled

    def _may_run(self, job: Job, now: float) -> bool:
        """Return whether a job may go on toward a worker. If not, discard or reschedule it.

        A job for a disabled or unknown forwarder is discarded. A retry for a suspended one is rescheduled for the end
        of the suspension. Other jobs pass even if their forwarder is suspended.
        """
        forwarder = self.forwarders.get(job.forwarder)
        if forwarder is None or forwarder.disabled:
            self.jobs.discard(job)
        elif job.scheduled is not None and forwarder.blocked_until > now:
            self.jobs.reschedule(job, forwarder.blocked_until)
        else:
            return True
        return False

    def check_requests(self, now: float) -> list[PendingKey]:
        """Mark the upstream requests that are overdue, and return the keys of those that should free their workers.

        These are the overdue requests to trackers that are slower than others.
        """
        overdue = [request for request in self.jobs.in_flight() if now - request.started > SLOW_REQUEST]
        for request in overdue:
            request.forwarder.timer.request_overdue(request.started, now, is_new=not request.is_overdue)
            request.is_overdue = True
        self.jobs.held.release_all()
        return [
            request.job.pending_key
            for request in overdue
            if self.forwarders.isolation.applies_to(request.forwarder.timer)
        ]

    def finish_job(self, job: Job, outcome: Outcome, now: float) -> None:
        """Record the response or failure that an upstream tracker returned for a forwarded announce.

        A failed job is restarted if its forwarder's settings have changed since the request began.
        """
        in_flight = self.jobs.pop_in_flight(job)
        timed_out = isinstance(outcome, UpstreamFailure) and outcome.cause is FailureCause.TIMEOUT
        timer = in_flight.forwarder.timer
        timer.request_ended(in_flight.started, now, was_overdue=in_flight.is_overdue, timed_out=timed_out)
        self.jobs.held.release(job.forwarder)
        if self.forwarders.get(job.forwarder) is not in_flight.forwarder:
            self.jobs.drop(job)
            if isinstance(outcome, UpstreamFailure) or in_flight.follow_up is not None:
                self._reassign(in_flight.current.restarted(), now)
        elif isinstance(outcome, UpstreamResponse):
            self._succeeded(in_flight, outcome, now)
        else:
            self._failed(in_flight, outcome, now)

    def _succeeded(self, in_flight: InFlightJob, response: UpstreamResponse, now: float) -> None:
        forwarder, announce = in_flight.forwarder, in_flight.job.announce
        forwarder.record_response()
        forwarder.warning = response.warning
        forwarder.times.add(now - in_flight.started, response.interval, now)
        if announce.event is Event.STOPPED:
            self.eligibility.stopped(announce.info_hash, announce.peer_id, forwarder, now)
        else:
            at = now + due_after(response.interval)
            self.eligibility.record_announce(announce.info_hash, announce.peer_id, forwarder, at, now)
        self.jobs.drop(in_flight.job)
        if in_flight.follow_up is not None:
            self._enqueue_follow_up(Job(in_flight.follow_up, forwarder.name, now))

    def _enqueue_follow_up(self, job: Job) -> None:
        if self._free_slots:
            self.jobs.enqueue(job)
        elif self.overflow.is_open:
            self.overflow.put(job)
        else:
            self.jobs.counters.dropped_full += 1

    def _failed(self, in_flight: InFlightJob, failure: UpstreamFailure, now: float) -> None:
        forwarder = in_flight.forwarder
        settings = forwarder.spec.own.apply_to(self.settings)
        decision = decide(failure, in_flight.job.attempt, settings)
        forwarder.record_failure(failure, decision, in_flight.job.announce.info_hash, settings, now)
        if decision.action not in (FailureAction.DISABLE, FailureAction.SUSPEND):
            self.eligibility.defer(in_flight.job.announce.info_hash, forwarder, now + decision.seconds, now)
        if decision.action is FailureAction.RETRY:
            self._retry(in_flight, failure, decision, now)
            return
        self.jobs.drop(in_flight.job)
        if in_flight.follow_up is not None:
            self._follow_failure(in_flight.follow_up, forwarder, now)
        elif decision.action is FailureAction.SUSPEND and in_flight.job.announce.event not in _REGULAR:
            self._hold_refused_event(in_flight.job, settings.attempts)

    def _hold_refused_event(self, job: Job, attempts: int) -> None:
        """Keep an announce event that the tracker answered with HTTP 429, to send it again later.

        Each such answer counts as an attempt, so that one event cannot keep the tracker suspended forever.
        """
        if job.attempt < attempts:
            self._hold(job._replace(scheduled=None, attempt=job.attempt + 1))
        else:
            self.jobs.counters.discarded += 1

    def _follow_failure(self, announce: Announce, forwarder: ForwarderState, now: float) -> None:
        """After a request fails, queue the newer event that its client sent meanwhile.

        If that event is no longer needed, count it as cancelled or discarded.
        """
        job = Job(announce, forwarder.name, now)
        is_due = self.eligibility.next_announce(announce.info_hash, forwarder) <= now
        if not self._is_relevant(announce, forwarder.name):
            self.jobs.counters.cancelled += 1
        elif self._is_wanted(job, now) and (is_due or self._knows_client(forwarder, announce)):
            self._enqueue_follow_up(job)
        else:
            self.jobs.counters.discarded += 1

    def _retry(self, in_flight: InFlightJob, failure: UpstreamFailure, decision: FailureDecision, now: float) -> None:
        """Schedule a retry of a failed upstream request, unless the job is too old or no longer needed.

        If its client has sent a newer event meanwhile, that event is sent instead.
        """
        job = in_flight.job._replace(
            announce=in_flight.follow_up or in_flight.job.announce,
            # A retry that the tracker requested does not count as a failed attempt.
            attempt=in_flight.job.attempt + (failure.wait is None),
        )
        if now - job.created > MAX_JOB_AGE:
            self.jobs.discard(job)
        elif in_flight.follow_up is not None and not self._is_relevant(in_flight.follow_up, job.forwarder):
            self.jobs.counters.cancelled += 1
            self.jobs.drop(job)
        else:
            self.jobs.reschedule(job, now + decision.seconds)

    def scale(self, workers: int, now: float) -> int:
        """Return the change to make in the number of workers: positive to start some, negative to stop some.

        `workers` is the current number, without the workers that were already asked to stop.
        """
        return self._scaler.step(self.jobs.queue, workers, now)


def _bucket(settings: ForwardingSettings, now: float) -> TokenBucket:
    return TokenBucket(settings.rate_limit_per_second, settings.rate_limit_burst, now)
