"""The Router resource: a group of routers (a domain) that deliver messages between named endpoints.

The endpoints are called threads, but are not OS threads.
"""

from datetime import timedelta
from typing import Annotated, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import Distinct, NotAbove, NotEqual, Rule, SetOnce, Transition
from forebay.api.v1alpha1.metadata import WORD, Reference, Resource, SecretReference, ServiceMetadata
from forebay.api.v1alpha1.service import (
    Access,
    BindAddress,
    ClientName,
    GrpcListener,
    HealthListener,
    Port,
    ServerTls,
)
from forebay.api.v1alpha1.workload import CLIENT_SERVICE_RULES, ServiceOptions, ServiceSpec, memory_set_by
from forebay.api.values import Duration, Flag, Integer, Size, Text
from forebay.common.sizes import GIBIBYTE, MEBIBYTE

MAX_PEERS = 64
"""Maximum number of routers in one domain, which form a full mesh."""
MAX_RULES, MAX_NAMES = 200, 20
"""Maximum number of rules in an access list, and of names in one rule.

The limits keep validation within the API server's CEL cost budget.
"""
_PORT = "[1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]"
HOST_PORT = rf"^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\]):({_PORT})$"
Domain = Annotated[
    str,
    Text(
        r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        "lower-case letters, digits, '.' and '-', starting and ending with a letter or digit",
        max_length=63,
    ),
]
RouterAddress = Annotated[
    str,
    Text(
        HOST_PORT,
        "HOST:PORT of a router, e.g. chat.example.com:7720 or [2001:db8::7]:7720",
        max_length=300,
    ),
]
Principal = Annotated[str, Text(WORD, "a name or glob, e.g. *.chat.example")]
ThreadGlob = Annotated[str, Text(r"^[A-Za-z0-9_.:/+*?\[\]!-]+$", "a thread name or glob, e.g. chat.*")]
DomainGlob = Annotated[str, Text(r"^[a-z0-9.*?\[\]!-]+$", "a domain or glob, e.g. *.example", max_length=63)]


class RouterGrpcListener(GrpcListener):
    """gRPC listener for client processes and for links from other routers."""

    port: Port = 7720
    """Port to listen on."""


class RouterHealthListener(HealthListener):
    """Plain HTTP listener for health checks and metrics."""

    port: Port = 9720
    """Port to listen on."""


class KeySource(Model):
    """Source of a datagram authentication key."""

    secret_ref: SecretReference
    """Secret key whose value, of 16 to 64 bytes, is used to authenticate datagrams."""


class UdpListener(Model):
    """UDP socket for links to and from other routers."""

    key_from: KeySource
    """Source of the datagram authentication key. All routers linked over UDP must share it."""
    address: BindAddress | None = None
    """Address to listen on. Defaults to 127.0.0.1, or to all addresses in Kubernetes."""
    port: Port = 7720
    """Port to listen on, also used as the source port of outgoing links. May be the same as the gRPC port."""


class RouterTcpListener(Model):
    """TCP listener on which processes attach with less overhead than over gRPC."""

    address: BindAddress | None = None
    """Address to listen on. Defaults to that of the gRPC listener."""
    port: Port = 7730
    """Port to listen on.

    Client processes ask the gRPC listener for this port, and then connect to it on the same host.
    """


class RouterListeners(Model):
    """Network listeners of a Router."""

    rules: ClassVar[tuple[Rule, ...]] = (
        NotEqual("health.port", "grpc.port"),
        NotEqual("tcp.port", "grpc.port"),
        NotEqual("tcp.port", "health.port"),
    )

    grpc: RouterGrpcListener = default_of(RouterGrpcListener)
    """gRPC listener for processes and for links from other routers."""
    tcp: RouterTcpListener | None = None
    """TCP listener for processes, with the same TLS and access rules as gRPC. If omitted, remote processes use gRPC."""
    udp: UdpListener | None = None
    """UDP socket for links to and from other routers. If omitted, UDP links are disabled."""
    health: RouterHealthListener = default_of(RouterHealthListener)
    """Plain HTTP listener for health checks and metrics."""


class Heartbeat(Model):
    """Failure detection for processes and linked routers."""

    interval: Annotated[timedelta, Duration("100ms", "1m")] = timedelta(seconds=1)
    """Interval between heartbeats, in both directions. A change also applies to attached processes."""
    missed: Annotated[int, Integer(2, 100, "heartbeats")] = 3
    """Number of missed heartbeats after which a router or a client process considers the other one lost.

    The router then treats the process as crashed, and tells all domains that its threads (named endpoints) are gone.
    The transfer of a large message gets additional time.
    """


class RouterQueues(Model):
    """Limits of the in-memory send queue of each process and each linked router."""

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("low", "high"), NotAbove("high", "limit"))

    high: Annotated[int, Size("4KB", "1GiB")] = 8 * MEBIBYTE
    """High watermark. At this size, senders are asked to pause (xoff). Messages that they still send are accepted."""
    low: Annotated[int, Size("1KB", "1GiB")] = 4 * MEBIBYTE
    """Low watermark. Below this size, senders are asked to resume (xon)."""
    limit: Annotated[int, Size("4KB", "4GiB")] = 64 * MEBIBYTE
    """Maximum size of one send queue in memory.

    Messages that do not fit go to the Spill. Without a Spill, a message is resent later if its sender retains it until
    delivery. Other messages are dropped and counted.
    """


