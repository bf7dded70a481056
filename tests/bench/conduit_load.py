"""The load generators for conduit and zenoh, one process per role.

    python -m bench.conduit_load {ours,rival} {read,write,echo,ask} PORT SAMPLES KIND

All use 127.0.0.1. Samples are distinct, and have 64 bytes. Conduit has its default settings. KIND is `defaults`, with
one sample per call and zenoh over TCP, or `fast` or `lossy`, in which conduit writes batches and zenoh runs over UDP.
`large` is like `defaults`, but samples have 64 KB, and conduit runs over TCP too.
"""

import asyncio
import json
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from itertools import pairwise
from queue import Empty, SimpleQueue
from typing import Any

import uvloop

from bench.programs import REPORT_TIMEOUT, report, report_latency, wait_for_resume
from support.common.eventually import eventually

SAMPLE_BYTES = 64
LARGE_SAMPLE_BYTES = 64_000
ONE_PER_CALL = ("defaults", "large")
BATCH = 400
RATE, REQUEST_URI, REPLY_URI = "/bench/rate", "/bench/asked", "/bench/answered"
IDLE_TIMEOUT = 3.0
"""Seconds without a sample after which a reader stops."""


def samples(first: int, count: int, size: int = SAMPLE_BYTES) -> list[bytes]:
    """Return `count` distinct samples."""
    rest = bytes(size - 4)
    return [number.to_bytes(4, "big") + rest for number in range(first, first + count)]


def sample_bytes(kind: str) -> int:
    return LARGE_SAMPLE_BYTES if kind == "large" else SAMPLE_BYTES


class ReceivedSamples:
    """The samples that a reader has received, and their timing."""

    def __init__(self, expected: int, kind: str) -> None:
        self.expected = expected
        self.received = 0
        self.began = self.ended = self.cpu = 0.0
        self.checks_order = kind == "lossy"
        """Whether the samples are checked for duplicates and order."""
        self.payloads: list[bytes] = []

    def add(self, count: int) -> bool:
        """Count received samples, and return whether all have arrived."""
        self.ended = time.monotonic()
        if not self.received:
            self.began, self.cpu = self.ended, time.process_time()
        self.received += count
        return self.received >= self.expected

    @property
    def idle(self) -> bool:
        """Whether the samples have stopped."""
        return bool(self.received) and time.monotonic() - self.ended > IDLE_TIMEOUT

    def report(self) -> None:
        cpu, rate = time.process_time() - self.cpu, self.received / (self.ended - self.began)
        report(received=self.received, rate=rate, cpu=cpu, **self.checks())

    def checks(self) -> dict[str, Any]:
        if not self.checks_order:
            return {}
        ordered = all(one < other for one, other in pairwise(self.payloads))
        return {"different": len(set(self.payloads)), "ordered": ordered}


# Ours.


@asynccontextmanager
async def node(port: int = 0, peers: tuple[str, ...] = (), streams: str | None = None) -> AsyncIterator[Any]:
    from forebay.client.conduit import ConduitNodeSettings, Node

    async with Node(ConduitNodeSettings(listen=f"udp/127.0.0.1:{port}", peers=peers, streams=streams)) as local_node:
        yield local_node


async def wait_for_subscribers(local_node: Any, publisher: Any, peers: int = 1) -> None:
    """Wait until this many peers have subscribed to the publisher's resource."""
    core = local_node.participant.node
    rid = core.publisher(publisher.number).settings.rid
    await eventually(lambda: len(core.declarations.subscribers(rid)) >= peers, within=REPORT_TIMEOUT)


async def ours_read(port: int, count: int, kind: str) -> None:
    progress = ReceivedSamples(count, kind)
    async with node(port, streams=f"tcp/127.0.0.1:{port}" if kind == "large" else None) as local_node:
        subscription = local_node.subscribe(RATE)
        report(ready=True)
        ending = asyncio.get_running_loop().create_task(close_when_idle(progress, subscription))
        async for delivery in subscription:
            if progress.checks_order:
                progress.payloads += delivery.payloads
            if progress.add(len(delivery.payloads)):
                break
        ending.cancel()
        progress.report()
        await wait_for_resume()


async def close_when_idle(progress: ReceivedSamples, subscription: Any) -> None:
    await eventually(lambda: progress.idle, within=REPORT_TIMEOUT, every=IDLE_TIMEOUT / 10)
    subscription.close()


async def ours_write(port: int, count: int, kind: str) -> None:
    size = 1 if kind in ONE_PER_CALL else BATCH
    batches = [samples(first, size, sample_bytes(kind)) for first in range(0, count, size)]
    transport = "tcp" if kind == "large" else "udp"
    async with node(peers=(f"{transport}/127.0.0.1:{port}",)) as local_node:
        publisher = local_node.publisher(RATE)
        await wait_for_subscribers(local_node, publisher)
        report(ready=True)
        await wait_for_resume()
        before = time.process_time()
        for batch in batches:
            await publisher.write(batch)
        await local_node.drained()
        report(cpu=time.process_time() - before)
        await wait_for_resume()


