"""Closing a node's TCP streams, on the standard event loop that programs at the edge use."""

import asyncio
import socket
from unittest.mock import Mock

import pytest

from forebay.protocols.conduit.transport.endpoints import Endpoint
from forebay.protocols.conduit.transport.tcp import TcpStreams
from forebay.protocols.conduit.wire.locators import Locator
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
async def connected():
    """Yield streams that have overfilled the kernel's buffer, and the socket of a peer that has read nothing."""
    streams = TcpStreams(Mock(), 4)
    await streams.listen(Endpoint("tcp", "127.0.0.1", 0))
    with socket.create_connection(streams.address) as peer:
        peer.setblocking(False)
        await eventually(lambda: streams._open)
        (transport,) = streams._open.values()
        sent = 0
        while not transport.get_write_buffer_size():
            streams.send_all([bytes(1000)], Locator("tcp", *peer.getsockname()))
            sent += 1000
        yield streams, transport, peer, sent


async def test_close_disconnects_a_non_reading_peer_after_the_timeout(connected, monkeypatch):
    streams, transport, _, _ = connected
    monkeypatch.setattr("forebay.protocols.conduit.transport.tcp.CLOSE_TIMEOUT", 0.05)
    await asyncio.wait_for(streams.close(), 30)
    assert transport.get_extra_info("socket").fileno() == -1


async def test_close_flushes_buffered_data_to_a_reading_peer(connected, monkeypatch):
    streams, _, peer, sent = connected
    monkeypatch.setattr("forebay.protocols.conduit.transport.tcp.CLOSE_TIMEOUT", 60)
    closing = asyncio.create_task(streams.close())
    received = 0
    while data := await asyncio.get_running_loop().sock_recv(peer, 1 << 20):
        received += len(data)
    await closing
    assert received == sent // 1000 * 1002
