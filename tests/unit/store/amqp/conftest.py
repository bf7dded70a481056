"""An AMQP connection without a socket."""

import asyncio

import pytest

from support.store.amqp_peer import AmqpPeer


@pytest.fixture
async def peer(core):
    peer = await AmqpPeer(core).open()
    yield peer
    peer.transport.close()
    await asyncio.sleep(0)
