"""An Announcer under test."""

from functools import partial
from pathlib import Path
from typing import Any

from forebay.announcer import tracker
from forebay.announcer.service import AnnouncerService
from forebay.client import AnnouncerClient
from forebay.runtime.host_environment import HostEnvironment
from support.common.harness import NAMESPACE, Factory, ServiceHarness
from support.common.ports import free_port

NAME = "lan"


class AnnouncerServer(ServiceHarness):
    """One Announcer with its forwarders, each given by name with its spec."""

    kind, child_kind = "Announcer", "Forwarder"

    def __init__(self, directory: Path, redis: str = "", *, command: bool = False, **spec: Any) -> None:
        super().__init__(directory, NAME, redis, spec, command=command)
        self.port = free_port()
        self.forwarders = self.children

    def factory(self) -> Factory:
        return partial(create_announcer, self.data)

    def ports(self) -> dict[str, int]:
        return super().ports() | {"http": self.port, "udp": self.port}

    def forwarder(self, name: str, url: str, **spec: Any) -> None:
        """Add a Forwarder spec."""
        self.forwarders[name] = {"announcerRef": {"name": NAME}, "url": url, **spec}

    async def is_healthy(self) -> bool:
        """Return whether no degradation is reported."""
        return not await self.degradations()

    def url(self, scheme: str = "http") -> str:
        return f"{scheme}://127.0.0.1:{self.port}/announce"

    def client(self) -> AnnouncerClient:
        """A client, to be used within `async with`."""
        return AnnouncerClient.connect(self.address)


def create_announcer(data: Path) -> AnnouncerService:
    """Runs in the service's own process."""
    tracker.SYNC_TIMEOUT = 20.0  # tests rely on GetQueue to wait for a slow Redis
    return AnnouncerService((NAMESPACE, NAME), data, HostEnvironment(managed_url=lambda _: ""))
