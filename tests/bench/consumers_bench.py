"""The cost of many idle consumers on one queue of a Store, beside that of 10. Lower is better.

    cd tests && ../.venv/bin/python -m bench.consumers_bench [--consumers N] [--connections N] [--messages N]

The Store has its default settings. All consumers connect at once, and then messages are published one at a time, so
that each goes to another consumer.
"""

import argparse
import asyncio
from contextlib import AsyncExitStack

import psutil

from bench.common import cpu_seconds, ratio_line
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime.grpc.connections import raise_open_file_limit
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.store.server import run_store

FEW = 10
IDLE_SECONDS = 5
ROWS = {
    "delivery": "CPU µs per message that is published, delivered and acknowledged",
    "idle": "CPU µs per second without messages",
    "memory": "resident MiB",
}


async def consume(stub: StoreServiceStub) -> None:
    call = stub.Consume()
    await call.write(pb.ConsumeRequest(start=pb.ConsumeStart(queue="jobs", credit=1 << 30, prefetch=10)))
    while response := await call.read():
        if deliveries := response.deliveries:
            ack = pb.Settlement(first=deliveries[0].number, count=len(deliveries), disposition=pb.DISPOSITION_ACK)
            await call.write(pb.ConsumeRequest(settlements=[ack]))


async def measure(consumers: int, connections: int, messages: int) -> dict[str, float]:
    async with run_store({"jobs": {}}, command=True) as server, server.client() as store, AsyncExitStack() as stack:
        options = [("grpc.use_local_subchannel_pool", 1)]
        channels = [insecure_channel(server.address, options) for _ in range(min(connections, consumers))]
        stubs = [StoreServiceStub(await stack.enter_async_context(channel)) for channel in channels]
        tasks = [asyncio.create_task(consume(stubs[number % len(stubs)])) for number in range(consumers)]

        async def reached(attached: int, acknowledged: int) -> bool:
            for task in filter(asyncio.Task.done, tasks):
                task.result()
            (queue,) = await store.queues()
            return (queue.consumers, queue.counters.acked) == (attached, acknowledged)

        await eventually(lambda: reached(consumers, 0), within=300, every=0.5)
        started = cpu_seconds(server.pid)
        await asyncio.sleep(IDLE_SECONDS)
        results = {"idle": (cpu_seconds(server.pid) - started) * 1e6 / IDLE_SECONDS}
        started = cpu_seconds(server.pid)
        for _ in range(messages):
            await store.publish("jobs", bytes(1000))
        await eventually(lambda: reached(consumers, messages), every=0.1)
        results["delivery"] = (cpu_seconds(server.pid) - started) * 1e6 / messages
        results["memory"] = psutil.Process(server.pid).memory_info().rss / 2**20
        for task in tasks:
            task.cancel()
        return results


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--consumers", type=int, default=10_000)
    parser.add_argument("--connections", type=int, default=10_000)
    parser.add_argument("--messages", type=int, default=2000)
    options = parser.parse_args()
    raise_open_file_limit()
    many, few = [await measure(count, options.connections, options.messages) for count in (options.consumers, FEW)]
    for row, meaning in ROWS.items():
        print(f"  {meaning}\n{ratio_line(f'consumers-{row}', many[row], few[row])}")


if __name__ == "__main__":
    asyncio.run(main())
