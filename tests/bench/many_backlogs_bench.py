"""The CPU time that a service needs to spill one item, with 10 and with 1,000 receivers that take nothing.

    cd tests && ../.venv/bin/python -m bench.many_backlogs_bench [--only NAME] [--backlogs COUNT...] [--program FOREBAY]

The items go to all receivers in turn. The time that the service needs while it is idle, mostly to renew and verify its
backlogs, is measured separately and subtracted.
"""

import argparse
import asyncio
import random
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from itertools import cycle, islice
from pathlib import Path

import psutil

from bench.common import scratch_directory
from bench.spilled_backlogs import random_articles
from forebay.client import OutfeedClient
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import ConduitClient
from forebay.client.router import Process, ProcessSettings, QueueLimits
from forebay.pb.conduit.v1.conduit_pb2 import CONGESTION_SPILL
from forebay.runtime import configure_logs
from support.common.eventually import eventually
from support.common.local_group import grpc_address, manifest, spilling_service, write_manifests
from support.common.ports import free_port
from support.peers.valkey import Valkey, run_valkey
from support.router.threads import Inbox

ITEMS = 1000
IDLE_SECONDS = 10
SPILL_SECONDS = 400
PAYLOAD = bytes(1000)

Send = Callable[[], Awaitable[None]]


class Installation:
    """One `forebay up` process."""

    def __init__(self, stack: AsyncExitStack, program: Path, redis: Valkey) -> None:
        self.enter = stack.enter_async_context
        self._stack = stack
        self._program = program
        self._redis = redis

    async def start(self, service: dict, *children: dict) -> str:
        """Return the address of the service once it is ready."""
        directory = self._stack.enter_context(scratch_directory())
        [file] = write_manifests(directory, manifest("Spill", "main", url=self._redis.url), service, *children)
        command = [self._program, "up", "-f", file, "--no-console", "-o", "json"]
        self._process = psutil.Popen(command, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self._stack.enter_context(self._process)
        self._stack.callback(self._process.kill)
        assert await asyncio.to_thread(self._process.stdout.readline), "the service did not start"
        return grpc_address(service)

    async def spend(self, work: Awaitable[None]) -> tuple[float, float, int]:
        """Return the service's CPU time, the duration, and the entries that it has appended."""
        before = await self._totals()
        await work
        appended = -1
        while appended != (after := await self._totals())[2]:
            appended = after[2]
            await asyncio.sleep(2)
        return tuple(last - first for first, last in zip(before, after, strict=True))

    async def _totals(self) -> tuple[float, float, int]:
        return sum(self._process.cpu_times()[:2]), time.monotonic(), await self.appended()

    async def appended(self) -> int:
        """Return the number of entries that Redis has received."""
        return (await self._redis.command("INFO", "commandstats")).get("cmdstat_xadd", {"calls": 0})["calls"]


async def outfeed(installation: Installation, count: int) -> Send:
    """Offer articles, a hundred at a time, for peers that are down."""
    dead = {"outfeedRef": {"name": "hub"}, "hosts": ["127.0.0.1"], "port": free_port()}
    peers = [manifest("Peerfeed", f"peer{number}", **dead) for number in range(count)]
    address = await installation.start(spilling_service("Outfeed", "hub"), *peers)
    client = await installation.enter(OutfeedClient.connect(address))
    source = random.Random(0)

    async def send() -> None:
        rounds = max(1, ITEMS // count)
        expected = await installation.appended() + rounds * 100 * count
        for _ in range(rounds):
            async for _ in client.offer(random_articles(source, 100)):
                pass

        async def has_spilled() -> bool:
            return await installation.appended() >= expected

        # An Outfeed accepts articles while it is still loading its backlogs.
        await eventually(has_spilled, within=SPILL_SECONDS, every=1)

    return send


async def router(installation: Installation, count: int) -> Send:
    """Send single broadcasts to threads that hang, ten in each process."""
    address = await installation.start(spilling_service("Router", "chat"))
    settings = ProcessSettings(shutdown_timeout=0.1)
    plant = await installation.enter(Process.connect(address, "plant", settings=settings))
    groups = [f"group{number}" for number in range(count)]
    for number, group in enumerate(groups):
        if number % 10 == 0:
            screens = await installation.enter(Process.connect(address, f"screens{number}", settings=settings))
        (await screens.thread(f"in-{group}", Inbox(stalled=True), queue=QueueLimits(group_messages=1))).join(group)
    sensor = await plant.thread("sensor")
    for group in 3 * groups:  # fills the threads' queues
        sensor.multicast(group, "reading", PAYLOAD)

    async def send() -> None:
        for group in islice(cycle(groups), ITEMS):
            sensor.multicast(group, "reading", PAYLOAD)
            await sensor.drain()
            await asyncio.sleep(0.003)

    return send


async def conduit(installation: Installation, count: int) -> Send:
    """Publish single samples with many publishers, for a subscriber that does not read."""
    node = spilling_service("ConduitNode", "plant", "udp")
    client = await installation.enter(ConduitClient.connect(await installation.start(node)))
    locator = f"udp/127.0.0.1:{node['spec']['listeners']['udp']['port']}"
    settings = ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(locator,), queue_samples=10)
    (await installation.enter(Node(settings))).subscribe("/plant/**")
    attachment = await installation.enter(client.attach())
    publishers = [await attachment.publisher(f"/plant/{each}", congestion=CONGESTION_SPILL) for each in range(count)]
    for _ in range(50):  # fills the window
        await publishers[0].publish(100 * [PAYLOAD])

    async def send() -> None:
        for publisher in islice(cycle(publishers), ITEMS):
            await publisher.publish([PAYLOAD])
            await asyncio.sleep(0.003)

    return send


SERVICES = {each.__name__: each for each in (outfeed, router, conduit)}
"""An Announcer is missing, because all of its Forwarders share one backlog."""


async def measure(name: str, count: int, program: Path) -> None:
    async with AsyncExitStack() as stack:
        installation = Installation(stack, program, await stack.enter_async_context(run_valkey()))
        send = await SERVICES[name](installation, count)
        await installation.spend(send())  # creates the backlogs
        idle_cpu, idle_seconds, _ = await installation.spend(asyncio.sleep(IDLE_SECONDS - 2))
        idle = idle_cpu / idle_seconds
        cpu, seconds, entries = await installation.spend(send())
        assert entries, "nothing has spilled"
        each = (cpu - idle * seconds) / entries
        print(f"{name} backlogs={count} entries={entries} cpu_per_entry={each * 1e6:.1f}us idle={idle:.1%}", flush=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=SERVICES)
    parser.add_argument("--backlogs", type=int, nargs="+", default=[10, 1000], metavar="COUNT")
    parser.add_argument("--program", type=Path, default=Path(sys.executable).with_name("forebay"))
    options = parser.parse_args()
    configure_logs("error")
    for name in [options.only] if options.only else SERVICES:
        for count in options.backlogs:
            await measure(name, count, options.program)


if __name__ == "__main__":
    asyncio.run(main())
