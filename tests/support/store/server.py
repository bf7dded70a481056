"""A Store under test."""

import json
import sys
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp

from forebay.client import Store
from forebay.common.clock import SystemClock
from forebay.common.grpc.channel import ClientChannel
from forebay.common.security.certificates import CertificateDirectory
from forebay.runtime import HostSettings, KubeApi
from forebay.runtime.grpc.server import LARGE_MESSAGE_LIMIT
from forebay.store import service
from forebay.store.replication.cluster import Cluster
from forebay.store.replication.lease import StoreLease
from support.common.harness import Factory, ServiceHarness, Spec
from support.common.ports import free_port

IDENTITY = ("default", "main")
POD_NAME = "main-store.default.svc"
DEPOSED = "no longer the primary; exiting"
"""The log message of a deposed primary."""


@dataclass(frozen=True)
class PodConfig:
    """A pod's name in a mirrored store, and the addresses of its peers and the lease."""

    name: str
    ports: dict[str, int]
    """gRPC ports of all pods, by name."""
    api: str
    """URL of the API server."""
    account: Path
    """Directory of the service account."""
    lease: float
    """Seconds."""
    tls: Path | None = None
    """Directory of the pods' certificate, which has the name `POD_NAME`."""
    comparison_seconds: float | None = None
    """Replaces the interval at which a primary compares its mirrors."""

    def cluster(self) -> Cluster:
        lease = StoreLease(KubeApi(self.api, self.account), *IDENTITY, SystemClock(), self.lease)
        return Cluster(self.name, lease, self.connect, self.address, self.peers, POD_NAME if self.tls else "")

    def address(self, name: str) -> str:
        return f"127.0.0.1:{self.ports[name]}"

    def connect(self, name: str) -> ClientChannel:
        return ClientChannel(f"dns:///{self.address(name)}", CertificateDirectory(self.tls) if self.tls else None)

    def peers(self, mirrors: int) -> list[str]:
        return [name for name in sorted(self.ports)[: mirrors + 1] if name != self.name]


def _create(data: Path, pods: PodConfig | None) -> service.StoreService:
    # Workloads and recorders also run releases that lack this module.
    comparison = sys.modules.get("forebay.store.replication.primary.comparison")
    if comparison and pods and pods.comparison_seconds:
        comparison.INTERVAL_SECONDS = pods.comparison_seconds
    return service.StoreService(IDENTITY, data, cluster=pods.cluster() if pods else None)


