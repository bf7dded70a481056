"""Consumers that read large messages late."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from pika.spec import Basic, Connection, Queue

from support.peers.amqp_client import connect_amqp

pytestmark = pytest.mark.slow

BODY = bytes(range(251)) * 50_000


async def subscribe(client, queue):
    await client.call(Queue.Declare(queue=queue, durable=True))
    await client.call(Queue.Bind(queue=queue, exchange="amq.fanout"))
    await client.consume(queue, 1)


async def test_large_fanout_to_consumers_that_do_not_read_closes_no_connection(server):
    server.spec["memory"] = {"limit": "384MiB"}
    await server.applied()
    async with AsyncExitStack() as stack:
        publisher, *consumers = [await stack.enter_async_context(connect_amqp(server.amqp_port)) for _ in range(50)]
        for number, consumer in enumerate(consumers):
            await subscribe(consumer, f"q{number}")
        publisher.publish(1, "amq.fanout", "", BODY)
        assert publisher.resolve(await publisher.read()) == [1]
        assert all([(await each.read()).body == BODY for each in reversed(consumers)])
    assert "messages use" not in server.log_text()


async def test_replies_and_the_close_follow_an_unread_body(server):
    async with connect_amqp(server.amqp_port) as client:
        await client.call(Queue.Declare(queue="q"))
        client.publish(1, "", "q", BODY)
        await client.read()
        client.send(Basic.Get(queue="q", no_ack=True))
        client.send(Basic.Qos())
        client.send(Connection.Close(200, "", 0, 0), 0)
        replies = [await client.read() for _ in range(3)]
        assert list(map(type, replies)) == [Basic.GetOk, Basic.QosOk, Connection.CloseOk]
        assert replies[0].body == BODY


async def test_socket_stays_open_for_a_limited_time_after_the_close(server):
    async with connect_amqp(server.amqp_port) as client:
        await client.close()
        for tag in range(1, 4):
            client.send(Basic.Ack(tag))
            await asyncio.sleep(0.05)
        assert not client.writer.is_closing()
        with pytest.raises(ConnectionError, match="closed the socket"):
            await client.read()
