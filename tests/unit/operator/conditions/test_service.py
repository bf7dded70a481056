from dataclasses import replace

import pytest

from forebay_operator.conditions import ResourceIssue, Workload
from forebay_operator.conditions.service import service_ready
from support.common.manifests import outfeed, peerfeed, spill
from unit.operator.conditions.builders import (
    NOT_CONFIGURED,
    UNREACHABLE,
    changed,
    container,
    pod,
    result,
    view,
    workload,
)

HUB = outfeed()


def ready(*views, resource=HUB, runs=None, issue=None):
    return service_ready(resource, runs or workload(), views, issue)


def test_service_is_ready_once_its_latest_generation_is_applied():
    assert ready(view(result(HUB))) == ("True", "Applied", "applied")


def test_ready_message_lists_fields_that_the_service_ignored():
    verdict = ready(view(result(HUB, warnings=["spec.new is unknown"])))
    assert (verdict.status, verdict.message) == ("True", "applied; spec.new is unknown")


def test_ready_message_names_and_counts_refused_peers():
    peers = [result(peerfeed(f"p{number}"), ("spec.groups", "is wrong")) for number in range(8)]
    verdict = ready(view(result(HUB), *peers))
    assert verdict.status == "True"
    assert verdict.message.endswith("(see their conditions): p0, p1, p2, p3, p4 and 3 more")


def test_service_is_not_ready_when_reconciliation_reports_an_issue():
    issue = ResourceIssue("NameTaken", "Service hub-outfeed belongs to someone else; rename it")
    assert ready(view(result(HUB)), issue=issue) == ("False", *issue)


def test_service_is_not_ready_while_its_objects_are_created():
    assert ready(runs=Workload())[:2] == ("False", "Creating")


def test_service_is_not_ready_while_a_pod_is_crashing():
    crashed = pod(ready=False, containerStatuses=[container(state={"terminated": {"exitCode": 1}})])
    assert ready(UNREACHABLE, runs=workload(crashed))[:2] == ("False", "PodCrashing")


def test_service_is_not_ready_while_its_pod_starts():
    assert ready(UNREACHABLE, runs=workload(pod(ready=False)))[:2] == ("False", "Starting")


def test_service_is_not_ready_when_a_ready_pod_is_unreachable():
    assert ready(UNREACHABLE) == ("False", "ServiceUnreachable", f"hub-outfeed-0: {UNREACHABLE.problem}")


def test_service_is_not_ready_when_a_pod_fails_to_apply_its_configuration():
    verdict = ready(view(result(HUB), problem="answered INTERNAL (id 7); see the pod's log"))
    assert verdict == ("False", "ApplyFailed", "hub-outfeed-0: answered INTERNAL (id 7); see the pod's log")


def test_service_readiness_is_unknown_while_a_new_generation_is_applied():
    verdict = ready(view(result(HUB)), resource=changed(HUB))
    assert verdict == ("Unknown", "Applying", "generation 2 is being sent to the service")


@pytest.mark.parametrize("views", [(), (view(),)], ids=["no-pod-has-an-address", "not-in-its-results"])
def test_service_readiness_is_unknown_before_any_pod_reports_a_result(views):
    assert ready(*views)[:2] == ("Unknown", "Applying")


def test_readiness_ignores_a_result_with_the_same_name_but_another_uid():
    before = result(HUB)._replace(uid="another")
    assert ready(view(before))[:2] == ("Unknown", "Applying")


def test_service_is_not_ready_when_its_spec_is_refused():
    verdict = ready(view(result(HUB, ("spec.listeners.nntp", "cannot listen on port 119; choose another"))))
    assert verdict[:2] == ("False", "Refused")
    assert verdict.message == (
        "spec.listeners.nntp: cannot listen on port 119; choose another; the previous configuration remains in effect"
    )


def test_service_is_not_ready_if_any_pod_refuses_its_spec():
    assert ready(view(result(HUB)), view(result(HUB, ("spec", "is wrong"))))[:2] == ("False", "Refused")


def test_unconfigured_service_reports_why_its_spill_was_refused():
    refused = result(spill(), ("spec.urlFrom.secretRef", "there is no key url in a Secret redis: add it"))
    verdict = ready(view(refused, result(HUB), degradations=[NOT_CONFIGURED]))
    assert verdict[:2] == ("False", "NotConfigured")
    assert verdict.message == "Spill main: spec.urlFrom.secretRef: there is no key url in a Secret redis: add it"


def test_unconfigured_service_is_not_ready_with_the_message_from_its_pod():
    verdict = ready(view(degradations=[NOT_CONFIGURED], revision=0))
    assert verdict == ("False", "NotConfigured", NOT_CONFIGURED.message)


def test_invalid_spec_is_reported_even_if_the_service_is_unreachable():
    broken = changed(HUB, storage={"size": "1B"})
    assert ready(UNREACHABLE, resource=broken)[:2] == ("False", "Invalid")
    assert ready(UNREACHABLE, resource=broken).message.startswith("spec.storage.size: ")
    assert ready(UNREACHABLE, resource=broken).message.endswith("nothing is applied until this is fixed")


def test_invalid_edit_reports_that_the_previous_configuration_remains():
    verdict = ready(view(result(HUB)), resource=changed(HUB, storage={"size": "1B"}))
    assert verdict.message.endswith("the previous configuration remains in effect")


@pytest.mark.parametrize(
    ("annotations", "expected"),
    [
        pytest.param({"forebay.dev/node": "old"}, ("Unknown", "Restarting"), id="older"),
        pytest.param({}, ("Unknown", "Restarting"), id="without"),
        pytest.param({"forebay.dev/node": "new", "other": "x"}, ("False", "Refused"), id="of-now"),
    ],
)
def test_refusal_by_an_outdated_pod_is_reported_as_restarting(annotations, expected):
    body = pod()
    body["metadata"]["annotations"] = annotations
    runs = replace(workload(body), annotations={"forebay.dev/node": "new"})
    verdict = ready(view(result(HUB, ("spec.lease", "stays as it was"))), runs=runs)
    assert verdict[:2] == expected
    assert ready(view(result(HUB)), runs=runs)[:2] == ("True", "Applied")
