"""A real kernel carries a burst of datagrams unchanged, whether or not they fit into the MTU of their route."""

from contextlib import closing

import pytest

from forebay.protocols.conduit.transport.udp import open_unicast
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.conduit.machines import run_machine
from support.kube.pod_network import missing_network_prerequisites

pytestmark = pytest.mark.slow

BURST = [bytes([index]) * 1400 for index in range(10)]


async def receive_burst(host):
    received = []
    with closing(open_unicast(host, 0, 1 << 20)) as one, closing(open_unicast(host, 0, 1 << 20)) as other:
        one.send_all(BURST, other.address)

        def is_complete():
            received.extend(datagram for datagram, _ in other.read())
            return len(received) >= len(BURST)

        await eventually(is_complete)
    return received


@pytest.mark.parametrize("mtu", [1280, 1500])
async def test_burst_arrives_over_ipv4_and_ipv6(mtu):
    if reason := missing_network_prerequisites():
        missing(reason)
    async with run_machine() as machine:
        await machine.ip(f"link set lo mtu {mtu}")
        for host in ("127.0.0.1", "::1"):
            assert await machine.run(receive_burst(host)) == BURST
