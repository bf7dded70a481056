"""A Store with two mirrors and a backlog: how long confirms pause when a pod ends, and what its return transfers.

    cd tests && ../.venv/bin/python -m bench.failover_bench [--megabytes N] [--size BYTES] [--rounds N]
[--directory DIR]

The pods are processes on loopback, and the API server is a fake. A client that is connected to a surviving mirror
publishes one message at a time. The transfer is everything on the loopback interface, including that client's
messages, so nothing else should use it.
"""

import argparse
import asyncio
import statistics
import time
from itertools import pairwise
from pathlib import Path

import psutil

from bench import store_load
from bench.loads import Load
from bench.store_brokers import run_mirrored_store
from forebay.hosting.replicas import LEASE_SECONDS
from forebay.runtime import configure_logs
from support.common.eventually import eventually
from support.store.pods import StorePods
from support.store.server import StoreServer

EVENTS = {"handover": ("primary", "stop"), "crash": ("primary", "kill"), "mirror-restart": ("mirror", "stop")}


async def publish(server: StoreServer, confirms: list[float]) -> None:
    async with server.client() as client:
        while True:
            await client.publish(store_load.ADDRESS, b"probe")
            confirms.append(time.perf_counter())
            await asyncio.sleep(0.02)


async def measure(pods: StorePods, role: str, ending: str) -> tuple[float, int]:
    """Stop and restart a pod. Return the longest pause in seconds, and the bytes transferred."""
    other, entry = pods.mirrors()
    victim, confirms = pods.primary if role == "primary" else other, []
    name = next(name for name, server in pods.pods.items() if server is victim)
    publishing = asyncio.ensure_future(publish(entry, confirms))
    await eventually(lambda: confirms)
    sent = psutil.net_io_counters(pernic=True)["lo"].bytes_sent
    await getattr(victim, ending)()
    await pods.wait_out_of_sync(name)
    count = len(confirms)
    await eventually(lambda: len(confirms) > count + 10)
    await victim.start()
    await pods.wait_in_sync(within=600)
    sent = psutil.net_io_counters(pernic=True)["lo"].bytes_sent - sent
    publishing.cancel()
    await asyncio.gather(publishing, return_exceptions=True)
    return max(later - earlier for earlier, later in pairwise(confirms)), sent


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=1000)
    parser.add_argument("--size", type=int, default=1024, help="of a message")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--directory", type=Path, default=None)
    options = parser.parse_args()
    configure_logs("error")
    backlog = options.megabytes * 1_000_000
    async with run_mirrored_store(options.directory, queues=1, lease=LEASE_SECONDS) as pods:
        load = Load(size=options.size, messages=backlog // options.size, consumes=False)
        await store_load.run_load(pods.primary.address, load)
        await pods.wait_in_sync(within=600)
        for event, (role, ending) in EVENTS.items():
            pauses, sizes = zip(*[await measure(pods, role, ending) for _ in range(options.rounds)], strict=True)
            shown = f"median={statistics.median(pauses):.2f}s longest={max(pauses):.2f}s"
            print(f"{event} pause {shown} transferred={max(sizes) / backlog:.3%}", flush=True)


if __name__ == "__main__":
    asyncio.run(main())
