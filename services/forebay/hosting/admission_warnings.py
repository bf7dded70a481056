"""Finds the conduit peers and NNTP feeders that the manifests expect, but that a default keeps out."""

import re
from collections.abc import Iterator

from forebay.api import Manifests
from forebay.api.conditions import AllOf
from forebay.api.generated_credentials import CONDUIT_SECRET
from forebay.api.v1alpha1 import ConduitNode, Outfeed, Peerfeed, Resource
from forebay.api.v1alpha1.workload import ServiceType
from forebay.api.warning_rules import WarningRule, how_to_ignore, warnings_of
from forebay.common.network.address import Address
from forebay.hosting.risky_settings import Risk

_SERVICE = re.compile(
    r"(?:[^.]+-\d+\.)?(?P<name>[^.]+)-(?P<role>conduitnode-pods|conduit-\d+|outfeed|outfeed-pods)"
    r"(?:\.(?P<namespace>[^.]+)(?:\.svc(?:\..+)?)?)?"
)
"""Matches the DNS names that the Kubernetes Services of ConduitNodes and Outfeeds, and their pods, have."""


def admission_warnings(manifests: Manifests) -> list[Risk]:
    """Return the warnings, except those that a resource's annotation silences."""
    return [Risk(item, found) for item, rule in _rules(manifests) for found in warnings_of(item, [rule])]


def _rules(manifests: Manifests) -> Iterator[tuple[Resource, WarningRule]]:
    nodes = {node.identity[1:]: node for node in manifests.of(ConduitNode)}
    for node in nodes.values():
        if problem := next(_refused_peers(node, nodes), None):
            remedy = (
                f"give both sides the same key, set spec.allowAnonymous on both, or {how_to_ignore('authentication')}"
            )
            yield node, WarningRule(node.kind, "authentication", AllOf(), problem, remedy)
    closed = {}
    for outfeed in manifests.of(Outfeed):
        listener = outfeed.spec.listeners.nntp
        if listener is None or listener.allow or listener.users:
            continue
        closed[outfeed.identity[1:]] = outfeed
        if _is_remote(listener.address):
            problem = f"has the address {listener.address}, but admits no feeder from another machine"
            yield outfeed, WarningRule(outfeed.kind, "listeners.nntp", AllOf(), problem, "set its allow or users")
    for peer in manifests.of(Peerfeed):
        named = (_named_service(host, "outfeed", peer) for host in peer.spec.hosts or ())
        if target := next((closed[key] for key in named if key in closed), None):
            problem = f"names the Outfeed {target.metadata.name}, which requires a generated password in a cluster"
            remedy = "use spec.target instead, or set allow or users in that Outfeed's spec.listeners.nntp"
            yield peer, WarningRule(peer.kind, "hosts", AllOf(), problem, remedy)


def _refused_peers(node: ConduitNode, nodes: dict[tuple[str, str], ConduitNode]) -> Iterator[str]:
    for peer in node.spec.peers:
        host = peer.partition("/")[2].rpartition(":")[0].strip("[]")
        key = _named_service(host, "conduit", node)
        if key is None:
            if node.has_default_admission and _is_remote(host):
                yield f"is not set, so the node refuses its peer {peer}, unless that has the namespace's generated key"
        elif other := nodes.get(key):
            is_default = node.has_default_admission or other.has_default_admission
            if is_default and not (
                _has_generated_key(node) and _has_generated_key(other) and key[0] == node.identity[1]
            ):
                yield f"has no key in common with that of the peer {peer}, so the nodes refuse each other in a cluster"
    if node.has_default_admission and _expects_outsiders(node):
        yield "is not set, so peers on other machines are refused, unless they have the namespace's generated key"


def _has_generated_key(node: ConduitNode) -> bool:
    keys = node.spec.authentication.keys if node.spec.authentication else ()
    return node.has_default_admission or any(key.key_from.secret_ref.name == CONDUIT_SECRET for key in keys)


def _expects_outsiders(node: ConduitNode) -> bool:
    listeners, external = node.spec.listeners, node.spec.external_service
    is_exposed = node.spec.host_network or (external is not None and external.type is not ServiceType.CLUSTER_IP)
    return is_exposed or any(_is_remote(listener.address) for listener in (listeners.udp, listeners.tcp) if listener)


def _named_service(host: str, role: str, caller: Resource) -> tuple[str, str] | None:
    """Return the namespace and name of the resource whose Kubernetes Service has the DNS name `host`."""
    match = _SERVICE.fullmatch(host)
    if match is None or not match["role"].startswith(role):
        return None
    return match["namespace"] or caller.metadata.namespace, match["name"]


def _is_remote(host: str | None) -> bool:
    return host is not None and not Address(host, 0).is_loopback
