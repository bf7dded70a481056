"""Decides which sources a NetworkPolicy allows to reach a port.

The Helm chart's values can replace the default sources for client ports and for metrics ports.
"""

from collections.abc import Sequence, Set
from enum import Enum, auto

from forebay.api.v1alpha1 import Resource, Store
from forebay.api.v1alpha1.workload import ServiceSpec
from forebay_operator.body import Body
from forebay_operator.resources.labels import MANAGED_LABELS, PART_OF
from forebay_operator.settings import Settings

FOREBAY_PODS = {"podSelector": {"matchLabels": {PART_OF: MANAGED_LABELS[PART_OF]}}}
"""The NetworkPolicy peer that selects Forebay's pods in the policy's namespace, by their `part-of` label.

The pods that the operator and the kubectl plugin create have this label, and so do the operator's own pods.
"""
OWN_NAMESPACE: Body = {"podSelector": {}}
"""The NetworkPolicy peer that selects every pod in the policy's namespace."""
MONITORING_NAMESPACE = "monitoring"
"""The namespace that may scrape metrics by default. The chart's policy for the operator names it too."""


class Audience(Enum):
    """The kind of caller that a port is meant for, which decides whom its NetworkPolicy rule admits."""

    FOREBAY = auto()
    """A port that only Forebay's own pods may reach. The operator's NetworkPolicy settings do not affect it."""
    CLIENTS = auto()
    """A port for clients inside the cluster. The setting `networkPolicy.clients` can change who may reach it."""
    EXTERNAL = auto()
    """A port for clients outside the cluster, which come through a load balancer or a node port.

    Pod and namespace selectors in a NetworkPolicy cannot match such clients.
    """
    METRICS = auto()


def admitted_peers(owner: Resource, audience: Audience, callers: Sequence[Body], settings: Settings) -> list[Body]:
    """Return the NetworkPolicy peers that may reach a port. An empty list admits any address.

    `callers` are the peers that are specific to the port. For a client port, they are part of the default that the
    operator's settings can replace.
    """
    policy = settings.network_policy
    match audience:
        case Audience.CLIENTS:
            chosen = [OWN_NAMESPACE, *callers] if policy.clients is None else [FOREBAY_PODS, *policy.clients]
            return [*policy.operator, *chosen, *_pods_in(_named_namespaces(owner))]
        case Audience.METRICS if policy.metrics is None:
            return [*policy.operator, OWN_NAMESPACE, *_pods_in({MONITORING_NAMESPACE})]
        case Audience.METRICS:
            return [*policy.operator, FOREBAY_PODS, *(policy.metrics or ())]
        case Audience.FOREBAY | Audience.EXTERNAL:
            return list(callers)


def _named_namespaces(owner: Resource) -> set[str]:
    """Return the namespaces to which a service gives credentials, through `clientNamespaces` or a Store's `grants`."""
    spec = getattr(owner, "spec", None)
    exported = spec.exported_clients.values() if isinstance(spec, ServiceSpec) else ()
    grants = owner.spec.grants if isinstance(owner, Store) else ()
    return {*exported, *(grant.namespace for grant in grants)}


def _pods_in(namespaces: Set[str]) -> list[Body]:
    term = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": sorted(namespaces)}
    return [{"namespaceSelector": {"matchExpressions": [term]}}] if namespaces else []
