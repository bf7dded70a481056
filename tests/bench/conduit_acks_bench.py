"""The CPU time of a loop that acknowledges each delivery of a durable subscription's backlog.

    make bench NAME=conduit-acks

It counts the consumer, the node and its Valkey. Each loop must cost at most a tenth of the same loop with a round trip
for each acknowledgement.
"""

import asyncio
import os
import sys

from bench.durable_bench import cpu_seconds
from forebay.client.sync import SyncConduitClient
from integration.conduit.service.waiting import wait_for_recovery
from support.conduit.readings import readings
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_valkey

DELIVERIES = 5000
CONTROL_DELIVERIES = 300
PUBLISHERS = 100
TARGET = 0.1


async def consume(node: ConduitProcess, name: str, count: int, *, flushes: bool) -> None:
    async with node.client() as client, client.consume(name) as consumer:
        for _ in range(count):
            await consumer.ack(await anext(consumer))
            if flushes:
                await consumer.flush()


async def consume_blocking(node: ConduitProcess, name: str, count: int, *, flushes: bool) -> None:
    def run() -> None:
        with SyncConduitClient(node.address) as client, client.consume(name) as consumer:
            for _ in range(count):
                consumer.ack(consumer.receive())
                if flushes:
                    consumer.flush()

    await asyncio.to_thread(run)


async def measure(node: ConduitProcess, pids: list[int]) -> bool:
    loops = {"asyncio": consume, "blocking": consume_blocking}
    is_met = True
    async with node.client() as client, client.attach("bench") as attachment:
        await wait_for_recovery(client)
        for name in loops:
            await client.create_subscription(name, "/plant/*")
        # Samples of different URIs are never merged into one delivery.
        publishers = [await attachment.publisher(f"/plant/{number}") for number in range(PUBLISHERS)]
        for number in range((CONTROL_DELIVERIES + DELIVERIES) // PUBLISHERS + 1):
            await asyncio.gather(*(publisher.publish(readings(1, number)) for publisher in publishers))
        await publishers[-1].drained()
        for name, loop in loops.items():
            natural, flushing = [
                await cpu_seconds(loop(node, name, count, flushes=flushes), *pids) / count * 1e6
                for count, flushes in ((DELIVERIES, False), (CONTROL_DELIVERIES, True))
            ]
            if (await client.subscription(name)).samples > PUBLISHERS:
                raise RuntimeError("the loop has left samples unacknowledged")
            print(f"{name}: {natural:.0f} µs, {natural / flushing:.3f} of {flushing:.0f} µs with a flush for each")
            is_met &= natural <= TARGET * flushing
    return is_met


async def main() -> bool:
    async with run_valkey() as valkey:
        node = ConduitProcess(valkey.directory, "press", valkey.url)
        node._command = True
        try:
            await node.start()
            return await measure(node, [os.getpid(), node.pid, valkey.pid])
        finally:
            await node.close()


if __name__ == "__main__":
    sys.exit(not asyncio.run(main()))
