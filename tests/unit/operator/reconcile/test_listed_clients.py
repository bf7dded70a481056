"""A client's certificate is valid at every service of its namespace, until the client is removed."""

import pytest

from forebay_operator.kube.kinds import ANNOUNCER, STORE
from forebay_operator.queue import Depth
from support.kube.operator_harness import SHOP, OperatorHarness, announcer, store

PAUSED = {"forebay.dev/paused": "true"}


def admitted(harness):
    [manifest] = harness.service("shop", "store").document.manifests
    return set(manifest["spec"].get("clients", ()))


async def applied(harness, *bodies):
    harness.apply(*bodies)
    await harness.settle()


def paused(body):
    return body | {"metadata": body["metadata"] | {"annotations": PAUSED}}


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
