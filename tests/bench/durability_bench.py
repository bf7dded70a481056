"""What a Spill's `durability` costs a publisher if a sync takes 2 ms.

    make bench NAME=durability

A ConduitNode stores JSON readings in a durable subscription. The settings take turns, and each figure is a median.
"""

import asyncio
import os
import time
from contextlib import AsyncExitStack
from functools import partial
from statistics import median
from unittest.mock import patch

from bench.common import scratch_directory
from bench.everyday.cloud_disk import CloudDisk
from forebay.client.conduitservice import Publisher
from integration.conduit.service.waiting import wait_for_recovery
from support.conduit.readings import readings
from support.conduit.server import ConduitProcess
from support.peers.valkey import run_valkey

SYNC_NANOSECONDS = 2_000_000
SECONDS = 2
ROUNDS = 5
SETTINGS = {
    "everysec": ("everysec", {"durability": "everysec"}),
    "always": ("always", {}),
    "omitted": ("everysec", {}),
}
"""The server's `appendfsync`, and the Spill's fields. The second is a managed Spill's default."""
CASES = {"one call": (1, 1), "20 calls": (20, 1), "200 calls": (200, 1), "one call of 1,000": (1, 1000)}
"""The concurrent calls of the one publisher, and the samples in each."""


async def start(stack: AsyncExitStack, disk: CloudDisk, appendfsync: str, spill: dict) -> Publisher:
    with patch.dict(os.environ, disk.environment):
        valkey = await stack.enter_async_context(run_valkey("--appendfsync", appendfsync))
    node = ConduitProcess(valkey.directory, "press", valkey.url)
    node.spill = {"url": valkey.url, **spill}
    stack.push_async_callback(node.close)
    await node.start()
    client = await stack.enter_async_context(node.client())
    await wait_for_recovery(client)
    await client.create_subscription("archive", "/plant", remove_limits=["max_stored_bytes"])
    attachment = await stack.enter_async_context(client.attach("bench"))
    return await attachment.publisher("/plant")


async def calls_per_second(publisher: Publisher, calls: int, samples: int) -> float:
    deliver = partial(publisher.deliver, readings(samples), durable=True)
    began, done = time.monotonic(), 0

    async def keep_calling() -> None:
        nonlocal done
        while time.monotonic() < began + SECONDS:
            await deliver()
            done += 1

    await asyncio.gather(*(keep_calling() for _ in range(calls)))
    return done / (time.monotonic() - began)


async def main() -> None:
    async with AsyncExitStack() as stack:
        disk = CloudDisk(stack.enter_context(scratch_directory()))
        publishers = {name: await start(stack, disk, *setting) for name, setting in SETTINGS.items()}
        stack.enter_context(disk.slowed(SYNC_NANOSECONDS))
        for case, size in CASES.items():
            rates: dict[str, list[float]] = {name: [] for name in publishers}
            calls_per_sync = []
            for _ in range(ROUNDS):
                for name, publisher in publishers.items():
                    syncs = disk.syncs
                    rates[name].append(await calls_per_second(publisher, *size))
                    if name == "always":
                        calls_per_sync.append(rates[name][-1] * SECONDS / (disk.syncs - syncs))
            figures = ", ".join(f"{name} {median(each):,.1f}" for name, each in rates.items())
            print(
                f"{case}: calls per second: {figures}; always: {median(calls_per_sync):.1f} for each sync", flush=True
            )


if __name__ == "__main__":
    asyncio.run(main())
