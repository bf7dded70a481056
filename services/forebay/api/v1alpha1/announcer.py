"""The Announcer resource: a BitTorrent tracker that forwards announces to upstream trackers."""

from datetime import timedelta
from enum import StrEnum
from functools import partial
from ipaddress import ip_network
from typing import Annotated, Any, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import Distinct, NotAbove, NotEqual, RequiredWhen, Rule, SetOnce, Transition
from forebay.api.v1alpha1.metadata import IPV4, IPV6, Reference, Resource, ServiceMetadata
from forebay.api.v1alpha1.service import (
    Access,
    BindAddress,
    ClientName,
    GrpcListener,
    HealthListener,
    Port,
    ServerTls,
)
from forebay.api.v1alpha1.workload import (
    CLIENT_SERVICE_RULES,
    ServiceOptions,
    ServiceSpec,
    VolumeOptions,
    memory_set_by,
)
from forebay.api.values import (
    Duration,
    Flag,
    Integer,
    IpText,
    Number,
    Size,
    Text,
    ValueType,
    quote_value,
    validation_error,
)
from forebay.common.sizes import GIBIBYTE

MAX_INFO_HASHES = 10_000
"""Maximum number of info hashes in an allow or deny list."""
InfoHash = Annotated[str, Text(r"^[0-9A-Fa-f]{40}$", "an info hash as 40 hexadecimal digits", max_length=40)]
Network = Annotated[
    str,
    IpText(
        f"^({IPV4}(/([0-2]?[0-9]|3[0-2]))?|{IPV6}(/(0?[0-9]?[0-9]|1[01][0-9]|12[0-8]))?)$",
        "an address or a network, e.g. 10.0.0.0/8 or fd00::/8",
        max_length=49,
        parse=partial(ip_network, strict=False),
    ),
]


class AnnouncerGrpcListener(GrpcListener):
    """gRPC API listener."""

    port: Port = 7969
    """Port to listen on."""


class AnnouncerHealthListener(HealthListener):
    """Plain HTTP listener for health checks and metrics."""

    port: Port = 9969
    """Port to listen on."""


class TrackerListener(Model):
    """A listener for BitTorrent clients, over HTTP or UDP."""

    enabled: Flag = True
    """Whether clients can announce over this protocol."""
    address: BindAddress | None = None
    """Address to listen on; `::` also accepts IPv4. Defaults to 127.0.0.1, or to all addresses in Kubernetes."""
    port: Port = 6969
    """Port to listen on. The HTTP and UDP listeners may use the same port."""


class AnnouncerListeners(Model):
    """Network listeners of an Announcer."""

    rules: ClassVar[tuple[Rule, ...]] = (
        NotEqual("health.port", "grpc.port"),
        NotEqual("http.port", "grpc.port"),
        NotEqual("http.port", "health.port"),
    )

    http: TrackerListener = default_of(TrackerListener)
    """HTTP tracker listener. Serves `/announce`, `/scrape`, and the totals of the `/stats` page."""
    udp: TrackerListener = default_of(TrackerListener)
    """UDP tracker listener."""
    grpc: AnnouncerGrpcListener = default_of(AnnouncerGrpcListener)
    """gRPC API listener."""
    health: AnnouncerHealthListener = default_of(AnnouncerHealthListener)
    """Plain HTTP listener for health checks and metrics."""


class ClientSettings(Model):
    """Settings for the tracker's responses to BitTorrent clients, and limits on those clients."""

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("minInterval", "interval"), NotAbove("numwant", "maxNumwant"))

    interval: Annotated[timedelta, Duration("10s", "24h")] = timedelta(minutes=30)
    """Announce interval returned to clients."""
    min_interval: Annotated[timedelta, Duration("0s", "24h")] | None = None
    """Minimum announce interval returned to clients. HTTP only.

    Defaults to 15m, or to half of `interval` if that is below 15m.
    """
    upstream_wait: Annotated[timedelta, Duration("0s", "10s")] = timedelta(seconds=2)
    """Maximum time that the response to a client's first announce waits for peers from upstream trackers.

    It waits only if they have supplied no peers for the torrent yet. 0s answers immediately.
    """
    numwant: Annotated[int, Integer(0, 1000, "peers")] = 50
    """Number of peers returned to a client that does not request a number."""
    max_numwant: Annotated[int, Integer(1, 1000, "peers")] = 200
    """Maximum number of peers in one response. UDP responses are also limited to 1400 bytes."""
    tracker_id: Annotated[str, Text(r"^[!-~]*$", "printable ASCII without spaces", max_length=64)] = ""
    """Tracker ID that clients send back in later announces. Not sent if empty. HTTP only."""
    connection_id_lifetime: Annotated[timedelta, Duration("1m", "12h")] = timedelta(minutes=2)
    """Time for which a UDP connection ID is accepted. Raise it for clients that reuse their ID for longer."""
    max_connections: Annotated[int, Integer(1, 1_000_000, "connections")] = 20_000
    """Maximum number of concurrent HTTP connections. Further connections are closed immediately."""
    trusted_proxies: Annotated[Items[Network], Field(max_length=100)] = ()
    """Networks of proxies whose `X-Forwarded-For` header is trusted for the client address.

    If empty, the header is ignored.
    """
    trusted_clients: Annotated[Items[Network], Field(max_length=100)] = ()
    """Networks of clients that may state their address, with `ip=` or in the address field of a UDP announce.

    Use it for a seeder on the tracker's machine or behind the same NAT. Other clients' stated addresses are ignored.
    """


