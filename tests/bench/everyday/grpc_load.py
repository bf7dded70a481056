"""The load generator for gRPC: `forebay.client.Store` in one process. Each publisher waits for each confirm."""

import asyncio
import gc
import json
import random
import sys
import time
from contextlib import AsyncExitStack
from types import SimpleNamespace
from uuid import uuid4

import uvloop

from bench.everyday.meter import MAX_BACKLOG, Meter
from bench.store_load import STAMP
from forebay.client import Consumer, Publisher, Store, make_message


async def publish(publisher: Publisher, settings: SimpleNamespace, meter: Meter) -> None:
    padding = bytes(settings.size - STAMP.size)
    while not meter.is_over:
        if meter.backlog > MAX_BACKLOG:
            await asyncio.sleep(0.01)
            continue
        identifier = str(uuid4())
        headers = {"trace-id": identifier, "event": "order.created"}
        queue = random.choice(settings.queues)
        began = time.monotonic_ns()
        body = STAMP.pack(began) + padding
        await publisher.publish(make_message(queue, body, exchange="", message_id=identifier, headers=headers))
        meter.confirms.append((time.monotonic_ns() - began) / 1e9)


async def consume(consumer: Consumer, meter: Meter) -> None:
    async for delivery in consumer:
        [published] = STAMP.unpack_from(delivery.body)
        meter.deliveries.append((time.monotonic_ns() - published) / 1e9)
        delivery.ack()


async def main(settings: SimpleNamespace) -> None:
    meter = Meter()
    async with AsyncExitStack() as stack, asyncio.TaskGroup() as tasks:
        workers = [await stack.enter_async_context(Store.connect(settings.url)) for _ in range(settings.workers)]
        consuming = []
        for number, queue in enumerate(settings.queues):
            consumer = workers[number % len(workers)].consume(queue, prefetch=settings.prefetch)
            consuming.append(tasks.create_task(consume(await stack.enter_async_context(consumer), meter)))
        publishing = []
        for _ in range(settings.publishers):
            store = await stack.enter_async_context(Store.connect(settings.url))
            publisher = await stack.enter_async_context(store.publisher())
            publishing.append(tasks.create_task(publish(publisher, settings, meter)))
        await meter.measure(settings.warm_up, settings.seconds)
        await asyncio.gather(*publishing)
        await meter.wait_for_deliveries()
        for task in consuming:
            task.cancel()


if __name__ == "__main__":
    gc.freeze()
    uvloop.run(main(SimpleNamespace(**json.loads(sys.argv[1]))))
