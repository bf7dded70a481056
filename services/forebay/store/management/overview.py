"""The routes that describe the whole Store: its totals, virtual hosts, node and health."""

import socket
import time
from collections import defaultdict
from collections.abc import Sequence
from http import HTTPStatus
from importlib.metadata import version

from forebay.api.v1alpha1.store import VirtualHostLimits
from forebay.runtime.errors import NotFoundError
from forebay.store.broker.broker import Broker
from forebay.store.management.clients import ClientReports
from forebay.store.management.queues import QueueReports
from forebay.store.management.rates import total_stats
from forebay.store.management.routes import Json, Reply, Request, Route

FEATURES = {
    "quorum_queue": "Queues of the type quorum",
    "implicit_default_bindings": "Every queue is bound to the default exchange",
    "user_limits": "Limits on the connections and channels of a user",
}
"""Those of RabbitMQ's feature flags whose feature a Store has."""


class Overview:
    """Totals cover what the user may see."""

    def __init__(self, store: str, broker: Broker, queues: QueueReports, clients: ClientReports) -> None:
        self.product = {"product_name": "Forebay", "product_version": version("forebay")}
        self._store = store
        self._node = f"forebay@{socket.gethostname()}"
        self._broker = broker
        self._queues = queues
        self._clients = clients
        self._started = time.monotonic()

    def routes(self) -> list[Route]:
        """Return the routes."""
        return [
            Route("GET", "overview", self._overview),
            Route("GET", "vhosts", self._hosts),
            Route("GET", "vhosts/{host}", self._host),
            Route("GET", "vhost-limits", self.limits),
            Route("GET", "vhost-limits/{host}", self.limits),
            Route("GET", "nodes", self._nodes),
            Route("GET", "nodes/{name}", self._one_node),
            Route("GET", "feature-flags", self._features),
            Route("GET", "health/checks/alarms", self._alarms),
            Route("GET", "health/checks/local-alarms", self._alarms),
        ]

    async def limits(self, request: Request) -> list[Json]:
        """Describe those limits of virtual hosts that RabbitMQ has too."""
        stated = {host: self._broker.quotas.tenants.limits.get(host) for host in covered_hosts(request)}
        return [
            {"vhost": host, "value": value} for host, limits in stated.items() if limits and (value := _limits(limits))
        ]

    async def _overview(self, request: Request) -> Json:
        queues = await self._queues.queues(request)
        connections = await self._clients.connections(request)
        return {
            **self.product,
            "cluster_name": self._store,
            "node": self._node,
            "queue_totals": _totals(queues),
            "message_stats": total_stats([each["message_stats"] for each in queues]),
            "object_totals": {
                "queues": len(queues),
                "exchanges": sum(map(request.shows, self._broker.topology.exchanges)),
                "consumers": sum(each["consumers"] for each in queues),
                "connections": len(connections),
                "channels": sum(each["channels"] for each in connections),
            },
        }

    async def _hosts(self, request: Request) -> list[Json]:
        by_host = defaultdict[str, list[Json]](list)
        for queue in await self._queues.queues(request):
            by_host[queue["vhost"]].append(queue)
        state = {"cluster_state": {self._node: "running"}, "tracing": False}
        return [{**describe_host(request, host), **state, **_totals(by_host[host])} for host in covered_hosts(request)]

    async def _host(self, request: Request) -> Json:
        if found := await self._hosts(request):
            return found[0]
        raise NotFoundError(f"the user has lost its access to the virtual host {request.path['host']!r}")

    async def _nodes(self, request: Request) -> list[Json]:
        return [await self._one_node(request)]

    async def _one_node(self, request: Request) -> Json:
        if request.path.get("name", self._node) != self._node:
            raise NotFoundError(f"only the primary is a node: ask for {self._node}")
        snapshot = self._broker.snapshot()
        alarms = {alarm.kind for alarm in snapshot.alarms}
        return {
            "name": self._node,
            "type": "disc",
            "running": True,
            "uptime": int((time.monotonic() - self._started) * 1000),
            "mem_used": snapshot.resident,
            **({"mem_limit": snapshot.resident_limit} if snapshot.resident_limit else {}),
            "mem_alarm": "MEMORY" in alarms,
            "disk_free": snapshot.disk_free,
            "disk_free_limit": snapshot.disk_limit,
            "disk_free_alarm": "DISK" in alarms,
        }

    async def _features(self, request: Request) -> list[Json]:
        return [
            {"name": name, "desc": text, "state": "enabled", "stability": "stable"} for name, text in FEATURES.items()
        ]

    async def _alarms(self, request: Request) -> Json | Reply:
        if not (reason := self._broker.blocked):
            return {"status": "ok"}
        alarms = [{"node": self._node, "resource": each.kind.lower()} for each in self._broker.snapshot().alarms]
        return Reply(HTTPStatus.SERVICE_UNAVAILABLE, {"status": "failed", "reason": reason, "alarms": alarms})


def covered_hosts(request: Request) -> list[str]:
    """Return the virtual hosts that a request covers."""
    return sorted(filter(request.covers, request.session.broker.hosts))


def describe_host(request: Request, host: str) -> Json:
    """Return the definition of a virtual host."""
    default = {"default_queue_type": "quorum" if host in request.session.broker.policies.quorum_hosts else "classic"}
    return {"name": host, **default, "metadata": default}


def _totals(queues: Sequence[Json]) -> Json:
    return {key: sum(each[key] for each in queues) for key in ("messages", "messages_ready", "messages_unacknowledged")}


def _limits(limits: VirtualHostLimits) -> Json:
    values = {"max-connections": limits.max_connections, "max-queues": limits.max_queues}
    return {name: value for name, value in values.items() if value is not None}
