import pytest

from forebay.cli.errors import InputError
from forebay.cli.kubectl.cluster import Inventory, parse_kind
from forebay.cli.kubectl.objects import Resource
from forebay.cli.kubectl.tree import find_trees, trees
from unit.cli.kubectl.api_objects import (
    announcer,
    compaction,
    conduitnode,
    forwarder,
    outfeed,
    peerfeed,
    pod,
    resource,
    router,
    routerlink,
    store,
    storequeue,
)


def shape(branch):
    return (
        branch.resource.title,
        [each.name for each in branch.pods],
        [shape(child) for child in branch.children],
    )


def shapes(branches):
    return [shape(branch) for branch in branches]


HUB = Inventory(
    [peerfeed("west"), outfeed(), peerfeed("east"), resource("Spill", "main")],
    [pod(), pod("main-valkey-0", "valkey", "main"), pod("purge-1", "purge", "main")],
)


def test_tree_lists_spills_first_and_nests_peerfeeds_under_outfeeds():
    assert shapes(trees(HUB)) == [
        ("Spill/main", ["main-valkey-0"], []),
        ("Outfeed/hub", ["hub-outfeed-0"], [("Peerfeed/east", [], []), ("Peerfeed/west", [], [])]),
    ]


def test_tree_lists_orphaned_peerfeeds_last():
    found = Inventory([peerfeed("lost", parent="gone"), outfeed()])
    assert shapes(trees(found)) == [("Outfeed/hub", [], []), ("Peerfeed/lost", [], [])]


def test_tree_nests_a_compaction_under_its_target():
    resources = [
        compaction(),
        compaction("report", target=("Outfeed", "hub")),
        compaction("lost", target=("Spill", "x")),
    ]
    assert shapes(trees(Inventory([*HUB.resources, *resources]))) == [
        ("Spill/main", [], [("Compaction/nightly", [], [])]),
        (
            "Outfeed/hub",
            [],
            [("Peerfeed/east", [], []), ("Peerfeed/west", [], []), ("Compaction/report", [], [])],
        ),
        ("Compaction/lost", [], []),
    ]


def test_tree_separates_same_named_resources_by_namespace():
    found = Inventory(
        [outfeed(namespace="b"), outfeed(namespace="a"), peerfeed(namespace="b"), peerfeed("x", namespace="c")],
        [pod(namespace="a")],
    )
    assert shapes(trees(found)) == [
        ("Outfeed/hub", ["hub-outfeed-0"], []),
        ("Outfeed/hub", [], [("Peerfeed/west", [], [])]),
        ("Peerfeed/x", [], []),
    ]


def test_tree_nests_queues_under_their_store():
    found = Inventory(
        [storequeue("returns"), store(), storequeue("orders"), storequeue("lost", parent="gone")],
        [pod("shop-store-0", "store", "shop")],
    )
    queues = [("StoreQueue/orders", [], []), ("StoreQueue/returns", [], [])]
    assert shapes(trees(found)) == [("Store/shop", ["shop-store-0"], queues), ("StoreQueue/lost", [], [])]
    assert shapes(find_trees(found, "st/shop")) == [("Store/shop", ["shop-store-0"], queues)]
    assert shapes(find_trees(found, "sq/orders")) == [queues[0]]


def test_tree_nests_forwarders_under_their_announcer():
    found = Inventory(
        [forwarder("west"), announcer(), forwarder("east"), forwarder("lost", parent="gone")],
        [pod("swarm-announcer-0", "announcer", "swarm")],
    )
    forwarders = [("Forwarder/east", [], []), ("Forwarder/west", [], [])]
    assert shapes(trees(found)) == [
        ("Announcer/swarm", ["swarm-announcer-0"], forwarders),
        ("Forwarder/lost", [], []),
    ]
    assert shapes(find_trees(found, "an/swarm")) == [("Announcer/swarm", ["swarm-announcer-0"], forwarders)]
    assert shapes(find_trees(found, "fw/west")) == [forwarders[1]]


def test_tree_nests_links_and_all_pods_under_their_router():
    pods = [pod(f"chat-router-{number}", "router", "chat") for number in range(3)]
    found = Inventory([routerlink("west"), router(), routerlink("lost", parent="gone")], pods)
    chat = ("Router/chat", [each.name for each in pods], [("RouterLink/west", [], [])])
    assert shapes(trees(found)) == [chat, ("RouterLink/lost", [], [])]
    assert shapes(find_trees(found, "rt/chat")) == [chat]
    assert shapes(find_trees(found, "rl/west")) == [("RouterLink/west", [], [])]


def test_conduitnode_tree_has_pods_but_no_child_resources():
    pods = [pod(f"press-conduitnode-{number}", "conduitnode", "press") for number in range(2)]
    found = Inventory([conduitnode()], pods)
    assert shapes(find_trees(found, "cn/press")) == [("ConduitNode/press", [each.name for each in pods], [])]


def test_find_trees_returns_the_subtree_of_the_named_resource():
    assert shapes(find_trees(HUB, "spl/main")) == [("Spill/main", ["main-valkey-0"], [])]
    assert shapes(find_trees(HUB, "Peerfeed/west")) == [("Peerfeed/west", [], [])]


@pytest.mark.parametrize(
    ("text", "message", "remedy"),
    [
        pytest.param("outfeed/hubb", "Outfeed hubb not found", "Did you mean hub?", id="near"),
        pytest.param("spill/x", "Spill x not found", "Expected one of main", id="far"),
        pytest.param("outfeeed/hub", "outfeeed is not a Forebay resource kind", "Did you mean outfeed?", id="kind"),
        pytest.param("hub", "hub is not a resource reference", "Specify KIND/NAME, e.g. outfeed/hub.", id="no kind"),
        pytest.param(
            "outfeed/", "outfeed/ is not a resource reference", "Specify KIND/NAME, e.g. outfeed/hub.", id="no name"
        ),
    ],
)
def test_invalid_resource_reference_error_suggests_a_valid_one(text, message, remedy):
    with pytest.raises(InputError, match=message) as caught:
        find_trees(HUB, text)
    assert caught.value.remedy == remedy


def test_not_found_error_says_when_the_namespace_has_none_of_that_kind():
    with pytest.raises(InputError, match="Outfeed hub not found: the namespace has none"):
        find_trees(Inventory([]), "outfeed/hub")


@pytest.mark.parametrize("word", ["outfeed", "Outfeed", "outfeeds", "of", "outfeeds.forebay.dev"])
def test_parse_kind_accepts_the_same_aliases_as_kubectl(word):
    assert parse_kind(word) == "Outfeed"


def test_each_child_is_looked_at_a_fixed_number_of_times(monkeypatch):
    lookups = []
    parent_key = Resource.parent_key.fget
    monkeypatch.setattr(Resource, "parent_key", property(lambda child: lookups.append(child) or parent_key(child)))
    names = [f"hub{number}" for number in range(20)]
    found = trees(Inventory([*map(outfeed, names), *(peerfeed(name, parent=name) for name in names)]))
    assert [len(root.children) for root in found] == [1] * len(names)
    assert len(lookups) <= 2 * len(names)
