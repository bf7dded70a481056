"""The management API routes for RabbitMQ's health checks. A failed check returns status 503 and a reason."""

import time
from http import HTTPStatus

from forebay.common.errors import invalid_field
from forebay.common.qualified_names import split
from forebay.common.turns import in_turns
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.broker import Broker
from forebay.store.listeners.connections import Connections
from forebay.store.management.node import NODE, Node, check_node, describe_listeners
from forebay.store.management.routes import Json, Reply, Request, Route

DAY_SECONDS = 86_400
UNIT_DAYS = {"days": 1, "weeks": 7, "months": 31, "years": 365}
ALIASES = {
    "amqp091": "amqp",
    "amqp0-9-1": "amqp",
    "amqps": "amqp/ssl",
    "mqtts": "mqtt/ssl",
    "web-mqtt": "http/web-mqtt",
}
"""Alternative protocol names that a health check request may use, mapped to the standard names."""


class HealthChecks:
    """Serves the health check routes. Each check reads the Store's state, and changes nothing."""

    def __init__(self, broker: Broker, connections: Connections, node: Node) -> None:
        self._broker = broker
        self._connections = connections
        self._node = node

    def routes(self) -> list[Route]:
        """Return the routes."""
        checks = {
            "alarms": self._alarms,
            "local-alarms": self._alarms,
            "virtual-hosts": self._virtual_hosts,
            "is-in-service": self._in_service,
            "ready-to-serve-clients": self._in_service,
            "below-node-connection-limit": self._connection_limit,
            "node-is-quorum-critical": self._replicas,
            "port-listener/{port}": self._port,
            "protocol-listener/{protocols}": self._protocols,
            "certificate-expiration/{within}/{unit}": self._certificates,
        }
        return [
            *(Route("GET", f"health/checks/{path}", answer) for path, answer in checks.items()),
            Route("GET", "healthchecks/node", self._alarms),
            Route("GET", "healthchecks/node/{name}", self._alarms),
            Route("GET", "aliveness-test/{host}", self._aliveness),
        ]

    async def _alarms(self, request: Request) -> Json | Reply:
        check_node(request)
        if not (reason := self._broker.blocked):
            return _result("")
        alarms = [{"node": NODE, "resource": alarm.kind.lower()} for alarm in self._broker.snapshot().alarms]
        return _result(reason, alarms=alarms)

    async def _aliveness(self, request: Request) -> Json | Reply:
        return _result(self._broker.gates[request.path["host"]].blocked)

    async def _virtual_hosts(self, request: Request) -> Json | Reply:
        hosts = set()
        async for name in in_turns(self._broker.queue_names()):
            is_crashed = self._broker.has_queue(name) and self._broker.queue(name).state == pb.QUEUE_STATE_CRASHED
            if is_crashed and request.counts(name):
                hosts.add(split(name)[0])
        return _result("a queue has crashed" if hosts else "", **{"virtual-hosts": sorted(hosts)})

    async def _in_service(self, request: Request) -> Json | Reply:
        return _result("the Store is shutting down" if self._broker.queues.stopping else "")

    async def _connection_limit(self, request: Request) -> Json | Reply:
        return _result("the Store is at its limit of connections" if self._connections.is_full else "")

    async def _replicas(self, request: Request) -> Json | Reply:
        problem = "too few mirrors are in sync to go on without the primary" if self._node.is_last_replica() else ""
        return _result(problem, queues=[])

    async def _port(self, request: Request) -> Json | Reply:
        port = _number(request, "port")
        ports = [listener.address.port for listener in self._node.listeners()]
        if port in ports:
            return {"status": "ok", "port": port}
        return _result("no listener has this port", missing=port, ports=ports)

    async def _protocols(self, request: Request) -> Json | Reply:
        protocols = [listener["protocol"] for listener in describe_listeners(self._node)]
        wanted = (name.strip().lower() for name in request.path["protocols"].split(","))
        if missing := [name for name in wanted if ALIASES.get(name, name) not in protocols]:
            return _result("no listener has this protocol", missing=missing, protocols=protocols)
        return {"status": "ok", "protocols": protocols}

    async def _certificates(self, request: Request) -> Json | Reply:
        if (unit := request.path["unit"]) not in UNIT_DAYS:
            raise invalid_field("unit", f"is {unit!r:.80}: use {', '.join(UNIT_DAYS)}")
        limit = time.time() + _number(request, "within") * UNIT_DAYS[unit] * DAY_SECONDS
        expiring = [
            {"node": NODE, "port": listener.address.port, "expires_on": listener.expires.isoformat()}
            for listener in self._node.listeners()
            if listener.expires and listener.expires.timestamp() <= limit
        ]
        return _result("certificates expire within this time" if expiring else "", expired=expiring)


def _result(problem: str, **details: object) -> Json | Reply:
    """Return a health check's response: "ok", or status 503 with `problem` and the details."""
    if not problem:
        return {"status": "ok"}
    return Reply(HTTPStatus.SERVICE_UNAVAILABLE, {"status": "failed", "reason": problem, **details})


def _number(request: Request, name: str) -> int:
    text = request.path[name]
    if not (text.isascii() and text.isdigit() and len(text) <= 5):
        raise invalid_field(name, f"is {text!r:.80}: use a number of at most 5 digits")
    return int(text)
