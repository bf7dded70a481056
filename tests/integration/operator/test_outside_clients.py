"""Clients in other namespaces and outside the cluster, with the chart's RBAC roles and real services."""

import pytest
import pytest_asyncio
from cryptography.x509 import DNSName

from forebay.api.manifests import read_object
from forebay_operator.principals import OPERATOR
from integration.operator.conftest import running_operator
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.kube.client import KubeError
from support.kube.operator_namespace import NAMESPACE_PLACEHOLDER, router_manifest, secret, store_manifest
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
    await until_answer("OK", platform, "shop-store", await platform.secret("chat-router-client-local"))
    assert await answer(platform, "shop-store", till) == "PERMISSION_DENIED"

    async def is_renewed():
        return await platform.secret(name, team) != till

    await platform.client.delete("Secret", platform.namespace, "chat-router-client-till")
    await platform.edit("Router", "chat", clients=["till"])
    await eventually(is_renewed, within=120, every=0.2)
    assert await answer(platform, "chat-router", await platform.secret(name, team)) == "OK"

    async def is_deleted():
        return not await platform.client.find("Secret", team, name)

    await platform.edit("Router", "chat", clients=[])
    await until_answer("PERMISSION_DENIED", platform, "chat-router", till)
    await eventually(is_deleted, within=120, every=0.2)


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
