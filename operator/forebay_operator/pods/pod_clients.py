"""A cache of gRPC channels to service pods, and the certificate files that they use."""

import asyncio
import shutil
from collections.abc import Collection
from ipaddress import ip_address
from pathlib import Path
from typing import NamedTuple

from forebay.common.grpc.channel import ChannelSettings, ClientChannel
from forebay.common.network.proxy import GRPC_DIRECT
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, CertificateDirectory, Certificates
from forebay_operator.body import Body
from forebay_operator.pods.pod_client import PodClient

MAX_CONCURRENT_CALLS = 32
MAX_BACKOFF_SECONDS = 5.0
"""Maximum delay in seconds between connection attempts. It is short, so that a recovered pod is noticed soon."""


class PodEndpoint(NamedTuple):
    """A pod's UID and IP address, under which its gRPC client is cached.

    A recreated pod or a new address gives a different key.
    """

    uid: str
    address: str


class PodChannelSettings(ChannelSettings):
    """Settings of a channel to a pod's IP address. It bypasses any proxy, because the address is in the cluster."""

    def options(self) -> list[tuple[str, int | str]]:
        """Return the gRPC channel options."""
        return [*super().options(), GRPC_DIRECT]


class PodClients:
    """A cache of `PodClient`s by service (`namespace/name`) and pod. Call `close` when done."""

    def __init__(self, directory: Path) -> None:
        """Create an empty cache.

        The operator's certificate files are written to `directory`, in a subdirectory per service.
        """
        self._directory = directory
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_CALLS)
        self._certificates: dict[str, CertificateDirectory] = {}
        self._clients: dict[str, dict[PodEndpoint, PodClient]] = {}

    def certificates(self, service: str) -> Certificates | None:
        """Return the client certificate and the trusted CAs with which the operator calls a service's pods.

        Return None if `trust` has not been called for that service yet.
        """
        directory = self._certificates.get(service)
        return directory.current if directory else None

    async def trust(self, service: str, certificates: Certificates) -> None:
        """Use these certificates for calls to a service."""
        if self.certificates(service) != certificates:
            await asyncio.to_thread(self._trust, service, certificates)

    def _trust(self, service: str, certificates: Certificates) -> None:
        path = self._directory / service
        write_certificates(path, certificates)
        if directory := self._certificates.get(service):
            directory.refresh()
        else:
            self._certificates[service] = CertificateDirectory(path)

    def client(self, service: str, pod: Body, port: int, server_name: str) -> PodClient:
        """Return the gRPC client for a pod, which must have an IP address. Call `trust` for the service first.

        If the pod already has a client, `port` is ignored. A running pod keeps listening on its old port after the spec
        changes.
        """
        clients, endpoint = self._clients.setdefault(service, {}), pod_endpoint(pod)
        if endpoint not in clients:
            settings = PodChannelSettings(server_name=server_name, max_backoff=MAX_BACKOFF_SECONDS)
            channel = ClientChannel(grpc_target(endpoint.address, port), self._certificates[service], settings)
            clients[endpoint] = PodClient(pod["metadata"]["name"], channel, self._slots)
        return clients[endpoint]

    async def retain(self, service: str, pods: Collection[Body]) -> None:
        """Close the channels to a service's pods other than `pods`.

        If `pods` is empty, also delete its certificates.
        """
        endpoints = {pod_endpoint(pod) for pod in pods if pod.get("status", {}).get("podIP")}
        clients = self._clients.get(service, {})
        stale = [clients.pop(endpoint) for endpoint in clients.keys() - endpoints]
        await asyncio.gather(*(client.channel.close() for client in stale))
        if not pods and service in self._certificates:
            del self._certificates[service]
            self._clients.pop(service, None)
            await asyncio.to_thread(shutil.rmtree, self._directory / service)

    async def close(self) -> None:
        """Close all channels."""
        for service in list(self._clients):
            await self.retain(service, ())


def pod_endpoint(pod: Body) -> PodEndpoint:
    """Return the cache key of a pod that has an IP address."""
    return PodEndpoint(pod["metadata"]["uid"], pod["status"]["podIP"])


def grpc_target(address: str, port: int) -> str:
    """Format an IP address and port as a gRPC target."""
    return f"ipv6:[{address}]:{port}" if ip_address(address).version == 6 else f"ipv4:{address}:{port}"


def write_certificates(directory: Path, certificates: Certificates) -> None:
    """Write certificates to a private directory, replacing each file atomically.

    A reader that sees a key and certificate that do not match keeps its previous pair and retries.
    """
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    chain, key, authorities, _ = certificates
    for name, content in ((AUTHORITIES, authorities), (CHAIN, chain), (KEY, key)):
        new = directory / f"{name}.new"
        new.touch(mode=0o600)
        new.write_bytes(content)
        new.replace(directory / name)
