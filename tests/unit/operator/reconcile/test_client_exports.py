"""`spec.clientNamespaces`, with a fake API server and fake pods."""

import asyncio

import pytest

from forebay_operator.errors import ForbiddenError, NamespaceTerminatingError, UnavailableError
from forebay_operator.kube.kinds import ANNOUNCER, ROUTER, SECRET, STATEFUL_SET, STORE
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secrets import client_exports
from support.kube.listed_clients import admitted, applied, paused
from support.kube.operator_harness import CHAT, SHOP, OperatorHarness, announcer, conduitnode, router, store

TILL = {"clients": ["till"], "clientNamespaces": {"till": "shop"}}
ORIGINAL = "chat-router-client-till"
COPY = f"{ORIGINAL}.news"
DAY = 86_400
slow = pytest.mark.slow


@pytest.fixture
def env():
    return OperatorHarness(namespaces=["news", "shop", "billing"])


def copies(env):
    return {
        (namespace, name) for kind, namespace, name in env.kube.objects if kind == "Secret" and name.endswith(".news")
    }


async def test_copy_is_renewed_with_the_original_and_has_no_owner(env):
    await applied(env, router(**TILL))
    before = env.kube.get(SECRET, COPY, "shop")
    assert "ownerReferences" not in before["metadata"]
    assert "app.kubernetes.io/instance" not in before["metadata"]["labels"]
    env.clock.advance(61 * DAY)
    await env.verify()
    assert before["data"] != env.kube.get(SECRET, COPY, "shop")["data"] == env.kube.get(SECRET, ORIGINAL)["data"]
    env.kube.writes.clear()
    await env.verify()
    assert not [each for each in env.kube.writes if "Secret" in each]


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({}, set()),
        ({"access": [{"principal": "*.news.client.forebay"}]}, set()),
        ({"access": [{"principal": "till.news.client.forebay"}]}, {"till"}),
        ({"clients": ["till"]}, {"till"}),
    ],
)
async def test_exported_client_is_admitted_only_where_it_is_listed_or_named(env, spec, expected):
    await applied(env, store(**spec), router(**TILL))
    assert admitted(env) == expected


@slow
async def test_paused_service_stops_admitting_a_client_that_becomes_exported(env):
    await applied(env, store(), router(clients=["till"]))
    await applied(env, paused(store()), router(**TILL))
    assert admitted(env) == set()


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(store(), id="active"),
        pytest.param(paused(store()), id="paused", marks=slow),
        pytest.param(store(tls={"secretRef": {"name": "missing"}}), id="blocked", marks=slow),
    ],
)
async def test_copy_is_withheld_until_the_pods_of_other_services_refuse_its_name(env, other):
    await applied(env, store(), router(clients=["till"]))
    env.service("shop", "store").reachable = False
    await applied(env, other, router(**TILL))
    assert (copies(env), admitted(env)) == (set(), {"till"})
    assert env.condition(ROUTER, "chat", "Degraded") == ("True", "SecretNotWritten")
    env.service("shop", "store").reachable = True
    env.queue.put(SHOP)
    await env.settle()
    assert (copies(env), admitted(env)) == ({("shop", COPY)}, set())


@slow
async def test_restarted_operator_withholds_a_copy_until_it_has_reconciled_the_other_services(env):
    await applied(env, store(), router(clients=["till"]))
    env.apply(router(**TILL))
    env.restart()
    await env.reconciler.reconcile(CHAT, Depth.RECONCILE)
    assert copies(env) == set()
    await env.settle()
    assert (copies(env), admitted(env)) == ({("shop", COPY)}, set())


@slow
async def test_existing_copy_is_renewed_while_a_new_one_would_be_withheld(env):
    await applied(env, store(), router(**TILL))
    before = env.kube.get(SECRET, COPY, "shop")["data"]
    env.clock.advance(61 * DAY)
    env.restart()
    await env.reconciler.reconcile(CHAT, Depth.VERIFY)
    assert before != env.kube.get(SECRET, COPY, "shop")["data"] == env.kube.get(SECRET, ORIGINAL)["data"]


@slow
async def test_unreachable_service_does_not_delay_a_new_name(env):
    await applied(env, store())
    env.service("shop", "store").reachable = False
    await applied(env, router(**TILL))
    assert copies(env) == {("shop", COPY)}


@slow
@pytest.mark.parametrize("other", [store(), paused(store())], ids=["active", "paused"])
async def test_status_names_a_refused_client_after_its_entry_is_removed(env, other):
    await applied(env, store(), router(**TILL))
    await applied(env, other, router(clientNamespaces=None))
    assert env.kube.get(STORE, "shop")["status"]["refusedClients"] == ["till"]
    await applied(env, router(clients=[]))
    assert "refusedClients" not in env.kube.get(STORE, "shop")["status"]


