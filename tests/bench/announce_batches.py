"""gRPC load generator: one client sends batches of announces as fast as they are answered."""

import asyncio
import time
from collections.abc import Sequence
from itertools import cycle

from bench.tracker_clients import NUMWANT, ClientPopulation, announces
from forebay.client import AnnouncerClient
from forebay.pb.announcer.v1 import announcer_pb2 as pb

BATCH_SIZE = 100
CALLS = 2
"""Calls in flight, so that the announcer does not wait for the client."""

Batches = Sequence[list[pb.ClientAnnounce]]


async def register(client: AnnouncerClient, population: ClientPopulation) -> Batches:
    """Announce every client once, and return the batches with which they ask for peers."""
    for batch in announces(population, BATCH_SIZE):
        await client.announce(batch)
    return list(announces(population, BATCH_SIZE, NUMWANT))


async def rate(client: AnnouncerClient, batches: Batches, seconds: float) -> float:
    """Measure announces per second."""
    pending, start = cycle(batches), time.monotonic()

    async def send() -> int:
        answered = 0
        while time.monotonic() < start + seconds:
            answers = await client.announce(next(pending))
            assert all(answer.peers for answer in answers)
            answered += len(answers)
        return answered

    answered = await asyncio.gather(*(send() for _ in range(CALLS)))
    return sum(answered) / (time.monotonic() - start)
