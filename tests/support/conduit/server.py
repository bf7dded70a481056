"""A ConduitNode under test."""

from functools import partial
from pathlib import Path
from typing import Any

from forebay.client.conduitservice import ConduitClient
from forebay.conduit.configuration import ConduitEnvironment
from forebay.conduit.service import ConduitNodeService
from support.common.harness import NAMESPACE, Factory, InProcessHarness, ServiceHarness
from support.common.ports import free_port

FAST = {"scouting": {"interval": "100ms"}, "lease": "60s"}
"""Peers connect immediately, and their sessions survive a stall."""


class ConduitProcess(ServiceHarness):
    """One ConduitNode in a process of its own."""

    kind = "ConduitNode"

    def __init__(self, directory: Path, name: str, redis: str = "", **spec: Any) -> None:
        super().__init__(directory, name, redis, FAST | spec)
        if redis:
            # A test server syncs once a second, so by default every durable confirmation would take that long.
            self.spill["durability"] = "everysec"
        self.udp_port = free_port()
        self.keys: dict[str, str] = {}
        """Data of the Secret `keys`."""

    def factory(self) -> Factory:
        return partial(_create, self.name, self.data)

    def ports(self) -> dict[str, int]:
        return super().ports() | {"udp": self.udp_port}

    def secret_data(self) -> dict[str, dict[str, str]]:
        return {"keys": self.keys} if self.keys else {}

    @property
    def locator(self) -> str:
        """The UDP locator that peers connect to."""
        return f"udp/127.0.0.1:{self.udp_port}"

    def client(self) -> ConduitClient:
        """Return a client for use with `async with`."""
        return ConduitClient.connect(self.address)


class ConduitServer(InProcessHarness, ConduitProcess):
    """One ConduitNode in the test's process."""


def _create(name: str, data: Path) -> ConduitNodeService:
    return ConduitNodeService((NAMESPACE, name), data, ConduitEnvironment())
