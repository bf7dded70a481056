"""Spec changes that would lose data are rejected; others are accepted."""

import json
from functools import partial
from itertools import count

import pytest

from support.common.eventually import eventually
from support.kube.access import KubectlError

pytestmark = pytest.mark.slow

FROM_SECRET = {"urlFrom": {"secretRef": {"name": "redis", "key": "url"}}}


@pytest.fixture(scope="module")
def changed(server):
    """Creates a resource with a spec, then changes it to another. Returns the rejection message, if any."""
    numbers = count()

    def change(kind, old, new):
        head = {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": f"it-{next(numbers)}"}}
        assert server.apply({**head, "spec": old}) == ""
        return server.apply({**head, "spec": new})

    return change


def outfeed(size="10GiB", spill="main"):
    return {"spillRef": {"name": spill}, "storage": {"size": size}}


def peerfeed(outfeed="hub", host="a"):
    return {"outfeedRef": {"name": outfeed}, "hosts": [host]}


def queue(**spec):
    return {"storeRef": {"name": "main"}, **spec}


def forwarder(announcer="main", **spec):
    return {"announcerRef": {"name": announcer}, "url": "udp://a:1", **spec}


def link(router="main"):
    return {"routerRef": {"name": router}, "domain": "west", "addresses": ["west:7720"]}


def managed(storage="2GiB"):
    return {"managed": {"storage": storage}}


@pytest.mark.parametrize(
    ("kind", "old", "new", "message"),
    [
        (
            "Outfeed",
            outfeed(),
            outfeed(spill="b"),
            "spec.spillRef: Forbidden: is immutable because the peers' backlogs",
        ),
        ("Peerfeed", peerfeed(), peerfeed("b"), "spec.outfeedRef: Forbidden: is immutable because its backlog"),
        ("StoreQueue", queue(), {"storeRef": {"name": "b"}}, "spec.storeRef: Forbidden: is immutable because its"),
        (
            "Store",
            {"mirrors": 2, "minInSyncReplicas": 3},
            {"mirrors": 1, "minInSyncReplicas": 3},
            "must not exceed mirrors + 1",
        ),
        ("StoreQueue", queue(), queue(durable=False), "spec.durable: Forbidden: is immutable because durable and"),
        ("StoreQueue", queue(), queue(queueName="a"), "spec.queueName: Forbidden: is immutable"),
        ("StoreQueue", queue(queueName="a"), queue(), "spec.queueName: Forbidden: is immutable"),
        ("StoreQueue", queue(), queue(virtualHost="a"), "spec.virtualHost: Forbidden: is immutable"),
        ("StoreQueue", queue(maxPriority=9), queue(), "spec.maxPriority: Forbidden: is immutable because each"),
        ("StoreQueue", queue(), queue(implementation="own"), "spec.implementation: Forbidden: is immutable"),
        (
            "Announcer",
            {"spillRef": {"name": "a"}},
            {"spillRef": {"name": "b"}},
            "spec.spillRef: Forbidden: cannot be changed or removed once set, because pending jobs are stored",
        ),
        ("Announcer", {"spillRef": {"name": "a"}}, {}, "spec.spillRef: Forbidden: cannot be changed or removed"),
        ("Forwarder", forwarder(), forwarder("b"), "spec.announcerRef: Forbidden: is immutable because its jobs"),
        ("RouterLink", link(), link("b"), "spec.routerRef: Forbidden: is immutable"),
        ("Spill", managed(), {"url": "redis://a"}, "spec.managed: Forbidden: cannot be added or removed because the"),
        ("Spill", FROM_SECRET, managed(), "spec.managed: Forbidden: cannot be added or removed"),
    ],
)
def test_api_server_rejects_unsafe_spec_changes_with_the_reason(changed, kind, old, new, message):
    assert message in changed(kind, old, new)


@pytest.mark.parametrize(
    ("kind", "old", "new"),
    [
        # Only the operator knows whether the volume did grow.
        ("Outfeed", outfeed("11GiB"), outfeed("10GiB")),
        ("Store", {"storage": {"size": "2GiB"}}, {"storage": {"size": "1GiB"}}),
        ("Announcer", {"storage": {"size": "2GiB"}}, {}),
        ("Spill", managed("16GiB"), managed()),
        ("Peerfeed", peerfeed(), peerfeed(host="b")),
        ("Store", {}, {"storage": {"size": "30GiB"}, "index": "disk", "fsync": {"mode": "none"}}),
        ("Store", {}, {"mirrors": 2, "minInSyncReplicas": 2}),
        ("StoreQueue", queue(), queue(ttl="1m", maxLength=5, overflow="RejectPublish", bindings=["a.#"])),
        ("StoreQueue", queue(durable=True), queue(maxPriority=0, implementation="variable")),
        ("Announcer", {}, {"memory": "2GiB", "listeners": {"udp": {"enabled": False}}}),
        ("Announcer", {}, {"spillRef": {"name": "a"}, "forwarding": {"overflow": "spill"}}),
        ("Announcer", {"spillRef": {"name": "a"}}, {"spillRef": {"name": "a"}, "torrents": {"mode": "allow"}}),
        ("Forwarder", forwarder(), forwarder(url="http://a/announce?passkey=b", pause=True)),
        ("Spill", managed(), managed("16GiB")),
        ("Spill", {"url": "redis://a"}, {"url": "redis://b"}),
        ("Spill", {"url": "redis://a"}, FROM_SECRET),
    ],
    ids=json.dumps,
)
def test_api_server_accepts_safe_spec_changes(changed, kind, old, new):
    assert changed(kind, old, new) == ""


async def test_stored_malformed_address_blocks_neither_edits_nor_the_status(apiserver):
    def edit_rules(operation, **value):
        field = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/externalIp"
        patch = [{"op": operation, "path": f"{field}/x-kubernetes-validations", **value}]
        kubectl("patch", "crd", "forwarders.forebay.dev", "--type=json", "-p", json.dumps(patch))

    def accepts(*options, **spec):
        body = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Forwarder", "metadata": {"name": "old"}}
        try:
            return kubectl("apply", *options, "-f", "-", stdin=json.dumps(body | {"spec": forwarder(**spec)}))
        except KubectlError:
            return False

    kubectl = partial(apiserver.admin.kubectl, "-n", apiserver.namespace("stored"))
    [version] = json.loads(kubectl("get", "crd", "forwarders.forebay.dev", "-o=json"))["spec"]["versions"]
    schema = version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["externalIp"]
    edit_rules("remove")
    await eventually(lambda: accepts(externalIp="1::2::3"), every=0.5)
    edit_rules("add", value=schema["x-kubernetes-validations"])
    await eventually(lambda: not accepts("--dry-run=server", externalIp="1::2::4"), every=0.5)
    assert accepts(externalIp="1::2::3", url="udp://b:1")
    kubectl("patch", "forwarder/old", "--subresource=status", "--type=merge", '-p={"status":{"observedGeneration":2}}')


@pytest.mark.parametrize(
    ("rule", "problem"),
    [
        ({"principal": "@client"}, "the principal @client is unknown; use one of @clients, @forebay"),
        ({"principal": "a", "methods": ["Get", "role/reader"]}, "the role role/reader is unknown; use one of role/"),
    ],
)
@pytest.mark.parametrize("kind", ["Store", "Router"])
def test_unknown_word_in_an_access_rule_is_rejected(server, changed, kind, rule, problem):
    valid = {"principal": "@clients", "methods": ["role/sender"]}
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": "new"}}
    spec = {"access": [valid, rule]}
    updates = (changed(kind, old, spec) for old in ({}, {"access": [valid]}))
    for refusal in server.refusal(head | {"spec": spec}), *updates:
        assert "spec.access: " in refusal
        assert problem in refusal


async def test_stored_unknown_role_blocks_only_edits_of_the_access_rules(apiserver):
    def set_rules(rules):
        patch = [
            {"op": "add", "path": "/spec/versions/0/schema/openAPIV3Schema/x-kubernetes-validations", "value": rules}
        ]
        kubectl("patch", "crd", "announcers.forebay.dev", "--type=json", "-p", json.dumps(patch))

    def accepts(*options, **spec):
        body = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Announcer", "metadata": {"name": "old"}}
        try:
            return kubectl("apply", *options, "-f", "-", stdin=json.dumps(body | {"spec": spec}))
        except KubectlError:
            return False

    kubectl = partial(apiserver.admin.kubectl, "-n", apiserver.namespace("stored-role"))
    [version] = json.loads(kubectl("get", "crd", "announcers.forebay.dev", "-o=json"))["spec"]["versions"]
    rules = version["schema"]["openAPIV3Schema"]["x-kubernetes-validations"]
    stored = [{"principal": "@clients", "methods": ["role/reader"]}, {"principal": "@forebay"}]
    set_rules([rule for rule in rules if rule["fieldPath"] != ".spec.access"])
    await eventually(lambda: accepts(access=stored, clients=["till", "kiosk"]), every=0.5)
    set_rules(rules)
    await eventually(lambda: not accepts("--dry-run=server", access=stored[:1]), every=0.5)
    assert accepts(access=stored, clients=["till"])
    kubectl("patch", "announcer/old", "--subresource=status", "--type=merge", '-p={"status":{"observedGeneration":2}}')
    assert accepts(access=[{"principal": "@clients", "methods": ["role/receiver"]}])
