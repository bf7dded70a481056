"""Builds the Kubernetes objects of a ConduitNode."""

from collections.abc import Iterator, Sequence
from typing import Any

from forebay.api.v1alpha1 import ConduitNode
from forebay.api.v1alpha1.conduitnode import MAX_REPLICAS
from forebay_operator.body import Body
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SERVICE
from forebay_operator.resources.body import non_empty, with_memory
from forebay_operator.resources.checksums import digest
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.network import OPAQUE, TCP, UDP, external_service
from forebay_operator.resources.service import (
    Listener,
    external_audience,
    grpc_listener,
    health_listener,
    listener_port,
    service_objects,
)
from forebay_operator.settings import Settings

LIVE_FIELDS: dict[str, Any] = {
    "replicas": True,
    "peers": True,
    "scouting": {"resolve_interval"},
    "authentication": {"keys", "devices"},
    "congestion": True,
    "spill_ref": True,
    "resources": True,
    "limits": {
        "resources",
        "publishers",
        "subscribers",
        "queued_samples",
        "queued_size",
        "aside",
        "durable_subscriptions",
    },
    "memory": True,
    "tls": True,
    "access": True,
    "server_names": True,
    "log_level": True,
    "clients": True,
    "client_namespaces": True,
    "image": True,
    "pod": True,
    "service": True,
    "external_service": True,
}
"""The spec fields of a ConduitNode that are left out of the digest whose change restarts its pods.

The pods either apply these fields while they run, or do not use them. Some, such as `image`, still restart the pods
because they change the pod template.
"""
POD_NAME = "statefulset.kubernetes.io/pod-name"
"""The label that identifies one pod of a StatefulSet."""


def conduitnode_objects(node: ConduitNode, spill_hash: str, settings: Settings, *, monitoring: bool) -> list[Body]:
    """Return all objects of a ConduitNode except Secrets, in the order in which to apply them.

    `spill_hash` identifies the Redis server of the node's Spill, or is empty if it has none. `monitoring` is whether
    the ServiceMonitor CRD is installed. The pods have no persistent volume. Other nodes recognize a restarted pod by
    its stable name.
    """
    outside, memory = list(peer_listeners(node)), node.spec.memory
    # Request the full limit: a pod that exceeds its request is evicted first under memory pressure.
    resources = with_memory(settings.service.resources, memory, memory)
    objects = service_objects(
        node,
        [grpc_listener(node), *outside, *multicast_listeners(node), health_listener(node)],
        resources,
        settings,
        monitoring=monitoring,
        storage=0,
        replicas=node.spec.replicas,
        host_network=node.spec.host_network,
        # Sessions depend on these fields, so a change restarts the pods.
        node=digest(restart_fields(node)),
        **non_empty(spill=spill_hash),
    )
    return [*objects, *(peer_service(node, pod, outside) for pod in range(peer_service_count(node)))]


def restart_fields(node: ConduitNode) -> Body:
    """Return the part of the spec that pods read only at startup."""
    return node.spec.model_dump(mode="json", exclude=LIVE_FIELDS)


def peer_listeners(node: ConduitNode) -> Iterator[Listener]:
    """Yield the UDP and TCP ports on which a ConduitNode accepts its peers."""
    configured = node.spec.listeners
    audience = external_audience(node.spec.external_service)
    yield Listener("udp", configured.udp.port, protocol=UDP, outside=True, audience=audience)
    if configured.tcp:
        yield Listener("tcp", configured.tcp.port, OPAQUE, protocol=TCP, outside=True, audience=audience)


def multicast_listeners(node: ConduitNode) -> Iterator[Listener]:
    """Yield the ConduitNode's multicast listener, if it has one and does not use the host network.

    On the host network, declaring the port would reserve it for one pod, although several programs on a host may join
    the same multicast group.
    """
    multicast = node.spec.listeners.multicast
    if multicast and not node.spec.host_network:
        yield Listener("multicast", multicast.port, protocol=UDP, outside=True)


def peer_service_count(node: ConduitNode) -> int:
    """Return how many per-pod Services a ConduitNode needs: one for each replica, or 0 if it uses the host network."""
    return 0 if node.spec.host_network else node.spec.replicas


def peer_service(node: ConduitNode, pod: int, outside: Sequence[Listener]) -> Body:
    """Build the external Kubernetes Service for one pod of a ConduitNode.

    Each pod needs its own Service, because a remote peer's session is tied to one pod.
    """
    names = ServiceNames.of(node)
    ports = [listener_port(listener) for listener in outside]
    body = external_service(node, names.role, names.conduit(pod), ports, node.spec.external_service)
    body["spec"]["selector"][POD_NAME] = f"{names.main}-{pod}"
    return body


def conduitnode_leftovers(node: ConduitNode) -> list[tuple[Kind, str]]:
    """Return the per-pod Services that are unused after a scale-down or a move to the host network."""
    names = ServiceNames.of(node)
    return [(SERVICE, names.conduit(pod)) for pod in range(peer_service_count(node), MAX_REPLICAS)]
