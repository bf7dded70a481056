"""The access rules in effect in the pods of a service."""

from functools import partial
from ipaddress import ip_address

import pytest
from cryptography.x509 import DNSName, IPAddress

from forebay.client.router import DroppedError, Process, ProcessSettings, RouterClient
from forebay.hosting.service_methods import allowed_methods
from forebay.router.configuration import RouterEnvironment
from forebay.router.service import RouterService
from forebay.runtime import ConfigDocument
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.harness import NAMESPACE
from support.router.server import RouterServer
from support.router.threads import Inbox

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
    till = authority.write(tmp_path / "till", "till", DNSName(TILL))
    pods = [RouterPod(tmp_path / f"main-router-{number}", "main", clients=["till"]) for number in range(2)]
    for pod in pods:
        pod.directory.mkdir()
        pod.server_tls, pod.operator_tls, pod.till_tls = server, operator, till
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


async def test_pod_without_rules_admits_only_its_clients_even_after_an_invalid_change(pods):
    pod = pods[0]
    await pod.start()
    others = [TILL.replace("till", "kiosk"), f"main-store.{NAMESPACE}.svc", f"east-router.{NAMESPACE}.svc"]
    await pod.host.configuration.apply(ConfigDocument(10, tuple(pod.manifests()), from_kubernetes=True))
    assert [pod.allowed(each) for each in others] == [set(), set(), {"Link"}]
    pod.spec |= {"maxThreads": -1, "clients": ["till", "kiosk"], "access": [{"principal": "*"}]}
    await pod.host.configuration.apply(ConfigDocument(11, tuple(pod.manifests()), from_kubernetes=True))
    assert [pod.allowed(each) for each in others] == [set(), set(), {"Link"}]
    assert "Send" in pod.allowed(TILL)


@pytest.mark.slow
async def test_invalid_change_takes_away_a_role_or_a_client_and_adds_neither(pods):
    pod = pods[0]
    pod.spec["access"] = ACCESS
    await pod.start()
    others = [{"principal": "@clients", "methods": ["role/receiver", "Attach"]}]
    pod.spec |= {"maxThreads": -1, "access": others, "clients": ["till", "kiosk"]}
    await pod.apply()
    assert [pod.allowed(each) for each in (TILL, TILL.replace("till", "kiosk"), PLUGIN)] == [
        {"Attach.send"},
        set(),
        set(),
    ]
    pod.spec["clients"] = []
    await pod.apply()
    assert pod.allowed(TILL) == set()


@pytest.mark.quick("socket")
@pytest.mark.parametrize("sockets", [True, False], ids=["socket", "grpc"])
async def test_change_of_role_applies_to_an_attached_process(pods, sockets):
    pod = pods[0]

    async def allow(*methods):
        pod.spec["access"] = [{"principal": "@forebay"}, {"principal": "@clients", "methods": list(methods)}]
        await pod.applied()

    await pod.start()
    async with (
        Process.connect(pod.address, "till", tls=pod.till_tls, settings=ProcessSettings(sockets=sockets)) as till,
        Process.connect(pod.address, "admin", tls=pod.operator_tls) as admin,
    ):
        desk, member = await admin.thread("desk", Inbox()), await till.thread("member", Inbox())
        member.join("prices")
        drawer = await till.thread("drawer", Inbox())
        await desk.send_confirmed("prices", "m", balanced=True)
        await allow("role/sender")
        await eventually(member.ended.done)
        with pytest.raises(DroppedError, match="add role/receiver"):
            await desk.send_confirmed("drawer", "m")
        await drawer.send_confirmed("desk", "m")
        await allow("role/receiver")
        with pytest.raises(DroppedError, match="add role/sender"):
            await drawer.send_confirmed("desk", "m")
        await allow("role/receiver", "role/sender")
        await drawer.send_confirmed("desk", "m")
        await desk.send_confirmed("drawer", "m")
