"""Checks a Store's queues, exchanges and users for conflicting names and invalid virtual hosts."""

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
from forebay.common.qualified_names import DEFAULT_HOST

Child = StoreQueue | StoreExchange | StoreUser | StorePolicy
TEAM_SUFFIX = ".forebay-team"
"""Suffix that marks a resource, such as a StoreQueue, as coming from another namespace than its Store.

The operator adds it to the resource's name.
"""
NAME_FIELDS = {
    "StoreQueue": "queueName",
    "StoreExchange": "exchangeName",
    "StoreUser": "username",
    "StorePolicy": "policyName",
}


def name_violations(resources: Sequence[Resource]) -> dict[tuple[str, str, str], list[Violation]]:
    """Return the errors for duplicate queue, exchange and user names, and for unknown virtual hosts.

    A reference to a Store in another namespace is also an error. The errors are keyed by the kind, namespace and name
    of the resource that has them.
    """
    hosts = {
        resource.identity: {DEFAULT_HOST, *(host.name for host in resource.spec.virtual_hosts)}
        for resource in resources
        if type(resource) is Store
    }
    owners: dict[object, str] = {}
    found: dict[tuple[str, str, str], list[Violation]] = {}
    for child in (resource for resource in resources if isinstance(resource, Child | StoreImport)):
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
    for job in (resource for resource in resources if type(resource) is Compaction):
        found[job.identity] = _namespace_violations(job, "targetRef")
    return found


def _namespace_violations(resource: Resource, field: str) -> list[Violation]:
    other = foreign_namespace(resource)
    problem = f"{other} is another namespace, which needs Kubernetes; remove the field"
    return [Violation(("spec", field, "namespace"), problem)] if other else []


def foreign_namespace(resource: Resource | None) -> str:
    """Return the namespace of the Store that a resource refers to, if that is another namespace.

    Otherwise, return an empty string.
    """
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
    """Return the namespace that a resource of a Store, such as a StoreQueue, comes from.

    A resource from another namespace has that namespace encoded in `name`. The result is empty for a resource in the
    Store's own namespace.
    """
    return name.removesuffix(TEAM_SUFFIX).rpartition(".")[2] if name.endswith(TEAM_SUFFIX) else ""
