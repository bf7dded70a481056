"""What is to be done about a Compaction now: a run started, runs ended, or nothing."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from forebay.api.v1alpha1 import CompactionSpec, Concurrency
from forebay_operator.compactions.run import Run, State, Trigger, newest_first
from forebay_operator.compactions.schedule import Schedule

PICKUP_TIMEOUT = timedelta(minutes=2)
"""After which a run that nobody has taken up will not be without help."""

DEADLINE_GRACE = timedelta(minutes=1)
"""Time behind the deadline for Kubernetes to give up a Job itself, which then stays to be looked at."""


@dataclass(frozen=True)
class PlanInput:
    """All that a decision is made of."""

    spec: CompactionSpec
    generation: int
    runs: Sequence[Run]
    """All that are known."""
    lingering: bool
    """Whether a driver runs whose run has ended already, or was deleted."""
    schedule: Schedule | None
    """None also while suspended."""
    until: datetime
    """Up to when the times of the schedule are dealt with."""
    size: int
    """Octets that are spilled for the peer for which there is most."""

    @property
    def active(self) -> list[Run]:
        """The runs that have not ended, the newest first."""
        return newest_first(run for run in self.runs if not run.state.is_final)


@dataclass(frozen=True)
class Decision:
    """What is to be done."""

    until: datetime
    """Up to when the times of the schedule are dealt with then."""
    start: tuple[Trigger, datetime] | None = None
    """What starts a run, and for which time."""
    ends: tuple[tuple[Run, State, str], ...] = ()
    """Runs to be ended, what they are then, and why."""

    def acts(self, inputs: PlanInput) -> bool:
        """Whether anything has to be done."""
        return bool(self.start or self.ends or self.until != inputs.until)


def decide(inputs: PlanInput, now: datetime) -> Decision:
    """What is to be done now."""
    late = [run for run in inputs.active if is_overdue(inputs.spec, run, now)]
    if late:
        message = f"did not finish within {inputs.spec.deadline}; raise spec.deadline or check the driver's log"
        return Decision(inputs.until, ends=tuple((run, State.OVERDUE, message) for run in late))
    pending = _due_run(inputs, now)
    if pending is None:
        return Decision(inputs.until)
    trigger, due = pending
    until = due if trigger is Trigger.SCHEDULE else inputs.until
    if not inputs.active and not inputs.lingering:
        return Decision(until, start=pending)
    return _resolve_overlap(inputs, trigger, until)


def _resolve_overlap(inputs: PlanInput, trigger: Trigger, until: datetime) -> Decision:
    """What is to be done when a run is due while another is active."""
    if inputs.spec.concurrency is Concurrency.REPLACE and trigger is not Trigger.THRESHOLD:
        # The next one starts when the pods of this one are gone: the time stays due until then.
        ends = tuple((run, State.CANCELLED, "replaced by the next run") for run in inputs.active)
        return Decision(inputs.until, ends=ends)
    # Without an active one it is but a pod that ends: the time stays due for these seconds.
    return Decision(until if inputs.active else inputs.until)


def _due_run(inputs: PlanInput, now: datetime) -> tuple[Trigger, datetime] | None:
    """What a run is due for, and since when."""
    spec = inputs.spec
    if spec.suspend:
        return None
    if inputs.schedule and (due := inputs.schedule.last(now)) > inputs.until:
        return Trigger.SCHEDULE, due
    if spec.threshold:
        return (Trigger.THRESHOLD, now) if _threshold_reached(inputs, now) else None
    if inputs.schedule or any(run.generation == inputs.generation for run in inputs.runs):
        return None
    return Trigger.CHANGE, now


def _threshold_reached(inputs: PlanInput, now: datetime) -> bool:
    threshold = inputs.spec.threshold
    if threshold is None or inputs.size < threshold.size:
        return False
    return all(run.created + threshold.gap <= now for run in inputs.runs)


def is_overdue(spec: CompactionSpec, run: Run, now: datetime) -> bool:
    """Whether a run has to be given up."""
    return now >= run.created + spec.deadline + DEADLINE_GRACE


def is_not_picked_up(run: Run, now: datetime) -> bool:
    """Whether nobody will take up a run."""
    return run.state is State.PENDING and now >= run.created + PICKUP_TIMEOUT


def prunable_runs(spec: CompactionSpec, runs: Sequence[Run]) -> list[Run]:
    """The runs whose objects are not to stay: those that we ended, and the oldest of those beyond the limits."""
    final = [run for run in newest_first(runs) if run.state.is_final]
    succeeded = [run for run in final if run.state is State.SUCCEEDED]
    failed = [run for run in final if run.state.is_failure]
    cancelled = [run for run in final if run.state is State.CANCELLED]
    return [*succeeded[spec.history.succeeded :], *failed[spec.history.failed :], *cancelled]
