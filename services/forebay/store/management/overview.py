"""The routes that describe the whole Store: its totals, virtual hosts and features."""

from collections import defaultdict
from collections.abc import Sequence

from forebay.api.v1alpha1.store import VirtualHostLimits
from forebay.common.errors import NotFoundError
from forebay.store.broker.broker import Broker
from forebay.store.management.clients import ClientReports
from forebay.store.management.node import NODE, Node, describe_contexts, describe_listeners
from forebay.store.management.queues import QueueReports
from forebay.store.management.rates import total_stats
from forebay.store.management.routes import Json, Request, Route
from forebay.store.product import PRODUCT, RABBITMQ_VERSION

FEATURES = {
    "quorum_queue": "Queues of the type quorum",
    "stream_queue": "Dead letters with the strategy at-least-once, for which clients check this. There are no streams",
    "implicit_default_bindings": "Every queue is bound to the default exchange",
    "user_limits": "Limits on the connections and channels of a user",
}
"""The RabbitMQ feature flags that a Store supports, with their descriptions."""
ABSENT = "federation-links", "deprecated-features/used"
"""Paths that monitors request and that always return an empty list, because a Store has no such objects."""


class Overview:
    """Serves the routes that describe the whole Store. Totals cover what the user may see."""

    def __init__(self, store: str, broker: Broker, node: Node, queues: QueueReports, clients: ClientReports) -> None:
        self._store = store
        self._node = node
        self._broker = broker
        self._queues = queues
        self._clients = clients

    def routes(self) -> list[Route]:
        """Return the routes."""
        return [
            Route("GET", "overview", self._overview),
            Route("GET", "vhosts", self._hosts),
            Route("GET", "vhosts/{host}", self._host),
            Route("GET", "vhost-limits", self.limits),
            Route("GET", "vhost-limits/{host}", self.limits),
            Route("GET", "cluster-name", self._name),
            Route("GET", "feature-flags", self._features),
            *(Route("GET", path, _nothing) for path in ABSENT),
        ]

    async def limits(self, request: Request) -> list[Json]:
        """List the configured limits of the requested virtual hosts that the user may access or monitor.

        Limits that RabbitMQ does not have are omitted.
        """
        stated = {host: self._broker.quotas.tenants.limits.get(host) for host in covered_hosts(request)}
        return [
            {"vhost": host, "value": value} for host, limits in stated.items() if limits and (value := _limits(limits))
        ]

    async def _overview(self, request: Request) -> Json:
        queues = await self._queues.counted(request)
        connections = await self._clients.connections(request)
        return {
            **PRODUCT,
            "rabbitmq_version": RABBITMQ_VERSION,
            "management_version": RABBITMQ_VERSION,
            "disable_stats": False,
            "cluster_name": self._store,
            "node": NODE,
            "listeners": describe_listeners(self._node),
            "contexts": describe_contexts(self._node),
            "queue_totals": _totals(queues),
            "message_stats": total_stats([queue["message_stats"] for queue in queues]),
            "object_totals": {
                "queues": len(queues),
                "exchanges": sum(map(request.counts, self._broker.topology.exchanges)),
                "consumers": sum(queue["consumers"] for queue in queues),
                "connections": len(connections),
                "channels": sum(conn["channels"] for conn in connections),
            },
        }

    async def _hosts(self, request: Request) -> list[Json]:
        by_host = defaultdict[str, list[Json]](list)
        for queue in await self._queues.counted(request):
            by_host[queue["vhost"]].append(queue)
        state = {"cluster_state": {NODE: "running"}, "tracing": False}
        return [{**describe_host(request, host), **state, **_totals(by_host[host])} for host in covered_hosts(request)]

    async def _host(self, request: Request) -> Json:
        if found := await self._hosts(request):
            return found[0]
        raise NotFoundError(f"the user has lost its access to the virtual host {request.path['host']!r}")

    async def _features(self, request: Request) -> list[Json]:
        common = {"state": "enabled", "stability": "stable", "provided_by": "forebay", "doc_url": ""}
        return [{"name": name, "desc": text, **common} for name, text in FEATURES.items()]

    async def _name(self, request: Request) -> Json:
        return {"name": self._store}


async def _nothing(request: Request) -> list[Json]:
    return []


def covered_hosts(request: Request) -> list[str]:
    """Return the sorted names of the requested virtual hosts that the request's user may access or monitor."""
    return sorted(filter(request.covers, request.session.broker.hosts))


def describe_host(request: Request, host: str) -> Json:
    """Return the definition of a virtual host."""
    default = {"default_queue_type": "quorum" if host in request.session.broker.policies.quorum_hosts else "classic"}
    return {"name": host, **default, "metadata": default}


def _totals(queues: Sequence[Json]) -> Json:
    return {
        key: sum(queue[key] for queue in queues) for key in ("messages", "messages_ready", "messages_unacknowledged")
    }


def _limits(limits: VirtualHostLimits) -> Json:
    values = {"max-connections": limits.max_connections, "max-queues": limits.max_queues}
    return {name: value for name, value in values.items() if value is not None}
