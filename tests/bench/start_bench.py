"""The CPU time of a Store's start with a backlog after a clean stop, beside that of the same Store when it is empty.

    cd tests && ../.venv/bin/python -m bench.start_bench [--messages N] [--rounds N] [--rows NAME...]

A start lasts until all queues are open, and one has delivered a message. That of a mirror lasts until it is in sync.
"""

import argparse
import asyncio
import statistics
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from resource import RUSAGE_CHILDREN, getrusage
from typing import NamedTuple

import psutil

from bench.common import MIB, cpu_seconds, ratio_line, scratch_directory
from forebay.client import make_message
from forebay.runtime import configure_logs
from support.store.pods import StorePods
from support.store.server import StoreServer

BODY_BYTES = 200
BATCH = 2000
WEEK_SECONDS = 7 * 24 * 3600


class Backlog(NamedTuple):
    description: str
    addresses: int = 1
    queues_per_address: int = 1
    """With several, the bodies are in the message store."""
    varied: bool = False
    """The messages have TTLs, priorities and different sizes, and some are acknowledged out of order."""
    mirrored: bool = False


ROWS = {
    "embedded": Backlog("one queue, with the bodies embedded in its index"),
    "stored": Backlog("each message in two queues, with the bodies in the message store", queues_per_address=2),
    "queues": Backlog("500 queues", addresses=500),
    "varied": Backlog("100 queues with TTLs, three priorities and gaps", addresses=100, varied=True),
    "mirror": Backlog("a mirror with one queue", mirrored=True),
}


class Start(NamedTuple):
    cpu_seconds: float
    read_bytes: int

    @classmethod
    def of(cls, pid: int) -> Start:
        return cls(cpu_seconds(pid), psutil.Process(pid).io_counters().read_chars)


def declare(server: StoreServer, backlog: Backlog) -> None:
    for address in range(backlog.addresses):
        for copy in range(backlog.queues_per_address):
            server.queue(f"q{address}-{copy}", bindings=[f"a{address}"], maxPriority=2 * backlog.varied)


async def fill(server: StoreServer, backlog: Backlog, messages: int) -> None:
    async with server.client() as client:
        for number in range(messages // BATCH):
            address = f"a{number % backlog.addresses}"
            if backlog.varied:
                batch = [
                    make_message(address, bytes(BODY_BYTES + at % 97), ttl=WEEK_SECONDS + at, priority=at % 3)
                    for at in range(BATCH)
                ]
            else:
                batch = [make_message(address, bytes(BODY_BYTES)).SerializeToString()] * BATCH
            await client.publish_batch(batch)
        for queue in server.queues if backlog.varied else ():
            await acknowledge_some(client, queue, min(BATCH, messages // backlog.addresses // BATCH * BATCH))


async def acknowledge_some(client, queue: str, count: int) -> None:
    """Receive the first messages of a queue, and acknowledge every third."""
    async with client.consume(queue, prefetch=BATCH) as consumer:
        received = []
        while len(received) < count:
            received += await consumer.read()
        for delivery in received[::3]:
            delivery.ack()


async def restart(server: StoreServer) -> Start:
    await server.stop()
    await server.start(within=600)
    async with server.client() as client:
        await client.queues()
        await client.get(next(iter(server.queues)))
    return Start.of(server.pid)


async def restart_mirror(pods: StorePods) -> Start:
    [(name, mirror)] = [(name, pod) for name, pod in pods.pods.items() if name != pods.holder]
    await mirror.stop()
    await pods.wait_out_of_sync(name)
    await mirror.start(within=600)
    await pods.wait_in_sync(within=600)
    start = Start.of(mirror.pid)
    return start._replace(cpu_seconds=start.cpu_seconds + import_seconds())


def import_seconds() -> float:
    """Return the CPU time of the imports, which a forked pod is spared."""
    before = getrusage(RUSAGE_CHILDREN)
    subprocess.run([sys.executable, "-c", "import forebay.cli.hosting.serve_pod, forebay.store.service"], check=True)
    after = getrusage(RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


async def median_start(start: Callable[[], Awaitable[Start]], rounds: int) -> Start:
    starts = [await start() for _ in range(rounds)]
    return Start(*map(statistics.median, zip(*starts, strict=True)))


async def measure(directory: Path, backlog: Backlog, messages: int, rounds: int) -> tuple[Start, Start]:
    """Return the starts without and with the backlog."""
    server = StoreServer(directory, command=True)
    declare(server, backlog)
    try:
        await server.start(within=600)
        empty = await median_start(lambda: restart(server), rounds)
        await fill(server, backlog, messages)
        return empty, await median_start(lambda: restart(server), rounds)
    finally:
        await server.close()


async def measure_mirror(directory: Path, backlog: Backlog, messages: int, rounds: int) -> tuple[Start, Start]:
    pods = StorePods(directory, benchmark=True, mirrors=1, minInSyncReplicas=1)
    declare(pods.pods[pods.names[0]], backlog)
    try:
        await pods.start()
        await pods.wait_in_sync()
        empty = await median_start(lambda: restart_mirror(pods), rounds)
        await fill(pods.primary, backlog, messages)
        return empty, await median_start(lambda: restart_mirror(pods), rounds)
    finally:
        await pods.close()


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=2_000_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    options = parser.parse_args()
    configure_logs("error")
    for row in options.rows:
        backlog = ROWS[row]
        with scratch_directory() as directory:
            run = measure_mirror if backlog.mirrored else measure
            empty, full = await run(directory, backlog, options.messages, options.rounds)
        read = (full.read_bytes - empty.read_bytes) / MIB
        print(f"  CPU ms to start: {backlog.description}; {read:.1f} MiB more are read")
        print(ratio_line(f"start-{row}", full.cpu_seconds * 1000, empty.cpu_seconds * 1000), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
