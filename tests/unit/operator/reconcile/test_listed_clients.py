"""A client's certificate is valid at every service of its namespace, until the client is removed."""

import pytest

from forebay.api.access.expansion import expanded
from forebay.api.manifests import read_object
from forebay.hosting.service_methods import allowed_methods
from forebay_operator.kube.kinds import ANNOUNCER, STORE
from forebay_operator.queue import Depth
from support.kube.listed_clients import PAUSED, admitted, applied, paused
from support.kube.operator_harness import SHOP, OperatorHarness, announcer, store

PUBLISH = "forebay.store.v1.StoreService/Publish"
SENDERS = {"principal": "@clients", "methods": ["role/sender"]}


@pytest.fixture
async def env():
    harness = OperatorHarness()
    await applied(harness, store(clients=["till"]), announcer(clients=["till", "panel"]))
    return harness


async def test_client_of_another_service_is_admitted_without_a_further_secret(env):
    await applied(env, announcer(clients=["panel", "new"]))
    assert admitted(env) == {"till", "panel", "new"}
    assert ("Secret", "news", "shop-store-client-panel") not in env.kube.objects


async def test_restarted_operator_refuses_nobody(env):
    document = env.service("shop", "store").document
    env.restart()
    await env.reconciler.reconcile(SHOP, Depth.RECONCILE)
    assert env.service("shop", "store").document is document


@pytest.mark.parametrize("form", [dict, paused], ids=["active", "paused"])
async def test_removed_client_is_refused_although_another_service_lists_it(env, form):
    await applied(env, form(store(clients=[])))
    assert admitted(env) == {"panel"}
    env.restart()
    await env.settle()
    assert admitted(env) == {"panel"}


@pytest.mark.parametrize("is_paused", [False, True])
async def test_deleting_a_service_ends_the_access_of_its_clients_at_the_others(env, is_paused):
    env.annotate(STORE, "shop", **(PAUSED if is_paused else {}))
    env.delete(ANNOUNCER, "swarm")
    await env.settle()
    assert admitted(env) == {"till"}


async def test_paused_service_removes_clients_from_the_others_but_adds_none(env):
    await applied(env, paused(announcer(clients=["new"])))
    assert admitted(env) == {"till"}


def may_publish(harness):
    """Return the clients that may publish, by the rules that the Store's pods were sent."""
    [manifest] = harness.service("shop", "store").document.manifests
    rules = expanded(read_object(manifest).resource.spec.access, "Store", "news", clients=())
    principals = {client: f"{client}.news.client.forebay" for client in ("till", "panel", "new")}
    return {client for client, name in principals.items() if PUBLISH in allowed_methods(rules, "Store", name)}


@pytest.mark.parametrize("form", [dict, paused], ids=["active", "paused"])
@pytest.mark.parametrize("clients", [["till"], []])
async def test_clients_word_excludes_the_clients_of_other_services(env, form, clients):
    await applied(env, form(store(clients=clients, access=[SENDERS])))
    assert may_publish(env) == set(clients)


async def test_rule_beside_the_clients_word_still_admits_the_client_of_another_service(env):
    await applied(env, store(clients=["till"], access=[SENDERS, {"principal": "panel.news.client.forebay"}]))
    assert (admitted(env), may_publish(env)) == ({"till", "panel"}, {"till", "panel"})


async def test_paused_service_keeps_the_role_of_its_clients_and_gives_it_to_no_new_one(env):
    await applied(env, store(clients=["till"], access=[SENDERS]))
    await applied(env, paused(store(clients=["till", "panel", "new"], access=[SENDERS])))
    assert may_publish(env) == {"till"}
