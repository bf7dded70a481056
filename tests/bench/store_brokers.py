"""The brokers that the store benchmark compares, behind one interface."""

import itertools
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from bench import jetstream, perftest, store_load
from bench.common import scratch_directory
from bench.loads import Load, Sample
from support.peers.rabbitmq import CONDA_FORGE, DEBIAN, Installation, RabbitMq, run_rabbitmq
from support.store.pods import StorePods
from support.store.server import StoreServer, run_store

STORE, MIRRORED_STORE = "Store", "Store with two mirrors"
AMQP_STORE, MIRRORED_AMQP_STORE = "Store over AMQP", "Store with two mirrors over AMQP"
RABBITMQ_3, RABBITMQ_3_UNSYNCED = "RabbitMQ 3.10 classic queue", "RabbitMQ 3.10 classic queue v2 (no sync)"
RABBITMQ_4, RABBITMQ_4_UNSYNCED = "RabbitMQ 4.2 quorum queue", "RabbitMQ 4.2 classic queue (no sync)"
RABBITMQ_4_CLUSTER = "RabbitMQ 4.2 quorum queue on three nodes"
JETSTREAM = "NATS JetStream"

RunLoad = Callable[[Load], Awaitable[list[Sample]]]


class Side(NamedTuple):
    """A broker with its load generator."""

    open_queues: Callable[[int], AbstractAsyncContextManager[RunLoad]]
    """Provides this many empty queues, and a function that runs a load on them."""
    warm_up: float = 1.0
    """Seconds at the start of a run that do not count."""
    lacking: str = ""
    """Why it cannot be run, if a program is missing."""


@asynccontextmanager
async def run_mirrored_store(
    parent: Path | None, queues: int, *, amqp: bool = False, **options: object
) -> AsyncIterator[StorePods]:
    """Run a Store whose two mirrors are in sync. `options` are those of `StorePods`."""
    with scratch_directory(parent) as directory:
        pods = StorePods(directory, benchmark=True, **options)
        if amqp:
            pods.enable_amqp()
        for name, spec in store_load.queues(queues).items():
            pods.queue(name, **spec)
        try:
            await pods.start()
            await pods.wait_in_sync()
            yield pods
        finally:
            await pods.close()


@asynccontextmanager
async def run_amqp_store(parent: Path) -> AsyncIterator[StoreServer]:
    """Run a Store with an AMQP listener and no queues."""
    with scratch_directory(parent) as directory:
        server = StoreServer(directory, command=True)
        server.enable_amqp()
        try:
            await server.start()
            yield server
        finally:
            await server.kill()


@asynccontextmanager
async def _amqp_store(directory: Path, _queues: int) -> AsyncIterator[RunLoad]:
    async with run_amqp_store(directory) as server:
        yield partial(perftest.run_load, server.amqp_url, "bench", perftest.QUORUM)


@asynccontextmanager
async def _mirrored_amqp_store(directory: Path, _queues: int) -> AsyncIterator[RunLoad]:
    async with run_mirrored_store(directory, 0, amqp=True) as pods:
        yield partial(perftest.run_load, pods.primary.amqp_url, "bench", perftest.QUORUM)
        check_in_sync(pods)


def check_in_sync(pods: StorePods) -> None:
    assert set(pods.members) == set(pods.names), "a mirror fell out of sync, so the rate is not comparable"


def sides(directory: Path, stack: ExitStack) -> dict[str, Side]:
    """Return all sides by name. Each RabbitMQ starts at its first use, and runs until `stack` closes."""
    queue_numbers = itertools.count()

    @asynccontextmanager
    async def store(queues: int) -> AsyncIterator[RunLoad]:
        async with run_store(store_load.queues(queues), directory, command=True) as server:
            yield partial(store_load.run_load, server.address)

    @asynccontextmanager
    async def mirrored_store(queues: int) -> AsyncIterator[RunLoad]:
        async with run_mirrored_store(directory, queues) as pods:
            yield partial(store_load.run_load, pods.primary.address)
            check_in_sync(pods)

    @asynccontextmanager
    async def nats(_queues: int) -> AsyncIterator[RunLoad]:
        async with jetstream.run_jetstream(directory) as address:
            yield partial(jetstream.run_load, address)

    @cache
    def broker(installation: Installation, nodes: int) -> RabbitMq:
        return stack.enter_context(run_rabbitmq(installation, directory, nodes))

    def rabbitmq(installation: Installation, queue_type: str, nodes: int = 1) -> Side:
        @asynccontextmanager
        async def open_queues(queues: int) -> AsyncIterator[RunLoad]:
            running, name = broker(installation, nodes), f"bench{next(queue_numbers)}"
            yield partial(perftest.run_load, running.uri, name, queue_type)
            for queue in perftest.queue_names(name, queues):
                running.delete(queue)

        return Side(open_queues, perftest.WARM_UP, installation.lacking() or perftest.lacking())

    return {
        STORE: Side(store),
        MIRRORED_STORE: Side(mirrored_store),
        AMQP_STORE: Side(partial(_amqp_store, directory), perftest.WARM_UP),
        MIRRORED_AMQP_STORE: Side(partial(_mirrored_amqp_store, directory), perftest.WARM_UP),
        RABBITMQ_3: rabbitmq(DEBIAN, perftest.CLASSIC_V1),
        RABBITMQ_3_UNSYNCED: rabbitmq(DEBIAN, perftest.CLASSIC_V2),
        RABBITMQ_4: rabbitmq(CONDA_FORGE, perftest.QUORUM),
        RABBITMQ_4_UNSYNCED: rabbitmq(CONDA_FORGE, perftest.CLASSIC_V2),
        RABBITMQ_4_CLUSTER: rabbitmq(CONDA_FORGE, perftest.QUORUM, nodes=3),
        JETSTREAM: Side(nats, lacking=jetstream.lacking()),
    }
