"""Runs a Store and RabbitMQ 4.2 with default settings, and manages a workload's queues on them."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, replace
from functools import partial
from ipaddress import ip_address
from pathlib import Path
from unittest.mock import patch

import pika
from cryptography.x509 import IPAddress
from pika.adapters.blocking_connection import BlockingChannel

from bench.common import cost
from bench.everyday.cloud_disk import CloudDisk
from bench.everyday.workloads import Workload
from bench.store_brokers import check_in_sync, run_amqp_store, run_mirrored_store
from support.common.certificate_authority import CertificateAuthority
from support.common.ports import free_port
from support.peers.rabbitmq import CONDA_FORGE, run_rabbitmq
from support.store.server import StoreServer

ADMIN_CONNECTIONS = 4
"""Declaring a quorum queue mostly waits, so several are declared at once."""


@dataclass(frozen=True)
class Broker:
    """A running broker on loopback, with the user guest."""

    name: str
    pids: Sequence[int]
    port: int
    tls_port: int
    grpc_address: str = ""
    check: Callable[[], None] = lambda: None
    """Fails if the last measurement is not comparable."""
    classic: bool = False
    """Whether persistent messages go to classic queues, which RabbitMQ confirms without a sync."""

    @property
    def is_store(self) -> bool:
        return bool(self.grpc_address)

    def url(self, *, tls: bool = False) -> str:
        if tls:
            return f"amqps://guest:guest@127.0.0.1:{self.tls_port}/"
        return f"amqp://guest:guest@127.0.0.1:{self.port}/"

    def cpu_seconds(self) -> float:
        return sum(cost(pid).cpu for pid in self.pids)

    def queue_arguments(self, workload: Workload) -> dict[str, object]:
        """Return the arguments with which a workload's queues are declared."""
        if workload.priorities > 1 and (self.is_store or self.classic):
            # RabbitMQ's quorum queues always have two levels, and do not take this argument.
            return {"x-max-priority": workload.priorities - 1, **workload.arguments}
        queue_type = "classic" if self.classic or workload.transient else "quorum"
        return {"x-queue-type": queue_type, **workload.arguments}

    @asynccontextmanager
    async def declared(self, queues: Sequence[str], workload: Workload) -> AsyncIterator[None]:
        """Create queues for the block. They do not stay, because even idle quorum queues use the CPU."""

        def declare(channel: BlockingChannel, queue: str) -> None:
            channel.queue_declare(queue, durable=True, arguments=self.queue_arguments(workload))
            if workload.fanout:
                channel.queue_bind(queue, "amq.topic", "events.*")

        await self.for_each(queues, declare)
        yield
        await self.for_each(queues, BlockingChannel.queue_delete)

    async def for_each(self, queues: Sequence[str], action: Callable[[BlockingChannel, str], object]) -> None:
        def work(share: Sequence[str]) -> None:
            with pika.BlockingConnection(pika.URLParameters(self.url())) as connection:
                channel = connection.channel()
                for queue in share:
                    action(channel, queue)

        shares = (queues[first::ADMIN_CONNECTIONS] for first in range(ADMIN_CONNECTIONS))
        await asyncio.gather(*(asyncio.to_thread(work, share) for share in shares if share))


def write_certificate(directory: Path) -> Path:
    """Return a directory with the tls.crt, tls.key and ca.crt of the brokers."""
    return CertificateAuthority().write(directory / "tls", "broker", IPAddress(ip_address("127.0.0.1")))


@asynccontextmanager
async def store(directory: Path, disk: CloudDisk, tls: Path, *, mirrored: bool) -> AsyncIterator[Broker]:
    async with AsyncExitStack() as stack:
        with patch.dict(os.environ, disk.environment):
            if mirrored:
                pods = await stack.enter_async_context(run_mirrored_store(directory, 0, amqp=True))
                servers = [pods.primary, *pods.mirrors()]
            else:
                servers = [await stack.enter_async_context(run_amqp_store(directory))]
        primary = servers[0]
        tls_port = await _listen_with_tls(primary, tls)
        check = partial(check_in_sync, pods) if mirrored else lambda: None
        yield Broker("Store", [each.pid for each in servers], primary.amqp_port, tls_port, primary.address, check)


async def _listen_with_tls(server: StoreServer, tls: Path) -> int:
    server.secrets["tls"] = {name: (tls / name).read_text() for name in ("tls.crt", "tls.key", "ca.crt")}
    server.spec["listeners"] = {"amqps": {"tls": {"secretRef": {"name": "tls"}}}}
    port = server.listen("amqps")
    await server.applied()
    return port


@asynccontextmanager
async def rabbitmq(directory: Path, disk: CloudDisk, tls: Path, *, mirrored: bool) -> AsyncIterator[Broker]:
    tls_port = free_port()
    settings = [
        f"listeners.ssl.1 = 127.0.0.1:{tls_port}",
        f"ssl_options.certfile = {tls / 'tls.crt'}",
        f"ssl_options.keyfile = {tls / 'tls.key'}",
        "ssl_options.verify = verify_none",
    ]
    nodes = 3 if mirrored else 1
    with run_rabbitmq(CONDA_FORGE, directory, nodes, first_settings=settings, variables=disk.environment) as running:
        yield Broker("RabbitMQ", running.pids, running.port, tls_port)


@asynccontextmanager
async def classic_rabbitmq(directory: Path, disk: CloudDisk, tls: Path, *, mirrored: bool) -> AsyncIterator[Broker]:
    async with rabbitmq(directory, disk, tls, mirrored=mirrored) as broker:
        yield replace(broker, name="RabbitMQ, classic queues", classic=True)
