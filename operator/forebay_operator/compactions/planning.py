"""Decides whether to start or stop a run (one execution of the Spark job) of a Compaction.

The first rule that applies decides:

- A continuous archive keeps one run with the current spec. A new run starts only after the previous run's driver
  pod is gone.
- A run that has exceeded its deadline is stopped.
- If the spec changes while a run is still waiting to start, the run is cancelled and created again, because the new
  spec may fix what blocked it. A run that the threshold triggered is not created again, since the threshold may have
  changed. A suspended Compaction keeps the waiting run.
- A run is due when a scheduled time arrives or the size or message threshold is reached. If several scheduled times
  were missed, only the last one counts. A Compaction without a schedule or threshold runs once for each version of its
  spec.
- If a run is due while another is active, `spec.concurrency` decides whether the new run is skipped or replaces the
  active one. A threshold never replaces a run, because the backlog usually stays above the threshold until that run has
  finished.
- If no run is due but backlogs in the Spill (the Redis overflow store) need compressing, a pack-only run starts. It
  compresses entries but does not enforce the age and size limits. For that reason, it causes no regular run to be
  skipped, and the minimum time between runs does not make a run that enforces limits wait for it.
"""

from collections.abc import Container, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from forebay.api.v1alpha1 import CompactionSpec, Concurrency
from forebay_operator.compactions.continuous import restart_time
from forebay_operator.compactions.run import Run, State, Trigger, newest_first
from forebay_operator.compactions.schedule import Schedule

PICKUP_TIMEOUT = timedelta(minutes=2)
"""Time for which a run may wait for a controller to start its Job or SparkApplication.

After that, the Compaction's status reports the delay.
"""

DEADLINE_GRACE = timedelta(minutes=1)
"""Extra time after a run's deadline before the operator stops the run.

This lets Kubernetes enforce the deadline first. Kubernetes keeps the failed Job, so that users can inspect it.
"""

SUPERSEDED = "replaced before it started, because the spec changed"
"""The status message of a run that was cancelled before it started, because the spec changed.

The operator compares messages with this text to find the runs that it must start again. Do not change the text.
"""


@dataclass(frozen=True)
class PlanInput:
    """The inputs of `decide`."""

    spec: CompactionSpec
    generation: int
    runs: Sequence[Run]
    lingering: bool
    """Whether a Spark driver pod is still running although its run has already ended or was deleted."""
    schedule: Schedule | None
    """The Compaction's schedule, or None if it has none or is suspended."""
    until: datetime
    """The point up to which the cron schedule has been processed. Only later scheduled times can start a run."""
    size: int
    """The current size in bytes, which is compared with the Compaction's `threshold.size`.

    For a Spill, it is the size of the largest backlog that a run could shrink, not counting durable subscriptions. For
    an archive job, it is the size of the largest queue to archive.
    """
    messages: int = 0
    """The largest number of messages that wait for delivery in any one of the queues to archive."""
    waiting: Container[str] = ()
    """The names of the runs in their first attempt that still wait for their Spark driver or first executor."""
    needs_packing: bool = False
    """Whether a run should start just to compress backlog entries in the Spill (the Redis overflow store).

    That is the case if memory is filling up and compression would probably free a worthwhile part of it. It is also the
    case if new entries have brought the backlog of a durable subscription to the threshold.
    """

    @property
    def active(self) -> list[Run]:
        """The unfinished runs, newest first."""
        return newest_first(run for run in self.runs if not run.state.is_final)


@dataclass(frozen=True)
class Decision:
    """The actions to take for a Compaction."""

    until: datetime
    """The point up to which the cron schedule counts as processed after this decision.

    Only later scheduled times can start a run.
    """
    start: tuple[Trigger, datetime] | None = None
    """The trigger and due time of the run to start."""
    ends: tuple[tuple[Run, State, str], ...] = ()
    """The runs to end, each with its final state and a message."""
    pack_only: bool = False
    """Whether the new run only packs the Spill's backlog entries into blocks.

    Such a run does not apply the age and size limits.
    """

    def acts(self, inputs: PlanInput) -> bool:
        """Return whether this decision starts or stops a run, or marks more of the schedule as processed."""
        return bool(self.start or self.ends or self.until != inputs.until)


def decide(inputs: PlanInput, now: datetime) -> Decision:
    """Decide whether a Compaction should start a run now, and which of its active runs should be stopped."""
    if inputs.spec.is_continuous or any(run.trigger is Trigger.CONTINUOUS for run in inputs.active):
        return _decide_continuous(inputs, now)
    late = [run for run in inputs.active if is_overdue(inputs.spec, run, now)]
    if late:
        message = f"did not finish within {inputs.spec.deadline}; raise spec.deadline or check the driver's log"
        return Decision(inputs.until, ends=tuple((run, State.OVERDUE, message) for run in late))
    outdated = [run for run in inputs.active if run.name in inputs.waiting and run.generation != inputs.generation]
    if outdated and not inputs.spec.suspend:
        return Decision(inputs.until, ends=tuple((run, State.CANCELLED, SUPERSEDED) for run in outdated))
    pending = _due_run(inputs, now)
    if pending is None:
        return _decide_packing(inputs, now)
    trigger, due = pending
    until = max(due, inputs.until) if trigger is Trigger.SCHEDULE else inputs.until
    if not inputs.active and not inputs.lingering:
        return Decision(until, start=pending)
    return _resolve_overlap(inputs, trigger, until)


