"""What one node reads out of a configuration document: itself, its Spill and its keys."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from forebay.api import read_objects
from forebay.api.v1alpha1 import ConduitNode, Spill
from forebay.conduit.specs import derive_peer_id, node_settings, transport_settings
from forebay.runtime.baseservice import BaseSelection
from forebay.spill.resource import ManagedUrl, is_used, url_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from forebay.api.v1alpha1 import Durability
    from forebay.conduit.core.settings import NodeSettings
    from forebay.conduit.transport.settings import TransportSettings
    from forebay.runtime.baseservice import NamespacedName
    from forebay.runtime.document import ConfigDocument


def no_other_pods(_: ConduitNode) -> list[str]:
    """No other node runs of the resource."""
    return []


@dataclass(frozen=True)
class Surroundings:
    """What a configuration does not say."""

    managed_url: ManagedUrl | None = None
    """Where the server of a managed Spill listens; None where no servers are run."""
    address: str = "127.0.0.1"
    """Where it listens for peers when the ConduitNode names no address."""
    ordinal: int = 0
    """Its number among the pods of the resource."""
    others: Callable[[ConduitNode], list[str]] = no_other_pods
    """Places of the other pods of the resource, as `udp/host:port`."""
    aliases: Mapping[str, str] = field(default_factory=dict)
    """Addresses of the services in this process, by the names of their Kubernetes Services."""


@dataclass(frozen=True)
class NodeConfig:
    """What a sound ConduitNode means here."""

    settings: NodeSettings
    transport: TransportSettings
    keys: dict[int, bytes] = field(repr=False)
    """By id; empty: datagrams are not sealed, or a key is missing for the moment."""


@dataclass
class Selection(BaseSelection[ConduitNode]):
    """What was found for one node."""

    config: NodeConfig | None = None
    """None when it has a fault, or a key is missing for the moment."""
    durability: Durability | None = None
    """Of its Spill; None where it has none that can be used."""
    url: str = field(default="", repr=False)
    """Of its Redis; empty when it has none, or that cannot be told."""


def select(document: ConfigDocument, identity: NamespacedName, environment: Surroundings) -> Selection:
    """What belongs to the node of an identity; every fault is in the result of the resource that has it."""
    selection = Selection(document)

    def accept(resource: object) -> None:
        node = selection.resource
        if isinstance(resource, Spill) and is_used(resource, node):
            selection.durability = resource.spec.durability
            selection.url = url_of(resource, document, environment.managed_url)
        if resource is node and node is not None:
            selection.config = build_config(node, document, environment)

    selection.read(read_objects(document.manifests), ConduitNode, identity, accept)
    return selection


def build_config(node: ConduitNode, document: ConfigDocument, environment: Surroundings) -> NodeConfig:
    """What it means here. Raises `FieldError`."""
    spec = node.spec
    transport = transport_settings(spec, environment.address, environment.others(node))
    peers = (each._replace(host=environment.aliases.get(each.host, each.host)) for each in transport.peers)
    transport = replace(transport, peers=tuple(peers))
    keys = _keys(node, document)
    return NodeConfig(node_settings(spec, derive_peer_id(node, environment.ordinal), keys), transport, keys)


def _keys(node: ConduitNode, document: ConfigDocument) -> dict[int, bytes]:
    """Raises `FieldError`."""
    found: dict[int, bytes] = {}
    for at, each in enumerate(node.spec.authentication.keys if node.spec.authentication else ()):
        reference, name = each.key_from.secret_ref, f"spec.authentication.keys[{at}].keyFrom.secretRef"
        found[each.id] = document.referenced_key(node.metadata.namespace, reference.name, reference.key, name)
    return found
