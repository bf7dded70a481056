"""A tenant that takes each shared resource: once if it is well-behaved, or until the Store stops it."""

import asyncio
from contextlib import AsyncExitStack
from itertools import count

from pika.spec import Basic, Queue

from support.peers.amqp_client import AmqpClient, connect_amqp
from support.peers.mqtt_client import MqttClient, QuotaExceededError, connect_mqtt
from support.store.workload.clients import STALL_SECONDS
from support.store.workload.cluster import WorkloadCluster

BACKLOG = "tenant-backlog"
BODY = bytes(500_000)
FILTERS = 8
TOPICS = 100
"""The filters of a session, and the retained topics of an item. Fewer would take minutes to use up the memory."""


class Tenant(AsyncExitStack):
    """Each of the plan's `LEAKS` is a method that takes one item, and raises `ConnectionError` if that is refused."""

    def __init__(self, cluster: WorkloadCluster, user: str, host: str) -> None:
        super().__init__()
        self._cluster = cluster
        self._user = user
        self._host = host
        self._names = (f"tenant-{number}" for number in count())
        self._amqp: AmqpClient
        self._mqtt: MqttClient | None = None

    async def take(self, kind: str, amount: int) -> str:
        """Take up to this many items. Return the refusal, if there is one."""
        try:
            await self.connections()
            await self._amqp.call(Queue.Declare(queue=BACKLOG, durable=True))
            for _ in range(amount):
                async with asyncio.timeout(STALL_SECONDS):
                    await getattr(self, kind)()
        except ConnectionError as error:
            return str(error)
        return ""

    async def delete_backlog(self) -> None:
        await self.connections()
        await self._amqp.call(Queue.Delete(queue=BACKLOG))

    async def connections(self) -> None:
        self._amqp = await self.enter_async_context(
            connect_amqp(self._cluster.endpoint.amqp_port, self._user, self._host)
        )

    async def queues(self) -> None:
        await self._amqp.call(Queue.Declare(queue=next(self._names), arguments={"x-max-priority": 9}))

    async def bindings(self) -> None:
        await self._amqp.call(
            Queue.Bind(queue=BACKLOG, exchange="amq.topic", routing_key=next(self._names) + ".x" * 110)
        )

    async def sessions(self) -> None:
        async with connect_mqtt(self._cluster.endpoint.mqtt_port, next(self._names), user=self._user) as client:
            try:
                for _ in range(FILTERS):
                    await client.subscribe(next(self._names) + "/y" * 31, 1)
            except QuotaExceededError:
                raise ConnectionError(f"{self._host!r} may subscribe no more") from None

    async def retained(self) -> None:
        if self._mqtt is None:
            self._mqtt = await self.enter_async_context(connect_mqtt(self._cluster.endpoint.mqtt_port, user=self._user))
        for number in range(TOPICS):
            self._mqtt.publish(number + 1, next(self._names) + "/yyyyyy" * 31, b"x", 1, retain=True)
        replies = [await self._mqtt.read() for _ in range(TOPICS)]
        if any(each.refused for each in replies):
            raise ConnectionError(f"{self._host!r} may retain no more")

    async def messages(self) -> None:
        self._amqp.publish(0, "", BACKLOG, BODY)
        confirm = asyncio.create_task(self._amqp.read())
        while (await asyncio.wait([confirm], timeout=0.1))[1]:
            if self._amqp.blocked:
                confirm.cancel()
                raise ConnectionError(self._amqp.blocked)
        assert isinstance(confirm.result(), Basic.Ack)
