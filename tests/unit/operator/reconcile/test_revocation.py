"""A revoked certificate stays revoked, and no routine event revokes one. The API server and the pods are fakes."""

from base64 import b64encode
from copy import deepcopy
from datetime import timedelta

import pytest

from forebay.api.access.series import ANNOTATION, series_in, with_series
from forebay.runtime.security.peer_certificates import parse_peer_certificate
from forebay_operator.certificates import Authority
from forebay_operator.kube.kinds import ANNOUNCER, SECRET, STORE
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.reconcile.secrets import user_secrets
from support.kube.listed_clients import applied, paused
from support.kube.operator_harness import SHOP, OperatorHarness, announcer, auth, resource, secret, store

DAY = 86_400
TILL, PLUGIN, USER = "shop-store-client-till", "shop-store-client-kubectl", "worker-storeuser"
ELSEWHERE = "swarm-announcer-client-till"
WORKER = resource("StoreUser", "worker", storeRef={"name": "shop"})
RESOURCES = store(clients=["till"]), announcer(clients=["till"]), WORKER


@pytest.fixture
async def env():
    harness = OperatorHarness()
    await applied(harness, *RESOURCES)
    return harness


def chain(env, name):
    return secret_bytes(env.kube.get(SECRET, name))["tls.crt"]


def accepts(env, pem, service=("shop", "store")):
    """Return whether the configuration of a service's pods leaves a certificate valid."""
    certificate = parse_peer_certificate(pem)
    own, *children = env.service(*service).document.manifests
    if certificate.name.endswith(".user.forebay"):
        return certificate.name in (child["spec"].get("certificateName") for child in children)
    return certificate.name in series_in(own) and not certificate.issue.is_revoked(series_in(own))


def put_certificate(env, name, certificates):
    body = env.kube.get(SECRET, name)
    files = {"tls.crt": certificates.chain, "tls.key": certificates.key}
    env.apply(body | {"data": body["data"] | {key: b64encode(pem).decode() for key, pem in files.items()}})
    return certificates.chain


@pytest.mark.slow
@pytest.mark.parametrize("name", [TILL, PLUGIN, USER])
async def test_deleting_a_secret_revokes_its_certificate_and_its_earlier_ones_for_good(env, name):
    first = chain(env, name)
    env.clock.advance(61 * DAY)
    await env.verify()
    renewed = chain(env, name)
    assert (first != renewed, accepts(env, first), accepts(env, renewed)) == (True, True, True)
    env.delete(SECRET, name)
    await env.verify()
    env.restart()
    await env.settle()
    assert [accepts(env, pem) for pem in (first, renewed, chain(env, name))] == [False, False, True]


@pytest.mark.quick("active")
@pytest.mark.parametrize("form", [dict, paused], ids=["active", "paused"])
async def test_deleting_a_secret_revokes_it_at_every_service_but_spares_the_other_secrets_of_the_name(env, form):
    await applied(env, *map(form, RESOURCES[:2]))
    old, other = chain(env, TILL), chain(env, ELSEWHERE)
    services = ("shop", "store"), ("swarm", "announcer")
    assert all(accepts(env, pem, service) for pem in (old, other) for service in services)
    env.delete(SECRET, TILL)
    await env.verify()
    assert [accepts(env, pem, service) for pem in (old, other) for service in services] == [False, False, True, True]


@pytest.mark.slow
@pytest.mark.parametrize("form", [dict, paused], ids=["active", "paused"])
async def test_listing_a_removed_name_again_revives_no_copy(env, form):
    old = chain(env, TILL)
    await applied(env, form(store(clients=[])))
    env.annotate(STORE, "shop", **{"forebay.dev/paused": "false"})
    await applied(env, store(clients=["till"]))
    assert (accepts(env, old), accepts(env, chain(env, TILL))) == (False, True)


@pytest.mark.slow
async def test_deleting_a_service_revokes_its_clients_at_the_others(env):
    old = chain(env, ELSEWHERE)
    env.delete(ANNOUNCER, "swarm")
    await env.settle()
    assert not accepts(env, old)


