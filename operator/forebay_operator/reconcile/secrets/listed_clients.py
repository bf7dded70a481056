"""Knows which clients the services of a namespace list. A client's certificate is valid at all of those services."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress

from forebay.api.access.expansion import with_named_clients
from forebay.api.access.exports import unnamed_clients
from forebay.api.access.principals import CLIENTS, KUBECTL
from forebay.api.model import MAX_LIST_LENGTH
from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1 import AccessRule, StoreSpec
from forebay.api.v1alpha1.metadata import MAX_ACCESS_RULES
from forebay_operator.body import Body, identity_of
from forebay_operator.errors import NotFoundError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, STORE
from forebay_operator.queue import Key

SERVICES = (ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, STORE)
Listing = dict[str, str]
"""The clients of a service, each with the namespace to which it is exported, or an empty string."""


class ListedClients:
    """Lists a namespace's services once, so that a restart refuses nobody, and then follows their reconciles."""

    def __init__(self, kube: KubeClient, put: Callable[[Key], None]) -> None:
        self._kube = kube
        self._put = put
        self._namespaces: dict[str, dict[Key, Listing]] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def of_others(self, key: Key) -> frozenset[str]:
        """Return the clients that the other services of the namespace list."""
        services = await self._services(key.namespace)
        return frozenset[str]().union(*(clients for other, clients in services.items() if other != key))

    async def exported(self, namespace: str) -> frozenset[str]:
        """Return the clients that any service of the namespace exports."""
        services = await self._services(namespace)
        return frozenset(client for listing in services.values() for client, target in listing.items() if target)

    async def claim_export(self, key: Key, client: str, namespace: str) -> tuple[str, str] | None:
        """Record an export, or return another service that sends the client elsewhere, and where.

        Both happen in one step, because services are reconciled concurrently.
        """
        services = await self._services(key.namespace)
        for other, listing in services.items():
            if other != key and listing.get(client, "") not in ("", namespace):
                return f"{other.kind} {other.name}", listing[client]
        self._record(services, key, services.get(key, {}) | {client: namespace})
        return None

    async def accept(self, key: Key, clients: Collection[str], exported: Mapping[str, str]) -> None:
        """Record the clients of a spec that is being applied."""
        self._record(await self._services(key.namespace), key, _listing(clients, exported))

    async def restrict(self, key: Key, service: Body | None) -> None:
        """Drop the clients that a service no longer lists. It may be paused, invalid or deleted."""
        async with self._locks[key.namespace]:
            services = self._namespaces.get(key.namespace, {})
            if key in services:
                kept = stated_clients(service or {}).intersection(services[key])
                self._record(services, key, _listing(kept, services[key]))
            if service is None:
                services.pop(key, None)

    def forget(self, namespace: str) -> None:
        """Drop a namespace whose changes may have been missed."""
        self._namespaces.pop(namespace, None)

    def _record(self, services: dict[Key, Listing], key: Key, clients: Listing) -> None:
        if clients != services.get(key, {}):
            for other in services.keys() - {key}:
                self._put(other)
        services[key] = clients

    async def _services(self, namespace: str) -> dict[Key, Listing]:
        async with self._locks[namespace]:
            if namespace not in self._namespaces:
                bodies = await list_services(self._kube, namespace)
                self._namespaces[namespace] = {Key(*identity_of(each)): _stated_listing(each) for each in bodies}
            return self._namespaces[namespace]


async def list_services(kube: KubeClient, namespace: str) -> list[Body]:
    """Return the services of all kinds."""
    services = []
    for kind in SERVICES:
        with suppress(NotFoundError):  # its CRD is missing, which must not block the other kinds
            services += await kube.list_all(kind, namespace)
    return services


def _listing(clients: Collection[str], exported: Mapping[str, str]) -> Listing:
    return {client: exported.get(client, "") for client in clients if client != KUBECTL}


def _stated_listing(service: Body) -> Listing:
    exported = stated_field(StoreSpec, service.get("spec"), "client_namespaces", None)
    return _listing(stated_clients(service), exported or {})


def stated_rules(service: Body) -> tuple[AccessRule, ...]:
    """Return `spec.access`, which has the same form in every kind; none if it is invalid."""
    return tuple(stated_field(StoreSpec, service.get("spec"), "access", ()))


def stated_clients(service: Body) -> frozenset[str]:
    """Return `spec.clients`, which has the same form in every kind; none if it is invalid."""
    return frozenset(stated_field(StoreSpec, service.get("spec"), "clients", ())) - {KUBECTL}


def lists_or_names(service: Body, client: str) -> bool:
    """Return whether a service is meant to admit a client even if that is exported."""
    is_named = not unnamed_clients([client], stated_rules(service), service["metadata"]["namespace"])
    return is_named or client in stated_clients(service)


def with_clients(service: Body, clients: Collection[str], refused: Collection[str] = ()) -> Body:
    """Return a service that also admits these clients, as far as its list stays valid, and not `refused`."""
    service = _without_clients_word(service)
    if not (clients or refused):
        return service
    admitted = [*sorted(stated_clients(service).difference(refused)), *sorted(clients)]
    return service | {"spec": service.get("spec", {}) | {"clients": admitted[:MAX_LIST_LENGTH]}}


def _without_clients_word(service: Body) -> Body:
    """Replace `@clients` with the service's own clients, which its pods cannot tell from the other admitted ones."""
    spec = service.get("spec", {})
    rules = stated_rules(service)
    if not any(rule.principal == CLIENTS for rule in rules):
        return service
    clients = stated_field(StoreSpec, spec, "clients", ())
    named = with_named_clients(rules, service["metadata"]["namespace"], clients)
    return service | {"spec": spec | {"access": [rule.given() for rule in named[:MAX_ACCESS_RULES]]}}
