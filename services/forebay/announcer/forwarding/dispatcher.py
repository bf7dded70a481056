"""The dispatcher: decides which announces go on to which forwarders, when, and what follows from the answers.

It does no I/O and has no clock: `now` is monotonic seconds. Whoever drives it calls `tick` every `TICK` seconds,
`scale` every second, and lets workers `take` jobs and tell `finish_job`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.eligibility import EligibilityTable
from forebay.announcer.forwarding.failurepolicy import FailureAction, FailureDecision, decide
from forebay.announcer.forwarding.forwarders import ForwarderRegistry
from forebay.announcer.forwarding.interval import due_after
from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.job_observer import NoOverflow
from forebay.announcer.forwarding.jobs import InFlightJob, JobTable
from forebay.announcer.forwarding.load_control import Refusal, RefusalReason, TokenBucket, WorkerScaler, quota
from forebay.announcer.forwarding.outcome import Cause, Outcome, UpstreamFailure, UpstreamResponse

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence
    from collections.abc import Set as AbstractSet
    from random import Random

    from forebay.announcer.announce import Announce
    from forebay.announcer.forwarding.forwarders import ForwarderState
    from forebay.announcer.forwarding.forwarderspec import ForwarderSpec
    from forebay.announcer.forwarding.job_observer import Overflow
    from forebay.announcer.forwarding.settings import ForwardingSettings

TICK = 5.0
"""Seconds from one look at the schedule to the next."""
MAX_JOB_AGE = 3 * 3600.0
"""Seconds after which a request is not sent again: its client may be long gone, or announces anew."""


class Assignment(NamedTuple):
    """What a worker is given."""

    job: Job
    spec: ForwarderSpec


class Dispatcher:
    """Queue, schedule, limits and forwarders, tied together."""

    def __init__(self, settings: ForwardingSettings, random: Random, now: float) -> None:
        self.settings = settings
        self.jobs = JobTable(settings)
        self.eligibility = EligibilityTable()
        self.forwarders = ForwarderRegistry(self.eligibility.invalidate)
        self.overflow: Overflow = NoOverflow()
        """Where jobs wait for which the queue has no room."""
        self.wake: Callable[[], None] = lambda: None
        """Is called when jobs came into the queue, for workers to look."""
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
        """Take these from now on. Jobs follow their forwarder by name, and are detached while it is absent."""
        removed = self.forwarders.configure(specs, paused)
        withdrawn = []
        if removed:
            withdrawn = self.jobs.withdraw({state.name for state in removed})
            self.eligibility.forget_slots(state.slot for state in removed)
        if settings != self.settings:
            self.settings = self._scaler.settings = settings
            self.jobs.resize(settings)
            self._bucket = _bucket(settings, now)
        for job in self.jobs.detached.remove_if(lambda job: self.forwarders.get(job.forwarder) is not None):
            self._reassign(job, now)
        for job in withdrawn:
            self._reassign(job.restarted() if self.forwarders.get(job.forwarder) else job, now)

    def _reassign(self, job: Job, now: float) -> None:
        """Give a job that is not pending to the forwarder of its name, or detach it."""
        if self.restore(job, now):
            self.jobs.observer.job_updated(job)
            self.wake()
        elif job.pending_key not in self.jobs.pending and job.pending_key not in self.jobs.detached:
            self.jobs.observer.job_removed(job.pending_key)

    def enable(self, name: str) -> bool:
        """Give announces to a forwarder again that was disabled or suspended; False when there is no such."""
        forwarder = self.forwarders.get(name)
        if forwarder is not None:
            forwarder.enable()
        return forwarder is not None

    def handle_announce(self, announce: Announce, knows: Callable[[Announce], bool], now: float) -> Refusal | None:
        """Pass an announce on to the forwarders that are to have it.

        `knows`: whether its client has announced the torrent before, which is asked only where it matters: a first
        announce alone may be refused, and then no forwarder gets it.
        """
        if self.jobs.detached.forwarders:
            for job in self.jobs.detached.supersede(announce):
                self.jobs.observer.job_updated(job)
        if announce.event is Event.STOPPED and not self.overflow.is_empty:
            self.overflow.stopped(announce.info_hash, announce.peer_id, now)
        if not self.forwarders:
            return None
        pending = self.jobs.pending.forwarders(announce.info_hash, announce.peer_id)
        if pending and announce.event is not Event.NONE:
            self._supersede(announce, tuple(pending))
        eligible = self._eligible(announce, pending, now)
        if not eligible:
            return None
        initial = not knows(announce)
        if initial and self._rate_limited(now):
            self.jobs.counters.rate_limited += 1
            return Refusal(RefusalReason.RATE_LIMITED, self.settings.retry_period)
        return self._enqueue(announce, eligible, initial, now)

    def _supersede(self, announce: Announce, pending: Iterable[str]) -> None:
        for name in pending:
            key = (announce.info_hash, name, announce.peer_id)
            if self._is_relevant(announce, name) or not self.jobs.cancel(key):
                self.jobs.supersede(key, announce)
            else:
                self.jobs.counters.cancelled += 1

    def _is_relevant(self, announce: Announce, name: str) -> bool:
        """False for the stop of a client that the forwarder never heard of."""
        if announce.event is not Event.STOPPED:
            return True
        forwarder = self.forwarders.get(name)
        return forwarder is not None and self.eligibility.knows(announce.info_hash, announce.peer_id, forwarder)

    def _eligible(self, announce: Announce, pending: AbstractSet[str], now: float) -> Sequence[ForwarderState]:
        """Whoever is due and has no job of this client pending.

        An event also, and a stop only, goes to those that know the client, due or not.
        """
        forwarders = self.forwarders.all()
        if announce.event in (Event.NONE, Event.STARTED):
            return self.eligibility.due(announce.info_hash, forwarders, now).without(pending)
        informed = self.eligibility.informed(announce.info_hash, announce.peer_id, forwarders, now)
        if announce.event is not Event.STOPPED:
            due = self.eligibility.due(announce.info_hash, forwarders, now).forwarders
            informed += [forwarder for forwarder in due if forwarder not in informed]
        return [forwarder for forwarder in informed if forwarder.name not in pending]

    def _rate_limited(self, now: float) -> bool:
        return self.jobs.queue.reaches(self.settings.rate_limit_threshold) and not self._bucket.take(now)

    def _enqueue(
        self, announce: Announce, eligible: Sequence[ForwarderState], initial: bool, now: float
    ) -> Refusal | None:
        limit = quota(len(eligible), self.jobs.queue, self.settings)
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
        # A sample is in random order, too: it stands for shuffling all of them and taking the first.
        jobs = [Job(announce, forwarder.name, now) for forwarder in self._random.sample(eligible, number)]
        for job in jobs[:fitting]:
            self.jobs.enqueue(job)
        for job in jobs[fitting:]:
            self.overflow.put(job)
        self.wake()
        return None

    @property
    def _free_slots(self) -> int:
        """How many new jobs may go into the queue: none while others that came first wait outside."""
        return self.jobs.queue.free_slots if self.overflow.is_empty or not self.overflow.is_open else 0

    def requeue_overflow(self, job: Job, now: float) -> bool:
        """Queue a job that waited outside; False when there is no room. One that nobody wants any more is dropped."""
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
        """Take back a stored job, detached if its forwarder is absent. Returns False if it is discarded."""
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
        """Whether its forwarder is still to have a job that has waited."""
        forwarder, announce = self.forwarders.get(job.forwarder), job.announce
        if forwarder is None or forwarder.blocked_until > now or now - job.created > MAX_JOB_AGE:
            return False
        # An event was news to the forwarder when the job was made, and it may have been forgotten since that it is.
        is_event = announce.event not in (Event.NONE, Event.STARTED)
        return is_event or self.eligibility.next_announce(announce.info_hash, forwarder) <= now

    def tick(self, now: float) -> None:
        """Queue the scheduled jobs whose time has come; what finds the queue full is put off."""
        for job in self.jobs.schedule.pop_due(now):
            if self._may_run(job, now):
                self.jobs.enqueue_scheduled(job, now)
        for job in self.jobs.detached.remove_if(lambda job: now - job.created > MAX_JOB_AGE):
            self.jobs.counters.discarded += 1
            self.jobs.observer.job_removed(job.pending_key)
        self.eligibility.expire(now)

    def take(self, now: float) -> Assignment | None:
        """The next job for a worker; none when none is ready."""
        while (job := self.jobs.take(now)) is not None:
            forwarder = self.forwarders.get(job.forwarder)
            if forwarder is not None and self._may_run(job, now):
                self.jobs.mark_in_flight(job, forwarder, now)
                return Assignment(job, forwarder.spec)
        return None

    def _may_run(self, job: Job, now: float) -> bool:
        """Whether its forwarder takes it now. A retry waits until a suspension is over; other jobs are dropped."""
        forwarder = self.forwarders.get(job.forwarder)
        if forwarder is not None and forwarder.blocked_until <= now:
            return True
        if forwarder is None or forwarder.disabled or job.scheduled is None:
            self.jobs.counters.discarded += 1
            self.jobs.drop(job)
        else:
            self.jobs.reschedule(job, forwarder.blocked_until)
        return False

    def finish_job(self, job: Job, outcome: Outcome, now: float) -> None:
        """A worker has carried the job out. If it failed under a spec that has changed since, it starts again."""
        in_flight = self.jobs.pop_in_flight(job)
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
        forwarder.failures = 0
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
        _apply_penalty(decision, failure, forwarder, settings.fail_threshold, now)
        if decision.action not in (FailureAction.DISABLE, FailureAction.SUSPEND):
            self.eligibility.defer(in_flight.job.announce.info_hash, forwarder, now + decision.seconds, now)
        if decision.action is FailureAction.RETRY:
            self._retry(in_flight, failure, decision, now)
        else:
            self.jobs.drop(in_flight.job)

    def _retry(self, in_flight: InFlightJob, failure: UpstreamFailure, decision: FailureDecision, now: float) -> None:
        """Schedule the same request again, or the event that its client told of meanwhile."""
        job = in_flight.job._replace(
            announce=in_flight.follow_up or in_flight.job.announce,
            # A repetition that the tracker asked for is no failed try.
            attempt=in_flight.job.attempt + (failure.wait is None),
        )
        if now - job.created > MAX_JOB_AGE:
            self.jobs.counters.discarded += 1
            self.jobs.drop(job)
        elif in_flight.follow_up is not None and not self._is_relevant(in_flight.follow_up, job.forwarder):
            self.jobs.counters.cancelled += 1
            self.jobs.drop(job)
        else:
            self.jobs.reschedule(job, now + decision.seconds)

    def scale(self, workers: int, now: float) -> int:
        """1: start a worker; -1: tell one to leave; 0: neither. `workers` leaves out those that were told to leave."""
        return self._scaler.step(self.jobs.queue, workers, now)


def _bucket(settings: ForwardingSettings, now: float) -> TokenBucket:
    return TokenBucket(settings.rate_limit_per_second, settings.rate_limit_burst, now)


def _apply_penalty(
    decision: FailureDecision, failure: UpstreamFailure, forwarder: ForwarderState, threshold: int, now: float
) -> None:
    """Disable or suspend it where that was decided, or count the failure.

    `threshold`: failures in a row that disable it; 0: never.
    """
    if decision.action is FailureAction.DISABLE:
        forwarder.disable(failure.cause, failure.reason)
    elif decision.action is FailureAction.SUSPEND:
        forwarder.suspend(now + decision.seconds, failure.cause, failure.reason)
    # An unavailable name server or an error on our side says nothing about the tracker.
    elif decision.action is FailureAction.GIVE_UP and failure.cause not in {Cause.NAME_SERVER_AWAY, Cause.INTERNAL}:
        _count_failure(failure, forwarder, threshold)


def _count_failure(failure: UpstreamFailure, forwarder: ForwarderState, threshold: int) -> None:
    forwarder.failures += 1
    if 0 < threshold <= forwarder.failures:
        reason = f"{forwarder.failures} requests in a row failed; the last: {failure.reason}"
        forwarder.disable(Cause.TOO_MANY_FAILURES, reason)
