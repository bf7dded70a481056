"""A service admits only the clients that it lists, also while a change of it is held."""

import pytest

from forebay.api.access.policy import policy_of
from forebay.api.manifests import read_object
from forebay.hosting.service_methods import allowed_methods
from forebay_operator.queue import Depth
from support.kube.listed_clients import admitted, applied, paused
from support.kube.operator_harness import SHOP, OperatorHarness, announcer, store

PUBLISH = "forebay.store.v1.StoreService/Publish"
PURGE = "forebay.store.v1.StoreService/Purge"
SENDERS = {"principal": "@clients", "methods": ["role/sender"]}
CALLERS = {name: f"{name}.news.client.forebay" for name in ("till", "panel", "new")} | {
    "swarm": "swarm-announcer.news.svc"
}


@pytest.fixture
async def env():
    harness = OperatorHarness()
    await applied(harness, store(clients=["till"]), announcer(clients=["till", "panel"]))
    return harness


def may_call(harness, method=PUBLISH):
    """Return who may call a method, by the configuration that the Store's pods were sent."""
    [manifest] = harness.service("shop", "store").document.manifests
    policy = policy_of(read_object(manifest).resource)
    return {caller for caller, name in CALLERS.items() if method in allowed_methods(policy, "Store", name)}


@pytest.mark.slow
async def test_service_without_rules_admits_neither_another_service_nor_its_clients(env):
    assert (admitted(env), may_call(env), may_call(env, PURGE)) == ({"till"}, {"till"}, {"till"})


@pytest.mark.slow
async def test_rule_admits_no_client_until_it_is_listed(env):
    access = [SENDERS, {"principal": CALLERS["panel"]}]
    await applied(env, store(clients=["till"], access=access))
    assert may_call(env) == {"till"}
    await applied(env, store(clients=["till", "panel"], access=access))
    assert may_call(env, PURGE) == {"panel"}


@pytest.mark.slow
async def test_neither_a_restart_nor_the_clients_of_another_service_change_the_configuration(env):
    document = env.service("shop", "store").document
    env.restart()
    await env.reconciler.reconcile(SHOP, Depth.RECONCILE)
    await applied(env, announcer(clients=["till", "new"]))
    assert env.service("shop", "store").document is document


@pytest.mark.quick("access0-paused")
@pytest.mark.parametrize("form", [dict, paused], ids=["active", "paused"])
@pytest.mark.parametrize("access", [[], [SENDERS]])
async def test_removed_client_is_refused_although_another_service_lists_it(env, form, access):
    await applied(env, form(store(clients=[], access=access)))
    assert may_call(env) == set()


@pytest.mark.quick("before3-after3")
@pytest.mark.parametrize(
    ("before", "after"),
    [([SENDERS], [SENDERS]), ([SENDERS], []), ([], [SENDERS]), ([], [SENDERS | {"principal": "*"}])],
)
async def test_paused_service_keeps_only_what_the_old_and_the_new_rules_allow(env, before, after):
    await applied(env, store(clients=["till"], access=before))
    await applied(env, paused(store(clients=["till", "panel", "new"], access=after)))
    assert (may_call(env), may_call(env, PURGE)) == ({"till"}, set())


@pytest.mark.slow
async def test_more_clients_than_rules_are_admitted_also_while_a_new_rule_is_held(env):
    clients = [*(f"client-{number}" for number in range(120)), "till"]
    await applied(env, store(clients=clients))
    assert may_call(env, PURGE) == {"till"}
    await applied(env, paused(store(clients=clients, access=[SENDERS | {"principal": "*.news.client.forebay"}])))
    assert (may_call(env), may_call(env, PURGE)) == ({"till"}, set())
