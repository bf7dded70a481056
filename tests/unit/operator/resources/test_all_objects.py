"""Invariants of every object that the builders create."""

import base64
import copy
import json

import pytest

from support.kube.operator_objects import SECRETS, UID, all_objects, settings

pytestmark = pytest.mark.slow

POD_NAME = "statefulset.kubernetes.io/pod-name"
LONGEST_NAME = "n" * 40
OBJECTS = all_objects()
IDS = [f"{each['kind']}-{each['metadata']['name']}" for each in OBJECTS]


@pytest.fixture(params=OBJECTS, ids=IDS)
def built(request):
    return request.param


def walk(value):
    """Every mapping and list in a value."""
    if isinstance(value, dict | list):
        yield value
        for item in value.values() if isinstance(value, dict) else value:
            yield from walk(item)


def strings(value):
    """Every text in a value."""
    for each in walk(value):
        yield from (item for item in (each.values() if isinstance(each, dict) else each) if isinstance(item, str))


def test_built_object_has_the_common_labels(built):
    labels = built["metadata"]["labels"]
    assert labels.keys() == {
        "app.kubernetes.io/name",
        "app.kubernetes.io/instance",
        "app.kubernetes.io/part-of",
        "app.kubernetes.io/managed-by",
        "forebay.dev/uid",
    }
    assert labels["app.kubernetes.io/name"] in (
        "outfeed",
        "store",
        "announcer",
        "router",
        "conduitnode",
        "valkey",
        "purge",
    )
    assert labels["app.kubernetes.io/part-of"] == "forebay"
    assert labels["app.kubernetes.io/managed-by"] == "forebay-operator"
    assert labels["forebay.dev/uid"] == UID


def test_built_object_has_its_resource_as_controller_owner(built):
    (owner,) = built["metadata"]["ownerReferences"]
    assert (owner["kind"], owner["name"]) in (
        ("Outfeed", "hub"),
        ("Store", "hub"),
        ("Announcer", "hub"),
        ("Router", "hub"),
        ("ConduitNode", "hub"),
        ("Spill", "main"),
    )
    assert owner["apiVersion"] == "forebay.dev/v1alpha1"
    assert owner["uid"] == UID
    assert owner["controller"] is True


def test_built_object_has_no_finalizer_and_does_not_block_owner_deletion(built):
    assert "finalizers" not in built["metadata"]
    assert "blockOwnerDeletion" not in built["metadata"]["ownerReferences"][0]


def test_built_object_is_in_the_namespace_of_its_resource(built):
    assert built["metadata"]["namespace"] == "news"


def test_built_object_round_trips_through_json(built):
    assert json.loads(json.dumps(built)) == built


def test_built_object_omits_empty_fields(built):
    """Applying an empty field would take it from its other manager. Only an empty selector is meaningful."""
    allowed = ([], {}, None)
    found = [
        (key, item) for each in walk(built) if isinstance(each, dict) for key, item in each.items() if item in allowed
    ]
    assert [pair for pair in found if pair not in (("namespaceSelector", {}), ("podSelector", {}))] == []


def test_every_port_specifies_its_protocol(built):
    """The protocol is part of the key that server-side apply uses to identify ports."""
    lists = [each["ports"] for each in walk(built) if isinstance(each, dict) and "ports" in each]
    assert all(port["protocol"] in ("TCP", "UDP") for ports in lists for port in ports)


def test_secret_values_appear_only_in_secret_objects(built):
    if built["kind"] != "Secret":
        forms = [form for secret in SECRETS for form in (secret, base64.b64encode(secret.encode()).decode())]
        assert not any(form in text for text in strings(built) for form in forms)


def test_pod_template_has_the_same_labels_as_its_workload(built):
    template = built.get("spec", {}).get("template")
    if template:
        assert template["metadata"]["labels"] == built["metadata"]["labels"]


def test_selectors_match_the_pods_of_their_own_resource(built):
    # A StatefulSet labels each of its pods by its name, too.
    service = built["metadata"]["name"]
    labels = built["metadata"]["labels"] | {POD_NAME: service.replace("-conduit-", "-conduitnode-")}
    spec = built.get("spec", {})
    selector = spec.get("podSelector") or spec.get("selector", {})
    assert (selector.get("matchLabels") or selector).items() <= labels.items()


def test_selectors_do_not_depend_on_the_resource_uid(built):
    if built["kind"] in ("StatefulSet", "PodDisruptionBudget", "NetworkPolicy", "Service"):
        spec = built["spec"]
        selector = spec["podSelector"] if "podSelector" in spec else spec["selector"]
        assert (selector.get("matchLabels") or selector).keys() - {POD_NAME} == {
            "app.kubernetes.io/name",
            "app.kubernetes.io/instance",
            "app.kubernetes.io/part-of",
        }


def test_the_same_input_gives_the_same_objects():
    assert json.dumps(all_objects()) == json.dumps(all_objects())


def test_building_objects_does_not_mutate_the_settings():
    wanted = {"resources": {"requests": {"cpu": "1"}}, "topologySpread": [{"topologyKey": "zone"}]}
    chosen = settings(service=wanted, valkey=wanted)
    before = copy.deepcopy(chosen)
    all_objects(chosen=chosen)
    assert chosen == before


@pytest.mark.parametrize("built", all_objects(LONGEST_NAME, LONGEST_NAME), ids=IDS)
def test_names_and_labels_fit_for_the_longest_name(built):
    max_length = {"StatefulSet": 52, "Job": 63, "Service": 63}.get(built["kind"], 253)
    assert len(built["metadata"]["name"]) <= max_length
    assert all(len(value) <= 63 for value in built["metadata"]["labels"].values())


def test_no_two_objects_have_the_same_name():
    names = [(each["kind"], each["metadata"]["name"]) for each in OBJECTS]
    assert len(set(names)) == len(names)
