"""Compare a Store with RabbitMQ, NATS JetStream and Mosquitto. Also measure its memory and recovery.

    cd tests && ../.venv/bin/python -m bench.store_bench [--rounds N] [--seconds N] [--rows NAME...] [--directory DIR]

`tests/bench/install.sh store` installs the rivals. Every broker listens on loopback, keeps its data below --directory,
and syncs a persistent message before it confirms it, except in the rows named `unsynced` and with --classic. A rate is
messages received per second, or confirmed if nothing consumes. SCALE=10 selects the full sizes: a million messages to
drain and to recover, and five million to hold.

The rows from `same` to `celery` are the workloads of everyday/workloads.py, against RabbitMQ 4.2. Before such a name,
`cloud-` emulates a network volume, `mirrored-` compares two mirrors with three nodes, and `mirrored-cloud-` does both.
`everyday` selects all workloads, and the usual ones with these prefixes. `grpc` selects the workloads that use gRPC.

The other rows send identical messages, and share their rounds if they differ only in their rival. In those named
`amqp`, PerfTest drives the Store too, and those named `mqtt` have clients of their own; the rest use gRPC.
"""

import argparse
import asyncio
import os
import resource
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench import bare_stream, mqtt_fleet, mqtt_offline, mqtt_permissions, mqtt_rates, store_brokers, store_load
from bench.common import MIB, cost, in_turns, ratio_line, scratch_directory
from bench.everyday import comparison, workloads
from bench.loads import Load, Sample, steady_p99, steady_rate
from bench.store_brokers import Side
from support.common.environment import SCALE
from support.peers.amqp_client import connect_amqp
from support.store.server import run_store

BACKLOG = 100_000 * SCALE
IDLE_CONNECTIONS = 5000


async def timed_run(side: Side, load: Load) -> list[Sample]:
    """Run a load on empty queues for the side's warm-up plus `load.seconds`."""
    async with side.open_queues(load.queues) as run_load:
        # Write-back left by an earlier run or an installation would stall this one's syncs.
        await asyncio.to_thread(os.sync)
        return await run_load(replace(load, seconds=side.warm_up + load.seconds))


async def rate(side: Side, load: Load) -> float:
    """Return the messages per second after the warm-up."""
    return steady_rate(await timed_run(side, load), side.warm_up)


async def p99(side: Side, load: Load) -> float:
    """Return the 99th percentile of the latency after the warm-up, in microseconds."""
    return 1000 * steady_p99(await timed_run(side, load), side.warm_up)


async def drain_rate(side: Side, load: Load) -> float:
    """Return the messages per second that leave a full queue without a publisher."""
    load = replace(load, seconds=0, messages=BACKLOG)
    async with side.open_queues(load.queues) as run_load:
        await run_load(replace(load, consumes=False))
        samples = await run_load(replace(load, produces=False))
        # A small queue may be empty before the warm-up ends.
        return steady_rate(samples, min(side.warm_up, samples[-1].until / 2))


class Row(NamedTuple):
    """One comparison."""

    load: Load
    rival: str = store_brokers.RABBITMQ_3
    ours: str = store_brokers.STORE
    measure: Callable[[Side, Load], Awaitable[float]] = rate


