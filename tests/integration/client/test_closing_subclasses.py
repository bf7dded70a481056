"""The `close` of a subclass can still use its client, and a successful end then hands over what it has sent."""

import asyncio

import pytest

from forebay.client import ClosedError, Store, make_message
from forebay.client.sync import SyncStore

pytestmark = pytest.mark.quick


def stored(broker):
    return [each.message.body for each in broker.get("jobs", 10)]


def test_blocking_subclass_publishes_in_close(broker, shared_store):
    class Announcing(SyncStore):
        def close(self):
            self.publish("jobs", "goodbye", exchange="")
            super().close()

    with Announcing(shared_store.address, timeout=None) as store:
        store.publish("jobs", "hello", exchange="")
    assert stored(broker) == [b"hello", b"goodbye"]
    with pytest.raises(ClosedError):
        store.queues()


async def test_subclass_sends_with_its_own_publisher_in_close(broker, shared_store):
    class Announcing(Store):
        async def close(self):
            await publisher.send([make_message("jobs", "goodbye", exchange="")])
            await super().close()

    async with Announcing.connect(shared_store.address) as store:
        publisher = await store.publisher().__aenter__()
        await publisher.send([make_message("jobs", "hello", exchange="")])
    assert await asyncio.to_thread(stored, broker) == [b"hello", b"goodbye"]
