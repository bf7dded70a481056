"""Clients in other namespaces and outside the cluster, with the chart's RBAC roles and real services."""

import asyncio

import pika
import pytest
import pytest_asyncio
from cryptography.x509 import DNSName

from forebay.api.manifests import read_object
from forebay.pb.store.v1.store_pb2 import ListQueuesRequest
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay_operator.principals import OPERATOR
from integration.operator.conftest import running_operator
from support.common.certificate_authority import CertificateAuthority, mount
from support.common.eventually import eventually
from support.kube.client import KubeError
from support.kube.operator_namespace import NAMESPACE_PLACEHOLDER, resource, router_manifest, secret, store_manifest
from support.kube.port_probes import Target
from support.kube.service_calls import answer

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]
COMPANY = CertificateAuthority("company")


@pytest.fixture(scope="module")
def team(apiserver):
    return apiserver.namespace("team")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def platform(apiserver, node, team, tmp_path_factory):
    values = {"namespaces": [NAMESPACE_PLACEHOLDER, team]}
    async with running_operator(apiserver, tmp_path_factory.mktemp("platform"), values) as cluster:
        await cluster.apply(router_manifest(), store_manifest())
        await cluster.until_ready()
        yield cluster


async def until_answer(expected, *arguments):
    async def check():
        assert await answer(*arguments) == expected
        return True

    await eventually(check, within=120, every=0.2)


async def test_exported_client_calls_only_its_own_service_until_its_name_is_removed(platform, team):
    name = f"chat-router-client-till.{platform.namespace}"
    await platform.edit("Router", "chat", clients=["till", "local"], clientNamespaces={"till": team})
    await eventually(lambda: platform.client.find("Secret", team, name), within=120, every=0.2)
    till = await platform.secret(name, team)
    await until_answer("OK", platform, "chat-router", till)
    for files in (till, await platform.secret("chat-router-client-local"), await platform.secret("chat-router-tls")):
        assert await answer(platform, "shop-store", files) == "PERMISSION_DENIED"

    async def is_renewed():
        return await platform.secret(name, team) != till

    await platform.client.delete("Secret", platform.namespace, "chat-router-client-till")
    await platform.edit("Router", "chat", clients=["till"])
    await eventually(is_renewed, within=120, every=0.2)
    assert await answer(platform, "chat-router", await platform.secret(name, team)) == "OK"
    assert await answer(platform, "chat-router", till) == "UNAVAILABLE"

    async def is_deleted():
        return not await platform.client.find("Secret", team, name)

    await platform.edit("Router", "chat", clients=[])
    await until_answer("PERMISSION_DENIED", platform, "chat-router", till)
    await eventually(is_deleted, within=120, every=0.2)
    await platform.edit("Router", "chat", clients=["till"], clientNamespaces=None)
    await until_answer("UNAVAILABLE", platform, "chat-router", till)


async def test_deleting_the_secret_of_a_user_revokes_its_certificate(platform):
    async def until_reply(files, expected):
        async def check():
            async with platform.channel("shop", mount(platform.directory / "user", files), "Store") as channel:
                call = StoreServiceStub(channel.get()).ListQueues(ListQueuesRequest())
                await asyncio.gather(call, return_exceptions=True)
                assert expected in f"{(await call.code()).name} {await call.details()}"
            return True

        await eventually(check, within=120, every=0.2)

    async def files():
        await eventually(lambda: platform.client.find("Secret", platform.namespace, "app-storeuser"), within=120)
        return await platform.secret("app-storeuser")

    await platform.apply(resource("StoreUser", "app", storeRef={"name": "shop"}, permissions=[{"read": ".*"}]))
    old = await files()
    await until_reply(old, "OK")
    await platform.client.delete("Secret", platform.namespace, "app-storeuser")
    await platform.edit("Store", "shop", clients=["nudge"])  # Spares the wait for the periodic check.
    await until_reply(await files(), "OK")
    await until_reply(old, "UNAVAILABLE this certificate of the StoreUser app was revoked")


