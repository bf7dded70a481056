"""Knows which clients the services of a namespace list. A client's certificate is valid at all of those services."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection
from contextlib import suppress

from forebay.api.access.expansion import with_named_clients
from forebay.api.access.principals import CLIENTS, KUBECTL
from forebay.api.model import MAX_LIST_LENGTH
from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1 import StoreSpec
from forebay.api.v1alpha1.metadata import MAX_ACCESS_RULES
from forebay_operator.body import Body, identity_of
from forebay_operator.errors import NotFoundError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, STORE
from forebay_operator.queue import Key

SERVICES = (ANNOUNCER, CONDUIT_NODE, OUTFEED, ROUTER, SHOVEL, STORE)


class ListedClients:
    """Lists a namespace's services once, so that a restart refuses nobody, and then follows their reconciles."""

    def __init__(self, kube: KubeClient, put: Callable[[Key], None]) -> None:
        self._kube = kube
        self._put = put
        self._namespaces: dict[str, dict[Key, frozenset[str]]] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def of_others(self, key: Key) -> frozenset[str]:
        """Return the clients that the other services of the namespace list."""
        services = await self._services(key.namespace)
        return frozenset[str]().union(*(clients for other, clients in services.items() if other != key))

    async def accept(self, key: Key, clients: Collection[str]) -> None:
        """Record the clients of a spec that is being applied."""
        self._record(await self._services(key.namespace), key, frozenset(clients) - {KUBECTL})

    async def restrict(self, key: Key, service: Body | None) -> None:
        """Drop the clients that a service no longer lists. It may be paused, invalid or deleted."""
        async with self._locks[key.namespace]:
            services = self._namespaces.get(key.namespace, {})
            if key in services:
                self._record(services, key, services[key] & stated_clients(service or {}))
            if service is None:
                services.pop(key, None)

    def forget(self, namespace: str) -> None:
        """Drop a namespace whose changes may have been missed."""
        self._namespaces.pop(namespace, None)

    def _record(self, services: dict[Key, frozenset[str]], key: Key, clients: frozenset[str]) -> None:
        if clients != services.get(key, frozenset()):
            for other in services.keys() - {key}:
                self._put(other)
        services[key] = clients

    async def _services(self, namespace: str) -> dict[Key, frozenset[str]]:
        async with self._locks[namespace]:
            if namespace not in self._namespaces:
                bodies = []
                for kind in SERVICES:
                    with suppress(NotFoundError):  # its CRD is missing, which must not block the other kinds
                        bodies += await self._kube.list_all(kind, namespace)
                self._namespaces[namespace] = {Key(*identity_of(each)): stated_clients(each) for each in bodies}
            return self._namespaces[namespace]


def stated_clients(service: Body) -> frozenset[str]:
    """Return `spec.clients`, which has the same form in every kind; none if it is invalid."""
    return frozenset(stated_field(StoreSpec, service.get("spec"), "clients", ())) - {KUBECTL}


def with_clients(service: Body, clients: Collection[str]) -> Body:
    """Return a service that also admits these clients, as far as its list stays valid."""
    service = _without_clients_word(service)
    if not clients:
        return service
    admitted = [*sorted(stated_clients(service)), *sorted(clients)]
    return service | {"spec": service.get("spec", {}) | {"clients": admitted[:MAX_LIST_LENGTH]}}


def _without_clients_word(service: Body) -> Body:
    """Replace `@clients` with the service's own clients, which its pods cannot tell from the other admitted ones."""
    spec = service.get("spec", {})
    rules = stated_field(StoreSpec, spec, "access", ())
    if not any(rule.principal == CLIENTS for rule in rules):
        return service
    clients = stated_field(StoreSpec, spec, "clients", ())
    named = with_named_clients(rules, service["metadata"]["namespace"], clients)
    return service | {"spec": spec | {"access": [rule.given() for rule in named[:MAX_ACCESS_RULES]]}}
