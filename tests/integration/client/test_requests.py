"""Request and reply, among the Python clients and with AMQP."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock, Mock

import pika
import pytest

from forebay.client import (
    ClientError,
    ClosedError,
    DeadlineExceededError,
    NotStoredError,
    Store,
)
from forebay.client.store import replies
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.testing import TemporaryStore
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture
async def store(shared_store, broker):
    async with Store.connect(shared_store.address) as store:
        yield store


@pytest.fixture
def channel(shared_store, broker):
    with pika.BlockingConnection(pika.URLParameters(shared_store.amqp_url)) as connection:
        yield connection.channel()


def shout(job):
    job.reply(job.body.upper(), content_type="text/plain")


async def shout_async(job):
    shout(job)


async def has_request(store):
    return (await store.queue("jobs")).status.ready


@pytest.mark.quick("shout_async")
@pytest.mark.parametrize("handler", [shout, shout_async])
async def test_concurrent_requests_each_get_their_own_reply(store, handler):
    async with store.worker("jobs", handler, concurrency=2, prefetch=10):
        await store.publish("jobs", "wants no reply")
        answers = await asyncio.gather(*(store.request("jobs", word) for word in "abcdef"))
    assert [(each.body.decode(), each.content_type) for each in answers] == [(word, "text/plain") for word in "ABCDEF"]


def test_blocking_request_is_answered_from_a_consumer_loop(broker):
    with ThreadPoolExecutor(1) as pool, broker.consume("jobs") as jobs:
        answer = pool.submit(broker.request, "jobs", "question")
        job = jobs.receive()
        with pytest.raises(ClientError, match=r"store\.reply"):
            job.reply("answer")
        assert broker.reply(job, "answer")
        job.ack()
        assert answer.result().body == b"answer"


def test_amqp_server_answers_a_request(broker, channel):
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(broker.request, "jobs", "question")
        _, asked, _ = next(channel.consume("jobs", auto_ack=True))
        channel.basic_publish("", asked.reply_to, "answer", pika.BasicProperties(correlation_id=asked.correlation_id))
        assert answer.result().body == b"answer"


@pytest.mark.parametrize("direct", [True, False])
async def test_worker_answers_an_amqp_client(store, channel, direct):
    def call():
        queue = "amq.rabbitmq.reply-to" if direct else channel.queue_declare("", exclusive=True).method.queue
        answers = []
        channel.basic_consume(queue, lambda *delivery: answers.append(delivery[2:]), auto_ack=True)
        channel.basic_publish("", "jobs", "question", pika.BasicProperties(reply_to=queue, correlation_id="7"))
        while not answers:
            channel.connection.process_data_events(1)
        return answers[0]

    async with store.worker("jobs", shout):
        properties, body = await asyncio.to_thread(call)
    assert (properties.correlation_id, body) == ("7", b"QUESTION")


async def test_unanswered_request_times_out_and_expires(store):
    with pytest.raises(NotStoredError):
        await store.request("nowhere", "question")
    with pytest.raises(DeadlineExceededError) as caught:
        await store.request("jobs", "question", timeout=0.2)
    assert caught.value.may_arrive

    async def has_expired():
        return not await has_request(store)

    await eventually(has_expired)


async def test_request_to_a_stopped_store_is_never_sent():
    async with Store.connect(f"127.0.0.1:{free_port()}") as store:
        with pytest.raises(DeadlineExceededError, match="never will be"):
            await store.request("jobs", "question", timeout=0.05)


async def test_reply_to_a_requester_that_has_closed_is_dropped(store, shared_store, monkeypatch):
    monkeypatch.setattr(replies, "RECONNECT_SECONDS", 0)
    async with store.consume("jobs") as jobs:
        async with Store.connect(shared_store.address) as requester:
            asking = asyncio.ensure_future(requester.request("jobs", "question"))
            [job] = await jobs.read()
        with pytest.raises(ClosedError):
            await asking
        assert not await store.reply(job, "answer")
        job.ack()


@pytest.mark.quick
async def test_reply_that_an_mqtt_subscriber_got_is_not_repeated():
    forwarded = NotStoredError(1, pb.Confirm(first=1, count=1, outcome=pb.OUTCOME_UNROUTED, forwarded=True))
    publisher = Mock(publish=AsyncMock(side_effect=[forwarded, None]), _connected_seconds=lambda: 0.0)
    assert await replies.send_reply(lambda: publisher, pb.Message(address="answers.1"))
    assert publisher.publish.await_count == 1


async def test_request_survives_a_restart_even_if_the_worker_reconnects_first(monkeypatch):
    monkeypatch.setattr(replies, "RECONNECT_SECONDS", 3600)
    with TemporaryStore(["jobs"]) as server:
        async with Store.connect(server.address) as requester, Store.connect(server.address) as responder:
            asking = asyncio.ensure_future(requester.request("jobs", "question", timeout=120))
            await eventually(lambda: has_request(responder))
            may_reconnect = asyncio.Event()
            requester._requesters["amq.rabbitmq.reply-to"]._consumer._stream._retrying.wait_after = lambda *_, **__: (
                may_reconnect.wait()
            )
            await asyncio.to_thread(server.stop)
            await asyncio.to_thread(server.start)
            async with responder.worker("jobs", shout):
                await eventually(lambda: responder._publisher and responder._publisher.counts.unrouted)
                may_reconnect.set()
                assert (await asking).body == b"QUESTION"
                assert (await requester.request("jobs", "again")).body == b"AGAIN"
