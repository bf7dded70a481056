"""Decides whether a Compaction starts a run, ends runs, or does nothing.

The first case that applies decides:

- A continuous archive keeps one run of the current spec. The next starts only when the previous driver is gone.
- A run past its deadline is ended.
- A run that has not started is cancelled if the spec has changed, because the change may be what lets it start. It is
  owed, and starts again with the new spec, unless a threshold started it: the new threshold may not be reached. A
  suspended Compaction keeps the run, because none would replace it.
- A run is due by the schedule, by the threshold, or, without either, once for each spec. Of several missed scheduled
  times, only the last one counts.
- A run that is due while another is active is skipped, or replaces it if `concurrency` says so. A threshold never
  replaces a run, because it usually stays reached until that run has finished.
- If no run is due and the Spill needs packing, the threshold starts a run that only packs. Since that run applies no
  limits, it causes no other run to be skipped, and its gap delays none that applies them.
"""

from collections.abc import Container, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from forebay.api.v1alpha1 import CompactionSpec, Concurrency
from forebay_operator.compactions.continuous import restart_time
from forebay_operator.compactions.run import Run, State, Trigger, newest_first
from forebay_operator.compactions.schedule import Schedule

PICKUP_TIMEOUT = timedelta(minutes=2)
"""Time after which a pending run is reported as not picked up."""

DEADLINE_GRACE = timedelta(minutes=1)
"""Time past the deadline in which Kubernetes can fail a Job itself, which keeps the Job for inspection."""

SUPERSEDED = "replaced before it started, because the spec changed"
"""The message of a cancelled run that is still owed. It is the only record of that, so it must not change."""


@dataclass(frozen=True)
class PlanInput:
    """The inputs of `decide`."""

    spec: CompactionSpec
    generation: int
    runs: Sequence[Run]
    lingering: bool
    """Whether a driver is still running although its run has ended or was deleted."""
    schedule: Schedule | None
    """None if there is no schedule or the Compaction is suspended."""
    until: datetime
    """Scheduled times up to this one have been handled."""
    size: int
    """Bytes that a run can reduce in one backlog, or bytes in the largest archived queue."""
    messages: int = 0
    """Ready messages in the deepest archived queue."""
    waiting: Container[str] = ()
    """The names of the active runs that have not started."""
    needs_packing: bool = False
    """Whether the Spill is filling or a durable subscription has grown, and packing is expected to help."""

    @property
    def active(self) -> list[Run]:
        """The unfinished runs, newest first."""
        return newest_first(run for run in self.runs if not run.state.is_final)


@dataclass(frozen=True)
class Decision:
    """The actions to take for a Compaction."""

    until: datetime
    """The new value of `PlanInput.until`."""
    start: tuple[Trigger, datetime] | None = None
    """The trigger and due time of the run to start."""
    ends: tuple[tuple[Run, State, str], ...] = ()
    """The runs to end, each with its final state and a message."""
    pack_only: bool = False
    """Whether the run to start leaves out the limits."""

    def acts(self, inputs: PlanInput) -> bool:
        """Return whether the decision changes anything."""
        return bool(self.start or self.ends or self.until != inputs.until)


def decide(inputs: PlanInput, now: datetime) -> Decision:
    """Return the actions that are due now."""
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
    """Start a run that only packs if the Spill needs it."""
    threshold = inputs.spec.threshold
    may_start = not (inputs.spec.suspend or inputs.active or inputs.lingering)
    if threshold and inputs.needs_packing and may_start and _has_passed(threshold.gap, inputs.runs, now):
        return Decision(inputs.until, start=(Trigger.THRESHOLD, now), pack_only=True)
    return Decision(inputs.until)


def _decide_continuous(inputs: PlanInput, now: datetime) -> Decision:
    """Keep one run of the current spec active. It starts only once the driver of the previous one is gone."""
    if outdated := [run for run in inputs.active if run.generation != inputs.generation]:
        message = "stopped by spec.suspend" if inputs.spec.suspend else "stopped because the spec changed"
        return Decision(inputs.until, ends=tuple((run, State.CANCELLED, message) for run in outdated))
    is_due = (restart_time(inputs.runs, inputs.generation) or now) <= now
    if inputs.spec.suspend or inputs.active or inputs.lingering or not is_due:
        return Decision(inputs.until)
    return Decision(inputs.until, start=(Trigger.CONTINUOUS, now))


def _resolve_overlap(inputs: PlanInput, trigger: Trigger, until: datetime) -> Decision:
    """Apply the concurrency policy to a run that is due while another is active."""
    if inputs.spec.concurrency is Concurrency.REPLACE and trigger is not Trigger.THRESHOLD:
        # The scheduled time stays due, so the next run starts once this one's pods are gone.
        ends = tuple((run, State.CANCELLED, "replaced by the next run") for run in inputs.active)
        return Decision(inputs.until, ends=ends)
    # If no run is active, a driver is merely shutting down: the time stays due for those few seconds.
    is_skipped = any(not run.pack_only for run in inputs.active)
    return Decision(until if is_skipped else inputs.until)


def _due_run(inputs: PlanInput, now: datetime) -> tuple[Trigger, datetime] | None:
    """Return the trigger and due time of the run that should start, if any."""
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
    """Return the superseded run that has no successor yet. A threshold is checked again instead, as it may differ."""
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
