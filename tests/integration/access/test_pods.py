"""The access rules in effect in the pods of a service."""

from functools import partial
from ipaddress import ip_address

import pytest
from cryptography.x509 import DNSName, IPAddress

from forebay.client.router import RouterClient
from forebay.hosting.service_methods import allowed_methods
from forebay.router.configuration import RouterEnvironment
from forebay.router.service import RouterService
from forebay.runtime import ConfigDocument
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.harness import NAMESPACE
from support.router.server import RouterServer

pytestmark = pytest.mark.quick

SERVER_NAME = f"main-router.{NAMESPACE}.svc"
TILL, PLUGIN = (f"{name}.{NAMESPACE}.client.forebay" for name in ("till", "kubectl"))
ACCESS = [{"principal": "@forebay"}, {"principal": "@clients", "methods": ["role/sender"]}]


class RouterPod(RouterServer):
    """A replica of the Router `main`, with the certificate that all of them have."""

    def factory(self):
        environment = RouterEnvironment(name=self.directory.name, tls=self.server_tls, server_name=SERVER_NAME)
        return partial(RouterService, (NAMESPACE, self.name), self.data, environment)

    def allowed(self, principal):
        return {each.rpartition("/")[2] for each in allowed_methods(self.service.access(), "Router", principal)}


@pytest.fixture
async def pods(tmp_path):
    authority = CertificateAuthority()
    server = authority.write(tmp_path / "server", "server", DNSName(SERVER_NAME), IPAddress(ip_address("127.0.0.1")))
    operator = authority.write(tmp_path / "operator", "operator", DNSName("operator"), DNSName(PLUGIN))
    pods = [RouterPod(tmp_path / f"main-router-{number}", "main", clients=["till"]) for number in range(2)]
    for pod in pods:
        pod.directory.mkdir()
        pod.server_tls, pod.operator_tls = server, operator
    yield pods
    for pod in pods:
        await pod.close()


@pytest.mark.parametrize("rules", [{"access": ACCESS}, {"domains": [{"domain": "west"}]}], ids=["access", "domains"])
async def test_replicas_of_a_router_link_without_a_rule_for_them(pods, rules):
    for pod in pods:
        pod.spec |= rules | {"peers": [each.address for each in pods]}
        await pod.start()
    async with RouterClient.connect(pods[0].address, tls=pods[0].operator_tls) as client:

        async def is_linked():
            return any(link.up for link in (await client.router()).links)

        await eventually(is_linked)


async def test_rule_for_the_replicas_allows_only_links(pods):
    pods[0].spec["access"] = ACCESS
    await pods[0].start()
    assert pods[0].allowed(SERVER_NAME) == {"Link"}


async def test_clients_word_from_an_older_operator_admits_nobody(pods):
    pod = pods[0]
    pod.spec["access"] = ACCESS
    await pod.start()
    assert "Send" in pod.allowed(TILL)
    await pod.host.configuration.apply(ConfigDocument(10, tuple(pod.manifests()), from_kubernetes=True))
    assert pod.allowed(TILL) == set()


async def test_invalid_change_takes_away_a_role_or_a_client_and_adds_neither(pods):
    pod = pods[0]
    pod.spec["access"] = ACCESS
    await pod.start()
    receivers = [{"principal": "@clients", "methods": ["role/receiver"]}]
    pod.spec |= {"maxThreads": -1, "access": receivers, "clients": ["till", "kiosk"]}
    await pod.apply()
    assert [pod.allowed(each) for each in (TILL, TILL.replace("till", "kiosk"), PLUGIN)] == [{"Attach"}, set(), set()]
    pod.spec["clients"] = []
    await pod.apply()
    assert pod.allowed(TILL) == set()
