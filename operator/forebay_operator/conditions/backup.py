"""The status of a ScheduledBackup."""

from dataclasses import dataclass, replace
from datetime import datetime

from forebay.api.annotations import BACKUP_NOW
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackupSpec
from forebay_operator.body import Body
from forebay_operator.compactions import Run, Schedule, State, newest_first
from forebay_operator.compactions.backups import BackupHealth, due_run, last_backup, overdue_at
from forebay_operator.compactions.run import format_time
from forebay_operator.conditions.common import FALSE, TRUE, ConditionState, ResourceIssue, build_status
from forebay_operator.conditions.compaction import MAX_EARLIER_RUNS, UNSUSPEND

RERUN = f"to run it again, use `kubectl forebay backup-now`, which sets the annotation {BACKUP_NOW}"


@dataclass
class ObservedBackup:
    """The state of a ScheduledBackup as of its last reconcile."""

    body: Body
    runs: list[Run]
    spec: ScheduledBackupSpec | None = None
    schedule: Schedule | None = None
    """The parsed schedule, or None until it has been validated."""
    issue: ResourceIssue | None = None
    """The problem that prevents a backup from starting, or None.

    It may concern the ScheduledBackup itself or the pod of its active run.
    """

    def due(self, now: datetime) -> Run | None:
        """Return the run to start now, if any."""
        if self.spec is None or self.schedule is None or self.spec.suspend:
            return None
        return due_run(self.body, self.schedule, self.runs, now)

    def health(self, now: datetime) -> BackupHealth:
        """Return the latest backup, and whether the next backup is overdue.

        If the spec or its schedule is invalid, the next backup always counts as overdue.
        """
        last = last_backup(self.body, self.runs)
        if self.spec is None or self.schedule is None:
            return BackupHealth(True, last)
        return BackupHealth(not self.spec.suspend and now > overdue_at(self.body, self.spec, self.schedule, last), last)


def backup_status(observed: ObservedBackup, now: datetime) -> Body:
    """Return the complete new status of a ScheduledBackup."""
    runs = [
        replace(run, message=run.message.replace("spec.driver.memory", "spec.pod.resources"))
        for run in newest_first(observed.runs)
    ]
    health = observed.health(now)
    status = build_status(observed.body, {"Ready": _ready(observed, runs, health)}, now)
    if health.last:
        status["lastBackup"] = health.last.given()
    if runs:
        status["lastRun"] = runs[0].status()
    if earlier := runs[1 : MAX_EARLIER_RUNS + 1]:
        status["earlierRuns"] = [run.status() for run in earlier]
    if observed.schedule and observed.spec and not observed.spec.suspend:
        status["nextRun"] = format_time(observed.schedule.next(now))
    return status


def _ready(observed: ObservedBackup, runs: list[Run], health: BackupHealth) -> ConditionState:
    """Compute the Ready condition of a ScheduledBackup. `runs` must be sorted with the newest first.

    Unless there is a problem to report, it is True if backups are suspended, or if the last finished run with the
    current spec succeeded and the next backup is not overdue.
    """
    if observed.issue:
        return ConditionState(FALSE, *observed.issue)
    if observed.spec and observed.spec.suspend:
        return ConditionState(TRUE, "Suspended", f"no backups are taken; {UNSUSPEND}")
    generation = observed.body["metadata"]["generation"]
    ended = next((run for run in runs if run.generation == generation and run.state.is_final), None)
    if ended and ended.state is State.OVERDUE:
        return ConditionState(
            FALSE, "DeadlineExceeded", f"{ended.name} exceeded spec.deadline: {ended.message}; {RERUN}"
        )
    if ended and ended.state is not State.SUCCEEDED:
        return ConditionState(FALSE, "RunFailed", f"{ended.name} failed: {ended.message or 'no cause given'}; {RERUN}")
    progress = "waiting for a ready pod of the target"
    if runs and not runs[0].state.is_final:
        progress = ": ".join(filter(None, (f"{runs[0].name} is {runs[0].state.lower()}", runs[0].message)))
    if health.overdue:
        since = f"since {health.last.time}" if health.last else "yet"
        return ConditionState(FALSE, "BackupOverdue", f"no backup has succeeded {since}; {progress}")
    if ended is None:
        return ConditionState(FALSE, "BackupPending", f"this spec has not produced a backup yet; {progress}")
    return ConditionState(TRUE, "Scheduled", "the latest backup is verified, and the next starts on schedule")
