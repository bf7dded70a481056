"""Scripted upstream trackers. Each test runs on both event loops, because services use uvloop."""

import asyncio

import pytest
import uvloop

from forebay.announcer.upstream.http_upstream import HttpUpstream
from forebay.announcer.upstream.udp_upstream import UdpUpstream
from forebay.common.clock import SystemClock
from support.announcer.trackers import HttpTracker, UdpTracker


def pytest_asyncio_loop_factories(item):
    return {"asyncio": asyncio.new_event_loop, "uvloop": uvloop.new_event_loop}


@pytest.fixture
async def tracker():
    tracker = HttpTracker()
    await tracker.start()
    yield tracker
    await tracker.stop()


@pytest.fixture
async def http():
    client = HttpUpstream(SystemClock())
    yield client
    await client.close()


@pytest.fixture
async def udp_tracker():
    tracker = UdpTracker()
    await tracker.start()
    yield tracker
    tracker.stop()


@pytest.fixture
async def udp():
    client = UdpUpstream(SystemClock())
    yield client
    await client.close()


@pytest.fixture
async def fast_retry_udp():
    """Create a UDP client that retransmits after a fraction of a second."""
    client = UdpUpstream(SystemClock(), timeout=0.05)
    yield client
    await client.close()
