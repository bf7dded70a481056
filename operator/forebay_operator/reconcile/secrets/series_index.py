"""Tracks which series of certificates the client Secrets of each namespace hold. See `forebay.api.access.series`.

The Secrets are the only record, so restoring them restores their certificates, and a lost record revives none.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping

from forebay.api.access.principals import KUBECTL, client_of
from forebay.common.security.certificates import CHAIN
from forebay_operator.body import Body, identity_of
from forebay_operator.certificates import series_of
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import STORE_USER
from forebay_operator.queue import Key
from forebay_operator.reconcile.secret_store import SecretStore, secret_bytes
from forebay_operator.reconcile.secrets.listed_clients import list_services, stated_clients
from forebay_operator.resources import ServiceNames

Held = dict[str, str | None]
"""The ID of the series in the Secret of each client of a service. None stands for a missing or damaged Secret."""


class SeriesIndex:
    """A cache of the series in the client Secrets of every service, by namespace.

    A service accepts a client that it lists with the Secret of any service. At the first use of a namespace, all these
    Secrets are therefore read. After that, each reconcile updates those of its service.
    """

    def __init__(self, kube: KubeClient, secrets: SecretStore, put: Callable[[Key], None]) -> None:
        self._kube = kube
        self._secrets = secrets
        self._put = put
        self._namespaces: dict[str, dict[Key, Held]] = {}
        self._locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def valid(self, service: Body, children: Iterable[Body]) -> dict[str, list[str]]:
        """Return the valid series of each client that a service lists or one of its StoreUsers names, by client."""
        namespace = service["metadata"]["namespace"]
        services = await self._services(namespace)
        users = (child for child in children if child["kind"] == STORE_USER.kind)
        named = {client_of(str(user["spec"].get("certificateName", "")), namespace) for user in users} - {""}
        return {
            client: sorted({series for held in services.values() if (series := held.get(client))})
            for client in {KUBECTL, *stated_clients(service), *named}
        }

    async def record(self, key: Key, secrets: Mapping[str, Body | None]) -> None:
        """Record a service's client Secrets, which are given by client name."""
        self._replace(await self._services(key.namespace), key, _held(secrets))

    async def read(self, key: Key, clients: Collection[str]) -> dict[str, Body | None]:
        """Return the Secrets of a service's `clients` and of the kubectl plugin, by client name."""
        names, wanted = ServiceNames(*key), {KUBECTL, *clients}
        found = await asyncio.gather(*(self._secrets.find(key.namespace, names.client(client)) for client in wanted))
        return dict(zip(wanted, found, strict=True))

    def forget(self, key: Key) -> None:
        """Revoke the certificates of a deleted service's clients."""
        if key in (services := self._namespaces.get(key.namespace, {})):
            self._replace(services, key, {})
            del services[key]

    def forget_namespace(self, namespace: str) -> None:
        """Drop the cached series of a namespace, because changes to its services may have been missed."""
        self._namespaces.pop(namespace, None)

    def _replace(self, services: dict[Key, Held], key: Key, held: Held) -> None:
        changed = {client for client, _ in held.items() ^ services.get(key, {}).items()}
        services[key] = held
        for other, others in services.items():
            if other != key and not changed.isdisjoint(others):
                self._put(other)

    async def _services(self, namespace: str) -> dict[Key, Held]:
        async with self._locks[namespace]:
            if namespace not in self._namespaces:
                services = {}
                for body in await list_services(self._kube, namespace):
                    key = Key(*identity_of(body))
                    services[key] = _held(await self.read(key, stated_clients(body)))
                self._namespaces[namespace] = services
            return self._namespaces[namespace]


def _held(secrets: Mapping[str, Body | None]) -> Held:
    return {client: series_of(secret_bytes(secret or {}).get(CHAIN, b"")) for client, secret in secrets.items()}
