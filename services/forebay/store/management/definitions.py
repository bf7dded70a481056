"""Exports what a user may see in the format of RabbitMQ's definitions, without credentials."""

from collections.abc import Iterable

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.store.management.clients import ClientReports
from forebay.store.management.exchanges import list_bindings, list_exchanges
from forebay.store.management.overview import Overview, covered_hosts, describe_host
from forebay.store.management.policies import list_policies
from forebay.store.management.queues import QueueReports
from forebay.store.management.routes import Json, Request, Route
from forebay.store.product import PRODUCT
from forebay.store.queueing.publishing.topology import BUILT_IN_EXCHANGES

QUEUE_KEYS = ("name", "vhost", "type", "durable", "auto_delete", "arguments")
EXCHANGE_KEYS = (*QUEUE_KEYS, "internal")
BINDING_KEYS = ("source", "vhost", "destination", "destination_type", "routing_key", "arguments")


class Definitions:
    """Serves the routes that export queues, exchanges and other objects in RabbitMQ's definitions format.

    The export omits built-in exchanges, exclusive queues and the default exchange's bindings. It also omits bindings
    that are suspended because their creators have lost access.
    """

    def __init__(self, overview: Overview, queues: QueueReports, clients: ClientReports) -> None:
        self._overview = overview
        self._queues = queues
        self._clients = clients

    def routes(self) -> list[Route]:
        """Return the routes."""
        return [
            Route("GET", "definitions", self._of_store, UserTag.ADMINISTRATOR),
            Route("GET", "definitions/{host}", self._of_host, UserTag.ADMINISTRATOR),
            Route("GET", "parameters", self._parameters, UserTag.POLICYMAKER),
        ]

    async def _of_store(self, request: Request) -> Json:
        return {
            **PRODUCT,
            "vhosts": [describe_host(request, host) for host in covered_hosts(request)],
            "users": await self._clients.users(request),
            "permissions": await self._clients.permissions(request),
            "topic_permissions": await self._clients.topic_permissions(request),
            **await self._objects(request),
        }

    async def _of_host(self, request: Request) -> Json:
        objects = await self._objects(request)
        for items in objects.values():
            for item in items:
                del item["vhost"]
        return {**PRODUCT, **objects}

    async def _parameters(self, request: Request) -> list[Json]:
        limits = await self._overview.limits(request)
        parameters = [limit | {"component": "vhost-limits", "name": "limits"} for limit in limits]
        for policy in await list_policies(request, operator=True):
            identity = {"vhost": policy.pop("vhost"), "name": policy.pop("name")}
            parameters.append(identity | {"component": "operator_policy", "value": policy})
        return parameters

    async def _objects(self, request: Request) -> dict[str, list[Json]]:
        queues = [queue for queue in await self._queues.queues(request) if not queue["exclusive"]]
        exported = {(queue["vhost"], queue["name"]) for queue in queues}
        exchanges = [item for item in await list_exchanges(request) if item["name"] not in BUILT_IN_EXCHANGES]
        bindings = [
            binding
            for binding in await list_bindings(request)
            if binding["source"] and "suspended" not in binding
            if binding["destination_type"] == "exchange" or (binding["vhost"], binding["destination"]) in exported
        ]
        return {
            "parameters": await self._parameters(request),
            "policies": await list_policies(request, operator=False),
            "queues": _only(queues, QUEUE_KEYS),
            "exchanges": _only(exchanges, EXCHANGE_KEYS),
            "bindings": _only(bindings, BINDING_KEYS),
        }


def _only(items: Iterable[Json], keys: tuple[str, ...]) -> list[Json]:
    return [{key: item[key] for key in keys} for item in items]
