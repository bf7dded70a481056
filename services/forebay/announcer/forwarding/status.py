"""Read-only snapshots of the job queue and the forwarders, for gRPC, metrics and `/stats`."""

from dataclasses import dataclass, replace

from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.forwarders import ForwarderCondition, ForwarderState
from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.jobs import QueueCounters
from forebay.announcer.forwarding.load_control import throttles
from forebay.announcer.forwarding.outcome import FailureCause

UPCOMING = 10
"""Maximum number of scheduled jobs that `QueueStatus.next_scheduled` lists."""


@dataclass(frozen=True, slots=True)
class ScheduledJob:
    """A job in the retry schedule."""

    info_hash: bytes
    forwarder: str
    peer_id: bytes
    time_to_execution: float
    """Seconds until the job is due to run.

    It is negative if that time has passed and the dispatcher has not yet moved the job to the queue.
    """


@dataclass(frozen=True, slots=True)
class QueueStatus:
    """A snapshot of the queue of forwarding jobs, their retry schedule, and the worker tasks that send them."""

    depth: int
    """Jobs waiting for a worker."""
    capacity: int
    fill: float
    """Depth as a percentage of capacity."""
    workers: int
    max_workers: int
    pending: int
    """Number of unfinished jobs: queued, waiting for a slow or suspended tracker, scheduled for retry, or running."""
    scheduled: int
    """Jobs in the retry schedule."""
    next_scheduled: tuple[ScheduledJob, ...]
    """The next `UPCOMING` scheduled jobs, earliest first."""
    throttling: bool
    counters: QueueCounters


@dataclass(frozen=True, slots=True)
class ForwarderStatus:
    """A snapshot of the state and statistics of one forwarder (upstream tracker).

    Times are in seconds. `mean_response`, `last_interval` and `since_last_answer` are None until the tracker has
    accepted an announce.
    """

    name: str
    url: str
    condition: ForwarderCondition
    cause: FailureCause | None
    """The machine-readable reason why this upstream tracker is suspended or disabled, or None if it is neither."""
    reason: str
    """Human-readable form of `cause`."""
    suspended_for: float
    """Seconds until the upstream tracker's suspension ends and it is tried again; 0 unless it is suspended."""
    failures: int
    """Consecutive failed requests."""
    mean_response: float | None
    samples: int
    """Number of successful responses."""
    last_interval: float | None
    """Announce interval in the last response."""
    since_last_answer: float | None
    last_error: str = ""
    """The most recent failure or refusal, even if later requests succeeded."""
    last_error_cause: FailureCause | None = None
    since_last_error: float | None = None
    errors: int = 0
    """Attempts that failed or were refused."""
    is_isolated: bool = False
    held: int = 0
    """Number of jobs that wait outside the main queue because this upstream tracker is slow or suspended."""
    warning: str = ""
    """The `warning message` of the last response."""
    is_failing: bool = False
    """Whether it is enabled, but the tracker has not proved since its last error that it works."""


def queue_status(dispatcher: Dispatcher, workers: int, now: float) -> QueueStatus:
    """Return the queue status at the monotonic time `now`, given the number of running workers."""
    jobs = dispatcher.jobs
    return QueueStatus(
        depth=jobs.queue.depth,
        capacity=jobs.queue.capacity,
        fill=jobs.queue.fill,
        workers=workers,
        max_workers=dispatcher.settings.worker_limit,
        pending=jobs.pending.count,
        scheduled=len(jobs.schedule),
        next_scheduled=tuple(_scheduled(job, now) for job in jobs.schedule.upcoming(UPCOMING)),
        throttling=throttles(dispatcher, dispatcher.settings),
        counters=replace(jobs.counters),
    )


def _scheduled(job: Job, now: float) -> ScheduledJob:
    announce = job.announce
    return ScheduledJob(announce.info_hash, job.forwarder, announce.peer_id, (job.scheduled or now) - now)


def forwarder_statuses(dispatcher: Dispatcher, now: float) -> list[ForwarderStatus]:
    """Return the status of every unpaused forwarder at the monotonic time `now`."""
    return [_forwarder(dispatcher, state, now) for state in dispatcher.forwarders.all()]


def _forwarder(dispatcher: Dispatcher, state: ForwarderState, now: float) -> ForwarderStatus:
    condition, times, error = state.condition(now), state.times, state.last_error
    blocked = condition is not ForwarderCondition.ENABLED
    return ForwarderStatus(
        name=state.name,
        url=state.spec.url,
        condition=condition,
        cause=state.cause if blocked else None,
        reason=state.reason if blocked else "",
        suspended_for=max(0.0, state.blocked_until - now) if condition is ForwarderCondition.SUSPENDED else 0.0,
        failures=state.failures,
        mean_response=times.mean,
        samples=times.samples,
        last_interval=times.last_interval,
        since_last_answer=None if times.last_answer is None else now - times.last_answer,
        last_error=error.reason if error else "",
        last_error_cause=error.cause if error else None,
        since_last_error=now - error.at if error else None,
        errors=state.errors,
        is_isolated=not state.disabled and dispatcher.forwarders.isolation.applies_to(state.timer),
        held=dispatcher.jobs.held.count(state.name),
        warning=state.warning,
        is_failing=not blocked and state.unresolved_error is not None,
    )