async def test_revoked_client_cannot_log_in_over_amqp_as_the_user_that_names_it(platform):
    name = f"oven.{platform.namespace}.client.forebay"
    await platform.edit("Router", "chat", clients=["oven"])
    await platform.apply(store_manifest("plant", listeners={"amqps": {}}))
    await platform.apply(
        resource("StoreUser", "oven", storeRef={"name": "plant"}, certificateName=name, permissions=[{}])
    )
    await platform.until_ready()
    files = await platform.secret("chat-router-client-oven")
    pod = await platform.client.get("Pod", platform.namespace, "plant-store-0")
    context = Target("", 0, "", files["ca.crt"], mount(platform.directory / "oven", files)).tls()
    options = {"ssl_options": pika.SSLOptions(context), "credentials": pika.credentials.ExternalCredentials()}

    def is_refused():
        try:
            pika.BlockingConnection(pika.ConnectionParameters(pod["status"]["podIP"], 5671, **options)).close()
        except pika.exceptions.AMQPConnectionError:
            return True
        return False

    assert not await asyncio.to_thread(is_refused)
    await platform.edit("Router", "chat", clients=[])
    await eventually(lambda: asyncio.to_thread(is_refused), within=120, every=0.5)
    for kind, each in (("StoreUser", "oven"), ("Store", "plant")):
        await platform.client.delete(kind, platform.namespace, each)


async def test_server_name_is_served_without_a_restart(platform):
    pods = await platform.pods()
    files = await platform.secret("shop-store-client-kubectl")
    assert await answer(platform, "shop-store", files, "orders.example.com") == "UNAVAILABLE"
    await platform.edit("Store", "shop", serverNames=["orders.example.com"])
    await until_answer("OK", platform, "shop-store", files, "orders.example.com")
    assert await platform.pods() == pods


@pytest.mark.parametrize(("kind", "name"), [("Store", "shop"), ("Router", "chat")])
async def test_foreign_certificate_is_presented_but_its_ca_admits_nobody(platform, kind, name):
    workload, host = f"{name}-{kind.lower()}", "mq.example.com"
    chain, key = COMPANY.issue("mq", DNSName(host))
    data = {"tls.crt": chain.decode(), "tls.key": key.decode(), "ca.crt": COMPANY.pem.decode()}
    before = await platform.secret(f"{workload}-client-kubectl")
    await platform.apply(secret("company", **data))
    await platform.edit(kind, name, tls={"secretRef": {"name": "company"}, "trustClients": False})
    await until_answer("OK", platform, workload, before | {"ca.crt": COMPANY.pem}, host)
    await platform.until_ready()
    assert await answer(platform, workload, before) == "OK"
    files = await platform.secret(f"{workload}-client-kubectl")
    assert await answer(platform, workload, files, host) == "OK"
    chain, key = COMPANY.issue("web", DNSName(OPERATOR))
    for asked in (host, ""):
        assert await answer(platform, workload, files | {"tls.crt": chain, "tls.key": key}, asked) == "UNAVAILABLE"


async def test_replacing_certificate_is_shown_to_all_and_admits_its_ca_only_on_request(platform):
    names = f"own-router.{platform.namespace}.svc", f"*.own-router-pods.{platform.namespace}.svc"
    chain, key = COMPANY.issue("own", *map(DNSName, names))
    data = {"tls.crt": chain.decode(), "tls.key": key.decode(), "ca.crt": COMPANY.pem.decode()}
    await platform.apply(secret("own", **data), router_manifest("own", replicas=2, tls={"secretRef": {"name": "own"}}))
    await platform.until_ready(("Router", "own"))
    async with platform.router("own") as router:

        async def is_linked():
            return any(link.up for link in (await router.router()).links)

        await eventually(is_linked, within=120, every=0.2)
    files = await platform.secret("own-router-client-kubectl") | {"ca.crt": COMPANY.pem}
    assert await answer(platform, "own-router", files) == "OK"
    for name in (OPERATOR, f"kubectl.{platform.namespace}.client.forebay", "wiki.example.com"):
        stranger = files | dict(zip(("tls.crt", "tls.key"), COMPANY.issue("web", DNSName(name)), strict=True))
        assert await answer(platform, "own-router", stranger) == "PERMISSION_DENIED"
    trusted = {"secretRef": {"name": "own"}, "trustClients": True}
    await platform.edit("Router", "own", tls=trusted, access=[{"principal": "wiki.example.com"}])
    await until_answer("OK", platform, "own-router", stranger)
    await platform.client.delete("Router", platform.namespace, "own")


@pytest.mark.parametrize(
    "spec",
    [
        *({"serverNames": [name]} for name in ("*.example.com", OPERATOR, "a.b.svc", "nobody.invalid", "192.0.2.1")),
        {"clientNamespaces": {"kubectl": "shop"}},
        {"clientNamespaces": {"till": "a.b"}},
    ],
    ids=str,
)
async def test_reserved_and_malformed_names_are_refused_by_the_cluster_and_the_model(platform, spec):
    manifest = router_manifest("refused", **spec)
    assert read_object(manifest).violations
    with pytest.raises(KubeError, match=next(iter(spec))):
        await platform.apply(manifest)