BATCHED, SINGLE = Load(), Load(window=1)
ROWS = {
    "store": Row(BATCHED),
    "store-rabbitmq4": Row(BATCHED, store_brokers.RABBITMQ_4),
    "store-jetstream": Row(BATCHED, store_brokers.JETSTREAM),
    "unsynced-rival": Row(BATCHED, store_brokers.RABBITMQ_3_UNSYNCED),
    "unsynced-rabbitmq4": Row(BATCHED, store_brokers.RABBITMQ_4_UNSYNCED),
    "confirm-1": Row(SINGLE),
    "confirm-1-rabbitmq4": Row(SINGLE, store_brokers.RABBITMQ_4),
    "fan-out": Row(Load(queues=10)),
    "publish": Row(Load(consumes=False)),
    "8-KB": Row(Load(size=8192)),
    "12-octets": Row(Load(size=12)),
    "grpc-drain": Row(BATCHED, measure=drain_rate),
    "latency": Row(BATCHED, measure=p99),
    "mirrors": Row(BATCHED, store_brokers.RABBITMQ_4_CLUSTER, store_brokers.MIRRORED_STORE),
    "mirrors-confirm-1": Row(SINGLE, store_brokers.RABBITMQ_4_CLUSTER, store_brokers.MIRRORED_STORE),
    "amqp": Row(BATCHED, ours=store_brokers.AMQP_STORE),
    "amqp-rabbitmq4": Row(BATCHED, store_brokers.RABBITMQ_4, store_brokers.AMQP_STORE),
    "amqp-unsynced-rabbitmq4": Row(BATCHED, store_brokers.RABBITMQ_4_UNSYNCED, store_brokers.AMQP_STORE),
    "amqp-confirm-1": Row(SINGLE, ours=store_brokers.AMQP_STORE),
    "amqp-confirm-1-rabbitmq4": Row(SINGLE, store_brokers.RABBITMQ_4, store_brokers.AMQP_STORE),
    "amqp-mirrors": Row(BATCHED, store_brokers.RABBITMQ_4_CLUSTER, store_brokers.MIRRORED_AMQP_STORE),
    "amqp-mirrors-confirm-1": Row(SINGLE, store_brokers.RABBITMQ_4_CLUSTER, store_brokers.MIRRORED_AMQP_STORE),
}


