"""The status of a Compaction."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from forebay.api.jobs.table_schema import HIGH_MISFIT_PERCENT, misfit_percent
from forebay.api.v1alpha1 import CompactionSpec
from forebay.api.v1alpha1.status import ArchiveProgress, ArchiveQueueProgress
from forebay.common.plurals import Count
from forebay_operator.body import Body
from forebay_operator.compactions import Run, Schedule, State, Trigger, newest_first
from forebay_operator.compactions.continuous import REPORT_TIMEOUT, DriverReport, restart_time
from forebay_operator.compactions.executors import ExecutorWait
from forebay_operator.compactions.planning import PICKUP_TIMEOUT, is_not_picked_up
from forebay_operator.compactions.run import format_time
from forebay_operator.conditions.common import FALSE, TRUE, UNKNOWN, ConditionState, ResourceIssue, build_status

UNSUSPEND = "to resume, remove spec.suspend from the manifest, or use `kubectl forebay unsuspend`"
MAX_EARLIER_RUNS = 10

MINUTES = int(PICKUP_TIMEOUT.total_seconds()) // 60
EXECUTOR_TIMEOUT = timedelta(minutes=2)
"""Time for which a Spark driver may have no executors before the operator reports a problem.

It allows for the driver's startup and shutdown, during which it normally has none.
"""


@dataclass(frozen=True)
class CompactionProgress:
    """The inputs from which a Compaction's status is built, such as its runs, its schedule and any pod problems."""

    runs: Sequence[Run] = ()
    schedule: Schedule | None = None
    """The Compaction's schedule, or None if the Compaction is suspended or has no valid schedule."""
    until: datetime | None = None
    """The time up to which the cron schedule has been processed. Only later scheduled times can start a run."""
    pod_issue: ResourceIssue | None = None
    """The problem that keeps a pod of the active run from starting."""
    archive: ArchiveProgress | None = None
    """The progress of a continuous archive, or None for any other job."""
    report: DriverReport | None = None
    """What the running driver of a continuous archive last reported."""
    executor_wait: ExecutorWait = field(default_factory=ExecutorWait)
    lost_node: ResourceIssue | None = None
    """A problem report about Spark driver pods on unreachable nodes, or None.

    It covers the pods that block the active run or the next run.
    """
    image_wait: str = ""
    """What a continuous archive with an outdated image waits for, or empty."""


def compaction_status(
    compaction: Body,
    spec: CompactionSpec | None,
    progress: CompactionProgress,
    now: datetime,
    issue: ResourceIssue | None = None,
) -> Body:
    """Return the complete new status of a Compaction."""
    runs = newest_first(progress.runs)
    namespace = compaction["metadata"]["namespace"]
    relevant = runs[:1] if runs and _has_recovered(compaction.get("status", {}), runs[0]) else runs
    states = {
        "Ready": compaction_ready(spec, issue, progress.image_wait),
        "Progressing": compaction_progressing(runs[0] if runs else None),
        "Degraded": compaction_degraded(relevant, namespace, progress.pod_issue, now),
    }
    restart = None
    if spec and spec.is_continuous and not spec.suspend:
        restart = restart_time(runs, compaction["metadata"]["generation"])
    if progress.report:
        states |= _running_archive(progress.report, now)
    alone = _without_executors(runs[0], progress.executor_wait, namespace, now) if runs else None
    if obstacle := progress.lost_node or alone:
        states["Degraded"] = ConditionState(TRUE, *obstacle)
    states["Ready"] = _ready_if_working(states["Ready"], states["Progressing"], states["Degraded"])
    status = build_status(compaction, states, now)
    if restart:
        status["nextRun"] = format_time(restart)
    if progress.archive:
        status["archive"] = progress.archive.given()
    if runs:
        status["lastRun"] = runs[0].status()
    if earlier := runs[1 : MAX_EARLIER_RUNS + 1]:
        status["earlierRuns"] = [run.status() for run in earlier]
    if spec is None:
        # Keep the schedule position, so that a corrected spec resumes from it.
        old = compaction.get("status", {})
        status |= {name: old[name] for name in ("schedule", "scheduledUntil") if name in old}
    if progress.schedule and progress.until:
        status["schedule"] = progress.schedule.text
        status["scheduledUntil"] = format_time(progress.until)
        status["nextRun"] = format_time(progress.schedule.next(now))
    return status