def _decide_packing(inputs: PlanInput, now: datetime) -> Decision:
    """Decide whether to start a run that only packs the Spill's backlog entries into blocks, and applies no limits."""
    threshold = inputs.spec.threshold
    may_start = not (inputs.spec.suspend or inputs.active or inputs.lingering)
    if threshold and inputs.needs_packing and may_start and _has_passed(threshold.gap, inputs.runs, now):
        return Decision(inputs.until, start=(Trigger.THRESHOLD, now), pack_only=True)
    return Decision(inputs.until)


def _decide_continuous(inputs: PlanInput, now: datetime) -> Decision:
    """Decide how to keep a continuous archive running with the latest spec.

    A run with an older spec is cancelled. A new run starts only after the previous Spark driver is gone.
    """
    if outdated := [run for run in inputs.active if run.generation != inputs.generation]:
        message = "stopped by spec.suspend" if inputs.spec.suspend else "stopped because the spec changed"
        return Decision(inputs.until, ends=tuple((run, State.CANCELLED, message) for run in outdated))
    is_due = (restart_time(inputs.runs, inputs.generation) or now) <= now
    if inputs.spec.suspend or inputs.active or inputs.lingering or not is_due:
        return Decision(inputs.until)
    return Decision(inputs.until, start=(Trigger.CONTINUOUS, now))


def _resolve_overlap(inputs: PlanInput, trigger: Trigger, until: datetime) -> Decision:
    """Decide what to do when a new run is due while an earlier run is still active.

    Depending on `spec.concurrency`, the earlier run is cancelled, or the new run is skipped or delayed.
    """
    if inputs.spec.concurrency is Concurrency.REPLACE and trigger is not Trigger.THRESHOLD:
        # The scheduled time stays due, so the next run starts once this one's pods are gone.
        ends = tuple((run, State.CANCELLED, "replaced by the next run") for run in inputs.active)
        return Decision(inputs.until, ends=ends)
    # If no run is active, a driver is merely shutting down: the time stays due for those few seconds.
    is_skipped = any(not run.pack_only for run in inputs.active)
    return Decision(until if is_skipped else inputs.until)


def _due_run(inputs: PlanInput, now: datetime) -> tuple[Trigger, datetime] | None:
    """Return why a Compaction should start a new run, and the time at which that run became due.

    Return None if no run is due.
    """
    spec = inputs.spec
    if spec.suspend:
        return None
    if inputs.schedule and (due := inputs.schedule.last(now)) > inputs.until:
        return Trigger.SCHEDULE, due
    if (spec.schedule or spec.threshold) and (owed := _owed_run(inputs.runs)):
        return owed.trigger, owed.due
    if spec.threshold:
        return (Trigger.THRESHOLD, now) if _threshold_reached(inputs, now) else None
    if inputs.schedule or any(run.generation == inputs.generation for run in inputs.runs):
        return None
    return Trigger.CHANGE, now


def _owed_run(runs: Sequence[Run]) -> Run | None:
    """Return the latest run if a spec change cancelled it before it started, so that it can be repeated.

    Return None otherwise. A run started by `spec.threshold` is never returned, because the threshold may have changed
    and is checked again.
    """
    last = max(runs, key=lambda run: (run.generation, run.created), default=None)
    return last if last and last.message == SUPERSEDED and last.trigger is not Trigger.THRESHOLD else None


def _threshold_reached(inputs: PlanInput, now: datetime) -> bool:
    threshold = inputs.spec.threshold
    if threshold is None:
        return False
    levels = ((inputs.size, threshold.size), (inputs.messages, threshold.messages))
    is_reached = any(limit is not None and level >= limit for level, limit in levels)
    runs = [run for run in inputs.runs if not (run.pack_only and inputs.spec.limits)]
    return is_reached and _has_passed(threshold.gap, runs, now)


def _has_passed(gap: timedelta, runs: Sequence[Run], now: datetime) -> bool:
    return all(run.created + gap <= now for run in runs if run.message != SUPERSEDED)


def is_overdue(spec: CompactionSpec, run: Run, now: datetime) -> bool:
    """Return whether a run has exceeded its deadline."""
    return now >= run.created + spec.deadline + DEADLINE_GRACE


def is_not_picked_up(run: Run, now: datetime) -> bool:
    """Return whether a run has been pending for too long."""
    return run.state is State.PENDING and now >= run.created + PICKUP_TIMEOUT


def prunable_runs(spec: CompactionSpec, runs: Sequence[Run]) -> list[Run]:
    """Return the runs whose objects should be deleted: cancelled ones, and those beyond the history limits."""
    final = [run for run in newest_first(runs) if run.state.is_final]
    succeeded = [run for run in final if run.state is State.SUCCEEDED]
    failed = [run for run in final if run.state.is_failure]
    cancelled = [run for run in final if run.state is State.CANCELLED]
    return [*succeeded[spec.history.succeeded :], *failed[spec.history.failed :], *cancelled]
