"""Real services with default settings that write a backlog to Redis, and later deliver it."""

import asyncio
import json
import random
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import UTC, datetime
from email.utils import formatdate
from pathlib import Path
from typing import Protocol

from bench.receivers import DiscardingPeer, discarding
from forebay.client import OutfeedClient
from forebay.client.conduit import ConduitNodeSettings, Node, Subscription
from forebay.client.conduitservice import Publisher
from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.outfeed.v1 import outfeed_pb2
from support.common.eventually import eventually
from support.common.harness import ServiceHarness
from support.conduit.server import ConduitProcess
from support.outfeed.server import OutfeedServer

PATIENCE = 1800
PEER, READINGS = "east", "/plant/readings"
READINGS_PER_CALL = 100
ARTICLE = (
    "Path: origin.example!not-for-mail\r\nFrom: poster@origin.example\r\nNewsgroups: misc.test\r\nSubject: News\r\n"
    "Date: {date}\r\nMessage-ID: <{id:032x}@origin.example>\r\n\r\n{body}\r\n"
)


def random_articles(source: random.Random, count: int) -> Iterator[bytes]:
    date = formatdate()
    for _ in range(count):
        lines, rest = divmod(round(source.lognormvariate(6.4, 0.8)), 72)
        body = f"{'x' * 70}\r\n" * lines + "x" * rest
        yield ARTICLE.format(date=date, id=source.getrandbits(128), body=body).encode()


def random_reading(source: random.Random) -> bytes:
    reading = {
        "device": f"sensor-{source.randrange(1000):04}",
        "time": datetime.now(UTC).isoformat(timespec="milliseconds"),
        "temperature": round(source.gauss(21, 4), 2),
        "humidity": round(source.uniform(30, 70), 1),
        "battery": source.randrange(101),
        "status": "ok",
    }
    return json.dumps(reading).encode()


class Backlog(Protocol):
    """A service whose only receiver takes nothing until `drain`."""

    server: ServiceHarness

    async def fill(self, count: int) -> None:
        """Add messages, and wait until they are in Redis."""

    async def drain(self) -> None:
        """Let the receiver take all messages, and check their number."""


class Articles:
    """An Outfeed's backlog. Message IDs have 128 random bits, and sizes are log-normal, with a mean of about 1 KB."""

    def __init__(self, server: OutfeedServer, client: OutfeedClient, peer: DiscardingPeer) -> None:
        self.server = server
        self._client = client
        self._peer = peer
        self._random = random.Random(0)
        self._count = 0

    async def fill(self, count: int) -> None:
        async for verdict in self._client.offer(random_articles(self._random, count)):
            assert verdict.outcome == outfeed_pb2.OUTCOME_ACCEPTED, verdict
        self._count += count
        await eventually(lambda: self._has_backlog(self._count), within=PATIENCE, every=0.5)

    async def drain(self) -> None:
        await self._client.resume(PEER)
        await self.server.drained(PEER, within=PATIENCE, every=0.2)
        await self._peer.until("articles", self._count)

    async def _has_backlog(self, entries: int) -> bool:
        [peer] = await self._client.peers(PEER)
        return peer.backlog.entries == entries


@asynccontextmanager
async def articles(directory: Path, redis: str) -> AsyncIterator[Backlog]:
    """Run an Outfeed with a paused peer."""
    async with AsyncExitStack() as stack:
        peer = await stack.enter_async_context(discarding())
        server = OutfeedServer(directory, redis, watch=False, command=True)
        server.children[PEER] = {"outfeedRef": {"name": server.name}, "hosts": ["127.0.0.1"], "port": peer.port}
        stack.push_async_callback(server.close)
        await server.start()
        client = await stack.enter_async_context(OutfeedClient.connect(server.address))
        await client.pause(PEER)
        yield Articles(server, client, peer)


class Readings:
    """A ConduitNode's backlog: JSON readings of about 140 bytes from 1,000 devices, with random values."""

    def __init__(self, server: ConduitProcess, publisher: Publisher, subscription: Subscription) -> None:
        self.server = server
        self._publisher = publisher
        self._subscription = subscription
        self._random = random.Random(0)
        self._count = 0

    async def fill(self, count: int) -> None:
        for first in range(0, count, READINGS_PER_CALL):
            batch = [random_reading(self._random) for _ in range(min(READINGS_PER_CALL, count - first))]
            outcome = await self._publisher.publish(batch)
            assert outcome.accepted == len(batch), outcome
        self._count += count
        # The node has no call that waits for its buffer to be written.
        await asyncio.sleep(2)

    async def drain(self) -> None:
        received = 0
        async for delivery in self._subscription:
            received += len(delivery.payloads)
            if received >= self._count:
                break
        assert received == self._count


@asynccontextmanager
async def readings(directory: Path, redis: str) -> AsyncIterator[Backlog]:
    """Run a ConduitNode with a publisher that spills, and a subscriber that does not read."""
    async with AsyncExitStack() as stack:
        server = ConduitProcess(directory, "plant", redis)
        stack.push_async_callback(server.close)
        await server.start()
        # A short queue, so that nearly all readings wait in Redis.
        settings = ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(server.locator,), queue_samples=1000)
        subscription = (await stack.enter_async_context(Node(settings))).subscribe(READINGS)
        client = await stack.enter_async_context(server.client())

        async def is_subscribed() -> bool:
            return bool([each async for each in client.declarations(READINGS)])

        await eventually(is_subscribed)
        attachment = await stack.enter_async_context(client.attach())
        publisher = await attachment.publisher(READINGS, congestion=conduit_pb2.CONGESTION_SPILL)
        yield Readings(server, publisher, subscription)