class SwarmSettings(Model):
    """Retention and size limits of the swarm table, which lists the peers of each torrent."""

    peer_age: Annotated[timedelta, Duration("1m", "7d")] = timedelta(minutes=180)
    """Time after its last announce at which a peer is removed."""
    max_peers: Annotated[int, Integer(1000, 100_000_000, "peers")] = 1_000_000
    """Maximum number of peers across all torrents, at about 300 bytes of memory each.

    At the limit, new clients are asked to retry later.
    """
    max_swarms: Annotated[int, Integer(100, 10_000_000, "torrents")] = 250_000
    """Maximum number of torrents, at about 1500 bytes of memory each."""
    snapshot_interval: Annotated[timedelta, Duration("10s", "24h")] = timedelta(minutes=1)
    """Interval between snapshots of the swarms to disk. The latest snapshot is loaded after a restart."""


class TorrentListMode(StrEnum):
    """Whether the torrent list is an allow list, a deny list, or ignored."""

    OFF = "off"
    """Track all torrents."""
    ALLOW = "allow"
    """Track only the listed torrents."""
    DENY = "deny"
    """Track all torrents except the listed ones."""


class TorrentListModeValue(ValueType):
    """The value type of a field that holds a `TorrentListMode`.

    It accepts false as `off`, because kubectl and other YAML 1.1 parsers convert an unquoted `off` to false.
    """

    kind = "enum"

    @property
    def bounds(self) -> str:
        """Description of the allowed values."""
        return ", ".join(f"`{mode}`" for mode in TorrentListMode)

    def read(self, value: object) -> TorrentListMode:
        """Validate and return a mode."""
        try:
            return TorrentListMode.OFF if value is False else TorrentListMode(value)  # type: ignore[arg-type]
        except ValueError:
            raise validation_error(f"{quote_value(value)} is not allowed; use off, allow or deny") from None

    def write(self, value: TorrentListMode) -> str:
        """Return the mode's name."""
        return str(value)

    def schema(self) -> dict[str, Any]:
        """Return a CRD schema that has no `type`, which is the only way to accept both a string and a boolean."""
        return {"x-kubernetes-preserve-unknown-fields": True, "enum": [*map(str, TorrentListMode), False]}


class TorrentList(Model):
    """Allow list or deny list of torrents."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("infoHashes"),)

    mode: Annotated[TorrentListMode, TorrentListModeValue()] = TorrentListMode.OFF
    """`off` tracks all torrents, `allow` only the listed ones, and `deny` all except the listed ones."""
    info_hashes: Annotated[Items[InfoHash], Field(max_length=MAX_INFO_HASHES)] = ()
    """Info hashes of the listed torrents, each as 40 hexadecimal digits."""


class QueueOverflow(StrEnum):
    """Action taken when the job queue is full."""

    DROP = "drop"
    """Refuse a client's first announce with a retry time; do not forward later ones."""
    SPILL = "spill"
    """Keep the forwarding job in the Spill, the Redis server for overflow."""


