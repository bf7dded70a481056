"""Compare each service's CPU time per message and its latency beside 2,000 idle clients, and without them.

    cd tests && ../.venv/bin/python -m bench.idle_bench [--clients N] [--rounds N] [--rows NAME...] [--check]

Each service is started twice, and the idle clients connect to one of the two, each with its own connection. Ten busy
clients then send one small message at a time to both in turn. A row reports the service's CPU time per message, which
may rise by 15%, and the 99th percentile of the time until the answer. `ROWS` names the two kinds of client of each row.

The services have default settings, apart from the limits on NNTP connections and on a ConduitNode's peers. Nothing
consumes the Store's messages, and the Outfeed's only peer is unreachable.

In `conduit-stop`, the devices and their application connect to a ConduitNode, and are killed. The node then gets
SIGTERM, and must exit with status 0 within ten seconds.
"""

import argparse
import asyncio
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from statistics import median
from typing import NamedTuple

import psutil
import uvloop

from bench import idle_clients
from bench.common import cpu_seconds, scratch_directory
from bench.conduit_grpc_bench import ServedNode
from bench.programs import percentile, program
from bench.router_bench import RouterCommand
from forebay.runtime.grpc.connections import raise_open_file_limit
from support.announcer.server import AnnouncerServer
from support.common.harness import ServiceHarness
from support.common.ports import free_port
from support.outfeed.server import OutfeedServer
from support.peers.valkey import run_valkey
from support.store.server import StoreServer

BUSY_CLIENTS = 10
WARM_UP_SECONDS = 0.3
MAX_CPU_RATIO = 1.15
MAX_STOP_SECONDS = 10
STOP_ROW = "conduit-stop"

CreateService = Callable[[AsyncExitStack, Path, int], Awaitable[ServiceHarness]]
Send = Callable[[], Awaitable[object]]


async def store(stack: AsyncExitStack, directory: Path, clients: int) -> ServiceHarness:
    server = StoreServer(directory, command=True)
    server.enable_amqp()
    server.enable_mqtt()
    server.queue("jobs", bindings=["jobs"])
    server.queue("idle")
    return server


async def outfeed(stack: AsyncExitStack, directory: Path, clients: int) -> ServiceHarness:
    """Return an Outfeed whose only peer is away, so that the articles are stored but not sent."""
    limit = clients + BUSY_CLIENTS
    listeners = {"nntp": {"maxConnections": limit, "maxConnectionsPerFeeder": limit}}
    valkey = await stack.enter_async_context(run_valkey())
    server = OutfeedServer(directory, valkey.url, {"listeners": listeners}, watch=False, command=True)
    server.peer("away", free_port(), reconnect={})
    return server


async def announcer(stack: AsyncExitStack, directory: Path, clients: int) -> ServiceHarness:
    return AnnouncerServer(directory, command=True)


async def router(stack: AsyncExitStack, directory: Path, clients: int) -> ServiceHarness:
    return RouterCommand(directory, "bench", "", {}, command=True)


async def conduit(stack: AsyncExitStack, directory: Path, clients: int) -> ServiceHarness:
    node = ServedNode(directory)
    node.spec = {"limits": {"peers": clients}}
    return node


class Row(NamedTuple):
    service: CreateService
    listener: str
    idle: Callable
    busy: Callable


ROWS = {
    "store-grpc": Row(store, "grpc", idle_clients.grpc_connection, idle_clients.store_sender),
    "store-streams": Row(store, "grpc", idle_clients.store_consumer, idle_clients.store_sender),
    "store-amqp": Row(store, "amqp", idle_clients.amqp_consumer, idle_clients.amqp_publisher),
    "store-mqtt": Row(store, "mqtt", idle_clients.mqtt_subscriber, idle_clients.mqtt_publisher),
    "outfeed-grpc": Row(outfeed, "grpc", idle_clients.grpc_connection, idle_clients.outfeed_stream),
    "outfeed-nntp": Row(outfeed, "nntp", idle_clients.nntp_feeder, idle_clients.nntp_feeder),
    "announcer-grpc": Row(announcer, "grpc", idle_clients.grpc_connection, idle_clients.grpc_announcer),
    "announcer-http": Row(announcer, "http", idle_clients.http_announcer, idle_clients.http_announcer),
    "router-streams": Row(router, "grpc", idle_clients.router_subscriber, idle_clients.router_sender),
    "router-processes": Row(router, "grpc", idle_clients.router_process, idle_clients.router_sender),
    "conduit-streams": Row(conduit, "grpc", idle_clients.conduit_subscriber, idle_clients.conduit_publisher),
}


