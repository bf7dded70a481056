"""Compare the announcer with opentracker and npm's bittorrent-tracker: rates, CPU time, memory, forwarding.

    cd tests && ../.venv/bin/python -m bench.announcer_bench [--rounds N] [--seconds N] [--rows NAME...]

Needs root, Debian's opentracker, wrk, nodejs and npm; it prints how to install anything missing. Everything listens
on loopback. Rates are answered announces per second, and `cpu` is the tracker's CPU time for each. The load generator
uses its own CPU, so two must be idle. SCALE=10 measures memory with a million peers.

The HTTP requests imitate six BitTorrent programs. In the rows `announcer` and `http-swarm`, they offer keep-alive,
which opentracker does not support. In `http-close`, each asks to close its connection, as most BitTorrent clients do.
In `growth` and `forwarding`, the rival is the announcer itself, with a smaller swarm or without forwarders. In `grpc`,
which sends batches of 100 announces, it is the last release.
"""

import argparse
import asyncio
import functools
import os
import statistics
import sys
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack

from bench import announce_batches, forwarding_cost, http_load, tracker_servers, udp_load
from bench.common import MIB, cost, in_turns, ratio_line, scratch_directory
from bench.tracker_clients import NUMWANT, ClientPopulation, announces, target
from bench.tracker_servers import RunningTracker, Side
from forebay.announcer.wire.bencode import decode
from support.announcer.client_programs import PROGRAMS
from support.common.direct import urlopen
from support.common.environment import SCALE
from support.common.releases import LAST_RELEASE

SIDES: dict[str, Side] = {
    "announcer": tracker_servers.ours,
    "opentracker": tracker_servers.open_tracker,
    "npm": tracker_servers.npm,
}
MANY, ONE, LARGE = ClientPopulation(1000, 50), ClientPopulation(1, 5000), ClientPopulation(1, 50_000)
BATCHED = ClientPopulation(200, 50)
MAX_GRPC_SECONDS = 2.0
STORED = ClientPopulation(10_000 * SCALE, 10)
PAGE = 1000
GRPC_CPU_GOAL = 1.0
MAX_MEMORY = 600
"""Memory limit for a million peers, in MiB."""
HTTP_GOALS = {"opentracker": 3, "npm": 2}
"""The target ratio to each rival."""
UDP_GOALS = {"opentracker": 0.85, "npm": 5}


class Costs:
    """CPU usage of the trackers."""

    def __init__(self) -> None:
        self._each: dict[str, list[float]] = {}
        self._busy: dict[str, list[float]] = {}

    async def counted(self, name: str, pid: int, measure: Callable[[], Awaitable[float]], seconds: float) -> float:
        """Run a measurement, record its CPU cost and return its rate."""
        before = cost(pid)
        rate = await measure()
        spent = (cost(pid) - before).cpu
        self._each.setdefault(name, []).append(spent / (rate * seconds) * 1e6)
        self._busy.setdefault(name, []).append(spent / seconds)
        return rate

    def median(self, name: str) -> float:
        """Return a tracker's microseconds of CPU time per announce."""
        return statistics.median(self._each[name])

    def line(self, row: str, rates: Mapping[str, float], ours: str, rival: str) -> str:
        """Format a row's result: the rates and the CPU times of two trackers."""
        cpu = f"cpu={self.median(ours):.1f}µs rival-cpu={self.median(rival):.1f}µs"
        return f"{ratio_line(row, rates[ours], rates[rival])} {cpu}"

    def __str__(self) -> str:
        """The medians. A tracker that is busy for much less than 100% of the time is limited by the load generator."""
        return ", ".join(
            f"{name} {self.median(name):.1f} ({statistics.median(busy):.0%} busy)" for name, busy in self._busy.items()
        )


def check_response(tracker: RunningTracker, population: ClientPopulation) -> None:
    """Fail unless leechers get lists of peers. The load generators would count failures too."""
    for swarm in range(min(population.swarms, len(PROGRAMS))):
        with urlopen(f"http://127.0.0.1:{tracker.port}{target(swarm, 3)}", timeout=30) as response:
            fields = decode(response.read())
        assert len(fields.get(b"peers", b"")) >= 6 * NUMWANT / 2, fields


async def http_rate(
    tracker: RunningTracker, population: ClientPopulation, seconds: float, *, keep_alive: bool = True
) -> float:
    """Measure announces per second over HTTP."""
    with scratch_directory() as directory:
        http_load.write_targets(population, directory / "targets")
        return await http_load.rate(tracker.port, directory / "targets", seconds, keep_alive=keep_alive)


async def udp_rate(tracker: RunningTracker, population: ClientPopulation, seconds: float) -> float:
    """Measure announces per second over UDP."""
    return await udp_load.rate(tracker.port, population, seconds)


