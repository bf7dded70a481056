"""The pods of a Store in Kubernetes: how they know, find and reach each other."""

import os
import socket
from pathlib import Path

from forebay.api.v1alpha1 import ConduitNode, Router, Store
from forebay.client.channels import open_channel
from forebay.conduit import configuration as conduit_configuration
from forebay.conduit.service import ConduitNodeService
from forebay.router import configuration as router_configuration
from forebay.runtime import ClientChannel, SystemClock, in_cluster
from forebay.runtime.errors import SettingsError
from forebay.runtime.grpcserver import LARGE_MESSAGE_LIMIT
from forebay.spill.resource import ManagedUrl
from forebay.store.mirroring.lease import StoreLease
from forebay.store.standby.cluster import Cluster

POD = "FOREBAY_POD"
"""Variable with the name of the pod, whose host's name may be another."""
LEASE_SECONDS = 5.0
"""Short, since nothing is confirmed from the death of a primary to the end of its lease."""


def cluster_of(store: Store, service: str, tls: Path | None) -> Cluster:
    """The cluster that this pod, whose name is that of its host, is part of.

    service: DNS name of the Service of the store, which the certificates of its pods have. Raises `SettingsError`
    outside of Kubernetes. Called within a running event loop.
    """
    namespace, title = store.metadata.namespace, service.split(".", 1)[0]
    pods = StorePods(title, namespace, store.spec.listeners.grpc.port, service if tls else "", tls)
    owner = {
        "apiVersion": store.api_version,
        "kind": store.kind,
        "name": store.metadata.name,
        "uid": store.metadata.uid,
    }
    lease = StoreLease(in_cluster(), namespace, title, SystemClock(), LEASE_SECONDS, owner)
    return Cluster(socket.gethostname(), lease, pods.connect, pods.address, pods.others, pods.certified)


class StorePods:
    """Names and addresses of pods by their ordinals."""

    def __init__(self, title: str, namespace: str, port: int, certified: str, tls: Path | None) -> None:
        """title: of the StatefulSet. certified: name that the pods' certificates have; empty: plain text is spoken."""
        self.certified = certified
        self._title = title
        self._namespace = namespace
        self._port = port
        self._tls = tls

    def others(self, mirrors: int) -> list[str]:
        """Names of all pods but this one."""
        mine = socket.gethostname()
        return [name for name in map(self.name, range(mirrors + 1)) if name != mine]

    def name(self, ordinal: int) -> str:
        """The name of a pod."""
        return f"{self._title}-{ordinal}"

    def address(self, name: str) -> str:
        """Where a pod of that name is, for clients within Kubernetes."""
        place = f"{name}.{self._title}-pods.{self._namespace}.svc:{self._port}"
        return f"{self.certified}@{place}" if self.certified else place

    def connect(self, name: str) -> ClientChannel:
        """A channel to the pod of that name."""
        return open_channel(self.address(name), self._tls, LARGE_MESSAGE_LIMIT)


def domain_of(
    service: str, address: str, managed_url: ManagedUrl | None, tls: Path | None
) -> router_configuration.Surroundings:
    """What is around this pod, whose name is that of its host.

    service: DNS name of the Service of the Router, which the certificates of its pods have. address: where it listens
    over UDP.
    """
    title, namespace = service.split(".")[:2]
    pods = RouterPods(title, namespace)
    return router_configuration.Surroundings(
        managed_url, address, socket.gethostname(), pods.addresses, tls, service if tls else ""
    )


class RouterPods:
    """Addresses of pods by their ordinals."""

    def __init__(self, title: str, namespace: str) -> None:
        """title: of the StatefulSet."""
        self._title = title
        self._namespace = namespace

    def addresses(self, router: Router) -> list[str]:
        """`host:port` of all pods but this one."""
        spec, mine = router.spec, socket.gethostname()
        names = [f"{self._title}-{ordinal}" for ordinal in range(spec.replicas)]
        place = f"{self._title}-pods.{self._namespace}.svc:{spec.listeners.grpc.port}"
        return [f"{name}.{place}" for name in names if name != mine]


def conduit_pod(
    identity: tuple[str, str], folder: Path, service: str, address: str, managed_url: ManagedUrl | None
) -> ConduitNodeService:
    """The service of this pod. service: DNS name of its Service; address: where it listens. Raises `SettingsError`."""
    title, namespace = service.split(".")[:2]
    pods = ConduitPods(title, namespace, ordinal_of(title))
    return ConduitNodeService(
        identity, folder, conduit_configuration.Surroundings(managed_url, address, pods.ordinal, pods.places)
    )


def ordinal_of(title: str) -> int:
    """The number of this pod of a StatefulSet. Raises `SettingsError`."""
    name = os.environ.get(POD) or socket.gethostname()
    number = name.removeprefix(f"{title}-")
    if not (number.isascii() and number.isdecimal()):
        raise SettingsError(f"this pod is {name}, and no {title}-0 or higher: give its name by {POD}")
    return int(number)


class ConduitPods:
    """Places of pods by their ordinals."""

    def __init__(self, title: str, namespace: str, ordinal: int) -> None:
        """title: of the StatefulSet; ordinal: of this pod."""
        self.ordinal = ordinal
        self._title = title
        self._namespace = namespace

    def places(self, node: ConduitNode) -> list[str]:
        """`udp/host:port` of all pods but this one."""
        others = (ordinal for ordinal in range(node.spec.replicas) if ordinal != self.ordinal)
        place = f"{self._title}-pods.{self._namespace}.svc:{node.spec.listeners.udp.port}"
        return [f"udp/{self._title}-{ordinal}.{place}" for ordinal in others]
