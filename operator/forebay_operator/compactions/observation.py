"""Derives a run's state from its SparkApplication or Job and from its driver pods."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any

from forebay_operator.body import Body
from forebay_operator.compactions.containers import has_sidecar, is_held_by_sidecar, own_container, pod_phase
from forebay_operator.compactions.report import MAX_CAUSE_LENGTH, Report, application_cause, read_report
from forebay_operator.compactions.run import (
    DUE,
    GENERATION,
    PACK_ONLY,
    TRIGGER,
    Run,
    State,
    Trigger,
    parse_optional_time,
    parse_time,
)

_STATES = {
    "": State.PENDING,
    "SUBMITTED": State.STARTING,
    "RUNNING": State.RUNNING,
    "SUCCEEDING": State.RUNNING,
    "COMPLETED": State.SUCCEEDED,
    "FAILING": State.RETRYING,
    "PENDING_RERUN": State.RETRYING,
    "INVALIDATING": State.RETRYING,
    "SUBMISSION_FAILED": State.SUBMISSION_FAILED,
    "FAILED": State.FAILED,
    "SUSPENDING": State.SUSPENDED,
    "SUSPENDED": State.SUSPENDED,
    "RESUMING": State.STARTING,
    "UNKNOWN": State.UNKNOWN,
}
"""Run states by the `applicationState` of a SparkApplication."""
_OPERATOR_STATES = (State.OVERDUE, State.CANCELLED)
"""The final run states that the operator can set itself.

Once recorded, they override whatever the Job or SparkApplication reports.
"""
_STOPPED = re.compile(r"driver pod not found|exit code 143\b|driver container failed with ExitCode: 143\b")
"""Matches the failure messages which mean that a Spark driver was stopped from outside.

Either its pod is gone, or SIGTERM killed it before the job could handle the signal (exit code 143).
"""


def observe_run(body: Body, drivers: Sequence[Body], known: Run | None, now: datetime) -> Run:
    """Return the run that a SparkApplication or Job represents.

    `drivers` are its driver pods, oldest first; `known` is the run as recorded in the status.
    """
    if known is not None and known.state in _OPERATOR_STATES:
        return known
    run = _READERS[body["kind"]](body)
    if body["kind"] == "Job":
        if known is not None and known.state.is_final and known.state is not run.state:
            return known  # Its container has decided it, and that pod may be gone.
        run = _without_sidecars(run, body, drivers)
    run = _with_report(run, read_report(drivers[-1]) if drivers else None, known)
    if run.trigger is Trigger.CONTINUOUS and run.state is State.FAILED and _STOPPED.match(run.message):
        run = replace(run, state=State.CANCELLED, message="its driver pod was evicted or deleted")
    started = run.started or (known.started if known else None)
    ended = (run.ended or (known.ended if known else None) or now) if run.state.is_final else None
    return replace(run, started=started, ended=ended)


def must_be_deleted(body: Body, known: Run | None) -> bool:
    """Return whether a run's Job or SparkApplication must be deleted to stop it.

    That is the case if the run has ended but the object is still active: because the operator has marked the run as
    cancelled or overdue, or because a sidecar keeps a Job from ending.
    """
    return known is not None and known.state.is_final and not _READERS[body["kind"]](body).state.is_final


def finalize_deleted(known: Run, now: datetime) -> Run:
    """Return the final state of a recorded run whose object no longer exists."""
    if known.state.is_final:
        return known
    if known.figures and not known.message:
        return replace(known, state=State.SUCCEEDED, ended=now)
    return replace(
        known,
        state=State.CANCELLED,
        ended=now,
        message="its Job or SparkApplication was deleted before the run finished",
    )


def _without_sidecars(run: Run, job: Body, pods: Sequence[Body]) -> Run:
    """Return a Job's run with the state that it would have if its pods had only Forebay's container."""
    pods = list(filter(has_sidecar, pods))
    if succeeded := [pod for pod in pods if pod_phase(pod) == "Succeeded"]:
        return replace(run, state=State.SUCCEEDED, message="", ended=_finished_at(succeeded[0]))
    if not pods or run.state.is_final or run.state is State.SUSPENDED:
        return run
    pod = pods[-1]
    if is_held_by_sidecar(pod):
        has_retries = int(job.get("status", {}).get("failed") or 0) < job["spec"]["backoffLimit"]
        if has_retries or _is_disrupted(pod):
            return replace(run, state=State.RETRYING)
        return replace(run, state=State.FAILED, ended=_finished_at(pod))
    # A Job counts a pod as ready only if its sidecars are.
    return replace(run, state=State.RUNNING) if own_container(pod).get("ready") else run


def _finished_at(pod: Body) -> datetime | None:
    return parse_optional_time(own_container(pod)["state"]["terminated"].get("finishedAt"))


def _is_disrupted(pod: Body) -> bool:
    """Return whether a pod was evicted or preempted, which Forebay's Jobs do not count as a failure."""
    conditions = pod["status"].get("conditions", ())
    return any((entry["type"], entry["status"]) == ("DisruptionTarget", "True") for entry in conditions)


