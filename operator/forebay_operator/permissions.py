"""The RBAC permissions that the operator uses. The chart grants exactly these.

With `allNamespaces`, it grants them in every namespace, and adds `bind` on the ClusterRole of Spark drivers.
"""

from enum import StrEnum
from typing import NamedTuple

from forebay.api.kinds import CHILD_KINDS
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import (
    DISRUPTION_BUDGET,
    EVENT,
    JOB,
    NETWORK_POLICY,
    POD,
    RESOURCES,
    ROLE,
    ROLE_BINDING,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
    SERVICE_MONITOR,
    SPARK_APPLICATION,
    STATEFUL_SET,
    VOLUME_CLAIM,
)


class Scope(StrEnum):
    """The namespaces in which a permission is needed."""

    WATCHED = "watched"
    """The namespaces that the operator watches: all with `clusterWide` or `allNamespaces`, otherwise the listed ones.
    """
    LISTED = "listed"
    """The namespaces listed in the chart value `namespaces`, in which resources are reconciled."""
    OWN = "own"
    """The operator's own namespace."""


class Permission(NamedTuple):
    """An RBAC permission: the verbs that the operator uses on one resource type."""

    scope: Scope
    group: str
    """The resource's API group, or an empty string for the core group."""
    resource: str
    """The resource's plural name, with a subresource if there is one, e.g. `outfeeds/status`."""
    verbs: tuple[str, ...]


def permission(scope: Scope, kind: Kind, *verbs: str, subresource: str = "") -> Permission:
    """Build a permission for a kind."""
    return Permission(scope, kind.group, f"{kind.plural}/{subresource}".rstrip("/"), verbs)


# Server-side apply needs patch, and create for an object that does not exist yet.
PERMISSIONS = (
    *(permission(Scope.WATCHED, kind, "get", "list", "watch") for kind in RESOURCES if kind.kind not in CHILD_KINDS),
    *(permission(Scope.WATCHED, kind, "list", "watch") for kind in RESOURCES if kind.kind in CHILD_KINDS),
    *(permission(Scope.WATCHED, kind, "patch", subresource="status") for kind in RESOURCES),
    permission(Scope.WATCHED, EVENT, "create"),
    permission(Scope.WATCHED, POD, "list", "watch"),
    permission(Scope.WATCHED, SERVICE, "list", "watch"),
    permission(Scope.WATCHED, STATEFUL_SET, "list", "watch"),
    permission(Scope.WATCHED, JOB, "list", "watch"),
    permission(Scope.WATCHED, SPARK_APPLICATION, "list", "watch"),
    permission(Scope.WATCHED, NETWORK_POLICY, "list", "watch"),
    permission(Scope.WATCHED, DISRUPTION_BUDGET, "list", "watch"),
    # Only Events say why a quota or an admission policy refused a pod.
    permission(Scope.LISTED, EVENT, "list"),
    # The operator deletes pods to replace those of a Store with mirrors in a safe order.
    permission(Scope.LISTED, POD, "delete"),
    # The operator lists and watches only the metadata of Secrets, but RBAC cannot express that.
    permission(Scope.LISTED, SECRET, "get", "list", "watch", "create", "patch", "delete"),
    permission(Scope.LISTED, SERVICE, "get", "create", "patch", "delete"),
    permission(Scope.LISTED, SERVICE_ACCOUNT, "get", "create", "patch"),
    permission(Scope.LISTED, ROLE, "get", "create", "patch"),
    permission(Scope.LISTED, ROLE_BINDING, "get", "create", "patch"),
    # The pods of Stores with mirrors need Leases, and RBAC lets the operator grant only what it has itself.
    Permission(Scope.LISTED, "coordination.k8s.io", "leases", ("get", "create", "update")),
    permission(Scope.LISTED, VOLUME_CLAIM, "get", "patch"),
    permission(Scope.LISTED, STATEFUL_SET, "get", "create", "patch", "delete"),
    permission(Scope.LISTED, JOB, "get", "create", "delete"),
    permission(Scope.LISTED, SPARK_APPLICATION, "get", "create", "delete"),
    permission(Scope.LISTED, NETWORK_POLICY, "get", "create", "patch"),
    permission(Scope.LISTED, DISRUPTION_BUDGET, "get", "create", "patch"),
    permission(Scope.LISTED, SERVICE_MONITOR, "get", "create", "patch", "delete"),
    permission(Scope.OWN, SECRET, "get", "create", "patch"),
    Permission(Scope.OWN, "coordination.k8s.io", "leases", ("get", "create", "update")),
)
