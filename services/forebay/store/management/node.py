"""The routes that describe the process which serves the Store. It is the only node."""

import os
import resource
import socket
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.runtime.errors import NotFoundError
from forebay.store.broker.broker import Broker
from forebay.store.listeners.server import OpenListener
from forebay.store.management.routes import Json, Request, Route
from forebay.util.os_features import open_descriptors

NODE = f"forebay@{socket.gethostname()}"
PROTOCOLS = {
    "amqps": "amqp/ssl",
    "mqtts": "mqtt/ssl",
    "ws": "http/web-mqtt",
    "wss": "https/web-mqtt",
    "relay": "clustering",
}
"""RabbitMQ's names of the listeners, where they differ."""


class Node(NamedTuple):
    """What only the service knows about its process."""

    listeners: Callable[[], Sequence[OpenListener]]
    is_last_replica: Callable[[], bool]
    """Whether the Store has mirrors, but too few are in sync to go on without this pod."""


class NodeReports:
    """Leaves out the statistics of the Erlang runtime."""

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
    """Raise `NotFoundError` if a path names another node."""
    if request.path.get("name", NODE) != NODE:
        raise NotFoundError(f"only the primary is a node: ask for {NODE}")


def describe_listeners(node: Node) -> list[Json]:
    """Describe the open listeners, other than those for gRPC and health."""
    return [
        {"node": NODE, "protocol": _protocol(each), "ip_address": each.address.host, "port": each.address.port}
        for each in node.listeners()
    ]


def describe_contexts(node: Node) -> list[Json]:
    """Describe the listener of this API as a web application. RabbitMQ states its port as a string."""
    return [
        {"node": NODE, "description": "Forebay Management", "path": "/", "port": str(each.address.port)}
        for each in node.listeners()
        if each.name == "management"
    ]


def _protocol(listener: OpenListener) -> str:
    if listener.name == "management":
        return "https" if listener.expires else "http"
    return PROTOCOLS.get(listener.name, listener.name)
