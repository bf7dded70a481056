"""A StoreQueue with default settings deletes no confirmed message, and clients still see a classic queue."""

import json

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from support.store.hub import CONFIRMED, REFUSED
from support.store.socketless import EVERYTHING, SocketlessStore
from unit.store.permissions.clients import http


@pytest.fixture
async def store(tmp_path):
    store = SocketlessStore(tmp_path, management=True)
    store.user("admin", EVERYTHING, tags=["administrator"])
    store.add("StoreQueue", "orders", maxLength=2)
    async with store.running():
        yield store


async def described(store):
    _, text = await http(store, "admin", "GET", "queues/%2F/orders", None)
    queue = json.loads(text)
    return queue["type"], queue["arguments"]


async def test_queue_stores_transient_messages_and_refuses_at_its_limit(store):
    results = await store.send(*[pb.Message(address="orders", transient=True)] * 3)
    assert [(each.outcome, each.transient) for each in results] == [(CONFIRMED, False)] * 2 + [(REFUSED, False)]


async def test_queue_is_classic_until_a_client_declares_it_as_a_quorum_queue(store):
    arguments = {"x-max-length": 2, "x-overflow": "reject-publish"}
    assert await described(store) == ("classic", arguments)
    await store.call("DeclareQueue", queue={"name": "orders", "arguments": '{"x-queue-type": "quorum"}'})
    assert await described(store) == ("quorum", arguments)
    await store.apply()
    assert await described(store) == ("quorum", arguments)