class StoreServer(ServiceHarness):
    """One Store with its queues."""

    kind, child_kind = "Store", "StoreQueue"
    message_limit = LARGE_MESSAGE_LIMIT

    def __init__(self, directory: Path, *, command: bool = False, **spec: Any) -> None:
        super().__init__(directory, IDENTITY[1], "", spec, command=command)
        self._pods: PodConfig | None = None
        self.users: dict[str, Spec] = {}
        self.exchanges: dict[str, Spec] = {}
        self.policies: dict[str, Spec] = {}
        self.imports: dict[str, Spec] = {}
        self.secrets: dict[str, dict[str, str]] = {}
        self.listeners: dict[str, int] = {}
        """The ports of the optional listeners."""

    def ports(self) -> dict[str, int]:
        return super().ports() | self.listeners

    def _settings(self) -> HostSettings:
        settings, port = super()._settings(), self.listeners.get("grpcs")
        return replace(settings, grpc=replace(settings.grpc, login_listen=f"127.0.0.1:{port}")) if port else settings

    def secret_data(self) -> dict[str, dict[str, str]]:
        return self.secrets

    def manifests(self) -> list[Spec]:
        return [
            *super().manifests(),
            *(self._manifest("StoreUser", name, spec) for name, spec in self.users.items()),
            *(self._manifest("StoreExchange", name, spec) for name, spec in self.exchanges.items()),
            *(self._manifest("StorePolicy", name, spec) for name, spec in self.policies.items()),
            *(self._manifest("StoreImport", name, spec) for name, spec in self.imports.items()),
        ]

    def listen(self, name: str) -> int:
        """Enable a listener on a free port, and return that."""
        for each in {name, "relay"} - self.listeners.keys():
            self.listeners[each] = free_port()
        return self.listeners[name]

    def enable_amqp(self) -> None:
        """Enable the AMQP listener, and add the user guest with the password guest."""
        self.listen("amqp")
        self.user("guest", "guest")

    def enable_mqtt(self, **settings: Any) -> None:
        """Enable the MQTT listener, on which anonymous clients are the user guest."""
        self.listen("mqtt")
        self.user("guest", "guest")
        self.spec["mqtt"] = {"anonymousUser": "guest", **settings}

    @property
    def mqtt_port(self) -> int:
        return self.listeners["mqtt"]

    @property
    def amqp_port(self) -> int:
        return self.listeners["amqp"]

    @property
    def amqp_url(self) -> str:
        return f"amqp://guest:guest@127.0.0.1:{self.amqp_port}/%2F"

    def user(self, name: str, password: str | None = None, **spec: Any) -> None:
        """Add a user to the configuration. By default it may do everything in the virtual hosts that exist now."""
        hosts = ["/", *(host["name"] for host in self.spec.get("virtualHosts", ()))]
        permissions = [{"virtualHost": host, "configure": ".*", "write": ".*", "read": ".*"} for host in hosts]
        self.users[name] = {"storeRef": {"name": IDENTITY[1]}, "permissions": permissions, **spec}
        if password is not None:
            self.secrets[name] = {"password": password}
            self.users[name]["passwordFrom"] = {"secretRef": {"name": name, "key": "password"}}

    def exchange(self, name: str, type: str = "direct", **spec: Any) -> None:
        """Add an exchange to the configuration."""
        self.exchanges[name] = {"storeRef": {"name": IDENTITY[1]}, "type": type, **spec}

    def policy(self, name: str, pattern: str, **spec: Any) -> None:
        """Add a policy to the configuration."""
        self.policies[name] = {"storeRef": {"name": IDENTITY[1]}, "pattern": pattern, **spec}

    @property
    def queues(self) -> dict[str, Spec]:
        return self.children

    def factory(self) -> Factory:
        return partial(_create, self.data, self._pods)

    def join(self, pods: PodConfig) -> None:
        """Configure this server as one pod of a mirrored store."""
        self._pods, self.grpc_port = pods, pods.ports[pods.name]

    async def _is_ready(self) -> bool:
        """Check for startup only: a mirrored pod may need other pods before it is in sync."""
        if self._pods and self.is_running:
            with suppress(aiohttp.ClientError):
                return json.loads((await self.page("readyz"))[1])["phase"] == "ready"
        return await super()._is_ready()

    def queue(self, name: str, **spec: Any) -> None:
        """Add a queue to the configuration."""
        self.queues[name] = {"storeRef": {"name": IDENTITY[1]}, **spec}

    def forget(self, queue: str) -> None:
        """Remove a queue from the configuration; a later queue of that name gets a new UID."""
        del self.queues[queue], self.uids[f"StoreQueue/{queue}"]

    @property
    def is_deposed(self) -> bool:
        """Whether the process exited because it lost the store's lease."""
        return self.running is not None and self.running.status == 1 and DEPOSED in self.log_text()[-1000:]

    def client(self) -> Store:
        """Return a client for use with `async with`."""
        return Store.connect(self.address)


@asynccontextmanager
async def run_store(
    queues: Mapping[str, Spec], parent: Path | None = None, *, command: bool = False, **spec: Any
) -> AsyncIterator[StoreServer]:
    """Run a store in a temporary directory below `parent`."""
    with tempfile.TemporaryDirectory(prefix="store-", dir=parent) as directory:
        server = StoreServer(Path(directory), command=command, **spec)
        for name, queue in queues.items():
            server.queue(name, **queue)
        try:
            await server.start()
            yield server
        finally:
            await server.kill()