def compaction_ready(spec: CompactionSpec | None, issue: ResourceIssue | None, image_wait: str = "") -> ConditionState:
    """Return a Compaction's Ready condition.

    The condition is False if there is an `issue`, or if `spec` is None because it could not be parsed. Otherwise it is
    True, and its reason says how runs are started, for example on a schedule.
    """
    if issue or spec is None:
        reason, message = issue or ResourceIssue("Invalid", "the spec cannot be parsed")
        return ConditionState(FALSE, reason, message)
    if spec.suspend:
        return ConditionState(TRUE, "Suspended", f"no runs are started; {UNSUSPEND}")
    if spec.is_continuous:
        return ConditionState(
            TRUE, "Continuous", image_wait or "one job runs continuously, and is restarted if it ends"
        )
    if spec.schedule:
        return ConditionState(TRUE, "Scheduled", "runs start on schedule")
    if spec.threshold:
        watched = "a queue" if spec.archive else "the unpacked part of a backlog"
        filling = "" if spec.archive else ", or the Spill is filling"
        return ConditionState(TRUE, "Watching", f"a run starts when {watched} reaches spec.threshold{filling}")
    return ConditionState(TRUE, "RunsOnce", "a run starts once for each change of the spec")


def compaction_progressing(run: Run | None) -> ConditionState:
    """Return a Compaction's Progressing condition. `run` is its newest run, or None if it has never run."""
    if run is None or run.state.is_final:
        return ConditionState(FALSE, "Idle", "no run is active")
    if run.state is State.RUNNING:
        return ConditionState(TRUE, "Running", f"{run.name} is running")
    if run.state in (State.RETRYING, State.SUBMISSION_FAILED):
        return ConditionState(TRUE, "Retrying", f"{run.name} is being retried")
    if run.state is State.SUSPENDED:
        return ConditionState(FALSE, "RunSuspended", f"{run.name} was suspended; resume or delete it")
    if run.state is State.UNKNOWN:
        return ConditionState(UNKNOWN, "RunUnknown", f"the Spark operator does not know the state of {run.name}")
    return ConditionState(TRUE, "RunStarting", f"{run.name} is waiting for its driver")


def compaction_degraded(
    runs: Sequence[Run], namespace: str, pod_issue: ResourceIssue | None, now: datetime
) -> ConditionState:
    """Return the Degraded condition of a Compaction. `runs` is newest first.

    It is True if the active run is stuck or the last one failed. Unless the archive is continuous, it is also True if
    the last run of an archive job reported gaps, rejected rows, or many rows that do not fit the schema.
    """
    active = next((run for run in runs if not run.state.is_final), None)
    if active and (problem := _stuck(active, namespace, pod_issue, now)):
        return ConditionState(TRUE, problem.reason, problem.message)
    # Cancelled runs are ignored: they were deleted on purpose. But that is how a healthy continuous run ends.
    ended = next((run for run in runs if _has_result(run)), None)
    if ended and ended.trigger is not Trigger.CONTINUOUS and not ended.state.is_failure:
        counts = ArchiveProgress.of((), dict(ended.figures)).figures
        percent = misfit_percent(counts.get("rows", 0), counts.get("bodyErrors", 0))
        if incomplete := _gaps(counts) or _misfits({ended.name: percent}, counts):
            return incomplete
    if ended is None or not ended.state.is_failure:
        return ConditionState(FALSE, "AsExpected", "no run has failed since the last successful run")
    if ended.state is State.OVERDUE:
        return ConditionState(TRUE, "DeadlineExceeded", f"{ended.name} {ended.message}")
    failed = "failed" if ended.trigger is Trigger.CONTINUOUS else "failed after all retries"
    return ConditionState(TRUE, "RunFailed", f"{ended.name} {failed}: {ended.message or 'no cause given'}")


def _running_archive(report: DriverReport, now: datetime) -> dict[str, ConditionState]:
    """Compute the Progressing and Degraded conditions of a continuous archive from its driver's status.

    The result is empty until the Spark driver first reports progress, or fails to answer for too long. Until then, the
    conditions keep showing the failure of an earlier run.
    """
    if now >= report.answered + REPORT_TIMEOUT:
        message = f"the driver of {report.run} reports no status: {report.problem}; check its log and NetworkPolicies"
        return {"Degraded": ConditionState(TRUE, "StatusUnavailable", message)}
    if report.progress is None:
        return {}
    errors = [f"{queue.store}/{queue.queue}: {queue.error}" for queue in report.progress.queues if queue.error]
    errors += filter(None, [report.progress.error])
    shares = {f"{queue.store}/{queue.queue}": queue.misfit_percent for queue in report.progress.queues}
    healthy = ConditionState(FALSE, "AsExpected", "all queues are being archived")
    degraded = (
        _gaps(report.progress.figures, report.progress.queues) or _misfits(shares, report.progress.figures) or healthy
    )
    if errors:
        more = f"; and {len(errors) - 1} more in status.archive" if errors[1:] else ""
        degraded = ConditionState(TRUE, "ArchiveFailing", f"{errors[0]}{more}")
    return {"Progressing": ConditionState(TRUE, "Archiving", f"{report.run} is archiving"), "Degraded": degraded}