@pytest.mark.slow
async def test_restore_into_another_cluster_locks_out_nobody(env):
    restored = OperatorHarness()
    restored.apply(*(secret(f"filler-{number}") for number in range(9)))  # The fake derives UIDs from a counter.
    for (kind, *_), body in env.kube.objects.items():
        if kind == "Secret":
            kept = ("name", "namespace", "labels", "annotations")
            restored.apply(deepcopy(body) | {"metadata": {k: v for k, v in body["metadata"].items() if k in kept}})
    await applied(restored, *RESOURCES)
    assert restored.kube.get(STORE, "shop")["metadata"]["uid"] != env.kube.get(STORE, "shop")["metadata"]["uid"]
    assert all(accepts(restored, chain(env, name)) for name in (TILL, PLUGIN, USER, ELSEWHERE))


@pytest.mark.parametrize("name", [TILL, USER])
async def test_unmarked_certificate_works_until_its_secret_is_deleted(env, name):
    authority = await env.world.authorities.of("news", Depth.RECONCILE)
    principal = ".".join(parse_peer_certificate(chain(env, name)).name.split(".")[-4:])
    replaced = authority.issue([principal], env.now() - timedelta(days=60, seconds=20)).chain
    current = put_certificate(env, name, authority.issue([principal], env.now()))
    env.restart()
    await env.settle()
    assert (chain(env, name), accepts(env, current), accepts(env, replaced)) == (current, True, name == USER)
    env.clock.advance(61 * DAY)
    await env.verify()
    assert (chain(env, name) != current, accepts(env, current)) == (True, True)
    env.delete(SECRET, name)
    await env.verify()
    assert not accepts(env, current)


async def test_unmarked_certificate_whose_secret_is_gone_is_not_revived(env):
    authority = await env.world.authorities.of("news", Depth.RECONCILE)
    old = authority.issue(["till.news.client.forebay"], env.now() - timedelta(days=1)).chain
    put_certificate(env, ELSEWHERE, authority.issue(["till.news.client.forebay"], env.now()))
    await env.verify()
    assert not accepts(env, old)


def test_series_keep_the_format_of_the_last_release():
    service = {"metadata": {"namespace": "news", "annotations": {ANNOTATION: '{"till": [["a1", 0], ["b2", 7]]}'}}}
    assert series_in(service) == {"till.news.client.forebay": ["a1", "b2"]}
    written = with_series(service, {"till": ["a1", "b2"]})["metadata"]["annotations"]
    assert written == {ANNOTATION: '{"till": [["a1"], ["b2"]]}'}


@pytest.mark.slow
@pytest.mark.parametrize("forged", ["ca", "name"])
async def test_user_gets_no_certificate_for_a_name_that_it_writes_into_its_secret(env, forged):
    authority = await env.world.authorities.of("news", Depth.RECONCILE)
    name = "victim.news.user.forebay" if forged == "ca" else "till.news.client.forebay"
    issuer = Authority.make("news", env.now()) if forged == "ca" else authority
    put_certificate(env, USER, issuer.issue([name], env.now()))
    await env.verify()
    assert parse_peer_certificate(chain(env, USER)).name != name


async def test_restarted_operator_keeps_the_certificate_of_a_user_whose_secret_it_has_not_read_yet(env, monkeypatch):
    user = resource("StoreUser", "worker", storeRef={"name": "shop"}, passwordFrom=auth("own")["passwordFrom"])
    await applied(env, secret("own", password=""), user)
    monkeypatch.setattr(user_secrets, "WRITES_PER_PASS", 0)
    env.restart()
    await env.reconciler.reconcile(SHOP, Depth.RECONCILE)
    assert accepts(env, chain(env, USER))


@pytest.mark.slow
async def test_certificate_of_another_services_client_is_revoked_where_a_user_names_it(env):
    user = resource("StoreUser", "till", storeRef={"name": "shop"}, certificateName="till.news.client.forebay")
    await applied(env, store(clients=[]), user)
    old = chain(env, ELSEWHERE)
    assert accepts(env, old)
    env.delete(SECRET, ELSEWHERE)
    await env.verify()
    await env.verify()
    assert (accepts(env, old), accepts(env, chain(env, ELSEWHERE))) == (False, True)