class Bench:
    """The rows and their settings."""

    def __init__(self, rounds: int, seconds: float, rivals: Sequence[str]) -> None:
        self.rounds = rounds
        self.seconds = seconds
        self.rivals = rivals
        closing_rate = functools.partial(http_rate, keep_alive=False)
        self.rows: dict[str, Callable[[], Awaitable[None]]] = {
            "memory": self.memory,
            "growth": self.growth,
            "forwarding": functools.partial(self.forwarding, "forwarding", forwarding_cost.FEW),
            "forwarding-full": functools.partial(self.forwarding, "forwarding-full", forwarding_cost.MANY),
            "grpc": self.grpc,
            "udp-swarm": functools.partial(self.compare, "udp-swarm", udp_rate, ONE, UDP_GOALS),
            "udp-swarms": functools.partial(self.compare, "udp-swarms", udp_rate, MANY, UDP_GOALS),
            "http-swarm": functools.partial(self.compare, "http-swarm", http_rate, ONE, HTTP_GOALS),
            "http-close": functools.partial(self.compare, "http-close", closing_rate, MANY, {}),
            "announcer": functools.partial(self.compare, "announcer", http_rate, MANY, HTTP_GOALS),
        }

    async def compare(
        self, name: str, measure: Callable, population: ClientPopulation, goals: Mapping[str, float]
    ) -> None:
        """Print each tracker's median rate and the ratios, ending with the ratio to the fastest rival."""
        print(f"{name}: {population}, load of the machine {os.getloadavg()[0]:.1f}")
        costs, sides = Costs(), ["announcer", *self.rivals]
        async with AsyncExitStack() as stack:
            trackers = {side: await stack.enter_async_context(SIDES[side](population.torrents())) for side in sides}

            async def rate(side: str) -> float:
                measuring = functools.partial(measure, trackers[side], population, self.seconds)
                return await costs.counted(side, trackers[side].pid, measuring, self.seconds)

            contenders = {side: functools.partial(rate, side) for side in sides}
            for side in sides:
                # Go through all clients once, because a first announce costs more.
                first_rate = await measure(trackers[side], population, 1.0)
                await measure(trackers[side], population, population.swarms * population.peers / first_rate)
                check_response(trackers[side], population)
            rates = await in_turns(contenders, self.rounds)
        print(f"  microseconds of CPU an announce: {costs}")
        for rival in self.rivals:
            goal = f", goal {goals[rival]:g}" if rival in goals else ""
            print(f"  beside {rival}: {rates['announcer'] / rates[rival]:.2f}{goal}")
        print(costs.line(name, rates, "announcer", max(self.rivals, key=rates.__getitem__)), flush=True)

    async def grpc(self) -> None:
        """Print the rate and the CPU time of gRPC batches, beside those of the release."""
        print(f"grpc: {BATCHED}, load of the machine {os.getloadavg()[0]:.1f}")
        costs, contenders = Costs(), {}
        seconds = min(self.seconds, MAX_GRPC_SECONDS)
        async with AsyncExitStack() as stack:
            for name, release in {"announcer": "", "last release": LAST_RELEASE}.items():
                server = await stack.enter_async_context(tracker_servers.run_announcer(release))
                client = await stack.enter_async_context(server.client())
                batches = await announce_batches.register(client, BATCHED)
                measure = functools.partial(announce_batches.rate, client, batches, seconds)
                contenders[name] = functools.partial(costs.counted, name, server.pid, measure, seconds)
            rates = await in_turns(contenders, self.rounds)
        ratio = costs.median("announcer") / costs.median("last release")
        print(f"{costs.line('grpc', rates, *contenders)} cpu-ratio={ratio:.2f} goal={GRPC_CPU_GOAL}", flush=True)

    async def growth(self) -> None:
        """Print the slowdown caused by a larger swarm."""
        async with AsyncExitStack() as stack:
            populations = {str(population): population for population in (LARGE, ONE)}
            costs, contenders = Costs(), {}
            for name, population in populations.items():
                tracker = await stack.enter_async_context(tracker_servers.ours(population.torrents()))
                await udp_rate(tracker, population, self.seconds / 2)
                measure = functools.partial(udp_rate, tracker, population, self.seconds)
                contenders[name] = functools.partial(costs.counted, name, tracker.pid, measure, self.seconds)
            rates = await in_turns(contenders, self.rounds)
        print(f"{costs.line('growth', rates, str(LARGE), str(ONE))} goal=0.8", flush=True)

    async def memory(self) -> None:
        """Print the memory usage of an announcer with many peers."""
        async with tracker_servers.run_announcer() as server, server.client() as client:
            for page in announces(STORED, PAGE):
                await client.announce(page)
            queue = await client.queue()
            assert (queue.peers, queue.swarms) == (STORED.swarms * STORED.peers, STORED.swarms), queue
            used = cost(server.pid)
        print(f"memory: {used.rss / MIB:.0f} MiB resident with {STORED}; goal with a million: {MAX_MEMORY}", flush=True)

    async def forwarding(self, name: str, population: ClientPopulation) -> None:
        """Print the slowdown caused by forwarding."""
        print(f"{name}: {population}, load of the machine {os.getloadavg()[0]:.1f}")
        forwarding, alone = await forwarding_cost.rates(population, self.rounds)
        print(f"{ratio_line(name, forwarding, alone)} goal=0.8", flush=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5.0)
    parser.add_argument("--rows", nargs="*", default=[])
    parser.add_argument("--rivals", nargs="+", choices=["opentracker", "npm"], default=["opentracker", "npm"])
    options = parser.parse_args()
    if reason := tracker_servers.lacking(options.rivals) or http_load.lacking():
        sys.exit(reason)
    bench = Bench(options.rounds, options.seconds, options.rivals)
    for name in options.rows or bench.rows:
        await bench.rows[name]()


if __name__ == "__main__":
    asyncio.run(main())
