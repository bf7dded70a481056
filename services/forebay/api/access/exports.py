"""Names and checks for exported clients.

A client is exported if `spec.clientNamespaces` copies its certificate Secret to another namespace.
"""

from collections.abc import Iterator

from forebay.api.v1alpha1 import Service


def copy_name(secret: str, namespace: str) -> str:
    """Return the name that a client's Secret gets when it is copied to another namespace.

    The name includes the source namespace, so that copies from different namespaces do not collide.
    """
    return f"{secret}.{namespace}"


def unlisted_entries(service: Service) -> Iterator[tuple[str, str]]:
    """Yield a problem and a remedy for each client that is in `spec.clientNamespaces` but not `spec.clients`."""
    for client in service.spec.client_namespaces or ():
        if client not in service.spec.clients:
            yield f"{client} is not in spec.clients, so it gets no Secret", "add it there, or remove this entry"


def describe_conflict(client: str, namespace: str, other_service: str, other_namespace: str) -> tuple[str, str]:
    """Return the error text and remedy for a client that two services export to different namespaces."""
    problem = f"{client} cannot go to {namespace}, because {other_service} sends that identity to {other_namespace}"
    return problem, "use another client name for each namespace"
