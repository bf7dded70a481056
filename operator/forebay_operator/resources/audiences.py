"""Decides whom a port admits when the chart values narrow the NetworkPolicies."""

from collections.abc import Sequence
from enum import Enum, auto

from forebay.api.v1alpha1 import Resource, Store
from forebay_operator.body import Body
from forebay_operator.resources.labels import MANAGED_LABELS, PART_OF
from forebay_operator.settings import Settings

FOREBAY_PODS = {"podSelector": {"matchLabels": {PART_OF: MANAGED_LABELS[PART_OF]}}}
"""The pods of the operator's resources and of the kubectl plugin."""


class Audience(Enum):
    """Who a port is for."""

    FOREBAY = auto()
    """Forebay's own pods, so there is nothing to narrow."""
    CLIENTS = auto()
    """Clients in the cluster."""
    EXTERNAL = auto()
    """Clients behind a load balancer or a node port, whose addresses no selector matches."""
    METRICS = auto()


def admitted_peers(owner: Resource, audience: Audience, default: Sequence[Body], settings: Settings) -> list[Body]:
    """Return the peers that may reach a port of a resource: `default`, unless the settings narrow its audience."""
    policy = settings.network_policy
    chosen = {Audience.CLIENTS: policy.clients, Audience.METRICS: policy.metrics}.get(audience)
    if chosen is None:
        return list(default)
    teams = _team_pods(owner) if audience is Audience.CLIENTS else []
    return [*policy.operator, FOREBAY_PODS, *teams, *chosen]


def _team_pods(owner: Resource) -> list[Body]:
    """Select Forebay's pods in the namespaces that share a Store. Elsewhere, any pod could claim their label."""
    if not isinstance(owner, Store) or not owner.spec.grants:
        return []
    names = sorted({grant.namespace for grant in owner.spec.grants})
    term = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": names}
    return [{"namespaceSelector": {"matchExpressions": [term]}, **FOREBAY_PODS}]
