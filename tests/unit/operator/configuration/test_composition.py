import random
from copy import deepcopy

import pytest

from forebay.api import read_objects
from forebay.runtime.config.document import decode
from forebay_operator.configuration import (
    compose,
)
from forebay_operator.configuration.encoding import MAX_DOCUMENT_BYTES, Encoding, encoded, remedy
from support.common.manifests import (
    announcer,
    conduitnode,
    forwarder,
    outfeed,
    peerfeed,
    router,
    routerlink,
    spill,
    store,
    storequeue,
)

AUTH = {"username": "us", "passwordFrom": {"secretRef": {"name": "login", "key": "password"}}}
SPILL = spill()
SECRETS = {"news/login": {"password": "hunter2", "unused": "x"}}


def compose_store(service, queues):
    return compose(service, None, queues, (), {})


def compose_service(service, spill, children, secrets):
    return compose(service, spill, children, (), secrets)


def compose_conduitnode(service, spill, secrets):
    return compose(service, spill, (), (), secrets)


def composed(*peerfeeds, spill=SPILL, targets=(), secrets=()):
    return compose(outfeed(), spill, peerfeeds, targets, dict(secrets))


def whole(composition):
    return encoded(composition, Encoding(), may_split=False)


def problem_of(composition):
    return whole(composition).excess and remedy(composition)


def names(composition):
    return [f"{manifest['kind']}/{manifest['metadata']['name']}" for manifest in composition.manifests]


def as_served(body):
    """Add the fields that an API server would."""
    served = deepcopy(body)
    served["metadata"] |= {
        "resourceVersion": "7",
        "managedFields": [{"manager": "kubectl"}],
        "creationTimestamp": "2026-01-01T00:00:00Z",
        "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}", "forebay.dev/note": "x"},
        "labels": {"team": "news"},
    }
    return {**served, "status": {"conditions": []}}


def shuffled(value, rng):
    """The same with the keys of its mappings in another order."""
    if isinstance(value, dict):
        items = [(key, shuffled(item, rng)) for key, item in value.items()]
        rng.shuffle(items)
        return dict(items)
    return [shuffled(item, rng) for item in value] if isinstance(value, list) else value


def test_config_document_orders_spill_outfeed_targets_and_peers():
    targets = [outfeed("z"), outfeed("a")]
    composition = composed(peerfeed("two"), peerfeed("one"), targets=targets)
    assert names(composition) == [
        "Spill/main",
        "Outfeed/main",
        "Outfeed/a",
        "Outfeed/z",
        "Peerfeed/one",
        "Peerfeed/two",
    ]


def test_config_document_deduplicates_resources():
    assert names(composed(targets=[outfeed(), outfeed("a"), outfeed("a")])) == [
        "Spill/main",
        "Outfeed/main",
        "Outfeed/a",
    ]


def test_composed_config_document_decodes_to_valid_resources():
    composition = composed(peerfeed("one", auth=AUTH), secrets=SECRETS)
    document = decode(3, whole(composition).document)
    assert all(not reading.violations for reading in read_objects(document.manifests))
    assert document == composition.at(3)


def test_config_document_omits_server_managed_metadata_and_status():
    bodies = [as_served(each) for each in (outfeed(), spill(), peerfeed("one"))]
    composition = compose(bodies[0], bodies[1], [bodies[2]], [], {})
    assert whole(composition).document == whole(composed(peerfeed("one"))).document
    for manifest in composition.manifests:
        assert manifest.keys() == {"apiVersion", "kind", "metadata", "spec"}
        assert manifest["metadata"].keys() == {"name", "namespace", "uid", "generation"}


def test_config_document_is_independent_of_key_and_peer_order():
    peers = [peerfeed(name, auth=AUTH, groups=["misc.*", "!misc.jobs"]) for name in ("one", "two", "three")]
    first = composed(*peers, secrets=SECRETS)
    rng = random.Random(7)
    again = composed(*(shuffled(peer, rng) for peer in rng.sample(peers, 3)), secrets=SECRETS)
    assert first.equals(again)
    assert whole(first) == whole(again)


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(composed(peerfeed("one", port=120)), id="spec"),
        pytest.param(composed(peerfeed("two")), id="name"),
        pytest.param(composed(), id="fewer"),
        pytest.param(
            composed({**peerfeed("one"), "metadata": {**peerfeed("one")["metadata"], "generation": 2}}), id="generation"
        ),
    ],
)
def test_compositions_differ_with_their_content(other):
    assert not composed(peerfeed("one")).equals(other)


