"""Selects a node's ConduitNode, Spill and authentication keys from a configuration document."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from forebay.api import read_objects
from forebay.api.generated_credentials import CONDUIT_SECRET, has_only_shared_key
from forebay.api.v1alpha1 import ConduitNode, Durability, Spill
from forebay.conduit.devices import device_keys, missing_key_files
from forebay.conduit.specs import derive_peer_id, multicast_warnings, node_settings, transport_settings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.transport.settings import TransportSettings
from forebay.runtime.base_service import BaseSelection, NamespacedName
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.host_environment import HostEnvironment
from forebay.spill.resource import is_used, spill_url

ADMIT_PEERS = "set spec.authentication, or set spec.allowAnonymous to true to admit anyone"


def no_other_pods(_: ConduitNode) -> list[str]:
    """Return an empty list of other pods' endpoints. This is the default, for a node that runs as a single process."""
    return []


@dataclass(frozen=True, kw_only=True)
class ConduitEnvironment(HostEnvironment):
    """A ConduitNode's settings that come from the hosting process."""

    ordinal: int = 0
    """Index of this pod among the pods of its ConduitNode."""
    others: Callable[[ConduitNode], list[str]] = no_other_pods
    """A function that returns the endpoints of a ConduitNode's other pods, as `udp/host:port`."""


@dataclass(frozen=True)
class NodeConfig:
    """The settings derived from a valid ConduitNode."""

    settings: NodeSettings
    transport: TransportSettings
    keys: dict[int, bytes] = field(repr=False)
    """The keys from `spec.authentication.keys`, by key ID. It is empty if there are none."""
    remedy: str = ""
    """How to admit a peer that the default admission refuses. It is empty if the spec says whom to admit."""


@dataclass
class Selection(BaseSelection[ConduitNode]):
    """The part of a configuration document that concerns one node."""

    config: NodeConfig | None = None
    """The node's settings, or None if the ConduitNode is absent or invalid.

    It is also None while a key from `spec.authentication.keys` cannot be read.
    """
    durability: Durability | None = None
    """The `durability` of the node's Redis storage (its Spill resource).

    It is None if it is omitted, if the node has no Spill, or if that resource is absent or cannot be parsed.
    """
    url: str = field(default="", repr=False)
    """The URL of the node's Redis server. It is empty if the node has no Spill resource, or the URL cannot be resolved.
    """


def select(document: ConfigDocument, identity: NamespacedName, environment: ConduitEnvironment) -> Selection:
    """Find one ConduitNode and its Spill in a configuration document, and derive the node's settings.

    Validation errors are not raised. The returned object lists each one with the Kubernetes resource that has it.
    """
    selection = Selection(document)

    def accept(resource: object) -> None:
        node = selection.resource
        if isinstance(resource, Spill) and is_used(resource, node):
            selection.durability = resource.spec.durability
            selection.url = spill_url(resource, document, environment.managed_url)
        if resource is node and node is not None:
            selection.config = build_config(node, document, environment)
            if error := next(missing_key_files(node, document), None):
                raise error

    selection.read(read_objects(document.manifests), ConduitNode, identity, accept)
    if node := selection.resource:
        warnings = multicast_warnings(node.spec, environment.listen_address)
        warnings += map(str, device_keys(node, document).warnings)
        selection.results = [
            result._replace(warnings=(*result.warnings, *warnings)) if result.identity == node.identity else result
            for result in selection.results
        ]
    return selection


def build_config(node: ConduitNode, document: ConfigDocument, environment: ConduitEnvironment) -> NodeConfig:
    """Derive a node's settings. Raises `FieldError`."""
    spec = node.spec
    transport = transport_settings(spec, environment.listen_address, environment.others(node))
    peers = (peer._replace(host=environment.aliases.get(peer.host, peer.host)) for peer in transport.peers)
    transport = replace(transport, peers=tuple(peers))
    keys = _keys(node, document)
    settings = node_settings(spec, derive_peer_id(node, environment.ordinal), keys)
    # In a cluster, the operator applies the default, and omits `authentication` only for `allowAnonymous`.
    if node.has_default_admission and not document.from_kubernetes:
        return NodeConfig(replace(settings, loopback_only=True), transport, keys, ADMIT_PEERS)
    remedy = f"give it the key 0 from the Secret {CONDUIT_SECRET}, {ADMIT_PEERS}" if has_only_shared_key(node) else ""
    return NodeConfig(settings, transport, keys, remedy)


def _keys(node: ConduitNode, document: ConfigDocument) -> dict[int, bytes]:
    """Read the authentication keys from their Secrets. Raises `FieldError`."""
    found: dict[int, bytes] = {}
    for at, key in enumerate(node.spec.authentication.keys if node.spec.authentication else ()):
        reference, name = key.key_from.secret_ref, f"spec.authentication.keys[{at}].keyFrom.secretRef"
        found[key.id] = document.referenced_key(node.metadata.namespace, reference.name, reference.key, name)
    return found
