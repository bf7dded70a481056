"""The key and the password that protect a ConduitNode and an NNTP listener whose manifests name nobody."""

import pytest

from forebay.conduit.configuration import ConduitEnvironment, select
from forebay.outfeed import OutfeedEnvironment
from forebay.outfeed.configuration import Selector
from forebay_operator.configuration import secret_texts
from forebay_operator.kube.kinds import CONDUIT_NODE, OUTFEED, SECRET, STATEFUL_SET
from support.kube.listed_clients import applied
from support.kube.operator_harness import auth, conduitnode, outfeed, resource, secret, spill

KEY, PASSWORD = "forebay-conduit-key", "forebay-feeder-password"
PAUSED = "forebay.dev/paused"


def keys(harness, name="press"):
    """Return the keys that a pod reads from the configuration that it has been sent."""
    return select(harness.service(name, "conduitnode").document, ("news", name), ConduitEnvironment()).config.keys


def feeding(harness, name):
    environment = OutfeedEnvironment(target_host=lambda target: target.metadata.name)
    return Selector(("news", name), environment).select(harness.service(name).document)


def generated(harness, name):
    [value] = secret_texts(harness.kube.get(SECRET, name)).values()
    return value


@pytest.mark.slow
async def test_nodes_of_a_namespace_share_a_key_that_outlasts_them(harness):
    await applied(harness, conduitnode(), conduitnode("oven"))
    key = generated(harness, KEY).encode()
    assert keys(harness) == keys(harness, "oven") == {0: key}
    harness.delete(CONDUIT_NODE, "press")
    harness.delete(CONDUIT_NODE, "oven")
    harness.restart()
    await applied(harness, conduitnode())
    assert keys(harness) == {0: key}


async def test_deleted_key_is_replaced_without_a_restart(harness):
    await applied(harness, conduitnode(), conduitnode("oven"))
    before, template = keys(harness), harness.kube.get(STATEFUL_SET, "press-conduitnode")["spec"]["template"]
    harness.delete(SECRET, KEY)
    await harness.settle()
    assert before != keys(harness) == keys(harness, "oven") == {0: generated(harness, KEY).encode()}
    assert harness.kube.get(STATEFUL_SET, "press-conduitnode")["spec"]["template"] == template


@pytest.mark.parametrize("change", [{"replicas": 0}, {"allowAnonymous": True, "replicas": 0}])
async def test_invalid_change_keeps_the_key(harness, change):
    await applied(harness, conduitnode())
    before = keys(harness)
    await applied(harness, conduitnode(**change))
    assert keys(harness) == before != {}


async def test_anonymous_node_requires_no_key_while_it_is_paused(harness):
    def sent_spec():
        return harness.service("press", "conduitnode").document.manifests[0]["spec"]

    await applied(harness, conduitnode(allowAnonymous=True))
    assert sent_spec() == {}
    harness.annotate(CONDUIT_NODE, "press", **{PAUSED: "true"})
    harness.apply(conduitnode(allowAnonymous=None))
    harness.restart()
    await harness.settle()
    await harness.verify()
    assert sent_spec() == {}
    await applied(harness, conduitnode(allowAnonymous=True))
    harness.annotate(CONDUIT_NODE, "press", **{PAUSED: None})
    await harness.settle()
    assert sent_spec() == {}
    assert (SECRET.kind, "news", KEY) not in harness.kube.objects


async def test_peerfeed_sends_the_password_only_while_its_target_requires_it(harness):
    peer = resource("Peerfeed", "east", outfeedRef={"name": "hub"}, target={"name": "east"})
    await applied(harness, spill(), outfeed(), outfeed("east", listeners={"nntp": {}}), peer)
    assert harness.ready(OUTFEED, "east")[0] == "True"
    [options], access = feeding(harness, "hub").peers, feeding(harness, "east").nntp_access
    assert access.passwords == {options.pool.login.username: options.pool.login.password}
    assert access.passwords["forebay"].reveal() == generated(harness, PASSWORD)
    assert options.pool.connection.tls is None

    await applied(harness, outfeed("east", listeners={"nntp": {"allow": ["192.0.2.0/24"]}}))
    [options], access = feeding(harness, "hub").peers, feeding(harness, "east").nntp_access
    assert (options.pool.login, access.passwords) == (None, {})
    assert f"news/{PASSWORD}" not in harness.service().document.secrets


async def test_listener_with_users_gets_no_further_account(harness):
    await applied(
        harness, secret("feeders", password=""), spill(), outfeed(listeners={"nntp": {"users": [auth("feeders")]}})
    )
    assert list(feeding(harness, "hub").nntp_access.passwords) == ["us"]
    assert (SECRET.kind, "news", PASSWORD) not in harness.kube.objects
