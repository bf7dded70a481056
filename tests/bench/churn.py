"""Runs a Store whose clients keep reconnecting, and prints its memory each minute.

    python -m bench.churn [--minutes 60] [--clients workers,grpc,amqp,mqtt,publishers]

The last line compares the growth in each third of the run. It uses each minute's minimum, which a leak raises.
Each new gRPC client and each `publish_many` call adds a publisher name, so memory grows for about 20 minutes, until the
queues reach their limit of names. Judge the run by its last third.
"""

import argparse
import asyncio
import logging
import time
from contextlib import AsyncExitStack
from itertools import count
from pathlib import Path
from statistics import linear_regression
from tempfile import TemporaryDirectory

import psutil
import uvloop

from bench import soak_clients
from bench.common import MIB
from forebay.client import Store, make_message
from forebay.msgstore.queue_index.marks import MAX_MARKS
from support.common.link_model import duplex
from support.common.lossy_proxy import TcpProxy
from support.peers.mqtt_client import connect_mqtt
from support.store.server import StoreServer

WORKERS, JOBS_PER_SECOND, KEYS = 3, 10, 50
CUTS_PER_WORKER = 10
PUBLISHERS, PUBLISHERS_AT_ONCE = MAX_MARKS * 11 // 10, 50


async def cut_workers(server: StoreServer, end: float) -> None:
    """Cut the connections of busy workers each second, and replace the workers now and then."""

    async def handle(_) -> None:
        await asyncio.sleep(0.2)

    numbers = count()
    forward, backward = duplex()
    proxy = TcpProxy(("127.0.0.1", server.grpc_port), forward=forward, backward=backward)
    async with proxy, server.client() as publisher:
        while time.monotonic() < end:
            async with AsyncExitStack() as stack:
                for _ in range(WORKERS):
                    store = await stack.enter_async_context(Store.connect(proxy.address))
                    await stack.enter_async_context(store.worker("keyed", handle, concurrency=4))
                for _ in range(CUTS_PER_WORKER):
                    keys = [next(numbers) % KEYS for _ in range(JOBS_PER_SECOND)]
                    await publisher.publish_many(make_message(f"keyed.{key}", bytes(1000)) for key in keys)
                    await asyncio.sleep(0.1)
                    proxy.cut()
                    await asyncio.sleep(0.9)


async def visit_grpc(server: StoreServer, end: float) -> None:
    """Publish and consume one message with each new client."""
    while time.monotonic() < end:
        async with server.client() as store, store.consume("visits") as consumer:
            await store.publish("visits", bytes(1000))
            for delivery in await consumer.read():
                delivery.ack()
        await asyncio.sleep(0.6)


async def visit_amqp(server: StoreServer, end: float) -> None:
    """Pass a batch over two new connections every two seconds."""
    while time.monotonic() < end:
        await soak_clients.run_amqp(server.amqp_port, time.monotonic() + 1)
        await asyncio.sleep(1)


async def visit_mqtt(server: StoreServer, end: float) -> None:
    """Subscribe to a new topic, and replace a retained message, with each new session."""
    visitors = count()
    while time.monotonic() < end:
        async with connect_mqtt(server.mqtt_port) as visitor:
            await visitor.subscribe(f"visitors/{next(visitors)}/#", 1)
            visitor.publish(1, "state", bytes(1000), 1, retain=True)
            assert not (await visitor.read()).refused
        await asyncio.sleep(0.3)


async def add_publishers(server: StoreServer, end: float) -> None:
    """Fill each queue's history of publishers in about 20 minutes. Until then, its growth looks like a leak."""
    messages = [make_message(address, b"", ttl=0.001) for address in ("keyed.0", "visits")]
    async with server.client() as store:
        for _ in range(PUBLISHERS // PUBLISHERS_AT_ONCE):
            if time.monotonic() >= end:
                return
            await asyncio.gather(asyncio.sleep(6), *(store.publish_many(messages) for _ in range(PUBLISHERS_AT_ONCE)))
    print(f"each queue has had {PUBLISHERS} publishers", flush=True)


CLIENTS = {
    "workers": cut_workers,
    "grpc": visit_grpc,
    "amqp": visit_amqp,
    "mqtt": visit_mqtt,
    "publishers": add_publishers,
}


async def watch(process: psutil.Process, minutes: int) -> None:
    began = time.monotonic()
    lows = []
    for minute in range(1, minutes + 1):
        samples = []
        while time.monotonic() < began + 60 * minute:
            memory = process.memory_info()
            samples.append((memory.rss - memory.shared) / MIB)
            await asyncio.sleep(1)
        lows.append(min(samples))
        usage = f"{process.num_fds()} descriptors, {sum(process.cpu_times()[:2]):.0f} s of CPU"
        print(f"minute {minute}: {min(samples):.1f} to {max(samples):.1f} MiB, {usage}", flush=True)
    if (third := minutes // 3) > 1:
        slopes = [linear_regression(range(third), lows[at * third :][:third]).slope for at in range(3)]
        print("growth in MiB per minute, by third:", ", ".join(f"{slope:.3f}" for slope in slopes), flush=True)


async def run(directory: Path, minutes: int, clients: list[str]) -> None:
    server = StoreServer(directory, command=True)
    server.enable_amqp()
    server.enable_mqtt()
    server.queue("keyed", bindings=["keyed.*"], orderingKey="address")
    server.queue("visits")
    try:
        await server.start()
        async with asyncio.TaskGroup() as group:
            group.create_task(watch(psutil.Process(server.pid), minutes))
            for name in clients:
                group.create_task(CLIENTS[name](server, time.monotonic() + 60 * minutes))
    finally:
        await server.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--clients", default=",".join(CLIENTS))
    options = parser.parse_args()
    logging.getLogger("forebay").setLevel(logging.ERROR)
    with TemporaryDirectory(prefix="churn-") as directory:
        uvloop.run(run(Path(directory), options.minutes, options.clients.split(",")))


if __name__ == "__main__":
    main()
