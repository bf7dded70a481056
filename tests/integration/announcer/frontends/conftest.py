"""Frontends on loopback. Each test runs on both event loops, because services use uvloop."""

import asyncio
from ipaddress import ip_network

import pytest
import uvloop

from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_server import HttpLimits, HttpServer
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.frontends.udp_handler import UdpHandler
from forebay.announcer.frontends.udp_server import UdpServer
from forebay.announcer.wire.connection_id import ConnectionIds
from forebay.common.network.address import Address
from forebay.runtime.grpc.refusals import Refusals
from support.announcer.swarms import make_announce_handler
from support.common.fake_clock import FakeClock, settle


def pytest_asyncio_loop_factories(item):
    return {"asyncio": asyncio.new_event_loop, "uvloop": uvloop.new_event_loop}


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def announce_handler():
    return make_announce_handler()


@pytest.fixture
async def http(announce_handler, clock):
    """Run an HTTP frontend that listens on `port` on all addresses."""
    proxies = TrustedProxies([ip_network("127.0.0.2/32")])
    frontend = HttpServer(
        HttpHandler(announce_handler, {}), proxies, HttpLimits(max_connections=10, idle=60.0), Refusals(clock), clock
    )
    frontend.port = await frontend.start(Address("::", 0))
    yield frontend
    await frontend.stop()
    # A connection with unsent responses would stay open until the frontend notices the disconnect.
    for connection in tuple(frontend.connections):
        connection.abort()
    await settle()


@pytest.fixture
async def udp(announce_handler, clock):
    """Run a UDP frontend that listens on `port` on all addresses."""
    frontend = UdpServer(UdpHandler(announce_handler, ConnectionIds(bytes(32))), clock)
    frontend.port = await frontend.start(Address("::", 0))
    yield frontend
    frontend.stop()
