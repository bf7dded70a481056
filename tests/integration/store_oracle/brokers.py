"""A common interface for RabbitMQ and a store, so that the same tests run against both."""

import asyncio
from collections.abc import Mapping
from contextlib import AsyncExitStack
from typing import Any, NamedTuple, Protocol

import pika
from pika.exceptions import NackError

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.store.server import run_store

TIMEOUT = 20.0
"""Seconds to wait for an expected message."""
POLL = 0.02
PREFETCH = 1000


class QueueOptions(NamedTuple):
    """Queue settings."""

    max_length: int | None = None
    overflow: str = "drop-head"
    """Or reject-publish."""
    dead_letter: str = ""
    """The queue that gets dead letters."""
    ttl_ms: int | None = None
    max_priority: int = 0


class Received(NamedTuple):
    """An unacknowledged message."""

    tag: Any
    body: str
    redelivered: bool
    deaths: tuple[tuple[str, str, int], ...]
    """Queue, reason and count, most recent first."""


class Broker(Protocol):
    """The broker operations that the tests use."""

    async def declare(self, queues: Mapping[str, QueueOptions]) -> None:
        """Create these queues, empty."""

    async def publish(self, queue: str, body: str, *, ttl_ms: int | None = None, priority: int = 0) -> bool:
        """Publish durably, and return whether the message was confirmed."""

    async def take(self, queue: str, count: int) -> list[Received]:
        """Receive `count` messages without acknowledging them, or time out."""

    async def ack(self, queue: str, taken: Received) -> None: ...

    async def requeue(self, queue: str, taken: Received) -> None: ...

    async def reject(self, queue: str, taken: Received) -> None: ...

    async def ready(self, queue: str) -> int:
        """Return the number of ready messages."""

    async def close(self) -> None: ...


class RabbitMqBroker:
    """A real RabbitMQ, called from worker threads."""

    def __init__(self, uri: str) -> None:
        self.connection = pika.BlockingConnection(pika.URLParameters(uri))
        self.channel = self.connection.channel()
        self.channel.confirm_delivery()
        self.declared: list[str] = []

    async def declare(self, queues: Mapping[str, QueueOptions]) -> None:
        for name, options in queues.items():
            arguments = {
                "x-max-length": options.max_length,
                "x-overflow": options.overflow,
                "x-dead-letter-exchange": "" if options.dead_letter else None,
                "x-dead-letter-routing-key": options.dead_letter or None,
                "x-message-ttl": options.ttl_ms,
                "x-max-priority": options.max_priority or None,
            }
            given = {key: value for key, value in arguments.items() if value is not None}
            await asyncio.to_thread(self.channel.queue_declare, name, durable=True, arguments=given)
            self.declared.append(name)

    async def publish(self, queue: str, body: str, *, ttl_ms: int | None = None, priority: int = 0) -> bool:
        expiration = None if ttl_ms is None else str(ttl_ms)
        properties = pika.BasicProperties(delivery_mode=2, expiration=expiration, priority=priority)
        try:
            await asyncio.to_thread(self.channel.basic_publish, "", queue, body.encode(), properties)
        except NackError:
            return False
        return True

    async def take(self, queue: str, count: int) -> list[Received]:
        taken: list[Received] = []
        async with asyncio.timeout(TIMEOUT):
            while len(taken) < count:
                method, properties, body = await asyncio.to_thread(self.channel.basic_get, queue)
                if method is None:
                    await asyncio.sleep(POLL)
                    continue
                deaths = (properties.headers or {}).get("x-death", [])
                history = tuple((death["queue"], death["reason"], death["count"]) for death in deaths)
                taken.append(Received(method.delivery_tag, body.decode(), method.redelivered, history))
        return taken

    async def ack(self, queue: str, taken: Received) -> None:
        await asyncio.to_thread(self.channel.basic_ack, taken.tag)

    async def requeue(self, queue: str, taken: Received) -> None:
        await asyncio.to_thread(self.channel.basic_nack, taken.tag, requeue=True)

    async def reject(self, queue: str, taken: Received) -> None:
        await asyncio.to_thread(self.channel.basic_reject, taken.tag, requeue=False)

    async def ready(self, queue: str) -> int:
        declared = await asyncio.to_thread(self.channel.queue_declare, queue, passive=True)
        return int(declared.method.message_count)

    async def close(self) -> None:
        for name in self.declared:
            await asyncio.to_thread(self.channel.queue_delete, name)
        await asyncio.to_thread(self.connection.close)


