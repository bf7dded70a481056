"""Compare conduit with zenoh on loopback: throughput, loss recovery and round trips. Also its memory and idle CPU.

    cd tests && ../.venv/bin/python -m bench.conduit_bench [--rounds N] [--samples N] [--rows NAME...]

The reader, the writer and the relay that drops datagrams are separate processes. Samples have 64 bytes. A rate is
samples received per second, from the first to the last. SCALE=10 sends ten times as many.

Conduit always has its default settings. `defaults`, `large` and `round-trip` are the like-for-like rows: one sample per
call, and zenoh over TCP, where it is reliable. In `large`, samples have 64 KB, and conduit runs over TCP too. CPU times
are microseconds per sample, of the writer and the reader together.

In `identities`, the rival is the same node with a key that all devices share.

In `conduit` and `lossy`, conduit writes 400 samples per call, which zenoh's Python binding cannot. Zenoh runs over
UDP there, where it does not retransmit.
"""

import argparse
import asyncio
import os
import statistics
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from typing import Any

from bench.common import MIB, cost, in_turns, ratio_line, scratch_directory
from bench.conduit_grpc_bench import ServedNode
from bench.programs import Program, program
from support.common.environment import SCALE
from support.common.ports import free_port

SIDES = ("ours", "rival")
LOSS = 0.1
"""Fraction of the datagrams that is dropped in each direction."""
ROUND_TRIPS = 2000 * SCALE
LARGE_SAMPLES = 2000
"""Independent of SCALE, because the writer holds them in memory."""
RESOURCES, PEERS = 1000, 256
GOAL_RATE = 100_000
"""Samples per second."""
GOAL_LOSSY = 15_000
GOAL_TRIP = 3.0
"""Multiple of the rival's round trip."""
GOAL_MEMORY = 150
"""MiB."""
GOAL_IDLE = 0.25
"""Fraction of a core."""
GOAL_IDENTITIES = 0.9
"""Fraction of the rate with a shared key."""
FEW_DEVICES = 20
IDLE_SECONDS = 10.0

OpenRoute = Callable[[int], Any]
"""An asynchronous context manager that turns the reader's port into a route to it."""


class Route:
    """The route from the writer to the reader."""

    def __init__(self, port: int, relay: Program | None = None) -> None:
        self.port = port
        self._relay = relay

    def lose(self) -> None:
        """Start dropping datagrams, if the route has a relay."""
        if self._relay:
            self._relay.resume()

    async def lost(self) -> str:
        """Return a note on the dropped datagrams."""
        if not self._relay:
            return ""
        self._relay.resume()
        counts = await self._relay.read_report()
        return f", {counts['lost']:,} of {counts['lost'] + counts['passed']:,} datagrams lost"


@asynccontextmanager
async def direct(port: int) -> AsyncIterator[Route]:
    yield Route(port)


@asynccontextmanager
async def lossy(port: int) -> AsyncIterator[Route]:
    async with program("bench.udp_relay", port, LOSS) as relay:
        yield Route((await relay.read_report())["port"], relay)


