"""Scheduling and state tracking of Compaction runs. No I/O."""

from forebay_operator.compactions.observation import finalize_deleted, must_be_deleted, observe_run
from forebay_operator.compactions.planning import Decision, PlanInput, decide, prunable_runs
from forebay_operator.compactions.run import Run, RunCounts, State, Trigger, newest_first
from forebay_operator.compactions.schedule import Schedule, ScheduleError, parse_schedule

__all__ = [
    "Decision",
    "PlanInput",
    "Run",
    "RunCounts",
    "Schedule",
    "ScheduleError",
    "State",
    "Trigger",
    "decide",
    "finalize_deleted",
    "must_be_deleted",
    "newest_first",
    "observe_run",
    "parse_schedule",
    "prunable_runs",
]
