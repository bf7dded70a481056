"""Identity and peer addresses of the replicas of a Store, Router or ConduitNode in a Kubernetes StatefulSet."""

import os
import socket
from pathlib import Path

from forebay.api.v1alpha1 import ConduitNode, Router, Store
from forebay.client.channels import FastReconnectSettings
from forebay.common.clock import SystemClock
from forebay.common.errors import SettingsError
from forebay.common.grpc.channel import ClientChannel
from forebay.common.security.certificates import ServerAsClient
from forebay.runtime import in_cluster
from forebay.runtime.grpc.server import LARGE_MESSAGE_LIMIT
from forebay.runtime.host_environment import HostEnvironment
lazy from forebay.conduit.configuration import ConduitEnvironment
lazy from forebay.conduit.service import ConduitNodeService
lazy from forebay.router.configuration import RouterEnvironment
lazy from forebay.store.replication.cluster import Cluster
lazy from forebay.store.replication.lease import StoreLease

POD = "FOREBAY_POD"
"""Environment variable with the pod's name, which differs from the host name under `hostNetwork`."""
LEASE_SECONDS = 5.0
"""Duration in seconds of the Kubernetes lease that makes one pod the primary of a Store.

If the primary fails, no published message is confirmed until its lease expires. The lease is therefore short.
"""


def store_cluster(store: Store, service: str, tls: Path | None) -> Cluster:
    """Build the `Cluster` object through which this Store pod competes to be primary and reaches the other pods.

    The pod is identified by its host name. `service` is the DNS name of the Store's Service, which the pods'
    certificates contain. Requires a running event loop. Raises `SettingsError` outside Kubernetes.
    """
    namespace, stateful_set = store.metadata.namespace, service.split(".", 1)[0]
    pods = StorePods(stateful_set, namespace, store.spec.listeners.grpc.port, service if tls else "", tls)
    owner = {
        "apiVersion": store.api_version,
        "kind": store.kind,
        "name": store.metadata.name,
        "uid": store.metadata.uid,
    }
    lease = StoreLease(in_cluster(), namespace, stateful_set, SystemClock(), LEASE_SECONDS, owner)
    return Cluster(socket.gethostname(), lease, pods.connect, pods.address, pods.others, pods.server_name)


class PodChannelSettings(FastReconnectSettings):
    """Settings of a channel between the pods of a Store."""

    def options(self) -> list[tuple[str, int | str]]:
        """Return channel options that limit the memory of forwarded streams.

        By default, gRPC buffers up to 4 MB of each stream's responses, and keeps its requests for retries.
        """
        return [*super().options(), ("grpc.http2.bdp_probe", 0), ("grpc.enable_retries", 0)]


class StorePods:
    """Names, addresses and channels of a Store's pods."""

    def __init__(self, stateful_set: str, namespace: str, port: int, server_name: str, tls: Path | None) -> None:
        """Describe the pods of a Store's StatefulSet.

        `server_name` is the name in their TLS certificates, or empty without TLS.
        """
        self.server_name = server_name
        self._stateful_set = stateful_set
        self._namespace = namespace
        self._port = port
        self._tls = tls

    def others(self, mirrors: int) -> list[str]:
        """Return the names of all of the Store's pods except the one that runs this code."""
        own_name = socket.gethostname()
        return [name for name in map(self.name, range(mirrors + 1)) if name != own_name]

    def name(self, ordinal: int) -> str:
        """Return the name of a pod."""
        return f"{self._stateful_set}-{ordinal}"

    def address(self, name: str) -> str:
        """Return the in-cluster gRPC address of a pod."""
        endpoint = f"{name}.{self._stateful_set}-pods.{self._namespace}.svc:{self._port}"
        return f"{self.server_name}@{endpoint}" if self.server_name else endpoint

    def connect(self, name: str) -> ClientChannel:
        """Open a channel to a pod."""
        endpoint = self.address(name).rpartition("@")[2]
        limit = LARGE_MESSAGE_LIMIT
        settings = PodChannelSettings(server_name=self.server_name, receive_limit=limit, send_limit=limit)
        return ClientChannel(f"dns:///{endpoint}", ServerAsClient(self._tls) if self._tls else None, settings)


def router_pod_environment(service: str, host: HostEnvironment) -> RouterEnvironment:
    """Return the Router settings that come from this pod, rather than from the Router resource.

    The pod's host name becomes the router's name.

    `service` is the DNS name of the Router's Service, which the pods' certificates contain.
    """
    stateful_set, namespace = service.split(".")[:2]
    pods = RouterPods(stateful_set, namespace)
    return RouterEnvironment(
        **vars(host),
        name=socket.gethostname(),
        replica_addresses=pods.addresses,
        server_name=service if host.tls else "",
    )


class RouterPods:
    """Addresses of a Router's pods."""

    def __init__(self, stateful_set: str, namespace: str) -> None:
        self._stateful_set = stateful_set
        self._namespace = namespace

    def addresses(self, router: Router) -> list[str]:
        """Return `host:port` of all other pods."""
        spec, own_name = router.spec, socket.gethostname()
        names = [f"{self._stateful_set}-{ordinal}" for ordinal in range(spec.replicas)]
        endpoint = f"{self._stateful_set}-pods.{self._namespace}.svc:{spec.listeners.grpc.port}"
        return [f"{name}.{endpoint}" for name in names if name != own_name]


def conduit_pod(identity: tuple[str, str], directory: Path, service: str, host: HostEnvironment) -> ConduitNodeService:
    """Create the service of this ConduitNode pod. Raises `SettingsError`.

    `service` is the DNS name of its Service.
    """
    stateful_set, namespace = service.split(".")[:2]
    pods = ConduitPods(stateful_set, namespace, pod_ordinal(stateful_set))
    return ConduitNodeService(
        identity, directory, ConduitEnvironment(**vars(host), ordinal=pods.ordinal, others=pods.addresses)
    )


def pod_ordinal(stateful_set: str) -> int:
    """Return this pod's ordinal in a StatefulSet. Raises `SettingsError`."""
    name = os.environ.get(POD) or socket.gethostname()
    number = name.removeprefix(f"{stateful_set}-")
    if not (number.isascii() and number.isdecimal()):
        raise SettingsError(f"pod name {name} is not of the form {stateful_set}-N; set {POD} to the pod's name")
    return int(number)


class ConduitPods:
    """Addresses of a ConduitNode's pods."""

    def __init__(self, stateful_set: str, namespace: str, ordinal: int) -> None:
        """Describe the pods of a StatefulSet, in which this pod has the number `ordinal`."""
        self.ordinal = ordinal
        self._stateful_set = stateful_set
        self._namespace = namespace

    def addresses(self, node: ConduitNode) -> list[str]:
        """Return `udp/host:port` of all other pods."""
        others = (ordinal for ordinal in range(node.spec.replicas) if ordinal != self.ordinal)
        endpoint = f"{self._stateful_set}-pods.{self._namespace}.svc:{node.spec.listeners.udp.port}"
        return [f"udp/{self._stateful_set}-{ordinal}.{endpoint}" for ordinal in others]
