"""The CPU time of a node and its Valkey for each durable sample.

    make bench NAME=durable ARGS='[CASE...]'

Each publisher waits for one delivery at a time. To compare releases, set `NODE_CODE` to the `services` directory of
another one, which only the node then runs.
"""

import asyncio
import os
import sys
import time
from collections.abc import Awaitable
from typing import NamedTuple

from integration.conduit.service.waiting import wait_for_recovery
from support.conduit.readings import consume, pack_node, readings
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_valkey
from support.spill.failover import run_replicated


class Case(NamedTuple):
    publishers: int
    deliveries: int
    """For each publisher."""
    batch: int = 1
    subscriptions: int = 1
    is_packed: bool = False
    replicas: int = 0
    """With any, the node finds its Valkey through a Sentinel."""


CASES = {
    "one-publisher": Case(1, 2000),
    "single": Case(50, 40),
    "single-packed": Case(50, 40, is_packed=True),
    "batches": Case(4, 100, 200),
    "batches-packed": Case(4, 100, 200, is_packed=True),
    "one-publisher-replica": Case(1, 2000, replicas=1),
    "single-replica": Case(50, 40, replicas=1),
    "batches-replica": Case(4, 100, 200, replicas=1),
    "10-subscriptions": Case(10, 100, subscriptions=10),
    "500-subscriptions": Case(500, 2, subscriptions=500),
}


async def cpu_seconds(work: Awaitable, *pids: int) -> float:
    def total() -> float:
        # This is the clock of clock_getcpuclockid(3). The times in /proc have steps of 10 ms.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)

    before = total()
    await work
    return total() - before


async def measure(case: Case, node: ConduitProcess, valkey) -> tuple[float, float]:
    """Return the microseconds for publishing a sample, and for consuming it."""
    total = case.publishers * case.deliveries * case.batch
    names = [str(number) for number in range(case.subscriptions)]

    async def publish(publisher) -> None:
        for number in range(case.deliveries):
            await publisher.deliver(readings(case.batch, number * case.batch), durable=True)

    async def consume_all() -> None:
        for name in names:
            await consume(client, total // len(names), name)

    async with node.client() as client, client.attach("bench") as attachment:
        await wait_for_recovery(client)
        for name in names:
            await client.create_subscription(name, f"/{name}/*", max_samples=total, max_bytes=1 << 30)
        publishers = [await attachment.publisher(f"/{each % len(names)}/{each}") for each in range(case.publishers)]
        publishing = await cpu_seconds(asyncio.gather(*map(publish, publishers)), node.pid, valkey.pid)
        if case.is_packed:
            await pack_node(node, valkey.url)
        consuming = await cpu_seconds(consume_all(), node.pid, valkey.pid)
    return publishing / total * 1e6, consuming / total * 1e6


async def main(names: list[str]) -> None:
    os.environ["PYTHONPATH"] = os.environ.get("NODE_CODE", "")
    for name in names:
        replicas = CASES[name].replicas
        async with run_replicated(replicas=replicas) if replicas else run_valkey() as redis:
            valkey = redis.master if replicas else redis
            node = ConduitProcess(valkey.directory, "press", redis.url, limits={"durableSubscriptions": 500})
            node._command = True
            try:
                await node.start()
                publishing, consuming = await measure(CASES[name], node, valkey)
            finally:
                await node.close()
        print(f"{name}: publishing {publishing:.2f} µs, consuming {consuming:.2f} µs")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:] or list(CASES)))
