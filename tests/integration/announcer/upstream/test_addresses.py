"""A tracker whose host name has two addresses, of which the first is broken."""

import asyncio
import socket
from urllib.parse import urlsplit

import pytest

from forebay.announcer.forwarding.outcome import UpstreamResponse
from forebay.runtime.network import happy_eyeballs
from support.announcer.dispatcher_harness import announce, spec
from support.announcer.trackers import UdpTracker
from support.common.addresses import BROKEN, FAULTS, NAME, WORKING, broken_address, resolve_to_both

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
async def resolver(monkeypatch):
    resolve_to_both(monkeypatch)


@pytest.fixture
def no_parallel_attempts(monkeypatch):
    """Keep a stall of the test from letting the second address win the first connection."""
    monkeypatch.setattr(happy_eyeballs, "ATTEMPT_DELAY", 60)


async def is_answered(client, tracker, timeout=10.0):  # noqa: ASYNC109
    try:
        async with asyncio.timeout(timeout):
            outcome = await client.announce(spec(url=tracker.url().replace(WORKING, NAME)), announce())
    except TimeoutError:
        return False
    return isinstance(outcome, UpstreamResponse)


@pytest.mark.parametrize("fault", FAULTS)
async def test_http_upstream_falls_back_to_the_second_resolved_address(http, tracker, fault):
    with broken_address(fault, urlsplit(tracker.url()).port):
        assert await is_answered(http, tracker)


async def test_http_avoids_an_address_that_accepted_and_did_not_answer(http, tracker, no_parallel_attempts):
    loop = asyncio.get_running_loop()
    with socket.create_server((BROKEN, tracker.port)) as hanging:
        hanging.setblocking(False)
        asking = asyncio.create_task(is_answered(http, tracker, timeout=60))
        connection, _ = await loop.sock_accept(hanging)
        with connection:
            # Give up as a timeout does, but only once the request has arrived.
            assert await loop.sock_recv(connection, 1)
            assert asking.cancel()
            await asyncio.wait([asking])
            assert await is_answered(http, tracker)


@pytest.mark.parametrize("fault", FAULTS)
async def test_udp_upstream_falls_back_to_the_second_resolved_address(udp, udp_tracker, fault):
    with broken_address(fault, urlsplit(udp_tracker.url()).port):
        assert await is_answered(udp, udp_tracker)
        assert await is_answered(udp, udp_tracker)
    assert len(udp_tracker.connects) == 1


async def test_udp_upstream_fails_over_when_an_address_stops_responding(udp, udp_tracker, no_parallel_attempts):
    first = UdpTracker()
    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(
        lambda: first, local_addr=(BROKEN, urlsplit(udp_tracker.url()).port)
    )
    first.transport = transport
    assert await is_answered(udp, udp_tracker)
    first.drop_announces = 1000
    assert not await is_answered(udp, udp_tracker, timeout=0.1)
    assert await is_answered(udp, udp_tracker)
    transport.close()
