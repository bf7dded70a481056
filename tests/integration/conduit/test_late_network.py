"""Nodes on two machines whose network comes up, or changes, after they have started."""

import asyncio
import errno
import socket
from contextlib import suppress

import pytest

from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.conduit.machines import run_machine
from support.kube.pod_network import missing_network_prerequisites

pytestmark = pytest.mark.slow

TRANSPORT = "forebay.protocols.conduit.transport"
GROUP = "udp/239.255.0.1:7447"
DEVICE, HUB = "192.0.2.1", "192.0.2.2"
HUB_LISTENERS = {"listen": "udp/[::]:7448", "streams": "tcp/[::]:7448"}


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    if reason := missing_network_prerequisites():
        missing(reason)
    monkeypatch.setattr(f"{TRANSPORT}.socket_engine.CHECK_INTERVAL", 0.05)
    monkeypatch.setattr(f"{TRANSPORT}.endpoints.MAX_RETRY_SECONDS", 0.05)
    monkeypatch.setattr(f"{TRANSPORT}.endpoints.FIRST_RETRY_SECONDS", 0.05)


@pytest.fixture
async def device():
    async with run_machine() as machine:
        yield machine


@pytest.fixture
async def hub():
    async with run_machine() as machine:
        yield machine


async def plug_in(device, hub, *, link="", route=True):
    """Connect the machines. The hub's end is ready first, so that a single SCOUT of the device finds it."""
    await device.ip(f"link add eth0 {link} type veth peer name eth0 netns {hub.thread_id}")
    await device.ip("link set eth0 up")
    for machine, number in ((hub, 2), (device, 1)):
        await machine.ip(
            "link set eth0 up",
            f"address add 192.0.2.{number}/24 dev eth0",
            f"address add 2001:db8::{number}/64 dev eth0 nodad",
            f"address add fe80::{number}/64 dev eth0 nodad",
            *(["route add default dev eth0"] if route else []),
        )


async def assert_delivers(source, publisher_node, sink, subscriber_node):
    """Assert that a new subscription gets a sample. In a group, that needs the subscriber's membership."""

    async def receive():
        subscription = subscriber_node.subscribe("/sample")
        try:
            return (await anext(subscription)).payloads[0]
        finally:
            subscription.close()

    async def publish():
        publisher = publisher_node.publisher("/sample", reliable=False)
        while True:
            await publisher.write([b"arrived"])
            await asyncio.sleep(0.02)

    publishing = asyncio.create_task(source.run(publish()))
    try:
        assert await asyncio.wait_for(sink.run(receive()), 30) == b"arrived"
    finally:
        publishing.cancel()
        with suppress(asyncio.CancelledError):
            await publishing


@pytest.mark.parametrize(
    ("options", "route"),
    [({}, True), ({"interface": DEVICE}, False), ({"listen": f"udp/{DEVICE}:0"}, False)],
    ids=["default route", "interface", "listen address"],
)
async def test_node_joins_its_group_when_the_interface_appears(device, hub, options, route, caplog):
    node = await device.start(group=GROUP, wait_for_network=True, **options)
    other = await hub.start(group=GROUP, interface=HUB, wait_for_network=True)
    assert "cannot join the multicast group 239.255.0.1" in caplog.text
    await plug_in(device, hub, route=route)
    await assert_delivers(hub, other, device, node)
    await assert_delivers(device, node, hub, other)


@pytest.mark.parametrize("link", ["", "index 7"], ids=["new index", "same index"])
async def test_node_joins_its_group_again_on_a_recreated_interface(device, hub, link):
    await plug_in(device, hub, link=link)
    node, other = await device.start(group=GROUP, interface=DEVICE), await hub.start(group=GROUP)
    await assert_delivers(hub, other, device, node)
    await device.ip("link delete eth0")
    await plug_in(device, hub, link=link)
    await assert_delivers(hub, other, device, node)
    await assert_delivers(device, node, hub, other)


async def test_membership_follows_the_default_route_to_another_interface(device, hub):
    await device.ip("route add default dev lo metric 100")
    node, other = await device.start(group=GROUP), await hub.start(group=GROUP, wait_for_network=True)
    await plug_in(device, hub)
    await assert_delivers(hub, other, device, node)


