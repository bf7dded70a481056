from datetime import timedelta

import pytest

from forebay_operator.compactions import State, Trigger, finalize_deleted, must_be_deleted, observe_run
from forebay_operator.compactions.report import application_cause
from forebay_operator.resources import spark_application, spark_job
from support.kube.compaction_objects import NOW, pod, run, spark_run, spark_settings, terminated_status

STATS_MESSAGE = '{"job": "compact-spill", "figures": {"entriesIn": 9}}'


def application(state=None, **status):
    """Build a SparkApplication with the given reported state."""
    body = spark_application(spark_run(), spark_settings())
    body["metadata"]["creationTimestamp"] = "2026-11-28T03:00:00Z"
    reported = {} if state is None else {"status": {"applicationState": {"state": state}, **status}}
    return {**body, **reported}


def job(*conditions, **status):
    body = spark_job(spark_run(), spark_settings())
    body["metadata"]["creationTimestamp"] = "2026-11-28T03:00:00Z"
    reported = [
        {"type": kind, "status": "True", "lastTransitionTime": "2026-11-28T04:00:00Z", **more}
        for kind, more in conditions
    ]
    return {**body, "status": {"conditions": reported, **status}}


def observe(body, *pods, known=None):
    return observe_run(body, pods, known, NOW + timedelta(hours=2))


@pytest.mark.parametrize(
    ("reported", "state"),
    [
        (None, State.PENDING),
        ("", State.PENDING),
        ("SUBMITTED", State.STARTING),
        ("RUNNING", State.RUNNING),
        ("SUCCEEDING", State.RUNNING),
        ("COMPLETED", State.SUCCEEDED),
        ("FAILING", State.RETRYING),
        ("PENDING_RERUN", State.RETRYING),
        ("INVALIDATING", State.RETRYING),
        ("SUBMISSION_FAILED", State.SUBMISSION_FAILED),
        ("FAILED", State.FAILED),
        ("SUSPENDING", State.SUSPENDED),
        ("SUSPENDED", State.SUSPENDED),
        ("RESUMING", State.STARTING),
        ("UNKNOWN", State.UNKNOWN),
        ("OF_A_NEWER_OPERATOR", State.UNKNOWN),
    ],
)
def test_spark_application_state_maps_to_a_run_state(reported, state):
    assert observe(application(reported)).state is state


@pytest.mark.parametrize(
    ("body", "state"),
    [
        (job(), State.PENDING),
        (job(active=1), State.STARTING),
        (job(active=1, ready=1), State.RUNNING),
        (job(active=1, failed=1), State.RETRYING),
        (job(("Complete", {}), succeeded=1), State.SUCCEEDED),
        (job(("Failed", {"reason": "BackoffLimitExceeded"})), State.FAILED),
        (job(("Failed", {"reason": "DeadlineExceeded"})), State.OVERDUE),
        (job(("Suspended", {})), State.SUSPENDED),
    ],
)
def test_job_status_maps_to_a_run_state(body, state):
    assert observe(body).state is state


@pytest.mark.parametrize("body", [application(), job()])
def test_run_name_trigger_and_due_time_are_read_from_its_object(body):
    found = observe(body)
    assert (found.name, found.trigger, found.generation, found.due) == (
        *("nightly-1-202611280300", Trigger.SCHEDULE, 1),
        NOW,
    )


def test_run_times_and_attempts_are_read_from_the_spark_application():
    times = {"lastSubmissionAttemptTime": "2026-11-28T03:00:05Z", "terminationTime": "2026-11-28T03:01:00Z"}
    found = observe(application("COMPLETED", executionAttempts=2, **times))
    assert (found.attempts, found.started, found.ended) == (
        2,
        NOW + timedelta(seconds=5),
        NOW + timedelta(seconds=60),
    )


def test_missing_end_time_defaults_to_the_first_observation():
    first = observe(application("FAILED"))
    assert first.ended == NOW + timedelta(hours=2)
    assert observe_run(application("FAILED"), (), first, NOW + timedelta(hours=9)) == first


def test_run_stats_are_read_from_the_driver_termination_message():
    name = spark_run().name
    found = observe(application("COMPLETED"), pod(name, **terminated_status(STATS_MESSAGE)))
    assert (found.figures, found.message) == ({"entriesIn": 9}, "")


def test_run_stats_are_retained_after_the_driver_pod_is_deleted():
    known = run(State.SUCCEEDED, name=spark_run().name, figures={"entriesIn": 9})
    assert observe(application("COMPLETED"), known=known).figures == {"entriesIn": 9}


