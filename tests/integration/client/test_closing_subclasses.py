"""The `close` of a subclass can still use its client, and a successful end then hands over what it has sent."""

import asyncio

import pytest

from forebay.client import ClosedError, Store, make_message
from forebay.client.store import client as client_module
from forebay.client.store import publisher as publisher_module
from forebay.client.sync import SyncStore
from forebay.common.ending import hand_over
from integration.client.scripted_store import ScriptedStore, serving
from support.common.eventually import eventually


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


async def test_pending_messages_are_stored_before_a_subclass_closes_its_publisher():
    class Tidy(Store):
        async def close(self):
            await publisher.close()
            await super().close()

    server = ScriptedStore()
    async with serving(server) as port, Tidy.connect(f"127.0.0.1:{port}") as store:
        publisher = await store.publisher().__aenter__()
        pending = [asyncio.create_task(publisher.publish(make_message("jobs", "job"))) for _ in range(3)]
    await asyncio.gather(*pending)
    assert server.stored == [b"job"] * 3


async def test_blocking_subclass_closes_after_the_calls_of_other_threads_have_their_outcomes():
    class Observing(SyncStore):
        def close(self):
            seen.extend(server.stored)
            super().close()

    server, seen = ScriptedStore(), []
    server.open.clear()
    async with serving(server) as port:
        store = Observing(f"127.0.0.1:{port}")
        publishing = asyncio.create_task(asyncio.to_thread(store.publish, "jobs", "job"))
        await eventually(lambda: server.streams and server.streams[0][1])
        asyncio.get_running_loop().call_later(0.05, server.open.set)
        await asyncio.to_thread(store.__exit__, None, None, None)
        await publishing
    assert seen == [b"job"]


async def test_waits_before_and_in_close_share_one_limit(monkeypatch):
    async def note_limit(work, seconds):
        limits.append(seconds)
        await hand_over(work, seconds)

    server, limits = ScriptedStore(), []
    server.open.clear()
    monkeypatch.setattr(client_module, "HANDOVER_SECONDS", 0.05)
    monkeypatch.setattr(publisher_module, "hand_over", note_limit)
    async with serving(server) as port, Store.connect(f"127.0.0.1:{port}") as store:
        publisher = await store.publisher().__aenter__()
        await publisher.send([make_message("jobs", "never confirmed")])
    assert limits == [0.05, 0]
    assert publisher.over