class Rates:
    """Measures transfers between two processes, and their CPU time."""

    def __init__(self, kind: str, open_route: OpenRoute, samples: int) -> None:
        self._kind = kind
        self._open_route = open_route
        self._samples = samples
        self.lost: dict[str, list[int]] = {side: [] for side in SIDES}
        self.costs: dict[str, list[float]] = {}

    async def rate(self, side: str) -> float:
        port = free_port()
        start = partial(program, "bench.conduit_load", side)
        async with start("read", port, self._samples, self._kind) as reader:
            await reader.read_report()
            async with self._open_route(port) as route, start("write", route.port, self._samples, self._kind) as writer:
                await writer.read_report()
                route.lose()
                writer.resume()
                read, wrote = await asyncio.gather(reader.read_report(), writer.read_report())
                note = await route.lost()
        lost = self._samples - read.get("different", read["received"])
        assert side == "rival" or read.get("ordered", True), "samples came twice, or out of order"
        print(f"  {side}: {self._samples:,} samples written, {lost:,} of them lost{note}", flush=True)
        self.lost[side].append(lost)
        for role, spent in (("writer", wrote["cpu"]), ("reader", read["cpu"])):
            self.costs.setdefault(f"{side} {role}", []).append(spent / self._samples * 1e6)
        return float(read["rate"])

    def print_costs(self, row: str) -> None:
        """Print the CPU times, which depend less on the machine's load than rates do."""
        medians = {name: statistics.median(each) for name, each in self.costs.items()}
        costs = ", ".join(f"{name} {median:.1f}" for name, median in medians.items())
        print(f"  microseconds of CPU per sample: {costs}")
        ours, rival = (medians[f"{side} writer"] + medians[f"{side} reader"] for side in SIDES)
        print(f"{row}-cpu-us ours={ours:.1f} rival={rival:.1f} ratio={ours / rival:.2f}", flush=True)


async def round_trip(side: str) -> tuple[float, float]:
    """p50 and p99 of a sample and its echo, in microseconds."""
    port = free_port()
    start = partial(program, "bench.conduit_load", side)
    async with start("echo", port, ROUND_TRIPS, "defaults") as echo:
        await echo.read_report()
        async with start("ask", port, ROUND_TRIPS, "defaults") as asker:
            trips = await asker.read_report()
    return trips["p50"], trips["p99"]


