"""Decides which sources a NetworkPolicy allows to reach a port.

The Helm chart's values can restrict the sources for client ports and for metrics ports.
"""

from collections.abc import Sequence
from enum import Enum, auto

from forebay.api.v1alpha1 import Resource, Store
from forebay_operator.body import Body
from forebay_operator.resources.labels import MANAGED_LABELS, PART_OF
from forebay_operator.settings import Settings

FOREBAY_PODS = {"podSelector": {"matchLabels": {PART_OF: MANAGED_LABELS[PART_OF]}}}
"""The NetworkPolicy peer that selects Forebay's pods in the policy's namespace, by their `part-of` label.

The pods that the operator and the kubectl plugin create have this label, and so do the operator's own pods.
"""


class Audience(Enum):
    """The kind of caller that a port is meant for, which decides how its NetworkPolicy rule can be restricted."""

    FOREBAY = auto()
    """A port that only Forebay's own pods may reach. The operator's NetworkPolicy settings do not affect it."""
    CLIENTS = auto()
    """A port for clients inside the cluster. The setting `networkPolicy.clients` can restrict who may reach it."""
    EXTERNAL = auto()
    """A port for clients outside the cluster, which come through a load balancer or a node port.

    Pod and namespace selectors in a NetworkPolicy cannot match such clients.
    """
    METRICS = auto()


def admitted_peers(owner: Resource, audience: Audience, default: Sequence[Body], settings: Settings) -> list[Body]:
    """Return the NetworkPolicy peers that may reach a port.

    The result is `default`, unless the operator's settings restrict ports for that `audience`, such as clients or
    metrics scrapers.
    """
    policy = settings.network_policy
    chosen = {Audience.CLIENTS: policy.clients, Audience.METRICS: policy.metrics}.get(audience)
    if chosen is None:
        return list(default)
    teams = _team_pods(owner) if audience is Audience.CLIENTS else []
    return [*policy.operator, FOREBAY_PODS, *teams, *chosen]


def _team_pods(owner: Resource) -> list[Body]:
    """Return the NetworkPolicy peers for Forebay's pods in the namespaces that a Store's `spec.grants` lists.

    The pods are recognized by a label. Other namespaces are excluded, because anyone could put that label on a pod
    there.
    """
    if not isinstance(owner, Store) or not owner.spec.grants:
        return []
    names = sorted({grant.namespace for grant in owner.spec.grants})
    term = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": names}
    return [{"namespaceSelector": {"matchExpressions": [term]}, **FOREBAY_PODS}]