def test_secret_value_affects_equality_but_is_hidden_from_repr():
    first, second = (
        composed(peerfeed(auth=AUTH), secrets={"news/login": {"password": word}}) for word in ("a1b2", "c3d4")
    )
    assert not first.equals(second)
    assert "a1b2" not in repr(first)


def test_config_document_includes_only_referenced_secret_keys():
    composition = composed(peerfeed(auth=AUTH), secrets=SECRETS)
    assert {name: set(values) for name, values in composition.secrets.items()} == {"news/login": {"password"}}
    assert composition.secrets["news/login"]["password"].reveal() == "hunter2"


@pytest.mark.parametrize("secrets", [{}, {"news/login": {}}, {"other/login": {"password": "x"}}])
def test_resource_with_a_missing_secret_is_included_and_reported(secrets):
    composition = composed(peerfeed("one", auth=AUTH), peerfeed("two"), secrets=secrets)
    assert names(composition)[-2:] == ["Peerfeed/one", "Peerfeed/two"]
    assert composition.missing_secrets.keys() == {("Peerfeed", "news", "one")}
    [violation] = composition.missing_secrets["Peerfeed", "news", "one"]
    assert violation.field == "spec.auth.passwordFrom.secretRef"
    assert "Secret login" in violation.description
    assert "key password" in violation.description


def test_invalid_resource_is_included_in_the_config_unchanged():
    composition = composed(peerfeed("one", window=-1))
    assert composition.manifests[-1]["spec"]["window"] == -1
    assert not composition.missing_secrets


def test_managed_spill_is_rewritten_to_read_its_url_from_the_valkey_secret():
    managed = spill(managed={"memory": "64MiB"}, durability="always")
    composition = composed(
        spill=managed, secrets={"news/main-valkey": {"url": "redis://:x@main-valkey.news.svc:6379/0"}}
    )
    reference = {"secretRef": {"name": "main-valkey", "key": "url"}}
    assert composition.manifests[0]["spec"] == {"durability": "always", "urlFrom": reference}
    assert composition.secrets["news/main-valkey"]["url"].reveal().startswith("redis://")
    assert managed["spec"]["managed"] == {"memory": "64MiB"}


def test_missing_spill_is_omitted_from_the_config_document():
    assert names(composed(spill=None)) == ["Outfeed/main"]


def test_a_document_that_fits_into_a_secret_has_no_problem():
    assert problem_of(composed(peerfeed("one"))) == ""


@pytest.mark.slow
def test_oversized_outfeed_config_reports_its_size_and_suggests_splitting():
    rng = random.Random(7)
    peers = [peerfeed(f"p{number}", groups=[rng.randbytes(200).hex() for _ in range(100)]) for number in range(60)]
    composition = composed(*peers)
    size = len(whole(composition).document)
    assert size > MAX_DOCUMENT_BYTES
    assert f"{size:,} bytes" in whole(composition).excess
    assert problem_of(composition) == "divide the 60 Peerfeeds among several Outfeeds"


def test_config_document_lists_a_store_before_its_queues():
    composition = compose_store(store(), [storequeue("returns"), storequeue("orders")])
    assert names(composition) == ["Store/main", "StoreQueue/orders", "StoreQueue/returns"]
    assert (dict(composition.secrets), dict(composition.missing_secrets)) == ({}, {})


def test_invalid_queue_is_included_in_the_config_unchanged():
    composition = compose_store(store(), [storequeue("orders", maxLength=-1)])
    assert composition.manifests[-1]["spec"]["maxLength"] == -1


@pytest.mark.slow
def test_oversized_store_config_suggests_several_stores():
    rng = random.Random(7)
    queues = [storequeue(f"q{number}", bindings=[rng.randbytes(100).hex() for _ in range(200)]) for number in range(60)]
    problem = problem_of(compose_store(store(), queues))
    assert problem.endswith("divide the queues, users and devices among several Stores")


