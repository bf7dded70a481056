"""`spec.clientNamespaces`, with a fake API server and fake pods."""

import asyncio

import pytest

from forebay_operator.errors import ForbiddenError, NamespaceTerminatingError, UnavailableError
from forebay_operator.kube.kinds import ANNOUNCER, ROUTER, SECRET, STATEFUL_SET
from forebay_operator.reconcile.secrets import client_exports
from support.kube.listed_clients import admitted, applied, paused
from support.kube.operator_harness import OperatorHarness, announcer, conduitnode, router, store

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


@pytest.mark.quick("clients0-expected0")
@pytest.mark.parametrize(("clients", "expected"), [([], set()), (["till"], {"till"})])
async def test_exported_client_is_admitted_only_where_it_is_listed(env, clients, expected):
    await applied(env, store(clients=clients), router(**TILL))
    assert admitted(env) == expected


@slow
async def test_unreachable_service_does_not_delay_a_copy(env):
    await applied(env, store(), router(clients=["till"]))
    env.service("shop", "store").reachable = False
    await applied(env, router(**TILL))
    assert copies(env) == {("shop", COPY)}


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
