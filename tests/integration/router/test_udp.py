"""Address resolution for UDP links."""

import pytest

from forebay.router.links.udp import UdpEndpoint
from forebay.runtime import SystemClock, UnavailableError

pytestmark = pytest.mark.slow

KEY = b"sixteen octets--"


async def open_endpoint(listen: str, accepted: list) -> tuple[UdpEndpoint, int]:
    endpoint = UdpEndpoint(KEY, SystemClock(), accepted.append)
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
