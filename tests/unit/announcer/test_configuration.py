"""How an announcer selects and validates its resources in a configuration."""

import pytest

from forebay.announcer.configuration import select
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from support.common.manifests import NAMESPACE, announcer, forwarder, manifest, spill

FROM_SECRET = {"urlFrom": {"secretRef": {"name": "redis", "key": "url"}}}
WITH_SPILL = {"spillRef": {"name": "main"}}


def selected(*manifests, secrets=None, managed=lambda spill: f"unix:///{spill.metadata.name}"):
    document = ConfigDocument(1, manifests, secrets or {})
    return select(document, (NAMESPACE, "main"), managed)


def violations_by_resource(results):
    """Violations by kind and name."""
    return {
        (result.kind, result.name): [tuple(violation) for violation in result.violations]
        for result in results
        if result.violations
    }


def names(specs):
    return [spec.name for spec in specs]


def test_valid_configuration_reports_every_resource_as_applied():
    selection = selected(spill(), announcer(**WITH_SPILL), forwarder("a"), forwarder("b", pause=True))
    assert selection.present
    assert selection.resource.metadata.name == "main"
    assert (names(selection.forwarders), names(selection.paused)) == (["a"], ["b"])
    assert (selection.url, selection.durability) == ("redis://127.0.0.1:6379/0", None)
    assert [(each.kind, each.name) for each in selection.results] == [
        ("Spill", "main"), ("Announcer", "main"), ("Forwarder", "a"), ("Forwarder", "b"),
    ]  # fmt: skip
    assert all(result.applied for result in selection.results)


def test_the_order_of_resources_does_not_matter():
    selection = selected(forwarder("a"), announcer(**WITH_SPILL), spill())
    assert (names(selection.forwarders), selection.url) == (["a"], "redis://127.0.0.1:6379/0")


def test_announcer_without_a_spill_has_no_redis_url():
    selection = selected(announcer())
    assert (selection.url, selection.durability) == ("", None)
    assert not violations_by_resource(selection.results)


def test_selection_is_empty_when_the_named_announcer_is_absent():
    selection = selected(announcer("other"), forwarder(announcerRef={"name": "other"}))
    assert (selection.present, selection.resource, selection.forwarders) == (False, None, [])


def test_forwarders_of_other_announcers_are_ignored():
    elsewhere = manifest("Announcer", "main", {}, namespace="elsewhere")
    theirs = manifest("Forwarder", "b", forwarder()["spec"], namespace="elsewhere")
    other = forwarder("a", announcerRef={"name": "other"})
    selection = selected(announcer(), announcer("other"), elsewhere, other, theirs)
    assert selection.forwarders == []
    assert not violations_by_resource(selection.results)


def test_invalid_announcer_is_reported_and_not_selected():
    selection = selected(announcer(announces={"interval": "soon"}))
    assert (selection.present, selection.resource) == (True, None)
    ((field, _),) = violations_by_resource(selection.results)["Announcer", "main"]
    assert field == "spec.announces.interval"


def test_invalid_forwarder_is_rejected_without_affecting_others():
    selection = selected(announcer(), forwarder("bad", timeout="0s"), forwarder("good"))
    assert names(selection.forwarders) == ["good"]
    assert selection.rejected("Forwarder") == {"bad"}
    ((field, _),) = violations_by_resource(selection.results)["Forwarder", "bad"]
    assert field == "spec.timeout"


def test_forwarders_get_a_violation_while_their_announcer_is_not_running():
    selection = selected(
        announcer(), announcer("other"), forwarder("a"), forwarder("b", announcerRef={"name": "other"})
    )
    problem = "the Announcer is not running: fix its errors"
    assert violations_by_resource(selection.not_running("Announcer")) == {
        ("Forwarder", "a"): [("spec.announcerRef.name", problem)]
    }


def test_spill_url_is_read_from_a_secret_and_hidden_in_repr():
    secrets = {f"{NAMESPACE}/redis": {"url": Secret("redis://:hush@r.example:6379/0")}}
    selection = selected(spill(**FROM_SECRET), announcer(**WITH_SPILL), secrets=secrets)
    assert selection.url == "redis://:hush@r.example:6379/0"
    assert "hush" not in repr(selection)


def test_missing_spill_secret_is_a_violation_of_the_spill_only():
    selection = selected(spill(**FROM_SECRET), announcer(**WITH_SPILL), forwarder("a"))
    assert (selection.url, names(selection.forwarders)) == ("", ["a"])
    problem = "key url not found in Secret redis: create the Secret or add the key in UTF-8"
    assert violations_by_resource(selection.results) == {("Spill", "main"): [("spec.urlFrom.secretRef", problem)]}


@pytest.mark.parametrize("given", [{}, {"spillRef": {"name": "other"}}], ids=["none is named", "another is"])
def test_unreferenced_spill_is_ignored(given):
    other = manifest("Spill", "other", {"url": "redis://other.example"})
    selection = selected(spill(**FROM_SECRET), other, announcer(**given))
    assert selection.url == ("redis://other.example" if given else "")
    assert not violations_by_resource(selection.results)
