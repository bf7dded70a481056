"""The workloads, and the rows that run them on a disk and a number of replicas."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Literal, NamedTuple

from support.common.environment import SCALE


@dataclass(frozen=True)
class Workload:
    """What the clients do. Each publisher and each worker has its own connection."""

    client: Literal["go", "python", "celery"] = "go"
    protocol: Literal["amqp", "grpc"] = "amqp"
    """That of the Store. RabbitMQ always gets an AMQP client in the same language."""
    tls: bool = False

    queues: int = 1
    """Each message goes to a random one."""
    fanout: bool = False
    """Each message goes to all queues instead, through a topic exchange."""
    arguments: Mapping[str, object] = field(default_factory=dict)
    backlog: int = 0
    """Messages that are published before a run without publishers."""

    size: int = 1000
    properties: Literal["same", "id", "task"] = "id"
    """The same in each message; a unique ID and two headers; or the 15 headers of a Celery task."""
    priorities: int = 1
    """Number of priorities, of which each message has a random one."""
    transient: bool = False

    publishers: int = 1
    pattern: Literal["confirm", "unconfirmed", "reconnect", "call", "shared", "rpc"] = "confirm"
    """With `reconnect`, each message has a new connection, and with `call` a gRPC call of its own.

    With `shared`, each message of the window has a caller of its own, which uses the publisher of the Go example.
    With `rpc`, a publisher waits for a worker's reply.
    """
    window: int = 1
    """Unconfirmed messages per publisher."""
    rate: int = 0
    """Messages per second of all publishers, at random intervals. If it is set, the sides are compared by latency."""

    workers: int = 1
    prefetch: int = 10
    ack_every: int = 1
    run_worker: bool = False
    """Whether Forebay's Python client consumes with `run_worker`, instead of a loop."""

    target: float = 1.0
    """The ratio to RabbitMQ that the Store aims for."""


PIPELINED = Workload(window=1000, prefetch=1000, ack_every=100, target=1.5)
BUSY_QUEUE = Workload(publishers=50, workers=10, properties="task", target=1.5)
MANY_QUEUES = Workload(queues=100, publishers=100, workers=20)
FIXED_RATE = Workload(rate=1000, publishers=10, window=1000, workers=10, properties="task")
RPC = Workload(pattern="rpc", transient=True)
FILL = Workload(window=1000, workers=0, properties="same", target=1.5)
DRAIN = Workload(backlog=100_000 * SCALE, publishers=0, workers=20, target=1.5)
PYTHON_DRAIN = Workload(client="python", protocol="grpc", backlog=30_000 * SCALE, publishers=0, prefetch=100)

GRPC_WORKLOADS = {
    "grpc-worker": replace(PYTHON_DRAIN, run_worker=True, target=3),
    "grpc-consume": replace(PYTHON_DRAIN, target=4),
    "grpc-threads-16": Workload(client="python", protocol="grpc", publishers=16, workers=0, target=1.5),
    "grpc-lone": Workload(protocol="grpc"),
    "grpc-queues-100": replace(MANY_QUEUES, protocol="grpc"),
    "grpc-rate-100": replace(FIXED_RATE, protocol="grpc", queues=100, properties="id", target=0.7),
    "grpc-calls": Workload(protocol="grpc", pattern="call", publishers=50, workers=10, target=0.4),
    "grpc-shared-50": Workload(protocol="grpc", pattern="shared", window=50, workers=10, target=1.2),
    "grpc-shared-500": Workload(protocol="grpc", pattern="shared", window=500, workers=0, target=2),
}
WORKLOADS = {
    "same": replace(PIPELINED, properties="same", target=2),
    "ids": PIPELINED,
    "tasks": replace(PIPELINED, properties="task"),
    "lone": Workload(target=1.2),
    "lone-8kb": Workload(size=8000),
    "publishers-50": BUSY_QUEUE,
    "publishers-200": Workload(publishers=200, workers=20, target=1.5),
    "tls": replace(BUSY_QUEUE, tls=True),
    "ttl": replace(BUSY_QUEUE, arguments={"x-message-ttl": 600_000}, target=1),
    "limit": replace(BUSY_QUEUE, arguments={"x-max-length": 100_000, "x-overflow": "reject-publish"}, target=1),
    "priorities": replace(BUSY_QUEUE, priorities=10, target=1),
    "queues-100": replace(MANY_QUEUES, target=2),
    "queues-1000": replace(MANY_QUEUES, queues=1000, target=1.5),
    "fanout-10": Workload(queues=10, fanout=True, publishers=10, workers=10, target=1.5),
    "100kb": Workload(size=100_000, publishers=4, window=10, workers=4),
    "reconnect": Workload(pattern="reconnect", publishers=10, target=1.5),
    "transient": Workload(pattern="unconfirmed", transient=True, publishers=4, workers=4, prefetch=100, target=1.5),
    "rpc-1": RPC,
    "rpc-20": replace(RPC, publishers=20, workers=4, target=1.3),
    "fill": FILL,
    "prefetch-1": replace(DRAIN, prefetch=1, target=1.1),
    "prefetch-10": DRAIN,
    "drain": replace(DRAIN, workers=2, prefetch=250),
    "rate": FIXED_RATE,
    "rate-100": replace(FIXED_RATE, queues=100),
    **GRPC_WORKLOADS,
    "celery": Workload(client="celery", queues=2, workers=2, prefetch=4),
}


class Row(NamedTuple):
    """A workload, and where it runs."""

    workload: Workload
    cloud_disk: bool
    mirrored: bool
    """Whether a Store with two mirrors is compared with three nodes."""

    @property
    def target(self) -> float:
        if not self.mirrored:
            return self.workload.target
        one_at_a_time = self.workload.publishers == self.workload.window == 1
        return min(self.workload.target, 0.8 if one_at_a_time else 1.2)


ROWS = {
    f"{replicas}{disk}{name}": Row(WORKLOADS[name], cloud_disk=bool(disk), mirrored=bool(replicas))
    for replicas, disk, name in product(("", "mirrored-"), ("", "cloud-"), WORKLOADS)
}
DEFAULT_ROWS = [
    *(f"cloud-{name}" for name in ("lone", "lone-8kb", "publishers-50", "fanout-10")),
    *(f"cloud-{name}" for name in ("queues-100", "queues-1000", "rate-100")),
    *WORKLOADS,
    *(f"mirrored-{name}" for name in ("tasks", "publishers-50", "lone", "cloud-queues-100")),
]
