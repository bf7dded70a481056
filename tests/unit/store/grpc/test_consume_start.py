"""The start of a Consume stream: reply queues, and the queue's requeue mode."""

import asyncio
from contextlib import aclosing

import pytest

from forebay.common.errors import InvalidArgumentError, NotFoundError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.reply_queues import DIRECT_REPLY_TO, reply_queue_name
from support.common.eventually import eventually
from support.store.socketless import SocketlessStore
from unit.store.grpc.streams import Requests

KEY = bytes(range(16))
REPLIES = {"queue": DIRECT_REPLY_TO, "no_ack": True, "reply_key": KEY}


@pytest.fixture
async def store(tmp_path):
    store = SocketlessStore(tmp_path)
    store.spec = {"virtualHosts": [{"name": "shop"}]}
    store.user("tenant", {"read": "^jobs$"})
    async with store.running():
        yield store


def consume(store, user=None, **start):
    return aclosing(store.handle("Consume", Requests(pb.ConsumeRequest(start={"credit": 9, **start})), user))


async def read(responses):
    return pb.ConsumeResponse.FromString(await anext(responses))


async def reply(store):
    return await store.publish(pb.Message(exchange="", address=reply_queue_name(KEY), body=b"answer"))


async def test_reply_queue_needs_no_permission_and_ends_with_its_stream(store):
    async with consume(store, "tenant", **REPLIES) as replies:
        await read(replies)
        assert await reply(store) == [pb.OUTCOME_CONFIRMED]
        assert (await read(replies)).deliveries[0].message.body == b"answer"
    assert await reply(store) == [pb.OUTCOME_UNROUTED]


async def test_reconnect_takes_the_reply_queue_from_its_dead_stream(store):
    async with consume(store, **REPLIES) as dead, consume(store, **REPLIES) as replies:
        await read(dead)
        await read(replies)
        await dead.aclose()
        await reply(store)
        assert (await read(replies)).deliveries


async def test_stream_that_ends_during_the_creation_leaves_no_reply_queue(store):
    async with consume(store, **REPLIES) as replies:
        reading = asyncio.ensure_future(read(replies))
        queues = store.session().broker.queues
        while not queues._busy:  # noqa: ASYNC110 - it steps through the creation
            await asyncio.sleep(0)
        reading.cancel()
        await asyncio.wait([reading])
    await queues.idle(reply_queue_name(KEY))
    await eventually(lambda: not queues.by_name)


async def test_name_of_a_reply_queue_gives_no_access_to_it(store):
    async with consume(store, **REPLIES) as replies, consume(store, "tenant", queue=reply_queue_name(KEY)) as other:
        await read(replies)
        with pytest.raises(PermissionDeniedError):
            await read(other)


@pytest.mark.parametrize(
    ("changes", "error"),
    [
        ({"queue": f"shop::{DIRECT_REPLY_TO}"}, NotFoundError),
        ({"queue": "jobs"}, InvalidArgumentError),
        ({"no_ack": False}, InvalidArgumentError),
        ({"reply_key": b"short"}, InvalidArgumentError),
    ],
)
async def test_invalid_or_foreign_reply_queue_is_refused(store, changes, error):
    async with consume(store, "tenant", **REPLIES | changes) as replies:
        with pytest.raises(error):
            await read(replies)


@pytest.mark.quick("spec3-2")
@pytest.mark.parametrize(
    ("spec", "mode"),
    [
        ({}, pb.REQUEUE_MODE_IMMEDIATE),
        ({"singleActiveConsumer": True}, pb.REQUEUE_MODE_ORDERED),
        ({"redelivery": {"delay": "1s"}, "singleActiveConsumer": True}, pb.REQUEUE_MODE_DELAYED),
        ({"requeueDelay": "1s"}, pb.REQUEUE_MODE_DELAYED),
    ],
)
async def test_first_response_has_the_requeue_mode(store, spec, mode):
    store.add("StoreQueue", "jobs", **spec)
    await store.apply()
    async with consume(store, queue="jobs") as responses:
        assert (await read(responses)).requeue_mode == mode


async def test_changed_requeue_mode_comes_with_the_next_delivery(store):
    store.add("StoreQueue", "jobs")
    await store.apply()
    async with consume(store, queue="jobs") as responses:
        await read(responses)
        store.add("StoreQueue", "jobs", requeueDelay="1s")
        await store.apply()
        await store.publish(pb.Message(address="jobs"))
        assert (await read(responses)).requeue_mode == pb.REQUEUE_MODE_DELAYED