class Forwarding(Model):
    """Queue, worker, rate limit and retry settings for forwarding announces."""

    queue_size: Annotated[int, Integer(10, 1_000_000, "jobs")] = 10_000
    """Maximum number of forwarding jobs queued in memory."""
    workers: Annotated[int, Integer(1, 1000, "workers")] = 10
    """Number of workers that always run. Each forwards one announce at a time to an upstream tracker."""
    max_workers: Annotated[int, Integer(1, 2000, "workers")] | None = None
    """Maximum number of workers that forward announces under load. Defaults to twice `workers`."""
    scale_threshold: Annotated[int, Integer(1, 100, "%")] = 60
    """Queue utilization at which workers are added, one per second. Extra workers are removed below 40%."""
    rate_limit_threshold: Annotated[int, Integer(1, 100, "%")] = 80
    """Fill level of the forwarding queue at which clients' first announces are rate limited."""
    rate_limit_per_second: Annotated[float, Number(0.1, 100_000, "")] = 100.0
    """Number of clients' first announces that are accepted per second while rate limiting is active.

    It is active once the queue reaches `rateLimitThreshold`.
    """
    rate_limit_burst: Annotated[int, Integer(1, 1_000_000, "announces")] = 200
    """Burst size of the rate limit on clients' first announces: the number that can be accepted at once."""
    throttle_threshold: Annotated[int, Integer(1, 100, "%")] = 60
    """Fill level of the forwarding queue at which throttling starts.

    Each announce is then sent to at most `throttleTop` upstream trackers.
    """
    throttle_top: Annotated[int, Integer(0, 10_000, "forwarders")] = 20
    """Number of randomly chosen forwarders that receive an announce while throttling is active. 0 disables
    throttling.
    """
    max_forwarders: Annotated[int, Integer(1, 10_000, "forwarders")] = 100
    """Maximum number of forwarders that receive one announce, chosen at random."""
    retry_period: Annotated[timedelta, Duration("1m", "24h")] = timedelta(minutes=5)
    """Time after which a client should try again if its first announce is refused. It is sent in whole minutes."""
    suspension: Annotated[timedelta, Duration("1s", "24h")] = timedelta(minutes=5)
    """Longest time between attempts to reach a failing upstream tracker, unless the tracker asks for a longer wait.

    A tracker is also suspended for this long if it answers HTTP 429 without a retry time.
    """
    attempts: Annotated[int, Integer(1, 20, "requests")] = 5
    """Maximum number of attempts for a request that fails with a transient error."""
    retry_base: Annotated[timedelta, Duration("10ms", "1m")] = timedelta(milliseconds=500)
    """Base of the exponential backoff: retry n waits this long multiplied by 2^n."""
    fail_threshold: Annotated[int, Integer(0, 1000, "requests")] = 0
    """Number of consecutive failed requests or probes that disable a forwarder until it is enabled by command. With 0,
    a failing forwarder is only suspended, and recovers automatically.
    """
    overflow: QueueOverflow = QueueOverflow.DROP
    """Action when the queue of announces to forward is full.

    With `drop`, a client's first announce is refused with a retry time, and its later announces are not forwarded. With
    `spill`, the announces wait in the Spill, in order, and neither the rate limit nor throttling applies. While the
    Spill is full or unavailable, `spill` acts like `drop`.
    """


class AnnouncerStorage(VolumeOptions):
    """Disk storage settings."""

    size: Annotated[int, Size("1GiB", "1TiB")] = GIBIBYTE
    """Size of the volume in Kubernetes. A snapshot uses about 100 bytes per peer."""


class AnnouncerSpec(ServiceSpec):
    """Desired state of an Announcer."""

    rules: ClassVar[tuple[Rule, ...]] = (
        *CLIENT_SERVICE_RULES,
        Distinct("clients"),
        RequiredWhen("spillRef", "forwarding.overflow", ("spill",)),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (
        memory_set_by("spec.memory"),
        SetOnce("spillRef", "pending jobs are stored in that Spill"),
    )

    listeners: AnnouncerListeners = default_of(AnnouncerListeners)
    """Network listeners."""
    external_service: ServiceOptions | None = None
    """Settings of the Kubernetes Service `NAME-announce`, which BitTorrent clients connect to.

    If omitted, the Service is reachable only in the cluster.
    """
    tls: ServerTls | None = None
    """Custom certificate for the gRPC server. Clients of its CA are trusted only with `trustClients: true`.
    If omitted, the operator issues a certificate. Outside Kubernetes, use `--tls` instead."""
    spill_ref: Reference | None = None
    """Spill (Redis server) that keeps the announces that are yet to be forwarded across restarts.

    If omitted, a restart discards these forwarding jobs, and the clients' next announces recreate them.
    """
    storage: AnnouncerStorage = default_of(AnnouncerStorage)
    """Disk storage for swarm snapshots."""
    memory: Annotated[int, Size("128MiB", "1TiB")] = GIBIBYTE
    """Memory limit of the container in Kubernetes.

    An Announcer that runs in its own process refuses new clients when it nears this limit.
    """
    announces: ClientSettings = default_of(ClientSettings)
    """Settings for the tracker's responses to BitTorrent clients, and limits on those clients."""
    swarms: SwarmSettings = default_of(SwarmSettings)
    """Retention and size limits of the swarm table, which lists the peers of each torrent."""
    torrents: TorrentList = default_of(TorrentList)
    """Allow list or deny list of torrents."""
    forwarding: Forwarding = default_of(Forwarding)
    """Queue, worker, rate limit and retry settings for forwarding announces."""
    access: Access = ()
    """Authorization rules for gRPC calls over TLS.

    If empty, a cluster admits `@forebay` and `@clients`, and a host every client with a trusted certificate.
    """
    clients: Items[ClientName] = ()
    """Names of the applications that call this service over gRPC.

    The operator issues a client certificate for each name, and stores it in a Secret.
    """


class Announcer(Resource):
    """A BitTorrent tracker that answers announces and forwards them to upstream trackers."""

    parents: ClassVar[dict[str, str]] = {"spillRef": "Spill"}

    kind: Literal["Announcer"] = "Announcer"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: AnnouncerSpec
    """Desired state of the resource."""
