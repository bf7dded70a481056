import pytest

from forebay.api import read_objects
from forebay.api.manifests import Manifests
from forebay.api.v1alpha1 import API_VERSION, Outfeed, Store
from forebay.cli.errors import InputError
from forebay.cli.hosting.delays import parse_delays
from forebay.hosting.selection import (
    all_services,
    check_delayed_names,
    outfeed_with_peers,
    select_service,
)


def manifests(*outfeeds, peers=(), stores=()):
    """Build Outfeeds and Stores from `namespace/name`, and peers from the `namespace/name` of their Outfeed."""
    namespaces = {name.partition("/")[0] for name in outfeeds}
    values = [resource("Spill", f"{namespace}/main", {"managed": {}}) for namespace in namespaces]
    values += [resource("Outfeed", name, {"spillRef": {"name": "main"}}) for name in outfeeds]
    values += [resource("Store", name, {}) for name in stores]
    for number, name in enumerate(peers):
        namespace, _, outfeed = name.partition("/")
        spec = {"outfeedRef": {"name": outfeed}, "hosts": ["news.example.com"]}
        values.append(resource("Peerfeed", f"{namespace}/peer{number}", spec))
    readings = read_objects(values)
    assert not [reading.violations for reading in readings if reading.violations]
    return Manifests(tuple(reading.resource for reading in readings))


def resource(kind, name, spec):
    namespace, _, name = name.partition("/")
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": spec,
    }


def names(found):
    return [f"{resource.kind} {resource.metadata.namespace}/{resource.metadata.name}" for resource in found]


def test_all_services_returns_the_services_of_every_kind():
    found = all_services(manifests("default/hub", "default/east", stores=["default/main"]))
    assert names(found) == ["Outfeed default/hub", "Outfeed default/east", "Store default/main"]


def test_manifests_without_any_service_are_an_error():
    with pytest.raises(InputError, match="no Outfeed or Store or Announcer or Router or ConduitNode or Shovel to run"):
        all_services(manifests())


def test_selecting_a_kind_that_the_manifests_lack_is_an_error():
    with pytest.raises(InputError, match="no Store to run"):
        select_service(manifests("default/hub"), Store, "")


def test_only_service_of_its_kind_is_selected_without_a_name():
    both = manifests("default/hub", stores=["default/main"])
    assert select_service(both, Outfeed, "").metadata.name == "hub"
    assert select_service(both, Store, "").metadata.name == "main"


@pytest.mark.parametrize("name", ["east", "default/east"])
def test_service_is_selected_by_short_or_namespaced_name(name):
    assert select_service(manifests("default/hub", "default/east"), Outfeed, name).metadata.name == "east"


def test_a_name_in_two_namespaces_needs_the_namespace():
    both = manifests("here/hub", "there/hub")
    with pytest.raises(InputError, match="several matching Outfeeds") as caught:
        select_service(both, Outfeed, "hub")
    assert "here/hub, there/hub" in caught.value.remedy
    assert select_service(both, Outfeed, "there/hub").metadata.namespace == "there"


def test_selecting_an_unknown_service_lists_the_known_names():
    with pytest.raises(InputError, match="no Store hub") as caught:
        select_service(manifests("default/hub", stores=["default/main"]), Store, "hub")
    assert "default/main" in caught.value.remedy


def test_outfeed_that_has_peers_is_selected_for_offers():
    found = manifests("default/hub", "default/east", peers=["default/hub", "default/hub"])
    assert outfeed_with_peers(found).metadata.name == "hub"


def test_outfeed_selection_ignores_peers_in_another_namespace():
    found = manifests("here/hub", "there/hub", peers=["there/hub"])
    assert outfeed_with_peers(found).metadata.namespace == "there"


@pytest.mark.parametrize(
    ("peers", "message"),
    [
        pytest.param([], "no Outfeed has peers", id="none"),
        pytest.param(["default/hub", "default/east"], "several Outfeeds have peers", id="two"),
    ],
)
def test_outfeed_selection_fails_unless_exactly_one_has_peers(peers, message):
    found = manifests("default/hub", "default/east", peers=peers)
    with pytest.raises(InputError, match=message):
        outfeed_with_peers(found)


def test_start_delays_are_parsed_by_service_name():
    assert parse_delays(["west=5", "east=0.5"]) == {"west": 5.0, "east": 0.5}


@pytest.mark.parametrize("text", ["west", "=5", "west=", "west=soon", "west=-1", "west=inf", "west=nan"])
def test_malformed_start_delay_is_an_error(text):
    with pytest.raises(InputError, match="expected NAME=DURATION"):
        parse_delays([text])


def test_start_delay_for_an_unknown_service_suggests_a_similar_name():
    with pytest.raises(
        InputError, match="no Outfeed or Store or Announcer or Router or ConduitNode or Shovel wset"
    ) as caught:
        check_delayed_names(["wset"], all_services(manifests("default/hub", "default/west")))
    assert caught.value.remedy == "Did you mean west?"
