"""Statuses of Announcers and of their forwarders."""

import pytest

from forebay.api.v1alpha1.status import AnnouncerStatus, ForwarderStatus
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.pb.config.v1.config_pb2 import Degradation
from forebay_operator.conditions import ResourceIssue, Workload, announcer_status, forwarder_status, transition_events
from forebay_operator.conditions.forwarder import forwarder_suspended
from support.common.manifests import announcer, forwarder
from unit.operator.conditions.builders import (
    LATER,
    NOT_CONFIGURED,
    NOW,
    UNREACHABLE,
    changed,
    condition_of,
    result,
    status_and_reason,
    view,
    with_status,
    workload,
)

SWARM, EAST, WEST = announcer(), forwarder("east"), forwarder("west")
ENABLED, SUSPENDED = pb.FORWARDER_CONDITION_ENABLED, pb.FORWARDER_CONDITION_SUSPENDED
DISABLED, PAUSED = pb.FORWARDER_CONDITION_DISABLED, pb.FORWARDER_CONDITION_PAUSED
QUEUE = pb.GetQueueResponse(depth=1234, capacity=10_000, fill=12.34, peers=45_678, swarms=789)


def forwarder_report(resource, condition=ENABLED, **fields):
    """Build a forwarder's state as the service reports it."""
    return pb.Forwarder(name=resource["metadata"]["name"], condition=condition, **fields)


def applied_view(*forwarders, queue=QUEUE, revision=7):
    """Build the view of a pod that has applied all resources."""
    results = result(SWARM), result(EAST), result(WEST)
    return view(*results, forwarders=forwarders, queue=queue, revision=revision)


BUSY = forwarder_report(EAST, answers=1234, mean_response=0.0356)
UNRESOLVABLE = forwarder_report(WEST, DISABLED, cause="NAME_UNKNOWN", reason="the name west.example is not known")
LIMITED = forwarder_report(WEST, SUSPENDED, cause="TOO_MANY_REQUESTS", reason="it answered 429", suspended_for=123.4)
ANSWER = applied_view(BUSY, forwarder_report(WEST))


def test_healthy_announcer_is_ready_and_reports_rounded_stats():
    status = announcer_status(SWARM, workload(), [ANSWER], 7, NOW)
    assert [(each["type"], each["status"]) for each in status["conditions"]] == [
        ("Ready", "True"),
        ("Progressing", "False"),
        ("Degraded", "False"),
    ]
    stats = {name: status[name] for name in ("peers", "torrents", "forwarders", "queued", "fill", "revision")}
    assert stats == {"peers": 46_000, "torrents": 790, "forwarders": "2/2", "queued": 1200, "fill": 12, "revision": 7}


def test_healthy_forwarder_is_ready_enabled_and_reports_rounded_stats():
    status = forwarder_status(EAST, [ANSWER], NOW)
    assert [(each["type"], each["status"], each["reason"]) for each in status["conditions"]] == [
        ("Ready", "True", "Applied"),
        ("Disabled", "False", "Enabled"),
        ("Suspended", "False", "NotSuspended"),
    ]
    assert (status["state"], status["answers"], status["meanMilliseconds"]) == ("Enabled", 1200, 36)


def test_forwarder_without_responses_has_no_mean_response_time():
    status = forwarder_status(WEST, [ANSWER], NOW)
    assert (status["answers"], "meanMilliseconds" in status) == (0, False)


def test_disabled_forwarder_reports_the_cause_in_its_condition():
    views = [applied_view(BUSY, UNRESOLVABLE)]
    status = forwarder_status(WEST, views, NOW)
    assert status_and_reason(status) == ("True", "Applied")
    verdict = condition_of(status, "Disabled")
    assert verdict[:2] == ("True", "NameUnknown")
    assert verdict.message.startswith("the name west.example is not known; no success since")
    assert status["state"] == "Disabled"
    assert announcer_status(SWARM, workload(), views, 7, NOW)["forwarders"] == "1/2"


def test_suspended_forwarder_reports_the_cause_but_not_the_remaining_time():
    status = forwarder_status(WEST, [applied_view(LIMITED)], NOW)
    assert condition_of(status, "Suspended") == (
        "True",
        "TooManyRequests",
        "it answered 429; no success since the Announcer started; forwarding resumes automatically",
    )
    assert status_and_reason(status, "Disabled") == ("False", "Enabled")
    assert status["state"] == "Suspended"
    later = forwarder_report(WEST, SUSPENDED, cause="TOO_MANY_REQUESTS", reason="it answered 429", suspended_for=1)
    assert forwarder_status(with_status(WEST, status), [applied_view(later)], LATER) == status


def test_forwarder_whose_announces_are_refused_is_degraded():
    problem = Degradation(reason="ForwarderUnavailable", message="unknown passkey", kind="Forwarder", name="west")
    answer = view(result(EAST), result(WEST), forwarders=[BUSY, forwarder_report(WEST)], degradations=[problem])
    assert status_and_reason(forwarder_status(WEST, [answer], NOW), "Degraded") == ("True", "ForwarderUnavailable")
    assert "Degraded" not in [each["type"] for each in forwarder_status(EAST, [answer], NOW)["conditions"]]


def test_failing_forwarder_has_the_same_state_as_in_the_command():
    report = forwarder_report(WEST)
    report.failing = True
    assert forwarder_status(WEST, [applied_view(report)], NOW)["state"] == "Failing"


def test_paused_forwarder_is_neither_disabled_nor_suspended():
    status = forwarder_status(WEST, [applied_view(forwarder_report(WEST, PAUSED))], NOW)
    assert [each["status"] for each in status["conditions"]] == ["True", "False", "False"]
    assert status["state"] == "Paused"


