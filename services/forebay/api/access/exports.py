"""The rules for exported clients: those whose Secret `spec.clientNamespaces` copies to another namespace."""

from collections.abc import Iterable, Iterator

from forebay.api.access.principals import client_principal
from forebay.api.v1alpha1 import AccessRule, Service


def copy_name(secret: str, namespace: str) -> str:
    """Return the name of a Secret's copy. It includes the source namespace, so that no two sources claim it."""
    return f"{secret}.{namespace}"


def unnamed_clients(clients: Iterable[str], rules: Iterable[AccessRule], namespace: str) -> frozenset[str]:
    """Return the clients that no rule names. A glob does not count: its author may not have meant another team."""
    named = {rule.principal for rule in rules}
    return frozenset(client for client in clients if client_principal(client, namespace) not in named)


def refused_exports(service: Service, exported: Iterable[str]) -> frozenset[str]:
    """Return those exported clients of its namespace that a service neither lists nor names."""
    unnamed = unnamed_clients(exported, service.spec.access, service.metadata.namespace)
    return unnamed.difference(service.spec.clients)


def unlisted_entries(service: Service) -> Iterator[tuple[str, str]]:
    """Yield a problem and its remedy for each entry of `spec.clientNamespaces` that has no effect."""
    for client in service.spec.client_namespaces or ():
        if client not in service.spec.clients:
            yield f"{client} is not in spec.clients, so it gets no Secret", "add it there, or remove this entry"


def describe_conflict(client: str, namespace: str, other_service: str, other_namespace: str) -> tuple[str, str]:
    """Return the problem and the remedy for a name that two services send to different namespaces."""
    problem = f"{client} cannot go to {namespace}, because {other_service} sends that identity to {other_namespace}"
    return problem, "use another client name for each namespace"