class LinkRetry(Model):
    """Retry settings that determine how long a broken connection between two routers may take to recover."""

    attempts: Annotated[int, Integer(1, 100, "attempts")] = 5
    """Number of recovery attempts that a broken link between routers gets before its messages are rerouted.

    Each attempt lasts `interval`. If there is no other route, unsent messages are dropped with the notice
    `skal-drop-no-network`, and unacknowledged ones are reported as `skal-outcome-unknown`. A link that is merely slow
    is not broken.
    """
    interval: Annotated[timedelta, Duration("10ms", "1m")] = timedelta(milliseconds=500)
    """Duration of one attempt to recover a broken link.

    The total time allowed is `attempts` times `interval`, plus eight network round trips.
    """


class NameAccess(Model):
    """An access rule that lists the thread (endpoint) names that certain client processes may register."""

    principal: Principal
    """Name or glob matched against the DNS and URI subject alternative names of the process's certificate.

    `*` also matches processes without a certificate.
    """
    names: Annotated[Items[ThreadGlob], Field(min_length=1, max_length=MAX_NAMES)]
    """Names or globs of the threads (message endpoints) that the principal may register, without `@DOMAIN`."""


class DomainAccess(Model):
    """An access rule that says which certificate names may connect as routers of a domain."""

    domain: DomainGlob
    """Domain to which the rule applies, or a glob.

    It is matched against the domain that a connecting router reports.
    """
    principals: Annotated[Items[Principal], Field(min_length=1, max_length=MAX_NAMES)] = ("*",)
    """Names or globs matched against the remote router's certificate.

    `*` also matches routers without a certificate, which includes all that link over UDP.
    """


class RouterSpec(ServiceSpec):
    """Desired state of a Router."""

    rules: ClassVar[tuple[Rule, ...]] = (*CLIENT_SERVICE_RULES, Distinct("clients"), Distinct("peers"))
    transitions: ClassVar[tuple[Transition, ...]] = (
        memory_set_by("spec.memory"),
        SetOnce("spillRef", "spilled messages are stored in that Spill"),
    )

    domain: Domain = "local"
    """Name of the domain, the group of routers that this Router belongs to.

    It is the part after `@` in the names of threads (message endpoints). A change requires a restart, which the
    operator performs.
    """
    replicas: Annotated[int, Integer(1, 32, "pods")] = 1
    """Number of router pods in Kubernetes, which form a full mesh.

    A process can attach to any of them. Outside Kubernetes one router runs, and `peers` lists the others.
    """
    peers: Annotated[Items[RouterAddress], Field(max_length=MAX_PEERS)] = ()
    """Addresses of other routers of the same domain, in addition to this resource's pods.

    The list may include the router's own address, so that all routers can share it.
    """
    listeners: RouterListeners = default_of(RouterListeners)
    """Network listeners."""
    unix_socket: Flag = True
    """Whether processes on the router's machine or in its pod are offered a Unix socket, which is faster than gRPC."""
    external_service: ServiceOptions | None = None
    """Settings of the Kubernetes Service `NAME-links`, which exists if `listeners.udp` is set.

    If omitted, the Service is reachable only in the cluster.
    """
    tls: ServerTls | None = None
    """Custom certificate for the gRPC server and outgoing links.

    Links use it, and clients of its CA are trusted, only with `trustClients: true`. If omitted, the operator issues a
    certificate. Outside Kubernetes, use `--tls` instead.
    """
    heartbeat: Heartbeat = default_of(Heartbeat)
    """Failure detection for processes and linked routers."""
    queues: RouterQueues = default_of(RouterQueues)
    """Limits of the in-memory send queue of each process and each linked router."""
    spill_ref: Reference | None = None
    """Spill (Redis server) that stores the messages that exceed `queues.limit`, and returns them in order.

    If omitted, such messages are resent later by their senders or dropped, as `queues.limit` describes.
    """
    memory: Annotated[int, Size("128MiB", "1TiB")] = GIBIBYTE
    """Memory limit of the container in Kubernetes.

    When the Router nears this limit, all queues together are limited to a quarter of it, whatever `queues` allows.
    """
    max_processes: Annotated[int, Integer(1, 100_000, "processes")] = 10_000
    """Maximum number of processes attached to one router. Further processes are asked to attach to another."""
    max_threads: Annotated[int, Integer(1, 10_000_000, "threads")] = 1_000_000
    """Maximum number of threads (named message endpoints) in the domain, at about 500 bytes of memory each."""
    retry: LinkRetry = default_of(LinkRetry)
    """Time that a broken link between routers has to recover.

    It applies to links within the domain, and to incoming links from other domains.
    """
    names: Annotated[Items[NameAccess], Field(max_length=MAX_RULES)] = ()
    """Rules that restrict which thread (endpoint) names each principal can register.

    If empty, all names are allowed. After a change, registered threads whose names are no longer allowed are ended.
    """
    domains: Annotated[Items[DomainAccess], Field(max_length=MAX_RULES)] = ()
    """Rules that restrict which routers can link to this one, according to the domain that they belong to.

    The rules also apply to routers of this domain, except the Router's own pods. If empty, any router with a valid
    certificate can link. A change also closes the links that the rules no longer admit.
    """
    access: Access = ()
    """Authorization rules for gRPC calls over TLS. Processes need `Attach`, and other Routers need `Link`.

    Other clients need `Send`, `Request` or `Subscribe`. If empty, a cluster admits `@forebay`, `@clients` and links
    from the namespace's Routers. A host then admits every client with a trusted certificate.
    """
    clients: Items[ClientName] = ()
    """Names of the applications that call this service over gRPC.

    The operator issues a client certificate for each name, and stores it in a Secret.
    """


class Router(Resource):
    """A group of routers (a domain) that deliver messages between named endpoints, which are called threads."""

    parents: ClassVar[dict[str, str]] = {"spillRef": "Spill"}

    kind: Literal["Router"] = "Router"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: RouterSpec
    """Desired state of the resource."""