async def ours_echo(port: int, count: int, kind: str) -> None:
    async with node(port) as local_node:
        publisher = local_node.publisher(REPLY_URI)
        report(ready=True)
        await wait_for_subscribers(local_node, publisher)
        async for delivery in local_node.subscribe(REQUEST_URI):
            await publisher.write(delivery.payloads)


async def ours_ask(port: int, count: int, kind: str) -> None:
    async with node(peers=(f"udp/127.0.0.1:{port}",)) as local_node:
        publisher, subscription = local_node.publisher(REQUEST_URI), local_node.subscribe(REPLY_URI)
        await wait_for_subscribers(local_node, publisher)
        sample = samples(0, 1)

        async def ask() -> None:
            await publisher.write(sample)
            await anext(subscription)

        await report_latency(ask, count)


# The rival.


def rival_session(**endpoints: str) -> Any:
    import zenoh

    config = zenoh.Config()
    config.insert_json5("scouting/multicast/enabled", "false")
    config.insert_json5("scouting/gossip/enabled", "false")
    config.insert_json5("transport/shared_memory/enabled", "false")
    for name, endpoint in endpoints.items():
        config.insert_json5(f"{name}/endpoints", json.dumps([endpoint]))
    return zenoh.open(config)


def rival_endpoint(port: int, kind: str) -> str:
    return f"{'tcp' if kind in ONE_PER_CALL else 'udp'}/127.0.0.1:{port}"


def rival_listening(port: int, kind: str) -> Any:
    return rival_session(listen=rival_endpoint(port, kind))


def rival_connected(port: int, kind: str) -> Any:
    return rival_session(listen=rival_endpoint(0, kind), connect=rival_endpoint(port, kind))


def rival_publisher(session: Any, uri: str) -> Any:
    import zenoh

    block, reliable = zenoh.CongestionControl.BLOCK, zenoh.Reliability.RELIABLE
    return session.declare_publisher(uri[1:], congestion_control=block, reliability=reliable)


async def matching(publisher: Any) -> None:
    await eventually(lambda: publisher.matching_status.matching)


async def rival_read(port: int, count: int, kind: str) -> None:
    progress, done = ReceivedSamples(count, kind), threading.Event()

    def take(sample: Any) -> None:
        if progress.checks_order:
            progress.payloads.append(sample.payload.to_bytes())
        if progress.add(1):
            done.set()

    with rival_listening(port, kind) as session:
        subscriber = session.declare_subscriber(RATE[1:], take)
        report(ready=True)
        while not done.wait(IDLE_TIMEOUT / 10) and not progress.idle:
            pass
        progress.report()
        await wait_for_resume()
        subscriber.undeclare()


async def rival_write(port: int, count: int, kind: str) -> None:
    written = samples(0, count, sample_bytes(kind))
    with rival_connected(port, kind) as session:
        publisher = rival_publisher(session, RATE)
        await matching(publisher)
        report(ready=True)
        await wait_for_resume()
        before = time.process_time()
        for sample in written:
            publisher.put(sample)
        report(cpu=time.process_time() - before)
        await wait_for_resume()


async def rival_echo(port: int, count: int, kind: str) -> None:
    with rival_listening(port, kind) as session:
        publisher = rival_publisher(session, REPLY_URI)
        subscriber = session.declare_subscriber(REQUEST_URI[1:], lambda sample: publisher.put(sample.payload))
        report(ready=True)
        await wait_for_resume()
        subscriber.undeclare()


async def rival_ask(port: int, count: int, kind: str) -> None:
    answers: SimpleQueue[Any] = SimpleQueue()
    with rival_connected(port, kind) as session:
        publisher = rival_publisher(session, REQUEST_URI)
        subscriber = session.declare_subscriber(REPLY_URI[1:], answers.put)
        await matching(publisher)
        (sample,) = samples(0, 1)

        async def ask() -> None:
            """Retry, because the first replies have no subscriber yet, and any datagram can be lost."""
            while True:
                publisher.put(sample)
                with suppress(Empty):
                    answers.get(timeout=0.5)
                    return

        await report_latency(ask, count)
        subscriber.undeclare()


def main() -> None:
    side, role, port, count, kind = sys.argv[1:]
    run: Callable[..., None] = uvloop.run if side == "ours" else asyncio.run
    run(globals()[f"{side}_{role}"](int(port), int(count), kind))


if __name__ == "__main__":
    main()
