"""The handshake of UDP links."""

import asyncio
import socket
from unittest.mock import Mock

import pytest

from forebay.common.clock import SystemClock
from forebay.common.errors import UnavailableError
from forebay.router.links.datagrams import Datagram, DatagramCodec, Kind
from forebay.router.links.settings import LinksSettings
from forebay.router.links.udp import UdpEndpoint
from forebay.router.settings import RouterSettings
from support.common.eventually import eventually
from support.router.routers import Router

KEY = b"sixteen octets--"


async def open_endpoint(listen: str, accepted: list) -> tuple[UdpEndpoint, int]:
    endpoint = UdpEndpoint(KEY, SystemClock(), accepted.append, Mock())
    return endpoint, await endpoint.open(listen)


@pytest.mark.parametrize(
    ("listen", "host"),
    [("127.0.0.1:0", "127.0.0.1"), ("[::]:0", "127.0.0.1"), ("[::]:0", "[::1]"), ("[::]:0", "localhost")],
    ids=["IPv4", "IPv4 by all", "IPv6 by all", "name by all"],
)
async def test_udp_endpoint_dials_by_ipv4_ipv6_or_host_name(listen, host):
    here, there = [], []
    caller, _ = await open_endpoint(listen, here)
    called, port = await open_endpoint(listen, there)
    try:
        session = await caller.call(f"{host}:{port}", 7)
        assert session.address[1] == port
    finally:
        caller.close()
        called.close()


@pytest.mark.usefixtures("no_names")
async def test_dialing_an_unresolvable_udp_host_raises_unavailable():
    endpoint, _ = await open_endpoint("127.0.0.1:0", [])
    try:
        with pytest.raises(UnavailableError, match=r"cannot resolve nowhere\.invalid:1"):
            await endpoint.call("nowhere.invalid:1", 7)
    finally:
        endpoint.close()


@pytest.fixture
def version_1():
    """The socket of a fake router, whose handshake states no version."""
    with socket.socket(type=socket.SOCK_DGRAM) as fake:
        fake.bind(("127.0.0.1", 0))
        fake.setblocking(False)
        yield fake


def sealed(datagram):
    codec = DatagramCodec(KEY)
    return codec.seal(codec.header(datagram))


async def test_router_that_answers_with_version_1_is_refused(version_1):
    endpoint, port = await open_endpoint("127.0.0.1:0", [])
    address = f"127.0.0.1:{version_1.getsockname()[1]}"
    try:
        calling = asyncio.create_task(endpoint.call(address, 7))
        await asyncio.get_running_loop().sock_recv(version_1, 100)
        version_1.sendto(sealed(Datagram(Kind.COOKIE, False, 7, 1234)), ("127.0.0.1", port))
        with pytest.raises(UnavailableError, match=f"{address} uses version 1 .*: upgrade that router"):
            await calling
    finally:
        endpoint.close()


async def test_caller_with_version_1_gets_no_cookie_and_is_counted_as_refused(version_1):
    router = Router(RouterSettings(), LinksSettings(udp_listen="127.0.0.1:0", key=KEY))
    await router.start()
    try:
        version_1.sendto(sealed(Datagram(Kind.INIT, True, 7, 0)), ("127.0.0.1", router.node.udp_port))
        [sample] = await eventually(
            lambda: [each for each in router.switch.refusals.metric("refusals", "").samples if each.value]
        )
    finally:
        await router.stop()
    assert (sample.labels, sample.value) == ({"reason": "LINK_DENIED"}, 1)
    with pytest.raises(BlockingIOError):
        version_1.recv(100)