class Result(NamedTuple):
    """One round, in microseconds."""

    cpu: float
    p99: float


@asynccontextmanager
async def run_service(create: CreateService, clients: int) -> AsyncIterator[ServiceHarness]:
    async with AsyncExitStack() as stack:
        server = await create(stack, stack.enter_context(scratch_directory()), clients)
        stack.push_async_callback(server.close)
        await server.start()
        stack.push_async_callback(server.kill)
        yield server


async def measure(server: ServiceHarness, senders: list[Send], seconds: float) -> Result:
    """Let each busy client send one message after another."""
    latencies: list[float] = []

    async def repeat(send: Send) -> None:
        while (began := time.perf_counter()) < end:
            await send()
            latencies.append(time.perf_counter() - began)

    before, end = cpu_seconds(server.pid), time.perf_counter() + seconds
    await asyncio.gather(*map(repeat, senders))
    return Result((cpu_seconds(server.pid) - before) * 1e6 / len(latencies), percentile(latencies, 0.99))


async def compare(name: str, clients: int, rounds: int, seconds: float) -> bool:
    """Print one row, and return whether it meets the target."""
    row = ROWS[name]
    async with AsyncExitStack() as stack:
        crowded, quiet = [await stack.enter_async_context(run_service(row.service, clients)) for _ in range(2)]
        idle_program = program("bench.idle_clients", row.idle.__name__, crowded.ports()[row.listener], clients)
        await (await stack.enter_async_context(idle_program)).read_report()
        senders: dict[ServiceHarness, list[Send]] = {}
        for server in (crowded, quiet):
            busy = [row.busy(server.ports()[row.listener], number) for number in range(BUSY_CLIENTS)]
            senders[server] = [await stack.enter_async_context(client) for client in busy]
            await measure(server, senders[server], WARM_UP_SECONDS)
        results: dict[ServiceHarness, list[Result]] = {crowded: [], quiet: []}
        for _ in range(rounds):
            for server, measured in results.items():
                measured.append(await measure(server, senders[server], seconds))
        assert psutil.Process(crowded.pid).num_fds() > clients, "the service has closed idle connections"
    beside, alone = (Result(*map(median, zip(*measured, strict=True))) for measured in results.values())
    ratio = beside.cpu / alone.cpu
    is_met = ratio <= MAX_CPU_RATIO
    print(
        f"{name} cpu={beside.cpu:.0f}µs alone={alone.cpu:.0f}µs ratio={ratio:.2f} target={MAX_CPU_RATIO} "
        f"{'met' if is_met else 'MISSED'} p99={beside.p99 / 1000:.1f}ms alone={alone.p99 / 1000:.1f}ms",
        flush=True,
    )
    return is_met


async def stop_with_dead_devices(devices: int) -> bool:
    """Print how a ConduitNode stops after its devices and their application were killed. Return whether in time."""
    async with run_service(conduit, devices) as node:
        async with program("bench.conduit_fleet", "application", node.address, devices) as application:
            await application.read_report()
            async with program("bench.conduit_fleet", "devices", node.locator, devices) as fleet:
                await fleet.read_report()
        began = time.perf_counter()
        node.terminate()
        status = await node.ended()
        seconds = time.perf_counter() - began
    is_met = status == 0 and seconds <= MAX_STOP_SECONDS
    verdict = "met" if is_met else "MISSED"
    print(f"{STOP_ROW} seconds={seconds:.1f} status={status} target={MAX_STOP_SECONDS} {verdict}", flush=True)
    return is_met


async def main() -> None:
    names = [*ROWS, STOP_ROW]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clients", type=int, default=2000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=0.8, help="of sending in each round")
    parser.add_argument("--rows", nargs="+", default=names, choices=names)
    parser.add_argument("--check", action="store_true", help="fail if a row misses its target")
    options = parser.parse_args()
    raise_open_file_limit()
    met = [
        await compare(name, options.clients, options.rounds, options.seconds) for name in options.rows if name in ROWS
    ]
    if STOP_ROW in options.rows:
        met.append(await stop_with_dead_devices(options.clients))
    if options.check and not all(met):
        sys.exit("a row has missed its target")


if __name__ == "__main__":
    uvloop.run(main())
