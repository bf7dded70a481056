"""Access rules for exported clients.

A client is exported if `spec.clientNamespaces` copies its certificate Secret to another namespace.
"""

from collections.abc import Iterable, Iterator

from forebay.api.access.principals import client_principal
from forebay.api.v1alpha1 import AccessRule, Service


def copy_name(secret: str, namespace: str) -> str:
    """Return the name that a client's Secret gets when it is copied to another namespace.

    The name includes the source namespace, so that copies from different namespaces do not collide.
    """
    return f"{secret}.{namespace}"


def unnamed_clients(clients: Iterable[str], rules: Iterable[AccessRule], namespace: str) -> frozenset[str]:
    """Return the clients that no access rule names explicitly.

    A glob that matches a client does not count, because its author may not have meant to admit another namespace.
    """
    named = {rule.principal for rule in rules}
    return frozenset(client for client in clients if client_principal(client, namespace) not in named)


def refused_exports(service: Service, exported: Iterable[str]) -> frozenset[str]:
    """Return the exported clients that a service must refuse.

    An exported client is one whose certificate is copied to another namespace. The service refuses it unless
    `spec.clients` or an access rule names it.
    """
    unnamed = unnamed_clients(exported, service.spec.access, service.metadata.namespace)
    return unnamed.difference(service.spec.clients)


def unlisted_entries(service: Service) -> Iterator[tuple[str, str]]:
    """Yield a problem and a remedy for each client that is in `spec.clientNamespaces` but not `spec.clients`."""
    for client in service.spec.client_namespaces or ():
        if client not in service.spec.clients:
            yield f"{client} is not in spec.clients, so it gets no Secret", "add it there, or remove this entry"


def describe_conflict(client: str, namespace: str, other_service: str, other_namespace: str) -> tuple[str, str]:
    """Return the error text and remedy for a client that two services export to different namespaces."""
    problem = f"{client} cannot go to {namespace}, because {other_service} sends that identity to {other_namespace}"
    return problem, "use another client name for each namespace"
