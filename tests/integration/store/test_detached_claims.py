"""The claim and the positions of a queue outlast its absence from the configuration."""

import pytest

from forebay.client import LifecycleClient
from support.store.server import run_store

pytestmark = pytest.mark.slow


async def test_a_drained_queue_keeps_its_claim_and_positions_while_it_is_detached():
    async with run_store({"q": {"maxPriority": 1}}) as server, server.client() as store:
        await store.publish("q", b"read")
        token = await store.claim("q", "reader")
        ends = [level.next for level in (await store.positions("q", token)).levels]
        assert await store.commit("q", token, ends) == 1
        before = await store.positions("q")

        spec = server.queues.pop("q")
        await server.applied()
        server.queues["q"] = spec
        await server.applied()
        assert await store.positions("q") == before

        await store.release("q")
        del server.queues["q"]
        await server.applied()
        async with LifecycleClient.connect(server.address) as lifecycle:
            assert not await lifecycle.detached()