class StoreConsumer:
    """A store consumer that receives messages on request and waits until its settlements are durable."""

    def __init__(self, stub: StoreServiceStub, queue: str) -> None:
        self.queue = queue
        self.stream = stub.Consume()
        self.started = False
        self.settled: set[int] = set()
        self.arrived: list[pb.Delivery] = []
        self.changed = asyncio.Condition()

    async def start(self) -> None:
        self.reading = asyncio.ensure_future(self.read())
        await self.stream.write(pb.ConsumeRequest(start=pb.ConsumeStart(queue=self.queue, prefetch=PREFETCH)))

    async def read(self) -> None:
        async for response in self.stream:
            async with self.changed:
                self.arrived += response.deliveries
                for run in response.settled:
                    self.settled.update(range(run.first, run.first + run.count))
                self.changed.notify_all()

    async def take(self, count: int) -> list[pb.Delivery]:
        await self.stream.write(pb.ConsumeRequest(credit=count))
        async with asyncio.timeout(TIMEOUT), self.changed:
            await self.changed.wait_for(lambda: len(self.arrived) >= count)
        taken, self.arrived = self.arrived[:count], self.arrived[count:]
        return taken

    async def settle(self, number: int, disposition: pb.Disposition) -> None:
        run = pb.Settlement(first=number, count=1, disposition=disposition)
        await self.stream.write(pb.ConsumeRequest(settlements=[run]))
        async with asyncio.timeout(TIMEOUT), self.changed:
            await self.changed.wait_for(lambda: number in self.settled)

    async def close(self) -> None:
        self.stream.cancel()
        await asyncio.gather(self.reading, return_exceptions=True)


REASONS = {
    pb.DEATH_REASON_REJECTED: "rejected",
    pb.DEATH_REASON_EXPIRED: "expired",
    pb.DEATH_REASON_MAXLEN: "maxlen",
    pb.DEATH_REASON_DELIVERY_LIMIT: "delivery_limit",
}
OVERFLOWS = {"drop-head": "DropHead", "reject-publish": "RejectPublish"}


class StoreBroker:
    """A store in a separate process, called over gRPC."""

    def __init__(self) -> None:
        self.stack = AsyncExitStack()
        self.consumers: dict[str, StoreConsumer] = {}

    async def declare(self, queues: Mapping[str, QueueOptions]) -> None:
        specs = {name: spec_of(options) for name, options in queues.items()}
        command = await self.stack.enter_async_context(run_store(specs))
        channel = await self.stack.enter_async_context(insecure_channel(command.address))
        self.stub = StoreServiceStub(channel)

    async def publish(self, queue: str, body: str, *, ttl_ms: int | None = None, priority: int = 0) -> bool:
        message = pb.Message(address=queue, body=body.encode(), ttl_ms=ttl_ms, priority=priority)
        stream = self.stub.Publish()
        await stream.write(pb.PublishRequest(first=1, messages=[message]))
        async with asyncio.timeout(TIMEOUT):
            # The first response accepts the stream, and may be empty.
            while not (confirms := (await stream.read()).confirms):
                pass
        stream.cancel()
        return bool(confirms[0].outcome == pb.OUTCOME_CONFIRMED)

    async def take(self, queue: str, count: int) -> list[Received]:
        return [to_received(delivery) for delivery in await (await self.consumer(queue)).take(count)]

    async def ack(self, queue: str, taken: Received) -> None:
        await self.settle(queue, taken, pb.DISPOSITION_ACK)

    async def requeue(self, queue: str, taken: Received) -> None:
        await self.settle(queue, taken, pb.DISPOSITION_REQUEUE)

    async def reject(self, queue: str, taken: Received) -> None:
        await self.settle(queue, taken, pb.DISPOSITION_REJECT)

    async def ready(self, queue: str) -> int:
        response = await self.stub.GetQueue(pb.GetQueueRequest(queue=queue))
        return response.status.ready

    async def close(self) -> None:
        for consumer in self.consumers.values():
            await consumer.close()
        await self.stack.aclose()

    async def consumer(self, queue: str) -> StoreConsumer:
        if queue not in self.consumers:
            self.consumers[queue] = StoreConsumer(self.stub, queue)
            await self.consumers[queue].start()
        return self.consumers[queue]

    async def settle(self, queue: str, taken: Received, disposition: pb.Disposition) -> None:
        await (await self.consumer(queue)).settle(taken.tag, disposition)


def spec_of(options: QueueOptions) -> dict[str, object]:
    """Build the spec of a StoreQueue."""
    spec = {
        "maxLength": options.max_length,
        "overflow": OVERFLOWS[options.overflow],
        "deadLetter": {"address": options.dead_letter} if options.dead_letter else None,
        "ttl": None if options.ttl_ms is None else f"{options.ttl_ms}ms",
        "maxPriority": options.max_priority,
    }
    return {name: value for name, value in spec.items() if value is not None}


def to_received(delivery: pb.Delivery) -> Received:
    message = delivery.message
    deaths = tuple((death.queue, REASONS[death.reason], death.count) for death in message.deaths)
    return Received(delivery.number, message.body.decode(), delivery.deliveries > 0, deaths)
