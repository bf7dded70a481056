"""The registry of resource kinds, from which the CRDs, the operator, the plugin and the console take their lists.

It does not import the models, which take a second to build.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

GROUP = "forebay.dev"
VERSION = "v1alpha1"


class Parent(NamedTuple):
    """The resource that another one belongs to. A field is empty if the reference does not give it."""

    kind: str
    namespace: str
    name: str


@dataclass(frozen=True)
class ResourceKind:
    """The names of a kind, and its relations to the others."""

    name: str
    short_name: str
    is_service: bool = False
    """Whether it has pods that serve gRPC."""
    uses_spill: bool = False
    """Whether it has `spec.spillRef`."""
    parent: str = ""
    """For a kind that is part of a service's configuration: the kind of that service."""
    has_target: bool = False
    """Whether it runs jobs on the resource in `spec.targetRef`."""
    job_label: str = ""
    """The label `app.kubernetes.io/name` of its jobs."""

    @property
    def singular(self) -> str:
        """Its name in lower case."""
        return self.name.lower()

    @property
    def plural(self) -> str:
        """Its name in API paths and roles."""
        return f"{self.singular[:-1]}ies" if self.singular.endswith("y") else f"{self.singular}s"

    @property
    def qualified_plural(self) -> str:
        """The name of its CRD, such as `stores.forebay.dev`."""
        return f"{self.plural}.{GROUP}"

    @property
    def parent_field(self) -> str:
        """The spec field that names its service or target; empty if it has neither."""
        if self.has_target:
            return "targetRef"
        return parent_field(self.parent) if self.parent else ""

    def parent_of(self, spec: Mapping[str, Any]) -> Parent:
        """Return the service or target that a spec refers to. The spec may be invalid."""
        reference = spec.get(self.parent_field)
        if not isinstance(reference, Mapping):
            reference = {}
        kind, namespace, name = (str(reference.get(key) or "") for key in Parent._fields)
        return Parent(self.parent or kind, namespace, name)


def parent_field(service_kind: str) -> str:
    """Return the spec field by which children refer to a service, such as `storeRef`."""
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
"""The kinds that are part of a service's configuration, and are reconciled with it."""
SERVER_OWNERS = {kind.singular: name for name, kind in SERVICE_KINDS.items()} | {"valkey": "Spill"}
"""The kind that owns a server's objects, by their label `app.kubernetes.io/name`."""
JOB_OWNERS = {kind.job_label: name for name, kind in RESOURCE_KINDS.items() if kind.job_label}
"""The same for the objects of a job."""
