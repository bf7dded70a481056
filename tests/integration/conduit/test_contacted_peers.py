"""An embedded node that only lists its peers accepts nobody else."""

import socket

import pytest

from forebay.client.conduit import Node
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import VERSION, Hello, KeepAlive, Open, Role
from support.common.eventually import eventually
from support.conduit.loopback_nodes import locator_of, settings


def port_locator(node):
    return f"udp/127.0.0.1:{node.address[1]}"


def refusals(node):
    return node.participant.node.sessions.problems.counts["access_denied"]


def send(sock, message, node):
    encode(datagram := bytearray(), message)
    sock.sendto(datagram, ("127.0.0.1", node.address[1]))


def udp_socket(host, port=0):
    sock = socket.socket(type=socket.SOCK_DGRAM)
    sock.bind((host, port))
    return sock


async def test_node_that_dials_a_device_is_refused_and_logged(caplog):
    async with (
        Node(settings()) as hub,
        Node(settings(locator_of(hub), listen=None)) as device,
        Node(settings(port_locator(device))) as stranger,
    ):
        await eventually(lambda: refusals(device) >= 2 and hub.peer_id in device.peers)
        assert not stranger.peers
        await eventually(lambda: "or set `listen`" in caplog.text)
        assert f"{stranger.address[1]}" in caplog.text


@pytest.mark.parametrize("options", [{"listen": "udp/0.0.0.0:0"}, {"listen": None, "keys": {1: bytes(16)}}])
async def test_device_with_listen_or_keys_accepts_other_nodes(options):
    async with (
        Node(settings("udp/127.0.0.1:9", **options)) as device,
        Node(settings(port_locator(device), keys=options.get("keys", {}))) as other,
    ):
        await eventually(lambda: other.peer_id in device.peers)


@pytest.mark.parametrize("message", [Hello(Role.PEER, ()), KeepAlive(b"x"), Open(VERSION, b"x", 50, (), ())], ids=type)
async def test_unasked_message_opens_no_session(message):
    with udp_socket("127.0.0.1") as absent, udp_socket("127.0.0.1") as stranger:
        async with Node(settings(f"udp/127.0.0.1:{absent.getsockname()[1]}", listen=None)) as device:
            send(stranger, message, device)
            await eventually(lambda: refusals(device) == 1)
            assert not len(device.participant.node.sessions.peers)


@pytest.mark.parametrize("is_connected", [False, True])
async def test_other_host_is_refused_on_the_port_of_a_listed_peer(is_connected):
    async with Node(settings()) as hub:
        port = hub.address[1]
        with udp_socket("127.0.0.2", port), udp_socket("127.0.0.3", port) as stranger:
            async with Node(settings(f"udp/127.0.0.{1 if is_connected else 2}:{port}", listen=None)) as device:
                await eventually(lambda: bool(device.peers) == is_connected)
                for message in Hello(Role.PEER, ()), KeepAlive(hub.peer_id), Open(VERSION, hub.peer_id, 50, (), ()):
                    send(stranger, message, device)
                await eventually(lambda: refusals(device) == 3)
                assert len(device.participant.node.sessions.peers) == is_connected


@pytest.mark.slow
async def test_peer_with_several_addresses_is_reached_at_the_listed_one():
    async with (
        Node(settings(listen="udp/0.0.0.0:0")) as hub,
        Node(settings(f"udp/127.0.0.2:{hub.address[1]}", listen=None)) as device,
    ):
        await eventually(lambda: hub.peer_id in device.peers)
        assert not refusals(device)
