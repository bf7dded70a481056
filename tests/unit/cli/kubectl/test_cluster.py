import pytest

from forebay.cli.errors import InputError
from forebay.cli.kubectl.cluster import PLURALS, resolve_service
from forebay.cli.kubectl.objects import Resource
from unit.cli.kubectl.api_objects import outfeed, store


class FakeKubectl:
    """A kubectl that knows one Outfeed and one Store."""

    def items(self, plural):
        return [each.body for each in (outfeed(), store(spec={})) if PLURALS[each.kind] == plural]


@pytest.mark.parametrize("text", ["hub", "outfeed/hub", "of/hub", "Outfeeds/hub"])
def test_outfeed_is_resolved_by_bare_name_or_with_a_kind_prefix(text):
    assert resolve_service(FakeKubectl(), text).identity == ("Outfeed", "news", "hub")


@pytest.mark.parametrize("text", ["shop", "store/shop", "st/shop"])
def test_store_is_resolved_by_bare_name_or_with_a_kind_prefix(text):
    assert resolve_service(FakeKubectl(), text).identity == ("Store", "news", "shop")


@pytest.mark.parametrize(
    ("text", "problem", "remedy"),
    [
        ("shp", "service shp not found", "shop"),
        ("store/shp", "Store shp not found", "shop"),
        ("peerfeed/west", "Peerfeed is not a service kind", "store/main"),
        ("storee/shop", "storee is not a Forebay resource kind", "store"),
    ],
)
def test_invalid_service_reference_error_suggests_a_valid_one(text, problem, remedy):
    with pytest.raises(InputError, match=problem) as caught:
        resolve_service(FakeKubectl(), text)
    assert remedy in caught.value.remedy


class NamesakeKubectl:
    """A fake kubectl with a service `main` of each given kind."""

    def __init__(self, *resources):
        self._bodies = [each.body | {"metadata": each.metadata | {"name": "main"}} for each in resources]

    def items(self, plural):
        return [body for body in self._bodies if PLURALS[body["kind"]] == plural]


def test_bare_name_of_several_services_means_the_outfeed():
    assert resolve_service(NamesakeKubectl(store(spec={}), outfeed()), "main").kind == "Outfeed"


def test_bare_name_of_several_other_services_is_refused():
    router = Resource(store(spec={}).body | {"kind": "Router"})
    with pytest.raises(InputError, match="several services are named main") as caught:
        resolve_service(NamesakeKubectl(store(spec={}), router), "main")
    assert caught.value.remedy == "Specify store/main or router/main."