class Bench:
    """The rows and their settings."""

    def __init__(self, rounds: int, samples: int, devices: int) -> None:
        self.rounds = rounds
        self.devices = devices
        self.samples = samples
        self.rows: dict[str, Callable[[], Awaitable[None]]] = {
            "memory": self.memory,
            "fleet": self.fleet,
            "identities": self.identities,
            "round-trip": self.round_trip,
            "lossy": self.lossy,
            "conduit": self.conduit,
            "large": self.large,
            "defaults": self.defaults,
        }

    async def memory(self) -> None:
        """Print the memory of a node with many peers and resources."""
        port = free_port()
        start = partial(program, "bench.conduit_many_peers")
        async with start("hold", port, RESOURCES, PEERS) as node:
            await node.read_report()
            async with start("join", port, RESOURCES, PEERS) as crowd:
                holding, _ = await asyncio.gather(node.read_report(), crowd.read_report())
                used = cost(node.process.pid).rss / MIB
        print(
            f"memory ours={used:.0f} MiB with {holding['resources']:,} resources, {holding['peers']} peers "
            f"goal={GOAL_MEMORY} {goal_status(used < GOAL_MEMORY)}",
            flush=True,
        )

    async def fleet(self) -> None:
        """Print the CPU time and memory of a ConduitNode with many idle devices. It sets only `limits.peers`."""
        start = partial(program, "bench.conduit_fleet")
        with scratch_directory() as directory:
            node = ServedNode(directory)
            node.spec = {"limits": {"peers": self.devices}}
            async with AsyncExitStack() as stack:
                await node.start()
                stack.push_async_callback(node.kill)
                application = await stack.enter_async_context(start("application", node.address, self.devices))
                await application.read_report()
                devices = await stack.enter_async_context(start("devices", node.locator, self.devices))
                await devices.read_report()
                joined = cost(node.pid)
                await asyncio.sleep(IDLE_SECONDS)
                used = cost(node.pid) - joined
                client = await stack.enter_async_context(node.client())
                peers = len((await client.node()).peers)
        idle = used.cpu / IDLE_SECONDS
        good = idle < GOAL_IDLE and peers == self.devices
        print(
            f"fleet ours={idle:.1%} of a core with {peers:,} idle devices, {used.rss / MIB:.0f} MiB "
            f"goal={GOAL_IDLE:.0%} {goal_status(good)}",
            flush=True,
        )

    async def identities(self) -> None:
        """Print the samples per CPU second of a node whose devices have their own keys, and with a shared key."""
        cases = {
            "own": partial(self._keyed_rate, "own", self.devices),
            "shared": partial(self._keyed_rate, "shared", self.devices),
            "few": partial(self._keyed_rate, "own", FEW_DEVICES),
        }
        found = await in_turns(cases, self.rounds)
        good = found["own"] >= GOAL_IDENTITIES * found["shared"]
        print(f"identities-{FEW_DEVICES}-devices ours={found['few']:.0f}")
        line = ratio_line("identities", found["own"], found["shared"])
        print(f"{line} goal={GOAL_IDENTITIES} {goal_status(good)}", flush=True)

    async def _keyed_rate(self, keys: str, devices: int) -> float:
        port = free_port()
        start = partial(program, "bench.conduit_identities")
        async with start("gateway", port, devices, keys) as node:
            await node.read_report()
            async with start("devices", port, devices, keys):
                return float((await node.read_report())["rate"])

    async def round_trip(self) -> None:
        """Print how long one sample and its echo take."""
        trips: dict[str, list[tuple[float, float]]] = {side: [] for side in SIDES}
        for _ in range(self.rounds):
            for side, found in trips.items():
                found.append(await round_trip(side))
        for index, name in enumerate(("p50", "p99")):
            ours, rival = (statistics.median(each[index] for each in trips[side]) for side in SIDES)
            line = ratio_line(f"round-trip-{name}-us", ours, rival)
            print(f"{line} goal={GOAL_TRIP:g} {goal_status(ours <= GOAL_TRIP * rival)}", flush=True)

    async def lossy(self) -> None:
        """Print the rates and the lost samples when a tenth of the datagrams is dropped."""
        rates = Rates("lossy", lossy, self.samples // 5)
        found = await self._compare("lossy", rates)
        lost = {side: sum(each) for side, each in rates.lost.items()}
        good = found["ours"] >= GOAL_LOSSY and not lost["ours"]
        print(f"{ratio_line('lossy', found['ours'], found['rival'])} goal={GOAL_LOSSY} {goal_status(good)}")
        print(f"lossy-samples-lost ours={lost['ours']} rival={lost['rival']} goal=0", flush=True)

    async def conduit(self) -> None:
        """Print the rates of a batching conduit without datagram loss."""
        found = await self._compare("conduit", Rates("fast", direct, self.samples))
        print(f"conduit goal={GOAL_RATE} {goal_status(found['ours'] >= GOAL_RATE)}")
        print(ratio_line("conduit", found["ours"], found["rival"]), flush=True)

    async def defaults(self) -> None:
        """Print the rates with one sample per call."""
        found = await self._compare("defaults", Rates("defaults", direct, self.samples))
        print(ratio_line("defaults", found["ours"], found["rival"]), flush=True)

    async def large(self) -> None:
        """Print the rates of 64 KB samples over TCP."""
        found = await self._compare("large", Rates("large", direct, LARGE_SAMPLES))
        print(ratio_line("large", found["ours"], found["rival"]), flush=True)

    async def _compare(self, row: str, rates: Rates) -> dict[str, float]:
        found = await in_turns({side: partial(rates.rate, side) for side in SIDES}, self.rounds)
        rates.print_costs(row)
        return found


def goal_status(good: bool) -> str:
    return "met" if good else "missed"


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--samples", type=int, default=400_000 * SCALE)
    parser.add_argument("--rows", nargs="*", default=[])
    parser.add_argument("--devices", type=int, default=2000, help="size of the fleet")
    options = parser.parse_args()
    bench = Bench(options.rounds, options.samples, options.devices)
    for name in options.rows or bench.rows:
        print(f"{name}: load average {os.getloadavg()[0]:.1f}", flush=True)
        await bench.rows[name]()


if __name__ == "__main__":
    asyncio.run(main())
