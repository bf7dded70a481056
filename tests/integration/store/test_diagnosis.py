"""What a user can see and do during an incident: consumers, connections and paused queues."""

import asyncio
import os
import socket

import pika
import pytest

from forebay.cli.store.views import consumer_row, queue_row
from forebay.common.errors import NotFoundError
from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow


@pytest.fixture
async def server(tmp_path):
    async with run_store({"jobs": {"deliveryLimit": 1}}, tmp_path) as server:
        yield server


async def take(consumer, count):
    deliveries = []
    while len(deliveries) < count:
        deliveries += await consumer.read()
    return deliveries


@pytest.mark.quick
async def test_consumer_keeps_the_name_that_it_was_given(server):
    async with server.client() as store, store.consume("jobs", consumer="billing") as consumer:
        await store.publish("jobs", b"job")
        await consumer.read()
        assert [consumer_row(each)[0] for each in (await store.queue("jobs")).consumers] == ["billing"]


async def test_consumer_and_connection_show_what_they_have_done(server):
    async with server.client() as store, store.consume("jobs") as consumer:
        for number in range(6):
            await store.publish("jobs", b"job", message_id=f"job-{number}")
        first, second, third, hung, *_ = await take(consumer, 6)
        first.ack()
        second.ack()
        third.reject()

        async def settled():
            [status] = (await store.queue("jobs")).consumers
            return status if status.unacked == 3 else None

        status = await eventually(settled)
        assert consumer_row(status)[:2] == (f"{socket.gethostname()}:{os.getpid()}", status.peer)
        assert (status.acked, status.failed) == (2, 1)
        assert (status.oldest.position, status.oldest.message_id) == (hung.position, "job-3")
        assert status.seconds_per_message > 0
        assert status.oldest.seconds > 0
        [connection] = [each async for each in store.connections()]
        assert (connection.published, connection.delivered, connection.unacked) == (6, 6, 3)
        with pytest.raises(NotFoundError):
            await store.close_connections(status.peer + "0")
        assert await store.close_connections(status.peer) == 1


def poll(url):
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        return connection.channel().basic_get("jobs")[0]


@pytest.mark.parametrize("source", ["queue", "policy"])
async def test_paused_queue_accepts_messages_but_delivers_none_until_it_resumes(server, source):
    async def pause(value):
        if source == "queue":
            server.queues["jobs"]["pause"] = value
        else:
            server.queues["jobs"]["pause"] = False
            server.policy("incident", "^jobs$", pause=value)
        await server.applied()

    server.enable_amqp()
    await pause(True)
    async with server.client() as store:
        await store.publish("jobs", b"first")
    await server.stop()
    await server.start()
    async with server.client() as store, store.consume("jobs") as consumer:
        await store.publish("jobs", b"second")
        assert not await store.get("jobs")
        assert await asyncio.to_thread(poll, server.amqp_url) is None
        status = (await store.queue("jobs")).status
        assert (queue_row(status)[1], status.ready, status.counters.delivered) == ("paused", 2, 0)
        await pause(False)
        assert [each.body for each in await take(consumer, 2)] == [b"first", b"second"]
