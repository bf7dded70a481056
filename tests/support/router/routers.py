"""Routers that run in the test process."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from forebay.api.v1alpha1 import LinkRetry
from forebay.common.clock import SystemClock
from forebay.router.links.settings import LinksSettings
from forebay.router.node import RouterNode
from forebay.router.service_metrics import service_metrics
from forebay.router.servicer import SERVICE, RouterServicer, add_to_server
from forebay.router.settings import RouterSettings
from forebay.router.socket_listeners import SocketListeners
from forebay.router.specs import retry_settings
from forebay.runtime import DrainSettings, GrpcSettings, Host, HostSettings
from forebay.runtime.service import Service
from support.common.ports import free_port

DEFAULT_RETRY = retry_settings(LinkRetry())
"""The retry settings of a Router that specifies none."""
HEARTBEAT = 20.0
"""Seconds. With the default, a delay of little more than a second can count as a crash."""
# No grace period: tests attach their threads before sending to them.
NO_GRACE = RouterSettings(grace=0.0, heartbeat=HEARTBEAT)


class FixedService(Service):
    """A router service that takes settings directly, including those that a Router spec cannot express."""

    name = "router"
    node: RouterNode

    def __init__(self, settings, links, make_spill=None):
        self.make_spill = make_spill
        self.settings = settings
        self.links = links
        self.servicer = RouterServicer()

    def register(self, server):
        add_to_server(self.servicer, server)
        return [SERVICE]

    def listening(self, server):
        self.servicer.grace = server.grace
        self.servicer.sockets = SocketListeners(server, self.servicer.attach_socket)

    async def start(self, tasks):
        await self.servicer.sockets.configure(unix=True, tcp=None)
        self.node = RouterNode(self.settings, self.links, SystemClock(), tasks)
        if self.make_spill:
            self.node.spill(self.make_spill(), self.settings.router)
        await self.node.start()
        self.servicer.node = self.node

    async def apply(self, document):
        return ()

    def quiesce(self):
        self.servicer.stop()

    async def drain(self):
        await self.servicer.stopped()
        await self.node.close()

    def collect(self):
        return service_metrics(self.node)


class Router:
    """One router; it may be stopped and started again at the same port."""

    def __init__(
        self,
        settings: RouterSettings = NO_GRACE,
        links: LinksSettings | None = None,
        port: int = 0,
        tls: Path | None = None,
        drain: float = 1.0,
    ):
        self.tls = tls
        self.drain = drain
        self.settings = settings
        self.links = links or LinksSettings()
        self.port = port or free_port()
        self.make_spill = None
        self.service: FixedService
        self.host: Host

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def node(self) -> RouterNode:
        return self.service.node

    @property
    def switch(self):
        return self.node.switch

    async def start(self, attach=None) -> None:
        """Start the router. `attach` replaces the handler for attaching processes."""
        self.service = FixedService(self.settings, self.links, self.make_spill)
        settings = HostSettings(
            grpc=GrpcSettings(listen=self.address, concurrent_calls=10_000, tls=self.tls),
            drain=DrainSettings(calls=self.drain),
        )
        self.host = Host(self.service, settings)
        await self.host.start()
        if attach:
            self.node.processes.attach = attach

    async def stop(self) -> None:
        await self.host.stop()


@asynccontextmanager
async def running_router(settings: RouterSettings = NO_GRACE) -> AsyncIterator[Router]:
    router = Router(settings)
    await router.start()
    try:
        yield router
    finally:
        await router.stop()
