import pytest

from forebay_operator.conditions import transition_events


def status(*conditions):
    """A status with conditions as (type, status, reason)."""
    return {
        "conditions": [
            {"type": kind, "status": state, "reason": reason, "message": f"because of {reason}"}
            for kind, state, reason in conditions
        ]
    }


def events(before, after):
    return [(event.type, event.reason) for event in transition_events(status(*before), status(*after))]


READY = ("Ready", "True", "Applied")


def test_unchanged_conditions_emit_no_event():
    assert events([READY, ("Connected", "False", "NotReached")], [READY, ("Connected", "False", "NotReached")]) == []


def test_becoming_ready_emits_a_normal_event():
    assert events([("Ready", "Unknown", "ServiceNotReady")], [READY]) == [("Normal", "Applied")]
    assert events([], [READY]) == [("Normal", "Applied")]


def test_changed_not_ready_reason_emits_a_warning_event():
    before, after = ("Ready", "False", "PodCrashing"), ("Ready", "False", "ImagePullFailed")
    assert events([before], [after]) == [("Warning", "ImagePullFailed")]


STARTUP_REASONS = [
    "Creating",
    "ParentMissing",
    "PodMissing",
    "ServiceUnreachable",
    "SpillMissing",
    "SpillNotReady",
    "Starting",
]


@pytest.mark.parametrize("reason", STARTUP_REASONS)
def test_initial_startup_reason_emits_no_event(reason):
    assert events([], [("Ready", "False", reason)]) == []


@pytest.mark.parametrize("first", STARTUP_REASONS)
@pytest.mark.parametrize("second", STARTUP_REASONS)
def test_change_between_startup_reasons_emits_no_event(first, second):
    assert events([("Ready", "False", first)], [("Ready", "False", second)]) == []


def test_startup_reason_after_being_ready_emits_an_event():
    assert events([READY], [("Ready", "False", "Starting")]) == [("Normal", "Starting")]
    assert events([READY], [("Ready", "False", "ServiceUnreachable")]) == [("Warning", "ServiceUnreachable")]


def test_degradation_during_startup_emits_an_event_only_if_it_persists():
    starting, degraded = ("Ready", "False", "Starting"), ("Degraded", "True", "SpillUnavailable")
    assert events([], [starting, degraded]) == []
    assert events([starting, degraded], [READY, ("Degraded", "False", "AsExpected")]) == [("Normal", "Applied")]
    expected = [("Normal", "Applied"), ("Warning", "SpillUnavailable")]
    assert events([starting, degraded], [READY, degraded]) == expected


def test_failure_emits_a_warning_event_with_the_condition_message():
    [event] = transition_events(status(READY), status(("Ready", "False", "Refused")))
    assert event == ("Warning", "Refused", "Ready is False: because of Refused")


def test_condition_becoming_unknown_emits_no_event():
    assert (
        events([READY, ("Connected", "True", "Reached")], [READY, ("Connected", "Unknown", "ServiceUnreachable")]) == []
    )


@pytest.mark.parametrize(
    ("kind", "bad", "good"),
    [
        ("Connected", "False", "True"),
        ("Degraded", "True", "False"),
        ("Backlogged", "True", "False"),
        ("AuthFailed", "True", "False"),
    ],
)
def test_condition_failure_and_recovery_each_emit_an_event(kind, bad, good):
    assert events([(kind, good, "Well")], [(kind, bad, "Ill")]) == [("Warning", "Ill")]
    assert events([(kind, bad, "Ill")], [(kind, good, "Well")]) == [("Normal", "Well")]
    assert events([(kind, "Unknown", "Away")], [(kind, bad, "Ill")]) == [("Warning", "Ill")]


@pytest.mark.parametrize(("kind", "good"), [("Connected", "True"), ("Degraded", "False"), ("AuthFailed", "False")])
def test_initially_healthy_condition_emits_no_event(kind, good):
    assert events([], [(kind, good, "Well")]) == events([(kind, "Unknown", "Away")], [(kind, good, "Well")]) == []


def test_progressing_condition_change_emits_no_event():
    assert events([("Progressing", "False", "UpToDate")], [("Progressing", "True", "Rolling")]) == []


def test_pausing_and_resuming_each_emit_an_event():
    assert events([READY], [READY, ("Paused", "True", "ByAnnotation")]) == [("Normal", "Paused")]
    assert events([READY, ("Paused", "True", "ByAnnotation")], [READY]) == [("Normal", "Resumed")]


def test_pack_only_run_does_not_blame_the_spill():
    """A large durable subscription also starts such a run, while the Spill is nearly empty."""
    run = {"name": "nightly-1", "trigger": "Threshold", "packOnly": True, "state": "Running"}
    [event] = transition_events(status(), status() | {"lastRun": run})
    assert event.message == "nightly-1 was started by Threshold, only to pack backlogs"
