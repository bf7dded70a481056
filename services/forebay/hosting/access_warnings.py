"""Finds access rules that do not have the effect which their author is likely to expect."""

from collections.abc import Iterator, Sequence

from forebay.api.access.expansion import rules_of, with_named_clients
from forebay.api.access.exports import describe_conflict, refused_exports, unlisted_entries
from forebay.api.access.principals import FOREBAY, KUBECTL, client_principal
from forebay.api.conditions import AllOf
from forebay.api.v1alpha1 import Service, Shovel
from forebay.api.warning_rules import WarningRule, how_to_ignore
from forebay.hosting.service_methods import allowed_methods, client_methods


def access_warnings(services: Sequence[Service]) -> Iterator[tuple[Service, WarningRule]]:
    """Yield warnings about the access rules of one namespace's services, each paired with its service."""
    listed = {client for service in services for client in service.spec.clients} - {KUBECTL}
    restricted = {client: service for service in services for client in sorted(listed) if _restricts(service, client)}
    exported = {client for service in services for client in service.spec.exported_clients}
    for service in services:
        for problem, remedy in (*unlisted_entries(service), *_export_conflicts(service, services)):
            yield service, WarningRule(service.kind, "clientNamespaces", AllOf(), problem, remedy)
        refused = refused_exports(service, exported)
        clients = [client for client in restricted if client not in refused and _is_open(service, client)]
        # The methods of a Shovel only show its status.
        if clients and not isinstance(service, Shovel):
            yield service, _open_to(service, clients, restricted[clients[0]])


def _export_conflicts(service: Service, services: Sequence[Service]) -> Iterator[tuple[str, str]]:
    own = service.spec.exported_clients
    for other in services:
        for client, namespace in other.spec.exported_clients.items():
            if own.get(client, namespace) != namespace:
                yield describe_conflict(client, own[client], f"{other.kind} {other.metadata.name}", namespace)


def _restricts(service: Service, client: str) -> bool:
    is_known = client in service.spec.clients or _names(service, client)
    return is_known and not _allows_everything(service, client)


def _is_open(service: Service, client: str) -> bool:
    return _allows_everything(service, client) and not _names(service, client)


def _names(service: Service, client: str) -> bool:
    """Return whether the service's access rules name a client explicitly.

    A rule counts if it has the client's name, or if it has `@clients` and the client is listed in `spec.clients`. A
    rule that only matches through a glob does not count.
    """
    namespace = service.metadata.namespace
    rules = with_named_clients(service.spec.access, namespace, service.spec.clients)
    return any(rule.principal == client_principal(client, namespace) for rule in rules)


def _allows_everything(service: Service, client: str) -> bool:
    principal = client_principal(client, service.metadata.namespace)
    return allowed_methods(rules_of(service), service.kind, principal) == client_methods(service.kind)


def _open_to(service: Service, clients: Sequence[str], restricting: Service) -> WarningRule:
    problem = (
        f"allows every method to the client {clients[0]}, which {restricting.kind} {restricting.metadata.name} "
        "restricts, because a client's certificate is valid in the whole namespace"
    )
    if others := len(clients) - 1:
        problem += f" ({others:,} more: see `kubectl forebay clients --all`)"
    remedy = f'allow only "{FOREBAY}" and the clients of this {service.kind}, or {how_to_ignore("access")}'
    return WarningRule(service.kind, "access", AllOf(), problem, remedy)
