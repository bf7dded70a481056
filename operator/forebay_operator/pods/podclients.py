"""The channels to the pods of all services, kept from one look to the next."""

import asyncio
import shutil
from collections.abc import Collection
from ipaddress import ip_address
from pathlib import Path
from typing import NamedTuple

from forebay.runtime import CertificateFolder, ChannelSettings, ClientChannel
from forebay.runtime.certificates import AUTHORITIES, CHAIN, KEY, Certificates
from forebay_operator.body import Body
from forebay_operator.pods.podclient import PodClient

MAX_CONCURRENT_CALLS = 32
MAX_BACKOFF_SECONDS = 5.0
"""Seconds: a pod that is back is seen soon."""


class PodEndpoint(NamedTuple):
    """Where a pod is; one that was made anew, or whose network was, is elsewhere."""

    uid: str
    address: str


class PodClients:
    """The channels by service (`namespace/name`) and pod. `close` ends them."""

    def __init__(self, directory: Path) -> None:
        """`directory` takes the operator's certificates, a folder of files for each service."""
        self._directory = directory
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_CALLS)
        self._certificates: dict[str, CertificateFolder] = {}
        self._clients: dict[str, dict[PodEndpoint, PodClient]] = {}

    def certificates(self, service: str) -> Certificates | None:
        """What the operator shows to a service and believes of it now; None before `trust`."""
        directory = self._certificates.get(service)
        return directory.current if directory else None

    async def trust(self, service: str, certificates: Certificates) -> None:
        """Use these certificates of the operator for calls to a service."""
        if self.certificates(service) != certificates:
            await asyncio.to_thread(self._trust, service, certificates)

    def _trust(self, service: str, certificates: Certificates) -> None:
        path = self._directory / service
        write_certificates(path, certificates)
        if directory := self._certificates.get(service):
            directory.refresh()
        else:
            self._certificates[service] = CertificateFolder(path)

    def client(self, service: str, pod: Body, port: int, server_name: str) -> PodClient:
        """The client of a pod (its Body, with an address), which serves gRPC on `port` as `server_name`.

        A pod that is known keeps its port: that of a new template counts for the pods that are made of it. `trust` has
        to come first.
        """
        clients, endpoint = self._clients.setdefault(service, {}), pod_endpoint(pod)
        if endpoint not in clients:
            settings = ChannelSettings(server_name=server_name, longest_backoff=MAX_BACKOFF_SECONDS)
            channel = ClientChannel(grpc_target(endpoint.address, port), self._certificates[service], settings)
            clients[endpoint] = PodClient(pod["metadata"]["name"], channel, self._slots)
        return clients[endpoint]

    async def retain(self, service: str, pods: Collection[Body]) -> None:
        """Close the channels to other pods of the service than these; without any forget its certificates too."""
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
    """Where a pod is that has an address."""
    return PodEndpoint(pod["metadata"]["uid"], pod["status"]["podIP"])


def grpc_target(address: str, port: int) -> str:
    """An IP address with a port, as grpc names it."""
    return f"ipv6:[{address}]:{port}" if ip_address(address).version == 6 else f"ipv4:{address}:{port}"


def write_certificates(directory: Path, certificates: Certificates) -> None:
    """Put certificates into a folder, of which nobody else may read; each file is replaced as a whole.

    A reader that comes in between finds a key without its certificate, keeps what it had, and looks again.
    """
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    chain, key, authorities, _ = certificates
    for name, content in ((AUTHORITIES, authorities), (CHAIN, chain), (KEY, key)):
        new = directory / f"{name}.new"
        new.touch(mode=0o600)
        new.write_bytes(content)
        new.replace(directory / name)