@dataclass(frozen=True)
class Bench:
    """The sides, and the settings of one run."""

    sides: Mapping[str, Side]
    directory: Path
    rounds: int
    seconds: float
    devices: int

    async def compare(self, rows: Mapping[str, Row]) -> None:
        """Measure rows that differ only in their rival, and print their results."""
        name, row = next(iter(rows.items()))
        load = replace(row.load, seconds=self.seconds)
        print(f"{name}, load average {os.getloadavg()[0]:.1f}", flush=True)
        if row.measure is p99:
            highest = statistics.median([await rate(self.sides[row.rival], load) for _ in range(self.rounds)])
            load = replace(load, rate=int(highest / 2))
            print(f"  p99 in microseconds at half of the rival's rate, {load.rate} messages/s; lower is better")
        names = [row.ours, *(row.rival for row in rows.values())]
        medians = await in_turns({side: partial(row.measure, self.sides[side], load) for side in names}, self.rounds)
        for name, row in rows.items():
            print(ratio_line(name, medians[row.ours], medians[row.rival]), flush=True)

    async def recovery(self) -> None:
        """Print the time from a restart after SIGKILL until the backlog is available."""
        async with run_store(store_load.queues(1), self.directory, command=True) as server:
            await store_load.run_load(server.address, Load(messages=BACKLOG, consumes=False))
            await server.kill()
            began = time.perf_counter()
            await server.start(within=300)
            await store_load.recovered(server.address, BACKLOG)
            seconds = time.perf_counter() - began
        print(f"recovery: {seconds:.1f} s with {BACKLOG:,} messages of 1 KB, after kill -9", flush=True)

    async def memory(self) -> None:
        """Print the resident memory of a Store with a long queue."""
        count = 5 * BACKLOG
        async with run_store(store_load.queues(1), self.directory, command=True) as server:
            await store_load.run_load(server.address, Load(messages=count, consumes=False))
            used = cost(server.pid)
        print(f"memory: {used.rss / MIB:.0f} MiB resident with {count:,} messages of 1 KB in a queue", flush=True)

    async def connections(self) -> None:
        """Print the resident memory of a Store with many idle AMQP connections, each with one channel."""
        async with store_brokers.run_amqp_store(self.directory) as server, AsyncExitStack() as stack:
            before = cost(server.pid).rss / MIB
            clients = [await stack.enter_async_context(connect_amqp(server.amqp_port)) for _ in range(IDLE_CONNECTIONS)]
            after = cost(server.pid).rss / MIB
            for client in clients:
                await client.close()  # fails if the Store has dropped it
        print(
            f"connections: {after:.0f} MiB resident with {len(clients):,} idle, {before:.0f} MiB with none", flush=True
        )

    async def bare(self) -> None:
        """Print the rate of a gRPC server that does nothing but write and sync each message."""
        each = await bare_stream.rate(self.directory, SINGLE.size, self.seconds)
        print(f"bare: a gRPC stream with one sync per message does {each:.0f}/s", flush=True)

    async def mqtt(self, window: int, *, subscriber: bool = False) -> None:
        """Compare the rates of MQTT publishers that each keep `window` messages unacknowledged."""
        load = mqtt_rates.MqttLoad(self.devices // 10, window, self.seconds, subscriber)
        await mqtt_rates.compare(
            "mqtt-subscriber" if subscriber else f"mqtt-{window}", self.directory, load, self.rounds
        )


OTHER_ROWS = {
    "recovery": Bench.recovery,
    "memory": Bench.memory,
    "connections": Bench.connections,
    "bare": Bench.bare,
    "mqtt-1": partial(Bench.mqtt, window=1),
    "mqtt-20": partial(Bench.mqtt, window=20),  # paho's default
    "mqtt-subscriber": partial(Bench.mqtt, window=1, subscriber=True),
    "mqtt-offline": lambda bench: mqtt_offline.run(bench.directory, bench.devices),
    "mqtt-admission": lambda bench: mqtt_offline.admission(bench.directory, bench.devices),
    "mqtt-permissions": lambda bench: mqtt_permissions.compare(bench.directory, bench.devices, bench.rounds),
    "mqtt-memory": lambda bench: mqtt_fleet.memory(bench.directory, bench.devices),
    "mqtt-capacity": lambda bench: mqtt_fleet.capacity(bench.directory, 10 * bench.devices),
    "mqtt-broadcast": lambda bench: mqtt_fleet.broadcast(bench.directory, bench.devices),
    "mqtt-failover": lambda bench: mqtt_fleet.failover(bench.directory, bench.devices),
}


def group_by_load(rows: Mapping[str, Row]) -> list[dict[str, Row]]:
    """Group the rows that differ only in their rival."""
    groups: dict[Row, dict[str, Row]] = defaultdict(dict)
    for name, row in rows.items():
        groups[row._replace(rival="")][name] = row
    return list(groups.values())


def parse_options() -> argparse.Namespace:
    names = ["everyday", *ROWS, *OTHER_ROWS]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3, help="measured per round, after the warm-up")
    parser.add_argument(
        "--rows", nargs="+", default=names, metavar="NAME", help=", ".join([*workloads.WORKLOADS, *names])
    )
    parser.add_argument("--no-rival", action="store_true", help="measure only the Store in the everyday rows")
    parser.add_argument("--classic", action="store_true", help="also measure RabbitMQ's classic queues in those rows")
    parser.add_argument("--directory", type=Path, help="a directory on a disk (default: TMPDIR)")
    parser.add_argument("--devices", type=int, default=10_000, help="MQTT sessions; a tenth as many publish")
    parser.add_argument("--check", action="store_true", help="fail if an everyday row misses its target")
    options = parser.parse_args()
    if options.check and options.no_rival:
        parser.error("--check needs the rival, because the targets are ratios")
    if unknown := set(options.rows) - {"grpc", *names, *workloads.ROWS}:
        parser.error(f"unknown rows: {', '.join(sorted(unknown))}; --help lists them")
    if "everyday" in options.rows:
        options.rows += workloads.DEFAULT_ROWS
    if "grpc" in options.rows:
        options.rows += workloads.GRPC_WORKLOADS
    return options


async def main() -> None:
    options = parse_options()
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    rows = {name: ROWS[name] for name in options.rows if name in ROWS}
    missed: list[str] = []
    with scratch_directory(options.directory) as directory, ExitStack() as brokers:
        bench = Bench(
            store_brokers.sides(directory, brokers), directory, options.rounds, options.seconds, options.devices
        )
        for row in rows.values():
            if reason := bench.sides[row.rival].lacking:
                sys.exit(reason)
        # These come first, because all mirrored Stores inherit the first one's environment, with the emulated disk.
        if everyday := {name: workloads.ROWS[name] for name in options.rows if name in workloads.ROWS}:
            if reason := comparison.lacking():
                sys.exit(reason)
            compared = comparison.Comparison(
                directory,
                options.rounds,
                options.seconds,
                with_rival=not options.no_rival,
                with_classic=options.classic,
            )
            await compared.run(everyday)
            missed = compared.missed
        for group in group_by_load(rows):
            await bench.compare(group)
        for name in options.rows:
            if name in OTHER_ROWS:
                await OTHER_ROWS[name](bench)
    if options.check and missed:
        sys.exit(f"below the target: {', '.join(missed)}")


if __name__ == "__main__":
    asyncio.run(main())
