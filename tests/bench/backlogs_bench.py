"""The longest confirm of a bystander, and changes of the in-sync set, while many queues fill on three pods.

    cd tests && ../.venv/bin/python -m bench.backlogs_bench [--queues N] [--megabytes N] [--size BYTES] [--check]

The queues have no consumers, and every sync takes at least 3 ms. The bystander publishes one message at a time to a
queue of its own. The pods are processes on loopback, and the API server is a fake. It needs `cc`.
"""

import argparse
import asyncio
import os
import sys
import time
from itertools import count
from pathlib import Path
from unittest.mock import patch

from bench.common import cost, scratch_directory
from bench.everyday.cloud_disk import CloudDisk
from bench.store_brokers import run_mirrored_store
from forebay.hosting.replicas import LEASE_SECONDS
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import configure_logs
from support.store.pods import StorePods
from support.store.server import StoreServer

SYNC_NANOSECONDS = 3_000_000
TARGET_SECONDS = 1.0
PUBLISHERS = 4
DECLARERS = 16
SETTLE_SECONDS = 10.0
"""The measurement goes on for this long after the last message, while the pods trim their logs."""
BYSTANDER = "bystander"


async def declare(server: StoreServer, names: list[str]) -> None:
    remaining = iter(names)
    async with server.client() as store:

        async def work() -> None:
            for name in remaining:
                await store.declare_queue(name)

        await asyncio.gather(*(work() for _ in range(DECLARERS)))


async def fill(server: StoreServer, names: list[str], messages: int, size: int, batch_size: int) -> None:
    """Publish to all queues in turn."""
    firsts, body = count(0, batch_size), bytes(size)

    async def work() -> None:
        async with server.client() as store:
            while (first := next(firsts)) < messages:
                numbers = range(first, min(first + batch_size, messages))
                batch = [pb.Message(exchange="", address=names[number % len(names)], body=body) for number in numbers]
                assert {confirm.outcome for confirm in await store.publish_batch(batch)} == {pb.OUTCOME_CONFIRMED}

    await asyncio.gather(*(work() for _ in range(PUBLISHERS)))


async def time_confirms(server: StoreServer, waits: list[float]) -> None:
    async with server.client() as store:
        while True:
            began = time.perf_counter()
            try:
                await store.publish(BYSTANDER, b"tick", exchange="")
            finally:
                waits.append(time.perf_counter() - began)
            await asyncio.sleep(0.02)


def membership_changes(pods: StorePods) -> int:
    """Count the events in the pods' logs, because a mirror can leave and return between two looks at the Lease."""
    events = ("mirror left the in-sync set", "elected primary")
    return sum(len(server.logged(event)) for server in pods.pods.values() for event in events)


async def measure(pods: StorePods, disk: CloudDisk, options: argparse.Namespace) -> bool:
    """Print the results, and return whether they meet the targets."""
    primary, names = pods.primary, [f"customer.{number}" for number in range(options.queues)]
    changes_before = membership_changes(pods)
    await declare(primary, [*names, BYSTANDER])
    print(f"  {len(names):,} queues were declared", flush=True)
    messages, waits = options.megabytes * 1_000_000 // options.size, []
    servers = [primary, *pods.mirrors()]
    costs = [cost(server.pid) for server in servers]
    with disk.slowed(SYNC_NANOSECONDS):
        syncs, began = disk.syncs, time.perf_counter()
        async with asyncio.TaskGroup() as group:
            bystander = group.create_task(time_confirms(primary, waits))
            await fill(primary, names, messages, options.size, max(1, options.unconfirmed // PUBLISHERS))
            rate = messages / (time.perf_counter() - began)
            await asyncio.sleep(SETTLE_SECONDS)
            bystander.cancel()
    for server, before in zip(servers, costs, strict=True):
        print(f"  {'primary' if server is primary else 'mirror'}: {cost(server.pid) - before}")
    changes = membership_changes(pods) - changes_before
    met = max(waits) <= TARGET_SECONDS and not changes
    figures = f"longest_confirm={max(waits):.2f}s in_sync_changes={changes} syncs={disk.syncs - syncs}"
    print(f"backlogs {figures} rate={rate:.0f}/s {'met' if met else 'MISSED'}", flush=True)
    return met


async def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--queues", type=int, default=10_000)
    parser.add_argument("--megabytes", type=int, default=500)
    parser.add_argument("--size", type=int, default=3500, help="of a message")
    parser.add_argument("--unconfirmed", type=int, default=1000, help="messages of the publishers that fill the queues")
    parser.add_argument("--memory", default="2GiB", help="memory.limit of the Store")
    parser.add_argument("--directory", type=Path, default=None)
    parser.add_argument("--check", action="store_true", help="exit with status 1 if a target is missed")
    options = parser.parse_args()
    configure_logs("error")
    with scratch_directory() as tools:
        disk = CloudDisk(tools)
        with patch.dict(os.environ, disk.environment):
            memory = {"limit": options.memory}
            async with run_mirrored_store(options.directory, 0, lease=LEASE_SECONDS, memory=memory) as pods:
                met = await measure(pods, disk, options)
    return int(options.check and not met)


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
