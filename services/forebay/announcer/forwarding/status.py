"""What queue and forwarders tell about themselves."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.load_control import throttles

if TYPE_CHECKING:
    from forebay.announcer.forwarding.dispatcher import Dispatcher
    from forebay.announcer.forwarding.forwarders import ForwarderState
    from forebay.announcer.forwarding.job import Job
    from forebay.announcer.forwarding.jobs import QueueCounters
    from forebay.announcer.forwarding.outcome import Cause

UPCOMING = 10
"""Scheduled jobs that are shown."""


@dataclass(frozen=True, slots=True)
class ScheduledJob:
    """A job that waits for its time."""

    info_hash: bytes
    forwarder: str
    peer_id: bytes
    time_to_execution: float
    """Seconds; below 0 when it is due and the next tick will take it."""


@dataclass(frozen=True, slots=True)
class QueueStatus:
    """The queue, the schedule and the workers."""

    depth: int
    """Jobs that wait for a worker."""
    capacity: int
    """Most of them."""
    fill: float
    """The part of the capacity in use, in per cent."""
    workers: int
    """Workers that run."""
    max_workers: int
    """Most of them."""
    pending: int
    """Jobs queued, scheduled and carried out."""
    scheduled: int
    """Jobs that wait for their time."""
    next_scheduled: tuple[ScheduledJob, ...]
    """The next ten of them, the earliest first."""
    throttling: bool
    """Whether announces go to fewer forwarders now, for the queue is long."""
    counters: QueueCounters
    """What happened since the start."""


@dataclass(frozen=True, slots=True)
class ForwarderStatus:
    """One forwarder."""

    name: str
    url: str
    condition: ForwarderCondition
    """Whether it gets announces."""
    cause: Cause | None
    """Why not, for programs."""
    reason: str
    """Why not, for people."""
    suspended_for: float
    """Seconds until it gets announces again; 0 unless it is suspended."""
    failures: int
    """Failed requests in a row."""
    mean_response: float | None
    """Mean time of an answer in seconds; none: there was no answer yet."""
    samples: int
    """Answers so far."""
    last_interval: float | None
    """Seconds to the next announce, by the last answer."""
    since_last_answer: float | None
    """Seconds since the last answer."""


def queue_status(dispatcher: Dispatcher, workers: int, now: float) -> QueueStatus:
    """The queue, the schedule and the workers, of which `workers` run. `now` is monotonic seconds."""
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
        throttling=throttles(jobs.queue, dispatcher.settings),
        counters=replace(jobs.counters),
    )


def _scheduled(job: Job, now: float) -> ScheduledJob:
    announce = job.announce
    return ScheduledJob(announce.info_hash, job.forwarder, announce.peer_id, (job.scheduled or now) - now)


def forwarder_statuses(dispatcher: Dispatcher, now: float) -> list[ForwarderStatus]:
    """All forwarders, the disabled and suspended ones with their reasons. `now` is monotonic seconds."""
    return [_forwarder(state, now) for state in dispatcher.forwarders.all()]


def _forwarder(state: ForwarderState, now: float) -> ForwarderStatus:
    condition, times = state.condition(now), state.times
    blocked = condition is not ForwarderCondition.ENABLED
    return ForwarderStatus(
        name=state.name,
        url=state.spec.url,
        condition=condition,
        cause=state.cause if blocked else None,
        reason=state.reason if blocked else "",
        suspended_for=state.blocked_until - now if condition is ForwarderCondition.SUSPENDED else 0.0,
        failures=state.failures,
        mean_response=times.mean,
        samples=times.samples,
        last_interval=times.last_interval,
        since_last_answer=None if times.last_answer is None else now - times.last_answer,
    )