def test_disabling_and_reenabling_a_forwarder_each_emit_an_event():
    healthy, disabled = (
        forwarder_status(WEST, [applied_view(each)], NOW) for each in (forwarder_report(WEST), UNRESOLVABLE)
    )
    [event] = transition_events(healthy, disabled)
    assert (event.type, event.reason) == ("Warning", "NameUnknown")
    [event] = transition_events(disabled, healthy)
    assert (event.type, event.reason) == ("Normal", "Enabled")


def test_forwarder_suspension_emits_no_event():
    healthy, suspended = (
        forwarder_status(WEST, [applied_view(each)], NOW) for each in (forwarder_report(WEST), LIMITED)
    )
    assert transition_events(healthy, suspended) == transition_events(suspended, healthy) == []


def test_forwarder_stays_disabled_while_its_announcer_is_unreachable():
    before = forwarder_status(WEST, [applied_view(UNRESOLVABLE)], NOW)
    status = forwarder_status(with_status(WEST, before), [UNREACHABLE], LATER)
    assert condition_of(status, "Disabled") == condition_of(before, "Disabled")
    assert status_and_reason(status, "Suspended") == ("Unknown", "ServiceUnreachable")
    assert (status["state"], status["answers"]) == ("Disabled", 0)
    assert transition_events(before, status) == []


def test_announcer_and_forwarder_statuses_match_their_schemas():
    AnnouncerStatus.model_validate(announcer_status(SWARM, workload(), [ANSWER], 7, NOW))
    AnnouncerStatus.model_validate(announcer_status(SWARM, Workload(), [], 0, NOW))
    for views in ([ANSWER], [applied_view(UNRESOLVABLE)], [applied_view(LIMITED)], [UNREACHABLE], []):
        ForwarderStatus.model_validate(forwarder_status(WEST, views, NOW))


@pytest.mark.parametrize(("fill", "expected"), [(0.0, 0), (0.99, 0), (59.9, 59), (100.0, 100), (100.01, 100)])
def test_queue_fill_percentage_is_rounded_down(fill, expected):
    queue = pb.GetQueueResponse(fill=fill)
    assert announcer_status(SWARM, workload(), [applied_view(queue=queue)], 7, NOW)["fill"] == expected


def test_announcer_and_forwarder_statuses_are_stable_for_unchanged_input():
    before = announcer_status(SWARM, workload(), [ANSWER], 7, NOW)
    assert announcer_status(with_status(SWARM, before), workload(), [ANSWER], 7, LATER) == before
    before = forwarder_status(EAST, [ANSWER], NOW)
    assert forwarder_status(with_status(EAST, before), [ANSWER], LATER) == before


@pytest.mark.parametrize(
    "views", [[UNREACHABLE], [view(result(SWARM), degradations=[NOT_CONFIGURED])]], ids=["away", "new"]
)
def test_announcer_stats_are_retained_while_no_pod_reports_them(views):
    before = announcer_status(SWARM, workload(), [ANSWER], 7, NOW)
    status = announcer_status(with_status(SWARM, before), workload(), views, 7, LATER)
    for name in ("peers", "torrents", "forwarders", "queued", "fill"):
        assert status[name] == before[name]
    assert status_and_reason(status)[0] == "False"
    before = forwarder_status(EAST, [ANSWER], NOW)
    status = forwarder_status(with_status(EAST, before), views, LATER)
    assert (status["state"], status["answers"], status["meanMilliseconds"]) == ("Enabled", 1200, 36)


def test_a_refused_forwarder_leaves_its_announcer_ready():
    refused = result(WEST, ("spec.url", "is no tracker's; give another"))
    views = [view(result(SWARM), result(EAST), refused, forwarders=[BUSY], queue=QUEUE)]
    assert status_and_reason(forwarder_status(WEST, views, NOW)) == ("False", "Refused")
    verdict = condition_of(announcer_status(SWARM, workload(), views, 1, NOW), "Ready")
    assert verdict.status == "True"
    assert verdict.message.endswith("refused (see their conditions): west")


@pytest.mark.parametrize("views", [(), (UNREACHABLE,), (view(degradations=[NOT_CONFIGURED]),)])
def test_new_forwarder_readiness_is_unknown_until_its_announcer_is_ready(views):
    status = forwarder_status(WEST, views, NOW)
    assert status_and_reason(status) == ("Unknown", "ServiceNotReady")
    assert status_and_reason(status, "Disabled") == ("Unknown", "NotApplied")
    assert transition_events({}, status) == []


def test_forwarder_without_an_announcer_reports_parent_missing():
    issue = ResourceIssue(
        "ParentMissing", "Announcer main does not exist; create it, or correct spec.announcerRef.name"
    )
    assert condition_of(forwarder_status(WEST, [], NOW, issue), "Ready") == ("False", *issue)


def test_invalid_forwarder_is_not_ready_and_names_the_field():
    status = forwarder_status(changed(WEST, timeout="1h"), [applied_view(forwarder_report(WEST))], NOW)
    assert status_and_reason(status) == ("False", "Invalid")
    assert condition_of(status, "Ready").message.startswith("spec.timeout: ")


def test_conditions_give_the_last_error_and_the_last_success():
    times = {"last_answer_time": 1_700_000_000, "since_last_answer": 5, "last_error": "passkey expired"}
    refusing = pb.Forwarder(condition=pb.FORWARDER_CONDITION_ENABLED, **times)
    failing = pb.Forwarder(condition=pb.FORWARDER_CONDITION_SUSPENDED, reason="HTTP 503", **times)
    assert forwarder_suspended([refusing], True).message.endswith("within the past hour; last error: passkey expired")
    assert forwarder_suspended([failing], True).message.startswith("HTTP 503; last success at 2023-11-14 22:13 UTC")