def test_config_document_orders_spill_announcer_and_forwarders():
    forwarders = [forwarder("west"), forwarder("east")]
    composition = compose_service(announcer(spillRef={"name": "main"}), spill(), forwarders, {})
    assert names(composition) == ["Spill/main", "Announcer/main", "Forwarder/east", "Forwarder/west"]
    assert names(compose_service(announcer(), None, forwarders, {}))[0] == "Announcer/main"


def test_announcer_config_reads_the_managed_spill_url_from_a_secret():
    url = "redis://:x@main-valkey.news.svc:6379/0"
    composition = compose_service(announcer(), spill(managed={}), [], {"news/main-valkey": {"url": url}})
    assert "managed" not in composition.manifests[0]["spec"]
    assert composition.secrets["news/main-valkey"]["url"].reveal() == url


@pytest.mark.slow
def test_oversized_announcer_config_suggests_splitting_the_forwarders():
    rng = random.Random(7)
    forwarders = [forwarder(f"f{number}", url=f"http://a/{rng.randbytes(900).hex()}") for number in range(1200)]
    problem = problem_of(compose_service(announcer(), None, forwarders, {}))
    assert problem.endswith("divide the 1,200 Forwarders among several Announcers")


def test_config_document_orders_spill_router_and_links():
    links = [routerlink("west"), routerlink("east")]
    composition = compose_service(router(spillRef={"name": "main"}), spill(), links, {})
    assert names(composition) == ["Spill/main", "Router/main", "RouterLink/east", "RouterLink/west"]
    assert names(compose_service(router(), None, links, {}))[0] == "Router/main"


def test_router_udp_key_is_included_in_the_config_or_reported_missing():
    keyed = router(listeners={"udp": {"keyFrom": {"secretRef": {"name": "links", "key": "key"}}}})
    composition = compose_service(keyed, None, [], {"news/links": {"key": "sixteen-octets--"}})
    assert composition.secrets["news/links"]["key"].reveal() == "sixteen-octets--"
    [(identity, [violation])] = compose_service(keyed, None, [], {}).missing_secrets.items()
    assert identity == ("Router", "news", "main")
    assert violation.field == "spec.listeners.udp.keyFrom.secretRef"


@pytest.mark.slow
def test_oversized_router_config_suggests_splitting_the_links():
    rng = random.Random(7)
    hosts = [f"{rng.randbytes(100).hex()}:7720" for _ in range(32)]
    links = [
        routerlink(f"l{number}", addresses=[rng.randbytes(4).hex() + host for host in hosts]) for number in range(10)
    ]
    links += [
        routerlink(f"m{number}", addresses=[f"{rng.randbytes(120).hex()}:1" for _ in range(32)])
        for number in range(400)
    ]
    problem = problem_of(compose_service(router(), None, links, {}))
    assert problem.endswith("divide the 410 RouterLinks among several Routers")


def test_config_document_lists_a_conduitnode_after_its_spill():
    composition = compose_conduitnode(conduitnode(spillRef={"name": "main"}), spill(), {})
    assert names(composition) == ["Spill/main", "ConduitNode/main"]
    assert names(compose_conduitnode(conduitnode(), None, {})) == ["ConduitNode/main"]


def test_conduitnode_auth_keys_are_included_in_the_config_or_reported_missing():
    keys = [{"id": number, "keyFrom": {"secretRef": {"name": "keys", "key": str(number)}}} for number in (1, 2)]
    keyed = conduitnode(authentication={"keys": keys})
    composition = compose_conduitnode(keyed, None, {"news/keys": {"1": "sixteen-octets--"}})
    assert composition.secrets["news/keys"]["1"].reveal() == "sixteen-octets--"
    [(identity, [violation])] = composition.missing_secrets.items()
    assert identity == ("ConduitNode", "news", "main")
    assert violation.field == "spec.authentication.keys[1].keyFrom.secretRef"


@pytest.mark.slow
def test_oversized_conduitnode_config_suggests_shortening_its_lists():
    rng = random.Random(7)
    access = [{"principal": "a", "methods": [rng.randbytes(100).hex() for _ in range(100)]} for _ in range(100)]
    problem = problem_of(compose_conduitnode(conduitnode(access=access), None, {}))
    assert problem.endswith("shorten its lists, e.g. spec.resources")
