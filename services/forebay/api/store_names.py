"""Checks the names and virtual hosts of a Store's queues, exchanges and users against each other."""

from collections.abc import Iterator, Sequence

from forebay.api.v1alpha1 import (
    Compaction,
    Resource,
    Store,
    StoreExchange,
    StoreImport,
    StorePolicy,
    StoreQueue,
    StoreUser,
)
from forebay.api.violations import Path, Violation
from forebay.util.qualified_names import DEFAULT_HOST

Child = StoreQueue | StoreExchange | StoreUser | StorePolicy
TEAM_SUFFIX = ".forebay-team"
"""Ends the names under which the operator configures the resources of other namespaces."""
NAME_FIELDS = {
    "StoreQueue": "queueName",
    "StoreExchange": "exchangeName",
    "StoreUser": "username",
    "StorePolicy": "policyName",
}


def name_violations(resources: Sequence[Resource]) -> dict[tuple[str, str, str], list[Violation]]:
    """Return the names that are used twice and the unknown virtual hosts, by the identity of their resource."""
    hosts = {
        each.identity: {DEFAULT_HOST, *(host.name for host in each.spec.virtual_hosts)}
        for each in resources
        if type(each) is Store
    }
    owners: dict[object, str] = {}
    found: dict[tuple[str, str, str], list[Violation]] = {}
    for child in (each for each in resources if isinstance(each, Child | StoreImport)):
        store = "Store", child.metadata.namespace, child.spec.store_ref.name
        violations = found[child.identity] = [
            Violation(path, f"Store {store[2]} has no virtual host {host!r}; add it to its spec.virtualHosts")
            for path, host in _virtual_hosts(child)
            if store in hosts and host not in hosts[store]
        ]
        violations += _namespace_violations(child, "storeRef")
        if isinstance(child, StorePolicy | StoreImport):
            continue
        name = child.username if isinstance(child, StoreUser) else child.qualified_name
        if (owner := owners.setdefault((store, child.kind, name), child.metadata.name)) != child.metadata.name:
            problem = f"{name!r} is already used by {child.kind} {owner}; choose another name"
            violations.append(Violation(("spec", NAME_FIELDS[child.kind]), problem))
    for job in (each for each in resources if type(each) is Compaction):
        found[job.identity] = _namespace_violations(job, "targetRef")
    return found


def _namespace_violations(resource: Resource, field: str) -> list[Violation]:
    other = foreign_namespace(resource)
    problem = f"{other} is another namespace, which needs Kubernetes; remove the field"
    return [Violation(("spec", field, "namespace"), problem)] if other else []


def foreign_namespace(resource: Resource | None) -> str:
    """Return the namespace of a resource's Store if it is not its own, and otherwise an empty string."""
    if isinstance(resource, Child) and resource.spec.store_ref.namespace != resource.metadata.namespace:
        return resource.spec.store_ref.namespace or ""
    if type(resource) is Compaction and resource.target_namespace != resource.metadata.namespace:
        return resource.target_namespace
    return ""


def _virtual_hosts(child: Child | StoreImport) -> Iterator[tuple[Path, str]]:
    if isinstance(child, StoreUser):
        for position, permission in enumerate(child.spec.permissions):
            yield ("spec", "permissions", position, "virtualHost"), permission.virtual_host
    else:
        yield ("spec", "virtualHost"), child.spec.virtual_host


def team_of(name: str) -> str:
    """Return the namespace that a resource of a Store's configuration comes from; empty for the Store's own."""
    return name.removesuffix(TEAM_SUFFIX).rpartition(".")[2] if name.endswith(TEAM_SUFFIX) else ""
