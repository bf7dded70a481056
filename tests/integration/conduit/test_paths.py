"""A device lists several addresses of one gateway, on real sockets."""

import asyncio
import socket

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.protocols.conduit.transport import reply_addresses, tcp
from forebay.protocols.conduit.transport.udp import UdpSocket
from support.common.eventually import eventually
from support.conduit.simulated_network import numbered

pytestmark = pytest.mark.slow

FIRST, SECOND = "127.0.0.2", "127.0.0.3"
FAST = {"scout_interval": 0.1, "lease": 60.0, "discovery_timeout": 3600.0}


@pytest.fixture
async def gateway():
    async with Node(ConduitNodeSettings(listen="udp/0.0.0.0:0", streams="tcp/127.0.0.1:0", **FAST)) as node:
        yield node


def device_of(*peers, **options):
    return Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=peers, **FAST), **options)


def udp_paths(gateway):
    return [f"udp/{host}:{gateway.address[1]}" for host in (FIRST, SECOND)]


async def check_delivery(device, gateway):
    """The first write waits for the configured peers, so it returns only if all of them are recognized."""
    received = []

    async def take(delivery):
        received.extend(delivery.payloads)

    gateway.subscribe("/a", take)
    publisher = device.publisher("/a")
    await eventually(lambda: publisher.matched)
    async with asyncio.timeout(30):
        await publisher.write(numbered(10))
    await eventually(lambda: received == numbered(10))


async def test_udp_and_tcp_share_one_session_and_the_spare_connection_stays_open(gateway):
    events = []
    paths = f"udp/{FIRST}:{gateway.address[1]}", f"tcp/127.0.0.1:{gateway.stream_address[1]}"
    async with device_of(*paths, on_peer=events.append) as device:
        await check_delivery(device, gateway)
        streams = device._runtime.engine._streams
        ((address, connection),) = streams._open.items()
        stream = connection.get_protocol()
        stream.opened_at -= tcp.OPENING_SECONDS
        await eventually(lambda: stream.heard_at > stream.opened_at + tcp.OPENING_SECONDS + 0.3)
        assert not streams.close_if_silent(address)
        assert len(events) == 1


async def test_blocked_udp_address_is_not_awaited_if_its_port_answers_by_tcp(gateway):
    address = f"127.0.0.1:{gateway.stream_address[1]}"
    async with device_of(f"udp/{address}", f"tcp/{address}") as device:
        await check_delivery(device, gateway)


@pytest.mark.parametrize("direction", ["to", "from"])
@pytest.mark.parametrize("is_connected", [True, False], ids=["in a session", "from the start"])
async def test_gateway_answers_from_its_second_address_if_the_first_fails(
    gateway, monkeypatch, direction, is_connected
):
    send = UdpSocket.send_all

    def send_unless_failed(sock, datagrams, address):
        ancillary = sock.reply_addresses and sock.reply_addresses.get(address)
        source = socket.inet_ntoa(ancillary[0][2][4:8]) if ancillary else ""
        if {"to": address[0], "from": source}[direction] != FIRST:
            send(sock, datagrams, address)

    monkeypatch.setattr(reply_addresses, "MIN_SWITCH_INTERVAL", 0.15)
    async with device_of(*udp_paths(gateway)) as device:
        if is_connected:
            await check_delivery(device, gateway)
        monkeypatch.setattr(UdpSocket, "send_all", send_unless_failed)
        await eventually(lambda: [peer.address[0] for peer in device._runtime.peers] == [SECOND], within=20.0)
