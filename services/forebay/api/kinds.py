"""The registry of Forebay's resource kinds, shared by the CRDs, the operator, the kubectl plugin and the console.

This module does not import the resource models, because they take a second to load.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

GROUP = "forebay.dev"
VERSION = "v1alpha1"


class Parent(NamedTuple):
    """Identifies the service or job target that a resource belongs to.

    A field is empty if the resource's spec does not state it.
    """

    kind: str
    namespace: str
    name: str


@dataclass(frozen=True)
class ResourceKind:
    """Describes one of Forebay's resource kinds: its names, and how it refers to other kinds."""

    name: str
    short_name: str
    is_service: bool = False
    """Whether resources of this kind run pods that serve gRPC, as a Store does."""
    uses_spill: bool = False
    """Whether resources of this kind can refer to a Spill (Redis overflow store) in `spec.spillRef`."""
    parent: str = ""
    """The kind of the service that this kind configures, such as `Store` for a StoreQueue, or empty."""
    has_target: bool = False
    """Whether resources of this kind run jobs on another resource, which their `spec.targetRef` names."""
    job_label: str = ""
    """The value of the label `app.kubernetes.io/name` on the jobs that resources of this kind run."""

    @property
    def singular(self) -> str:
        """The kind's name in lower case, such as `store`."""
        return self.name.lower()

    @property
    def plural(self) -> str:
        """The kind's plural name in lower case, as used in Kubernetes API paths and RBAC roles."""
        return f"{self.singular[:-1]}ies" if self.singular.endswith("y") else f"{self.singular}s"

    @property
    def qualified_plural(self) -> str:
        """The name of the kind's CRD, such as `stores.forebay.dev`."""
        return f"{self.plural}.{GROUP}"

    @property
    def parent_field(self) -> str:
        """The spec field with which a resource of this kind refers to its service or job target, or empty for none."""
        if self.has_target:
            return "targetRef"
        return parent_field(self.parent) if self.parent else ""

    def parent_of(self, spec: Mapping[str, Any]) -> Parent:
        """Return the resource that a spec refers to, such as a StoreQueue's Store or a Compaction's target.

        This also works for an invalid spec.
        """
        reference = spec.get(self.parent_field)
        if not isinstance(reference, Mapping):
            reference = {}
        kind, namespace, name = (str(reference.get(key) or "") for key in Parent._fields)
        return Parent(self.parent or kind, namespace, name)


def parent_field(service_kind: str) -> str:
    """Return the spec field with which other resources refer to a service of this kind, such as `storeRef`."""
    return f"{service_kind.lower()}Ref"


RESOURCE_KINDS = {
    kind.name: kind
    for kind in (
        ResourceKind("Spill", "spl", job_label="purge"),
        ResourceKind("Outfeed", "of", is_service=True, uses_spill=True),
        ResourceKind("Peerfeed", "pf", parent="Outfeed"),
        ResourceKind("Store", "st", is_service=True),
        ResourceKind("StoreQueue", "sq", parent="Store"),
        ResourceKind("StoreExchange", "sx", parent="Store"),
        ResourceKind("StoreUser", "su", parent="Store"),
        ResourceKind("StorePolicy", "spo", parent="Store"),
        ResourceKind("StoreImport", "sim", parent="Store"),
        ResourceKind("Announcer", "an", is_service=True, uses_spill=True),
        ResourceKind("Forwarder", "fw", parent="Announcer"),
        ResourceKind("Router", "rt", is_service=True, uses_spill=True),
        ResourceKind("RouterLink", "rl", parent="Router"),
        ResourceKind("ConduitNode", "cn", is_service=True, uses_spill=True),
        ResourceKind("Shovel", "shv", is_service=True),
        ResourceKind("Compaction", "cpt", has_target=True, job_label="compaction"),
        ResourceKind("ScheduledBackup", "sbk", has_target=True, job_label="backup"),
    )
}
"""All kinds by name, parents before their children."""
SERVICE_KINDS = {name: kind for name, kind in RESOURCE_KINDS.items() if kind.is_service}
CHILD_KINDS = {name: kind for name, kind in RESOURCE_KINDS.items() if kind.parent}
"""The kinds, such as StoreQueue, that configure a part of a service and are reconciled with that service."""
SERVER_OWNERS = {kind.singular: name for name, kind in SERVICE_KINDS.items()} | {"valkey": "Spill"}
"""Maps the label `app.kubernetes.io/name` of a server's Kubernetes objects to the kind that owns them.

For example, objects labeled `valkey` belong to a Spill.
"""
JOB_OWNERS = {kind.job_label: name for name, kind in RESOURCE_KINDS.items() if kind.job_label}
"""Maps the label `app.kubernetes.io/name` of a job's Kubernetes objects to the resource kind that owns them."""
