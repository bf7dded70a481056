"""Logins, fleets of devices, topic permissions and revocation."""

import asyncio
import ssl

import pytest

from integration.store_access.clients import SERVER_NAMES
from integration.store_mqtt.calls import call, events, queued, wait_for_drops
from integration.store_mqtt.clients import DISCONNECT, PUBACK, packet, string
from support.common.certificate_authority import CertificateAuthority
from support.common.ports import free_port

pytestmark = pytest.mark.slow


def permissions(write, read):
    return [
        {
            "write": r"^amq\.topic$",
            "read": r"^amq\.topic$",
            "topics": [{"exchange": "amq.topic", "write": write, "read": read}],
        }
    ]


@pytest.fixture
async def device(server, paho, tmp_path):
    """Return a function that connects with a certificate of the user `fleet`, or of the listener's own authority."""
    own, fleet, port = CertificateAuthority("own"), CertificateAuthority("fleet"), free_port()
    certificate, key = own.issue("store", *SERVER_NAMES)
    server.secrets["tls"] = {"tls.crt": certificate.decode(), "tls.key": key.decode(), "ca.crt": own.pem.decode()}
    server.secrets["fleet"] = {"ca.crt": "\ufeff" + fleet.pem.decode().replace("\n", "\r\n")}
    server.spec["listeners"] = {"mqtts": {"port": port, "tls": {"secretRef": {"name": "tls"}}}}
    source = {"secretRef": {"name": "fleet", "key": "ca.crt"}}
    server.user(
        "fleet", devices={"caFrom": source}, permissions=permissions(r"^plant\.{device}\.", r"^commands\.{device}\.")
    )
    server.user("admin", certificateName="admin")
    await server.applied()

    def connect(name, client_id="", *, in_fleet=True, **options):
        directory = (fleet if in_fleet else own).write(tmp_path / "client", name)
        context = ssl.create_default_context(cadata=own.pem.decode())
        context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
        return paho(client_id, port=port, tls=context, **options)

    return connect


async def test_device_may_use_only_the_topics_with_its_name(server, device):
    oven = device("oven.1")
    assert [oven.publish(f"plant/{name}/t", name) for name in ("oven.1", "oven-1", "oven/1")] == [0, 0x87, 0x87]
    assert [
        oven.subscribe(each) for each in ("commands/oven.1/#", "commands/+/#", "#", "$share/g/commands/oven.1/#")
    ] == [1, 0x87, 0x87, 0x87]
    assert (device("oven.1", will="plant/other/gone").code, device("#").code) == (0x87, 0x86)
    assert await queued(server) == [b"oven.1"]


async def test_fleet_authority_cannot_issue_the_certificate_of_another_user(device):
    assert [device("admin", in_fleet=each).subscribe("#") for each in (False, True)] == [1, 0x87]


async def test_same_client_id_of_another_device_or_user_is_another_session(server, device, paho):
    first = device("a", "id", persistent=True)
    assert (device("b", "id", persistent=True).present, paho("id", persistent=True).present) == (False, False)
    assert first.publish("plant/a/t") == 0
    assert (device("a", "id", persistent=True).present, first.ended()) == (True, 0x8E)
    assert "same client ID" in (await events(server))["id", "SESSION_TAKEN_OVER"]


async def test_revoked_device_is_disconnected_alone_and_without_its_will(server, device):
    stolen, other = device("a", "stolen", will="plant/a/gone"), device("b")
    server.users["fleet"]["devices"]["revoked"] = ["a"]
    await server.applied()
    assert (stolen.ended(), device("a").code, other.publish("plant/b/t", "fine")) == (0x98, 0x86, 0)
    assert ("stolen", "DEVICE_REVOKED") in await events(server)
    await wait_for_drops(server, "not-authorized", 1)
    assert await queued(server) == [b"fine"]


async def test_removed_permission_applies_to_a_stored_subscription(server, paho, raw):
    raw("reader").subscribe("#").leave()
    raw().publish_all("a/{}", [b"secret", b"public"])
    server.user("guest", "guest", permissions=permissions("", r"^a\.2$"))
    await server.applied()
    assert paho("reader", persistent=True).payloads(1) == [b"public"]
    sender = raw()
    sender.publish("plant", b"x")
    assert (sender.read(), await queued(server)) == ((PUBACK, b"\0\1"), [])


async def test_logins_are_checked_and_virtual_hosts_are_separate(server, paho):
    server.spec |= {"mqtt": {}, "virtualHosts": [{"name": "lab"}]}
    server.user("app", "s3cret")
    await server.applied()
    refused = [None, ("app", "wr0ng"), ("lab:guest", "guest")]
    assert [paho(login=login, version=version).code for login in refused for version in (4, 5)] == [
        0x87,
        0x87,
        0x86,
        0x86,
        0x87,
        0x87,
    ]
    lab, default = paho(login=("lab:app", "s3cret")), paho(login=("app", "s3cret"))
    lab.publish("plant/a", retain=True)
    for client in (lab, default):
        client.subscribe("plant/#")
    assert (len(lab.drain()), default.drain(), await queued(server)) == (1, [], [])
    assert "wr0ng" not in server.log_text() + str(await call(server, "ListClientEvents"))


async def test_revoked_device_cannot_become_a_user_if_the_listener_has_the_same_authority(server, device):
    server.secrets["tls"]["ca.crt"] = server.secrets["fleet"]["ca.crt"]
    server.users["fleet"]["devices"]["revoked"] = ["admin"]
    await server.applied()
    assert device("admin").code == 0x86


async def test_large_messages_pass_through_tls_in_both_directions(device):
    client, payloads = device("admin", in_fleet=False), [bytes(range(251)) * size for size in (20_000, 1, 300)]
    client.subscribe("a")
    assert ([client.publish("a", each) for each in payloads], client.payloads(3)) == ([0] * 3, payloads)


@pytest.mark.usefixtures("device")
async def test_tls_clients_that_publish_and_close_right_after_their_login_lose_nothing(server, paho):
    context = ssl.create_default_context(cadata=server.secrets["tls"]["ca.crt"])
    port, payloads = server.spec["listeners"]["mqtts"]["port"], [b"%02d" % number for number in range(40)]
    (subscriber := paho()).subscribe("a")

    async def publish(reader, writer, payload):
        writer.write(packet(0x10, string("MQTT") + b"\4\0\0\0" + string(payload)))
        await reader.readexactly(4)
        writer.write(packet(0x30, string("a") + payload) + packet(DISCONNECT))
        writer.transport.abort()

    streams = await asyncio.gather(*(asyncio.open_connection("127.0.0.1", port, ssl=context) for _ in payloads))
    await asyncio.gather(*(publish(*stream, payload) for stream, payload in zip(streams, payloads, strict=True)))
    await asyncio.gather(*(writer.wait_closed() for _, writer in streams))
    assert sorted(subscriber.payloads(len(payloads))) == payloads
