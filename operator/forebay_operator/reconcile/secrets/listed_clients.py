"""Tracks the `spec.clients` of all services in each namespace.

They are tracked together because a client certificate that is issued for one service is also valid at the other
services of its namespace.
"""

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
"""A mapping from each client name in a service's spec to the namespace that gets a copy of its Secret.

The namespace is an empty string if the Secret is not copied.
"""


class ListedClients:
    """A cache of the `spec.clients` of every service, by namespace.

    At the first use of a namespace, all its services are read from the API server. Otherwise, a restarted operator
    would reject the clients of services that it has not reconciled yet. After that, each reconcile updates the cache.
    """

    def __init__(self, kube: KubeClient, put: Callable[[Key], None]) -> None:
        self._kube = kube
        self._put = put
        self._namespaces: dict[str, dict[Key, Listing]] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def of_others(self, key: Key) -> frozenset[str]:
        """Return the client names in `spec.clients` of all services in the namespace, except the service `key`."""
        services = await self._services(key.namespace)
        return frozenset[str]().union(*(clients for other, clients in services.items() if other != key))

    async def exported(self, namespace: str) -> frozenset[str]:
        """Return the names of the clients whose Secrets are copied from this namespace to another namespace.

        All services of the namespace are considered.
        """
        services = await self._services(namespace)
        return frozenset(client for listing in services.values() for client, target in listing.items() if target)

    async def claim_export(self, key: Key, client: str, namespace: str) -> tuple[str, str] | None:
        """Record that a service copies a client's Secret to `namespace`, and return None.

        If another service already copies that client's Secret to a different namespace, record nothing, and return that
        service and its namespace. The check and the update are atomic, because services are reconciled concurrently.
        """
        services = await self._services(key.namespace)
        for other, listing in services.items():
            if other != key and listing.get(client, "") not in ("", namespace):
                return f"{other.kind} {other.name}", listing[client]
        self._record(services, key, services.get(key, {}) | {client: namespace})
        return None

    async def accept(self, key: Key, clients: Collection[str], exported: Mapping[str, str]) -> None:
        """Record a service's current `spec.clients`.

        `exported` maps each client whose Secret is copied to another namespace to that namespace.
        """
        self._record(await self._services(key.namespace), key, _listing(clients, exported))

    async def restrict(self, key: Key, service: Body | None) -> None:
        """Remove the clients from the cache that a service no longer has in `spec.clients`, without adding new ones.

        This is done even if the service is paused or invalid. `service` is None if it was deleted.
        """
        async with self._locks[key.namespace]:
            services = self._namespaces.get(key.namespace, {})
            if key in services:
                kept = stated_clients(service or {}).intersection(services[key])
                self._record(services, key, _listing(kept, services[key]))
            if service is None:
                services.pop(key, None)

    def forget(self, namespace: str) -> None:
        """Drop the cached client lists of a namespace's services, because changes to them may have been missed."""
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
                self._namespaces[namespace] = {Key(*identity_of(body)): _stated_listing(body) for body in bodies}
            return self._namespaces[namespace]


async def list_services(kube: KubeClient, namespace: str) -> list[Body]:
    """Return all service resources in a namespace: its Stores, Routers, Outfeeds and so on."""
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
    """Return the access rules in `spec.access` of a service of any kind.

    The result is empty if the field is invalid.
    """
    return tuple(stated_field(StoreSpec, service.get("spec"), "access", ()))


def stated_clients(service: Body) -> frozenset[str]:
    """Return the client names in `spec.clients` of a service of any kind, except the kubectl plugin's.

    The result is empty if the field is invalid.
    """
    return frozenset(stated_field(StoreSpec, service.get("spec"), "clients", ())) - {KUBECTL}


def lists_or_names(service: Body, client: str) -> bool:
    """Return whether a service names a client explicitly, in `spec.clients` or in an access rule.

    Only then does the service accept a client whose Secret is copied to another namespace.
    """
    is_named = not unnamed_clients([client], stated_rules(service), service["metadata"]["namespace"])
    return is_named or client in stated_clients(service)


def with_clients(service: Body, clients: Collection[str], refused: Collection[str] = ()) -> Body:
    """Return a service's manifest with a modified `spec.clients`.

    The names in `refused` are removed, and those in `clients` are appended. The list is cut off at its maximum length.
    Before that, `@clients` in the access rules is expanded to the original names.
    """
    service = _without_clients_word(service)
    if not (clients or refused):
        return service
    admitted = [*sorted(stated_clients(service).difference(refused)), *sorted(clients)]
    return service | {"spec": service.get("spec", {}) | {"clients": admitted[:MAX_LIST_LENGTH]}}


def _without_clients_word(service: Body) -> Body:
    """Return a service's manifest with `@clients` in its access rules expanded to the names in `spec.clients`.

    The pods cannot expand it themselves, because the list that they receive also contains the clients of other
    services.
    """
    spec = service.get("spec", {})
    rules = stated_rules(service)
    if not any(rule.principal == CLIENTS for rule in rules):
        return service
    clients = stated_field(StoreSpec, spec, "clients", ())
    named = with_named_clients(rules, service["metadata"]["namespace"], clients)
    return service | {"spec": spec | {"access": [rule.given() for rule in named[:MAX_ACCESS_RULES]]}}
