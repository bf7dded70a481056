"""Decides when a ScheduledBackup runs and when it is overdue. Its runs are tracked like those of a Compaction."""

import hashlib
from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime
from typing import NamedTuple

from pydantic import ValidationError

from forebay.api.annotations import BACKUP_NOW
from forebay.api.v1alpha1.scheduledbackup import LastBackup, ScheduledBackupSpec
from forebay_operator.body import Body
from forebay_operator.compactions.run import Run, State, Trigger, format_time, newest_first, parse_time
from forebay_operator.compactions.schedule import Schedule

KEPT_JOBS = 3


class BackupHealth(NamedTuple):
    """The state of a ScheduledBackup that its metrics report: whether it is overdue, and its latest backup."""

    overdue: bool
    last: LastBackup | None


def due_run(backup: Body, schedule: Schedule, runs: Sequence[Run], now: datetime) -> Run | None:
    """Return the backup run that should start now, or None.

    If several scheduled times were missed, or passed while another backup was running, a single run makes up for all of
    them. The run's name is a hash of what caused it, such as the scheduled time. A restarted operator computes the same
    name, and so does not start the backup twice.
    """
    metadata, scheduled = backup["metadata"], schedule.last(now)
    causes = metadata["uid"], metadata["generation"], scheduled, (metadata.get("annotations") or {}).get(BACKUP_NOW)
    name = f"{metadata['name']}-backup-{hashlib.sha256(' '.join(map(str, causes)).encode()).hexdigest()[:10]}"
    if any(run.name == name or not run.state.is_final for run in runs):
        return None
    if runs and all(run.due < scheduled for run in runs):
        return Run(name, Trigger.SCHEDULE, metadata["generation"], scheduled, State.PENDING, now)
    return Run(name, Trigger.CHANGE, metadata["generation"], now, State.PENDING, now)


def last_backup(backup: Body, runs: Sequence[Run]) -> LastBackup | None:
    """Return the latest successful, verified backup of a ScheduledBackup, or None if there is none.

    If none of `runs` succeeded, the backup recorded in `status.lastBackup` is returned. It is therefore remembered
    however many later runs fail.
    """
    for run in newest_first(runs):
        if run.state is State.SUCCEEDED:
            time, report = format_time(run.created), run.figures
            with suppress(ValidationError):  # a pod's report must not break the status
                return LastBackup(
                    time=time, name=report.get("backup"), location=report.get("location"), bytes=report.get("bytes")
                )
            return LastBackup(time=time)
    recorded = backup.get("status", {}).get("lastBackup")
    return LastBackup.model_validate(recorded) if recorded else None


def overdue_at(backup: Body, spec: ScheduledBackupSpec, schedule: Schedule, last: LastBackup | None) -> datetime:
    """Return the time at which a ScheduledBackup becomes overdue unless a new backup has succeeded."""
    due = schedule.next(parse_time(last.time)) if last else parse_time(backup["metadata"]["creationTimestamp"])
    return due + spec.deadline


def old_runs(runs: Sequence[Run]) -> list[Run]:
    """Return the finished backup runs whose Jobs should be deleted. The newest `KEPT_JOBS` are kept for inspection."""
    return [run for run in newest_first(runs) if run.state.is_final][KEPT_JOBS:]