def test_run_failures_are_recorded_and_retained_with_the_stats():
    message = STATS_MESSAGE[:-1] + ', "failures": ["east: promoted"], "failuresLeft": 2}'
    found = observe(application("FAILED"), pod(spark_run().name, **terminated_status(message, 1)))
    assert (found.figures, found.failures, found.failures_left) == ({"entriesIn": 9}, ("east: promoted",), 2)
    assert observe(application("FAILED"), known=found) == found
    assert observe(application("RUNNING"), known=found).failures == ()


def test_driver_error_message_takes_precedence_over_the_spark_operators():
    body = application("FAILED")
    body["status"]["applicationState"]["errorMessage"] = "driver container failed with ExitCode: 1"
    assert observe(body).message == "driver container failed with ExitCode: 1"
    driver = pod(spark_run().name, **terminated_status("Error: Redis is away", 1))
    assert observe(body, driver).message == "exit code 1: Error: Redis is away"
    known = observe(body, driver)
    assert observe(body, known=known).message == "exit code 1: Error: Redis is away"


def test_run_message_comes_from_the_newest_driver_pod():
    name = spark_run().name
    failed, running = pod(name, **terminated_status("Error: no", 1)), pod(name, number=1)
    assert observe(job(active=1, failed=1), failed).message == "exit code 1: Error: no"
    assert observe(job(active=1, ready=1, failed=1), failed, running).message == ""


def test_previous_error_and_stats_are_cleared_when_a_run_restarts():
    known = run(State.RETRYING, name=spark_run().name, message="exit code 1", figures={"entriesIn": 9})
    found = observe(application("RUNNING"), known=known)
    assert (found.message, found.figures) == ("", {})


@pytest.mark.parametrize("state", [State.OVERDUE, State.CANCELLED])
def test_aborted_run_keeps_its_state_and_its_active_object_must_be_deleted(state):
    known = run(state, name=spark_run().name, message="why")
    assert observe(application("RUNNING"), known=known) == known
    assert must_be_deleted(application("RUNNING"), known)
    assert not must_be_deleted(application("FAILED"), known)
    assert not must_be_deleted(application("RUNNING"), None)


def test_active_run_whose_object_was_deleted_is_marked_canceled():
    gone = finalize_deleted(run(), NOW)
    assert (gone.state, gone.ended) == (State.CANCELLED, NOW)


def test_deleted_run_that_reported_stats_is_marked_succeeded():
    assert finalize_deleted(run(figures={"entriesIn": 9}), NOW).state is State.SUCCEEDED


def test_finished_run_is_unchanged_when_its_object_is_deleted():
    succeeded = run(State.SUCCEEDED)
    assert finalize_deleted(succeeded, NOW) == succeeded


def test_long_spark_operator_error_message_is_truncated():
    body = application("SUBMISSION_FAILED")
    body["status"]["applicationState"]["errorMessage"] = "x" * 100_000
    assert len(observe(body).message) < 1000


@pytest.mark.parametrize(
    "failure",
    [
        'Exception in thread "main" Refused: exceeded quota\n\tat a.B.c(B.java:1)',
        'Exception in thread "main" Failed: see below\nCaused by: Refused: exceeded quota\n\t... 9 more',
        "Refused: exceeded quota",
    ],
)
def test_cause_of_a_failed_submission_is_found_behind_its_logging(failure):
    logging = "26/01/01 00:00:00 INFO Client: configuring the client from the current context\n" * 20
    assert application_cause(logging + failure) == "Refused: exceeded quota"


@pytest.mark.parametrize(
    ("trigger", "error", "drivers", "state"),
    [
        ("Continuous", "driver pod not found", [], State.CANCELLED),
        ("Continuous", "driver container failed with ExitCode: 143, Reason: Error", [], State.CANCELLED),
        ("Continuous", "", [pod("it", **terminated_status("", 143))], State.CANCELLED),
        ("Continuous", "driver container failed with ExitCode: 137, Reason: OOMKilled", [], State.FAILED),
        ("Schedule", "driver pod not found", [], State.FAILED),
    ],
)
def test_eviction_cancels_a_continuous_run_and_fails_a_finite_one(trigger, error, drivers, state):
    body = application("FAILED", applicationState={"state": "FAILED", "errorMessage": error})
    body["metadata"]["annotations"]["forebay.dev/trigger"] = trigger
    assert observe(body, *drivers).state is state
