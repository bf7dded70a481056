import pytest

from forebay.runtime import Degradation
from forebay_operator.conditions import ResourceIssue, peerfeed_status
from forebay_operator.conditions.common import find_condition
from support.common.manifests import peerfeed
from unit.operator.conditions.builders import NOT_CONFIGURED, NOW, UNREACHABLE, changed, peer, result, view, with_status

FEED = peerfeed("one")
WRONG = ("spec.groups", "the pattern a[ lacks its ]; add it")


def ready(*views, resource=FEED, issue=None):
    return find_condition(peerfeed_status(resource, views, NOW, issue)["conditions"], "Ready")


def test_peerfeed_is_ready_once_its_latest_generation_is_applied():
    assert ready(view(result(FEED))) == ("True", "Applied", "applied")


def test_refused_peerfeed_edit_reports_that_the_previous_config_remains():
    verdict = ready(view(result(FEED, WRONG), peers=[peer(FEED)]))
    assert verdict[:2] == ("False", "Refused")
    assert verdict.message == (
        "spec.groups: the pattern a[ lacks its ]; add it; the previous configuration remains in effect"
    )


def test_refused_new_peerfeed_reports_that_it_is_not_applied():
    assert ready(view(result(FEED, WRONG))).message.endswith("it is not applied until this is fixed")


def test_peerfeed_is_not_ready_without_its_outfeed():
    issue = ResourceIssue("ParentMissing", "there is no Outfeed main; apply it, or name another in spec.outfeedRef")
    assert ready(issue=issue) == ("False", *issue)


def test_invalid_peerfeed_is_reported_with_or_without_a_service_response():
    broken = changed(FEED, window=0)
    assert ready(resource=broken)[:2] == ("False", "Invalid")
    assert ready(resource=broken).message.startswith("spec.window: 0 is too small; expected 1 to 10000")
    answered = ready(view(result(broken, ("spec.window", "is 0")), peers=[peer(FEED)]), resource=broken)
    assert answered.message.endswith("the previous configuration remains in effect")


def test_peerfeed_readiness_is_unknown_while_a_new_generation_is_applied():
    assert ready(view(result(FEED)), resource=changed(FEED))[:2] == ("Unknown", "Applying")


@pytest.mark.parametrize("views", [(), (UNREACHABLE,), (view(degradations=[NOT_CONFIGURED]),)])
def test_new_peerfeed_readiness_is_unknown_until_its_outfeed_is_ready(views):
    verdict = ready(*views)
    assert verdict[:2] == ("Unknown", "ServiceNotReady")
    assert "waiting for Outfeed main" in verdict.message


@pytest.mark.parametrize("before", [view(result(FEED)), view(result(FEED, WRONG))], ids=["applied", "refused"])
def test_peerfeed_readiness_is_retained_while_the_service_is_unreachable(before):
    previous = with_status(FEED, peerfeed_status(FEED, [before], NOW))
    assert ready(UNREACHABLE, resource=previous) == ready(before)


def test_peerfeed_readiness_of_an_older_generation_is_not_retained():
    previous = with_status(FEED, peerfeed_status(FEED, [view(result(FEED))], NOW))
    assert ready(UNREACHABLE, resource=changed(previous))[:2] == ("Unknown", "ServiceNotReady")


def test_resolved_parent_missing_reason_is_cleared_while_the_service_is_unreachable():
    previous = with_status(
        FEED, peerfeed_status(FEED, [], NOW, ResourceIssue("ParentMissing", "Outfeed main not found"))
    )
    assert ready(UNREACHABLE, resource=previous)[:2] == ("Unknown", "ServiceNotReady")


@pytest.mark.parametrize(("name", "expected"), [("one", ("True", "DetachedData", "is retained")), ("two", None)])
def test_peerfeed_is_degraded_while_the_backlog_of_its_predecessor_is_detached(name, expected):
    pod = view(result(FEED), degradations=[Degradation("DetachedData", "is retained", "Peerfeed", name)])
    assert find_condition(peerfeed_status(FEED, [pod], NOW)["conditions"], "Degraded") == expected