def _with_report(run: Run, report: Report | None, known: Run | None) -> Run:
    """Return `run` with the statistics and failures from its Spark driver's report.

    If there is no report, for example because the driver pod is gone, a finished run takes them from `known`, which is
    the run as recorded in the status.
    """
    if report:
        message = report.cause or run.message
        return replace(run, **_results(report), message=message)
    if known is None:
        return run
    previous = known.message if run.state in (State.FAILED, State.RETRYING) else ""
    return replace(run, **(_results(known) if run.state.is_final else {}), message=previous or run.message)


def _results(source: Report | Run) -> dict[str, Any]:
    """Return the statistics and the failures that a Spark job reported, as keyword arguments for a `Run`."""
    return {name: getattr(source, name) for name in ("figures", "failures", "failures_left")}


def _base(body: Body, state: State, message: str, attempts: int) -> Run:
    metadata = body["metadata"]
    annotations = metadata.get("annotations") or {}
    created = parse_time(metadata["creationTimestamp"])
    return Run(
        name=metadata["name"],
        trigger=Trigger(annotations.get(TRIGGER, Trigger.CHANGE)),
        generation=int(annotations.get(GENERATION, 0)),
        due=parse_optional_time(annotations.get(DUE)) or created,
        state=state,
        created=created,
        attempts=attempts,
        message=message[:MAX_CAUSE_LENGTH],
        pack_only=PACK_ONLY in annotations,
    )


def _from_application(body: Body) -> Run:
    status = body.get("status") or {}
    application = status.get("applicationState") or {}
    state = _STATES.get(application.get("state", ""), State.UNKNOWN)
    cause = application_cause(str(application.get("errorMessage") or ""))
    run = _base(body, state, cause, int(status.get("executionAttempts") or 0))
    return replace(
        run,
        started=parse_optional_time(status.get("lastSubmissionAttemptTime")),
        ended=parse_optional_time(status.get("terminationTime")),
    )


def _from_job(body: Body) -> Run:
    status = body.get("status") or {}
    conditions = {entry["type"]: entry for entry in status.get("conditions", ()) if entry["status"] == "True"}
    end = conditions.get("Complete") or conditions.get("Failed") or {}
    attempts = sum(int(status.get(field) or 0) for field in ("active", "succeeded", "failed"))
    run = _base(body, _job_state(status, conditions), str(end.get("message") or ""), attempts)
    return replace(
        run,
        started=parse_optional_time(status.get("startTime")),
        ended=parse_optional_time(end.get("lastTransitionTime")),
    )


def _job_state(status: Body, conditions: Mapping[str, Body]) -> State:
    if "Complete" in conditions:
        return State.SUCCEEDED
    if failed := conditions.get("Failed"):
        return State.OVERDUE if failed.get("reason") == "DeadlineExceeded" else State.FAILED
    if "Suspended" in conditions:
        return State.SUSPENDED
    if status.get("ready"):
        return State.RUNNING
    if status.get("failed"):
        return State.RETRYING
    return State.STARTING if status.get("active") else State.PENDING


_READERS: dict[str, Callable[[Body], Run]] = {"SparkApplication": _from_application, "Job": _from_job}