async def test_client_stays_restricted_until_its_exported_certificate_expires(env):
    await applied(env, store(), router(**TILL), announcer(clients=["till"]))
    env.delete(ROUTER, "chat")
    await env.settle()
    env.restart()
    await env.settle()
    assert (copies(env), admitted(env)) == (set(), set())
    env.clock.advance(91 * DAY)
    await env.verify()
    assert admitted(env) == {"till"}


@slow
@pytest.mark.parametrize(
    ("change", "left"),
    [
        ({"clients": []}, set()),
        ({"clientNamespaces": None}, set()),
        ({"clientNamespaces": {"till": "billing"}}, {("billing", COPY)}),
    ],
)
async def test_copy_follows_an_edit_made_while_the_operator_was_down(env, change, left):
    await applied(env, router(**TILL))
    env.apply(router(**change))
    env.restart()
    await env.settle()
    assert copies(env) == left
    assert "shop" not in str(env.kube.get(SECRET, "chat-router-tls")["metadata"])


@slow
async def test_deleting_a_paused_service_deletes_its_copy(env):
    await applied(env, router(**TILL))
    env.apply(paused(router(**TILL)))
    env.restart()
    await env.settle()
    env.kube.fail("delete", SECRET, UnavailableError, 503)
    env.delete(ROUTER, "chat")
    await env.settle()
    assert copies(env) == set()


async def test_second_namespace_for_a_name_is_refused_until_the_name_changes(env):
    await applied(env, announcer(**TILL))
    await applied(env, store(clients=["till"], clientNamespaces={"till": "billing"}))
    env.restart()
    await env.settle()
    assert (copies(env), admitted(env)) == ({("shop", "swarm-announcer-client-till.news")}, set())
    assert "ClientConflict" in str(env.kube.objects["Store", "news", "shop"]["status"])
    assert env.condition(ANNOUNCER, "swarm", "Degraded")[0] == "False"
    await applied(env, store(clients=["bill"], clientNamespaces={"till": None, "bill": "billing"}))
    assert (len(copies(env)), admitted(env)) == (2, {"bill"})


@slow
async def test_name_moves_once_all_its_services_agree(env):
    await applied(env, router(**TILL), announcer(**TILL))
    await applied(env, *(each(clientNamespaces={"till": "billing"}) for each in (router, announcer)))
    assert [namespace for namespace, _ in copies(env)] == ["billing"] * 2


async def test_secret_of_somebody_else_is_neither_overwritten_nor_deleted(env):
    env.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": COPY, "namespace": "shop"}, "data": {}})
    await applied(env, router(**TILL))
    assert env.condition(ROUTER, "chat", "Degraded") == ("True", "NameTaken")
    await applied(env, router(clients=[]))
    assert env.kube.get(SECRET, COPY, "shop")["data"] == {}


@slow
async def test_unmanaged_namespace_degrades_a_service_that_keeps_serving(env):
    await applied(env, router(clients=["till"], clientNamespaces={"till": "elsewhere"}))
    assert env.condition(ROUTER, "chat", "Degraded") == ("True", "NamespaceNotAllowed")
    assert (env.ready(ROUTER, "chat")[0], copies(env)) == ("True", set())


@slow
@pytest.mark.parametrize("error", [ForbiddenError, NamespaceTerminatingError, UnavailableError, None])
async def test_failing_or_silent_namespace_blocks_no_other_and_recovers(env, monkeypatch, error):
    create = env.kube.create

    async def refuse_billing(body):
        if body["metadata"]["namespace"] != "billing":
            return await create(body)
        if error:
            raise error("create", 403, "for the test")
        return await asyncio.Event().wait()

    monkeypatch.setattr(client_exports, "TIMEOUT_SECONDS", 0.01)
    env.kube.create = refuse_billing
    await applied(env, router(clients=["bill", "till"], clientNamespaces={"bill": "billing", "till": "shop"}))
    assert copies(env) == {("shop", COPY)}
    assert env.condition(ROUTER, "chat", "Degraded") == ("True", "SecretNotWritten")
    env.kube.create = create
    await env.verify()
    assert (len(copies(env)), env.condition(ROUTER, "chat", "Degraded")[0]) == (2, "False")


@slow
async def test_field_neither_reaches_nor_restarts_the_pods(env):
    await applied(env, conduitnode(clients=["till"]))
    before = env.kube.get(STATEFUL_SET, "press-conduitnode")["spec"]
    await applied(env, conduitnode(**TILL))
    assert env.kube.get(STATEFUL_SET, "press-conduitnode")["spec"] == before
    assert "clientNamespaces" not in str(env.service("press", "conduitnode").document.manifests)