async def test_nodes_on_loopback_addresses_find_each_other_in_a_group(device, hub, caplog):
    await plug_in(device, hub)
    one, other = [await device.start(group=GROUP, listen="udp/127.0.0.1:0") for _ in range(2)]
    await assert_delivers(device, one, device, other)
    assert "multicast from a loopback address reaches no other machine" in caplog.text


@pytest.mark.parametrize(
    "peer", [f"udp/{HUB}", f"tcp/{HUB}", "udp/[2001:db8::2]", "tcp/[2001:db8::2]", "udp/[fe80::2%eth0]"]
)
async def test_node_finds_a_configured_peer_when_the_route_appears(device, hub, peer):
    node = await device.start(peers=(f"{peer}:7448",))
    other = await hub.start(**HUB_LISTENERS)
    await plug_in(device, hub)
    await assert_delivers(device, node, hub, other)


@pytest.mark.parametrize("transport", ["udp", "tcp"])
async def test_node_scouts_as_soon_as_it_has_a_route(device, hub, transport):
    node = await device.start(peers=(f"{transport}/{HUB}:7448",), scout_interval=3600)
    other = await hub.start(**HUB_LISTENERS)
    await plug_in(device, hub)
    await assert_delivers(device, node, hub, other)


@pytest.mark.parametrize("endpoint", [f"udp/{HUB}:7448", f"tcp/{HUB}:7448", "udp/[2001:db8::2]:7448"])
async def test_node_listens_on_an_address_that_is_assigned_later(device, hub, endpoint, caplog):
    other = await hub.start(**{"listen" if endpoint.startswith("udp") else "streams": endpoint}, wait_for_network=True)
    assert "which no interface has" in caplog.text
    node = await device.start(peers=(endpoint,))
    await plug_in(device, hub)
    await assert_delivers(device, node, hub, other)


@pytest.mark.parametrize(
    ("options", "number"),
    [
        ({"listen": f"udp/{DEVICE}:7448"}, errno.EADDRNOTAVAIL),
        ({"listen": "udp/0.0.0.0:7448", "streams": f"tcp/{DEVICE}:7448"}, errno.EADDRNOTAVAIL),
        ({"listen": "udp/0.0.0.0:7448", "group": GROUP, "interface": DEVICE}, errno.EADDRNOTAVAIL),
        ({"listen": "udp/0.0.0.0:7448", "group": GROUP}, errno.ENODEV),
    ],
    ids=["listen", "streams", "interface", "route to the group"],
)
async def test_node_without_its_network_raises_an_error_and_frees_its_port(device, options, number):
    with pytest.raises(OSError, match="set wait_for_network") as raised:
        await device.start(**options)
    assert raised.value.errno == number
    await device.start(listen="udp/0.0.0.0:7448")


async def test_name_is_used_as_soon_as_it_resolves(device, hub, monkeypatch):
    names, failures, getaddrinfo = {}, [], socket.getaddrinfo

    def look_up(host, *arguments, **options):
        if host not in names:
            failures.append(host)
            raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
        return getaddrinfo(names[host], *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    await plug_in(device, hub)
    node = await device.start(peers=("udp/hub.test:7448",), resolve_interval=3600)
    other = await hub.start(**HUB_LISTENERS)
    await eventually(lambda: failures)
    names["hub.test"] = HUB
    await assert_delivers(device, node, hub, other)


@pytest.mark.parametrize("transport", ["udp", "tcp"])
async def test_node_reaches_its_peer_after_its_own_address_has_changed(device, hub, transport, monkeypatch):
    monkeypatch.setattr(f"{TRANSPORT}.tcp.OPENING_SECONDS", 0.5)
    await plug_in(device, hub)
    node = await device.start(peers=(f"{transport}/{HUB}:7448",), lease=1.0)
    other = await hub.start(**HUB_LISTENERS, lease=1.0)
    await assert_delivers(device, node, hub, other)
    await device.ip(f"address delete {DEVICE}/24 dev eth0", "address add 192.0.2.3/24 dev eth0")
    await assert_delivers(device, node, hub, other)
