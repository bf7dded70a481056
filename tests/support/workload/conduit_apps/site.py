"""The services of a run, and the ways in which applications connect to them."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from grpc.aio import AioRpcError

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice.attachment_stream import DETACHED_REASONS, is_lost
from forebay.common.errors import ServiceError, UnavailableError
from forebay.runtime import DrainSettings
from support.common.harness import ServiceHarness
from support.conduit.calls import AttachedClient, attached
from support.conduit.server import FAST, ConduitProcess
from support.workload.conduit_apps.plan import NODES


class DefaultNode(ConduitProcess):
    drain_seconds = DrainSettings.calls

    def __init__(self, directory: Path, name: str, peers: list[str], redis: str = "") -> None:
        super().__init__(directory, name, redis, peers=peers)
        for setting in FAST:
            del self.spec[setting]


class Site:
    def __init__(self, directory: Path, stack: AsyncExitStack) -> None:
        self.nodes: dict[str, DefaultNode] = {}
        self.servers: list[ServiceHarness] = []
        self.first_restart = asyncio.Event()
        self._directory = directory
        self._stack = stack

    @property
    def has_restarted(self) -> bool:
        return self.first_restart.is_set()

    def directory(self, name: str) -> Path:
        path = self._directory / name
        path.mkdir()
        return path

    async def start_nodes(self) -> None:
        for name in NODES:
            self.nodes[name] = DefaultNode(self.directory(name), name, [each.locator for each in self.nodes.values()])
            await self.start(self.nodes[name])

    async def start(self, server: ServiceHarness) -> None:
        self.servers.append(server)
        self._stack.callback(lambda: server.running and server.running.kill())
        await server.start()

    async def restart(self, node: str) -> None:
        self.first_restart.set()
        await self.nodes[node].stop()
        await self.nodes[node].start()

    def device(self, nodes: Iterable[str]) -> Node:
        peers = tuple({self.nodes[name].locator for name in nodes})
        return Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=peers))

    @asynccontextmanager
    async def stub(self, node: str) -> AsyncIterator[AttachedClient]:
        async with self.nodes[node].open_channel() as channel, attached(channel) as client:
            yield client

    def is_outage(self, error: Exception) -> bool:
        """Return whether a restart explains the failure of a call."""
        if isinstance(error, AioRpcError):
            return self.has_restarted and is_lost(error)
        return self.has_restarted and (isinstance(error, UnavailableError) or error.reason in DETACHED_REASONS)

    async def retry[T](self, action: Callable[[], Awaitable[T]]) -> T:
        """Repeat an action that a restart interrupts."""
        while True:
            try:
                return await action()
            except (AioRpcError, ServiceError) as error:
                if not self.is_outage(error):
                    raise
            await asyncio.sleep(0.2)
