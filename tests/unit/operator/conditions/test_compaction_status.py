from datetime import timedelta

import pytest

from forebay_operator.compactions import State, parse_schedule
from forebay_operator.conditions import CompactionProgress, ResourceIssue, compaction_status, transition_events
from support.kube.compaction_objects import NOW, compaction, run
from unit.operator.conditions.builders import condition_of, status_and_reason, with_status

SCHEDULE = parse_schedule("0 3 * * *", "UTC")
NIGHTLY = {"schedule": "0 3 * * *"}


def body(model):
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": "Compaction", "metadata": model.manifest()["metadata"]}


def status(*runs, issue=None, pod_issue=None, old=None, **spec):
    model = compaction(**spec)
    progress = CompactionProgress(runs, SCHEDULE if model.spec.schedule else None, NOW, pod_issue)
    return compaction_status(with_status(body(model), old or {}), model.spec, progress, NOW, issue)


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ({}, "RunsOnce"),
        (NIGHTLY, "Scheduled"),
        ({"threshold": {"size": "1GB"}}, "Watching"),
        ({**NIGHTLY, "threshold": {"size": "1GB"}}, "Scheduled"),
        ({**NIGHTLY, "suspend": True}, "Suspended"),
    ],
)
def test_compaction_ready_reason_names_the_run_trigger(spec, reason):
    assert status_and_reason(status(**spec)) == ("True", reason)


def test_compaction_ready_condition_reports_a_blocking_issue():
    found = status(issue=ResourceIssue("SparkOperatorMissing", "install it"), **NIGHTLY)
    assert condition_of(found, "Ready") == ("False", "SparkOperatorMissing", "install it")


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (State.PENDING, ("True", "RunStarting")),
        (State.STARTING, ("True", "RunStarting")),
        (State.RUNNING, ("True", "Running")),
        (State.RETRYING, ("True", "Retrying")),
        (State.SUBMISSION_FAILED, ("True", "Retrying")),
        (State.SUSPENDED, ("False", "RunSuspended")),
        (State.UNKNOWN, ("Unknown", "RunUnknown")),
        (State.SUCCEEDED, ("False", "Idle")),
        (State.FAILED, ("False", "Idle")),
        (State.CANCELLED, ("False", "Idle")),
    ],
)
def test_progressing_condition_reflects_the_state_of_the_newest_run(state, expected):
    assert status_and_reason(status(run(state), run(State.RUNNING, ago=60)), "Progressing") == expected


def test_compaction_without_runs_is_idle_and_not_degraded():
    assert status_and_reason(status(), "Progressing") == ("False", "Idle")
    assert status_and_reason(status(), "Degraded") == ("False", "AsExpected")


def test_compaction_stays_degraded_after_a_failure_until_a_run_succeeds():
    failed = run(State.FAILED, ago=60, message="exit code 1: Error: Redis is away")
    assert condition_of(status(failed), "Degraded").message.endswith("exit code 1: Error: Redis is away")
    assert status_and_reason(status(run(), failed), "Degraded") == ("True", "RunFailed")
    assert status_and_reason(status(run(State.CANCELLED), failed), "Degraded") == ("True", "RunFailed")
    assert status_and_reason(status(run(State.SUCCEEDED), failed), "Degraded") == ("False", "AsExpected")


def test_compaction_is_degraded_when_a_run_exceeds_its_deadline():
    assert status_and_reason(status(run(State.OVERDUE)), "Degraded") == ("True", "DeadlineExceeded")


def test_compaction_is_degraded_with_a_hint_when_a_run_is_not_picked_up():
    waiting = run(State.PENDING, ago=120)
    found = condition_of(status(waiting), "Degraded")
    assert found[:2] == ("True", "NotPickedUp")
    assert "spark.jobNamespaces" in found.message
    assert "news" in found.message
    assert status_and_reason(status(run(State.PENDING, ago=119)), "Degraded") == ("False", "AsExpected")


def test_compaction_is_degraded_when_submission_fails():
    found = condition_of(status(run(State.SUBMISSION_FAILED, message="forbidden: no pods")), "Degraded")
    assert found[:2] == ("True", "SubmissionFailed")
    assert found.message.endswith("forbidden: no pods")


def test_compaction_is_degraded_when_a_pod_cannot_start():
    pod_issue = ResourceIssue("ImagePullFailed", "no such image")
    assert condition_of(status(run(State.STARTING), pod_issue=pod_issue), "Degraded") == (
        "True",
        "ImagePullFailed",
        "no such image",
    )


def test_compaction_status_keeps_the_last_run_and_ten_earlier_runs():
    runs = [run(State.SUCCEEDED, ago=60 * number) for number in range(20)]
    found = status(*reversed(runs))
    assert found["lastRun"]["name"] == runs[0].name
    assert [each["name"] for each in found["earlierRuns"]] == [each.name for each in runs[1:11]]


def test_compaction_status_shows_the_next_scheduled_run():
    found = status(**NIGHTLY)
    assert (found["schedule"], found["scheduledUntil"]) == ("0 3 * * * UTC", "2026-11-28T03:00:00Z")
    assert found["nextRun"] == "2026-11-29T03:00:00Z"
    assert status().keys() == {"observedGeneration", "conditions"}


def test_schedule_progress_is_retained_while_the_spec_is_invalid():
    old = status(**NIGHTLY)
    resource = with_status(body(compaction(**NIGHTLY)), old)
    found = compaction_status(resource, None, CompactionProgress(), NOW, ResourceIssue("Invalid", "spec.schedule: ..."))
    assert (found["schedule"], found["scheduledUntil"]) == (old["schedule"], old["scheduledUntil"])
    assert "nextRun" not in found


def events(old, new):
    return [(event.type, event.reason) for event in transition_events(old, new)]


def test_successful_run_emits_started_and_succeeded_events():
    idle, running = status(), status(run())
    done = status(run(State.SUCCEEDED, figures={"entriesIn": 9, "dropped": {"duplicate": 3}}))
    assert events(idle, running) == [("Normal", "RunStarted")]
    assert events(running, status(run(attempts=1))) == []
    assert events(running, done) == [("Normal", "RunSucceeded")]
    assert events(done, done) == []
    assert transition_events(running, done)[0].message == f"{run().name} succeeded: entriesIn 9"


def test_run_failure_and_recovery_each_emit_an_event():
    running, failed = status(run()), status(run(State.FAILED))
    later = run(State.SUCCEEDED, ago=-60)
    assert events(running, failed) == [("Warning", "RunFailed")]
    assert events(failed, status(later, run(State.FAILED))) == [
        ("Normal", "RunsOnce"),
        ("Normal", "AsExpected"),
        ("Normal", "RunStarted"),
        ("Normal", "RunSucceeded"),
    ]


def test_compaction_transition_times_stay_while_condition_statuses_do():
    old = status(run())
    resource = with_status(body(compaction()), old)
    found = compaction_status(
        resource, compaction().spec, CompactionProgress([run(attempts=2)]), NOW + timedelta(hours=1)
    )
    assert [each["lastTransitionTime"] for each in found["conditions"]] == ["2026-11-28T03:00:00Z"] * 3
