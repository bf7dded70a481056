"""The management API routes that describe cluster nodes.

The process that serves the Store is reported as the only node.
"""

import os
import resource
import socket
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.common.errors import NotFoundError
from forebay.runtime.os_features import open_descriptors
from forebay.store.broker.broker import Broker
from forebay.store.listeners.server import OpenListener
from forebay.store.management.routes import Json, Request, Route

NODE = f"forebay@{socket.gethostname()}"
PROTOCOLS = {
    "amqps": "amqp/ssl",
    "mqtts": "mqtt/ssl",
    "ws": "http/web-mqtt",
    "wss": "https/web-mqtt",
    "relay": "clustering",
}
"""Maps the Store's listener names to RabbitMQ's protocol names, where the two differ.

The management listener is not included, because its protocol name depends on whether it uses TLS.
"""


class Node(NamedTuple):
    """Callbacks that give the management API information about the Store's process, such as its listeners."""

    listeners: Callable[[], Sequence[OpenListener]]
    is_last_replica: Callable[[], bool]
    """Function that returns whether the Store has mirrors, but would have too few in sync without this pod."""


class NodeReports:
    """Serves the routes that describe the node. It omits RabbitMQ's statistics of the Erlang runtime."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._started = time.monotonic()

    def routes(self) -> list[Route]:
        """Return the routes."""
        answers = {"nodes": self._nodes, "nodes/{name}": self._node, "nodes/{name}/memory": self._memory}
        return [Route("GET", path, answer, UserTag.MONITORING) for path, answer in answers.items()]

    async def _nodes(self, request: Request) -> list[Json]:
        return [await self._node(request)]

    async def _node(self, request: Request) -> Json:
        check_node(request)
        snapshot = self._broker.snapshot()
        alarms = {alarm.kind for alarm in snapshot.alarms}
        return {
            "name": NODE,
            "type": "disc",
            "running": True,
            "being_drained": self._broker.queues.stopping,
            "uptime": int((time.monotonic() - self._started) * 1000),
            "os_pid": str(os.getpid()),
            "processors": os.cpu_count() or 1,
            "fd_used": len(open_descriptors()),
            "fd_total": resource.getrlimit(resource.RLIMIT_NOFILE)[0],
            "mem_used": snapshot.resident,
            **({"mem_limit": snapshot.resident_limit} if snapshot.resident_limit else {}),
            "mem_alarm": "MEMORY" in alarms,
            "disk_free": snapshot.disk_free,
            "disk_free_limit": snapshot.disk_limit,
            "disk_free_alarm": "DISK" in alarms,
        }

    async def _memory(self, request: Request) -> Json:
        check_node(request)
        return {"memory": {"strategy": "rss", "total": {"rss": self._broker.snapshot().resident}}}


def check_node(request: Request) -> None:
    """Raise `NotFoundError` if the request's URL path has a node name other than the Store's only node."""
    if request.path.get("name", NODE) != NODE:
        raise NotFoundError(f"only the primary is a node: ask for {NODE}")


def describe_listeners(node: Node) -> list[Json]:
    """Describe the Store's open network listeners in RabbitMQ's format, except for gRPC and health checks."""
    return [
        {"node": NODE, "protocol": _protocol(item), "ip_address": item.address.host, "port": item.address.port}
        for item in node.listeners()
    ]


def describe_contexts(node: Node) -> list[Json]:
    """Describe the management API's listener as an entry of RabbitMQ's `contexts`, its list of web applications.

    The port is a string, as it is in RabbitMQ.
    """
    return [
        {"node": NODE, "description": "Forebay Management", "path": "/", "port": str(listener.address.port)}
        for listener in node.listeners()
        if listener.name == "management"
    ]


def _protocol(listener: OpenListener) -> str:
    if listener.name == "management":
        return "https" if listener.expires else "http"
    return PROTOCOLS.get(listener.name, listener.name)
