"""SIGKILL under AMQP traffic loses no confirmed message or declaration."""

import asyncio
from contextlib import suppress
from itertools import count
from random import Random

import pytest
from pika.spec import Basic, Exchange, Queue

from support.common.environment import SCALE, SEED
from support.common.eventually import eventually
from support.peers.amqp_client import connect_amqp
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

KILLS = 4 * SCALE
QUEUES = ("consumed", "kept")


def body_of(number: int) -> bytes:
    """Small bodies are kept in a queue's index, large ones in the message store."""
    return b"%7d " % number * (1, 100, 3000)[number % 3]


class Traffic:
    """Clients that run until their connection ends, and the promises that the Store has made to them."""

    def __init__(self, port: int) -> None:
        self._port, self._numbers = port, count()
        self.confirmed: set[int] = set()
        self.declared: list[str] = []
        self.received = {queue: set[int]() for queue in QUEUES}

    async def publish(self, window: int, delay: int = 0) -> None:
        with suppress(ConnectionError):
            async with connect_amqp(self._port) as client:
                while True:
                    while len(client.unconfirmed) < window:
                        number = next(self._numbers)
                        headers = {"number": number} | ({"x-forebay-delay": delay} if delay else {})
                        client.publish(number, "events", "", body_of(number), headers=headers)
                    confirm = await client.read()
                    assert isinstance(confirm, Basic.Ack)
                    self.confirmed.update(client.resolve(confirm))

    async def declare(self) -> None:
        with suppress(ConnectionError):
            async with connect_amqp(self._port) as client:
                for _ in range(50):
                    name = f"declared-{next(self._numbers)}"
                    await client.call(Queue.Declare(queue=name, durable=True))
                    await client.call(Queue.Bind(queue=name, exchange="amq.direct", routing_key=name))
                    self.declared.append(name)

    async def consume(self, queue: str) -> None:
        with suppress(ConnectionError):
            async with connect_amqp(self._port) as client:
                await client.consume(queue, 50)
                while delivery := await client.read():
                    number = delivery.properties.headers["number"]
                    assert delivery.body == body_of(number)
                    self.received[queue].add(number)
                    client.send(Basic.Ack(delivery.delivery_tag))

    async def wait_for_progress(self, confirms: int) -> None:
        confirmed, declared = len(self.confirmed) + confirms, len(self.declared)
        await eventually(lambda: len(self.confirmed) >= confirmed and len(self.declared) > declared)

    def check_received(self) -> bool:
        for queue, received in self.received.items():
            assert not self.confirmed - received, queue
        return True


@pytest.fixture
async def store(tmp_path):
    server = StoreServer(tmp_path)
    server.enable_amqp()
    await server.start()
    yield server
    await server.close()


async def test_confirmed_messages_and_declarations_survive_sigkill(store):
    random, traffic = Random(SEED), Traffic(store.amqp_port)
    async with connect_amqp(store.amqp_port) as client:
        await client.call(Exchange.Declare(exchange="events", type="fanout", durable=True))
        for queue in QUEUES:
            await client.call(Queue.Declare(queue=queue, durable=True))
            await client.call(Queue.Bind(queue=queue, exchange="events"))

    for _ in range(KILLS):
        async with asyncio.TaskGroup() as group:
            publishers = traffic.publish(1), traffic.publish(100), traffic.publish(10, delay=100)
            for each in (*publishers, traffic.declare(), traffic.consume("consumed")):
                group.create_task(each)
            await traffic.wait_for_progress(random.randrange(1, 2000))
            await store.kill()
        await store.start()

    async with connect_amqp(store.amqp_port) as client:
        for name in traffic.declared:
            client.publish(0, "amq.direct", name, b"")
            assert isinstance(await client.read(), Basic.Ack), f"{name} or its binding is lost"
    async with asyncio.TaskGroup() as group:
        for queue in QUEUES:
            group.create_task(traffic.consume(queue))
        await eventually(traffic.check_received)
        await store.stop()
