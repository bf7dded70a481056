"""Tracks to which namespaces the services of a namespace copy the Secrets of their clients.

A client's name is one identity at all services that list it, so it must not go to two different namespaces.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping

from forebay_operator.body import Body, identity_of
from forebay_operator.kube import KubeClient
from forebay_operator.queue import Key
from forebay_operator.reconcile.secrets.listed_clients import list_services, stated_clients, stated_exports

Exports = Mapping[str, str]
"""Maps the name of each exported client of a service to the namespace that gets a copy of its Secret."""


class ExportClaims:
    """A cache of the `spec.clientNamespaces` of every service, by namespace.

    At the first use of a namespace, all its services are read from the API server. After that, each reconcile updates
    the cache.
    """

    def __init__(self, kube: KubeClient, put: Callable[[Key], None]) -> None:
        self._kube = kube
        self._put = put
        self._namespaces: dict[str, dict[Key, Exports]] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def claim(self, key: Key, client: str, namespace: str) -> tuple[str, str] | None:
        """Record that a service copies a client's Secret to `namespace`, and return None.

        If another service already copies that client's Secret to a different namespace, record nothing, and return that
        service and its namespace. The check and the update are atomic, because services are reconciled concurrently.
        """
        services = await self._services(key.namespace)
        for other, exports in services.items():
            if other != key and exports.get(client, namespace) != namespace:
                return f"{other.kind} {other.name}", exports[client]
        self._record(services, key, {**services.get(key, {}), client: namespace})
        return None

    async def accept(self, key: Key, exports: Exports) -> None:
        """Record a service's current `spec.clientNamespaces`."""
        self._record(await self._services(key.namespace), key, exports)

    async def restrict(self, key: Key, service: Body | None) -> None:
        """Drop the claims for the clients that a service no longer has in `spec.clients`, without adding new ones.

        This is done even if the service is paused or invalid. `service` is None if it was deleted.
        """
        async with self._locks[key.namespace]:
            services = self._namespaces.get(key.namespace, {})
            if key in services:
                kept = stated_clients(service or {}).intersection(services[key])
                self._record(services, key, {client: services[key][client] for client in kept})
            if service is None:
                services.pop(key, None)

    def forget(self, namespace: str) -> None:
        """Drop the cached claims of a namespace's services, because changes to them may have been missed."""
        self._namespaces.pop(namespace, None)

    def _record(self, services: dict[Key, Exports], key: Key, exports: Exports) -> None:
        if exports != services.get(key, {}):
            for other, claims in services.items():
                if claims and other != key:  # Its conflict may have ended.
                    self._put(other)
        services[key] = exports

    async def _services(self, namespace: str) -> dict[Key, Exports]:
        async with self._locks[namespace]:
            if namespace not in self._namespaces:
                bodies = await list_services(self._kube, namespace)
                self._namespaces[namespace] = {Key(*identity_of(body)): stated_exports(body) for body in bodies}
            return self._namespaces[namespace]
