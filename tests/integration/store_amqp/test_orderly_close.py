"""An AMQP consumer that closes in order has not died."""

import asyncio

import pytest

from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest.fixture
async def server(tmp_path):
    server = StoreServer(tmp_path)
    server.enable_amqp()
    server.queue("jobs", deliveryLimit=3)
    await server.start()
    yield server
    await server.close()


@pytest.mark.parametrize("closed", ["channel", "connection"])
async def test_next_consumer_gets_a_full_batch_at_once(server, connect, closed):
    def take_batch():
        channel, bodies = connect(server), []
        channel.basic_qos(prefetch_count=3)
        for method, _, body in channel.consume("jobs", inactivity_timeout=5):
            if not method or len(bodies := [*bodies, body]) == 3:
                break
        (channel if closed == "channel" else channel.connection).close()
        return bodies

    async with server.client() as client:
        for body in "abc":
            await client.publish("jobs", body)
    for _ in range(2):
        assert await asyncio.to_thread(take_batch) == [b"a", b"b", b"c"]
