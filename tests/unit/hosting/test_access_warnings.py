"""Warnings about access rules that leave a service open, or that match nothing."""

import pytest
import yaml

from forebay.api.warning_rules import IGNORE_WARNINGS
from support.common.environment import CHECKOUT
from support.common.risky_manifests import manifest, risks, shovel

VIEWER = "viewer.default.client.forebay"
READ_ONLY = {"principal": VIEWER, "methods": ["role/viewer"]}
ROUTER = manifest("Router", "chat", clients=["viewer"], access=[READ_ONLY])


def warnings(*manifests):
    return [str(risk) for risk in risks(manifests) if risk.violation.field == "spec.access"]


def with_metadata(value, **metadata):
    return value | {"metadata": value["metadata"] | metadata}


@pytest.mark.parametrize(
    "spec", [{}, {"clients": ["viewer"]}, {"access": [{"principal": "*.client.forebay", "methods": ["*/*"]}]}]
)
def test_service_that_allows_everything_to_a_restricted_client_is_named(spec):
    [warning] = warnings(ROUTER, manifest("Store", **spec))
    assert warning.startswith("Store/main: spec.access: allows every method to the client viewer, which Router chat")


def test_client_is_restricted_also_by_a_service_that_does_not_list_it():
    assert len(warnings(manifest("Router", access=[READ_ONLY]), manifest("Store", clients=["viewer"]))) == 1


@pytest.mark.parametrize(
    "other",
    [
        manifest("Store", access=[{"principal": "@forebay"}]),
        manifest("Store", clients=["till"], access=[{"principal": "@clients"}]),
        manifest("Store", clients=["viewer"], access=[{"principal": "@clients"}]),
        manifest("Store", access=[{"principal": VIEWER}]),
        with_metadata(manifest("Store"), annotations={IGNORE_WARNINGS: "spec.access"}),
        with_metadata(manifest("Store"), namespace="other"),
        shovel("jobs"),
    ],
)
def test_closed_service_or_stated_choice_causes_no_warning(other):
    assert warnings(ROUTER, other) == []


@pytest.mark.parametrize("spec", [{"clients": ["till"]}, {"access": [{"principal": "@forebay"}]}])
def test_client_that_no_service_restricts_causes_no_warning(spec):
    assert warnings(manifest("Router", **spec), manifest("Store", clients=["till"])) == []


def test_overlay_of_the_tour_restricts_every_service_and_causes_no_warning():
    tour = CHECKOUT / "examples" / "tour"
    overlay = yaml.safe_load_all((tour / "access" / "rules.yaml").read_text())
    rules = {(each["kind"], each["metadata"]["name"]): each for each in overlay}
    manifests = [each for file in tour.glob("*.yaml") for each in yaml.safe_load_all(file.read_text())]
    for each in manifests:
        if each["kind"] not in ("Spill", "StoreQueue", "Peerfeed"):
            patch = rules.pop((each["kind"], each["metadata"]["name"]))
            each["metadata"] |= patch["metadata"]
            each["spec"] |= patch["spec"]
    assert (rules, risks(manifests)) == ({}, [])


def test_exported_client_does_not_open_a_service_that_does_not_list_it():
    router = manifest("Router", **ROUTER["spec"], clientNamespaces={"viewer": "shop"})
    assert warnings(router, manifest("Store")) == []


def test_entries_for_an_unlisted_client_and_for_two_namespaces_are_named():
    router = manifest("Router", clients=["till"], clientNamespaces={"till": "shop", "tll": "shop"})
    store = manifest("Store", clients=["till"], clientNamespaces={"till": "billing"})
    unlisted, conflict, _ = map(str, risks([router, store]))
    assert "spec.clientNamespaces: tll is not in spec.clients" in unlisted
    assert "till cannot go to shop, because Store main sends that identity to billing" in conflict