def _ready_if_working(ready: ConditionState, progressing: ConditionState, degraded: ConditionState) -> ConditionState:
    """Adjust the Ready condition of a Compaction that is valid and not suspended.

    It is False from a failed run until a successful one. A continuous archive must also be archiving all its queues.
    """
    if ready.reason != "Continuous":
        is_active = ready.status == TRUE and ready.reason != "Suspended"
        has_failed = degraded.reason in ("RunFailed", "DeadlineExceeded")
        return ConditionState(FALSE, degraded.reason, degraded.message) if is_active and has_failed else ready
    if degraded.status == TRUE and degraded.reason not in ("ArchiveGaps", "SchemaMismatch", "RowsRejected"):
        return ConditionState(FALSE, "NotArchiving", degraded.message)
    if progressing.reason != "Archiving":
        return ConditionState(FALSE, "NotArchiving", f"no round has finished yet: {progressing.message}")
    return ready


def _gaps(figures: Mapping[str, int], queues: Sequence[ArchiveQueueProgress] = ()) -> ConditionState | None:
    """Return a Degraded condition if an archive has gaps (missing messages), or else None.

    Gaps that the user has cleared with `spec.archive.clearGapsUntil` do not count.
    """
    if not (count := figures.get("gaps") or sum(queue.gaps or 0 for queue in queues)):
        return None
    problem = f"messages or changes are missing from the archive (gaps: {count})"
    until = max((queue.last_gap for queue in queues if queue.last_gap), default="the present time")
    remedy = f"list them with `forebay spark gaps`, and clear them by setting spec.archive.clearGapsUntil to {until}"
    return ConditionState(TRUE, "ArchiveGaps", f"{problem}; {remedy}")


def _misfits(percents: Mapping[str, int | None], figures: Mapping[str, int]) -> ConditionState | None:
    """Return a Degraded condition if an archive job has trouble fitting messages into its table, or else None.

    Either many recent rows do not match the schema, or the table's constraints have rejected rows.
    """
    for subject, percent in percents.items():
        if percent and percent >= HIGH_MISFIT_PERCENT:
            remedy = "see the column body_error, correct the schema or the publisher, and run a backfill"
            problem = f"{percent}% of the latest rows of {subject} do not fit the schema"
            return ConditionState(TRUE, "SchemaMismatch", f"{problem}; {remedy}")
    if rejected := figures.get("rowsRejected"):
        problem = (
            f"the table's constraints rejected {Count(rejected, 'row')}, now in its _delta_log/.forebay/QUEUE/rejected"
        )
        return ConditionState(TRUE, "RowsRejected", f"{problem}; let the constraints admit null")
    return None


def _without_executors(run: Run, wait: ExecutorWait, namespace: str, now: datetime) -> ResourceIssue | None:
    """Return a problem to report if a run's Spark driver has had no registered executor for too long.

    The message refers the user to the logs. The driver creates its executors itself, and records no Kubernetes Event if
    that fails.
    """
    logs = f"for the reason, see `kubectl -n {namespace} logs -l forebay.dev/run={run.name} --tail=200`"
    if wait.missing_since and now >= wait.missing_since + EXECUTOR_TIMEOUT:
        problem = f"{run.name} has no executor pods, probably because a quota or an admission policy refuses them"
        return ResourceIssue("ExecutorsMissing", f"{problem}; {logs}")
    if wait.unregistered_since and now >= wait.unregistered_since + EXECUTOR_TIMEOUT:
        problem = f"no executor of {run.name} has registered, probably because none can reach the driver"
        remedy = "if the namespace denies egress, set the chart value networkPolicy.egress.enabled"
        return ResourceIssue("ExecutorsNotRegistered", f"{problem}; {remedy}; {logs}")
    return None


def _has_recovered(status: Body, run: Run) -> bool:
    """Return whether the stored status shows that this run of a continuous archive has become healthy.

    If so, the failures of earlier runs must not be reported again while this run's Spark driver shuts down.
    """
    if run.trigger is not Trigger.CONTINUOUS or status.get("lastRun", {}).get("name") != run.name:
        return False
    return any((entry["type"], entry["status"]) == ("Degraded", FALSE) for entry in status.get("conditions", ()))


def _has_result(run: Run) -> bool:
    return run.state.is_final and (run.state is not State.CANCELLED or run.trigger is Trigger.CONTINUOUS)


def _stuck(run: Run, namespace: str, pod_issue: ResourceIssue | None, now: datetime) -> ResourceIssue | None:
    if is_not_picked_up(run, now):
        remedy = f"make it watch namespace {namespace} (its chart value spark.jobNamespaces), or set spec.engine to Job"
        return ResourceIssue(
            "NotPickedUp", f"no Spark operator has picked up {run.name} for {MINUTES} minutes; {remedy}"
        )
    if run.state is State.SUBMISSION_FAILED:
        return ResourceIssue(
            "SubmissionFailed", f"the Spark operator cannot create the driver of {run.name}: {run.message}"
        )
    return pod_issue
