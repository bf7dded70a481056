"""The Outfeed resource: a service that accepts each article once and feeds it to NNTP peers."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, Any, ClassVar, Literal

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import ConflictsWith, Distinct, Immutable, NotAbove, NotEqual, Rule, Transition
from forebay.api.v1alpha1.announcer import Network
from forebay.api.v1alpha1.metadata import Reference, Resource, ServiceMetadata
from forebay.api.v1alpha1.peer_settings import Auth, Pattern, PeerDefaults, TlsMode
from forebay.api.v1alpha1.scheduledbackup import RestoreSource
from forebay.api.v1alpha1.service import (
    Access,
    BindAddress,
    ClientName,
    GrpcListener,
    HealthListener,
    Port,
    ServerTls,
)
from forebay.api.v1alpha1.spill import PemSource
from forebay.api.v1alpha1.workload import CLIENT_SERVICE_RULES, ServiceSpec, VolumeOptions
from forebay.api.values import Duration, Flag, Integer, Size, Text
from forebay.common.sizes import GIBIBYTE

OwnPathIdentity = Annotated[str, Text(r"^[0-9A-Za-z][0-9A-Za-z._-]*$", "a site name, e.g. news.example.com")]


class NntpListenerTls(Model):
    """TLS settings of the NNTP listener."""

    mode: TlsMode
    """`implicit` starts TLS immediately after connecting, as on port 563.

    `starttls` requires feeders to send STARTTLS before they log in or offer articles.
    """
    certificate_from: PemSource
    """The server's certificate, followed by any intermediate certificates."""
    key_from: PemSource
    """Unencrypted private key of the certificate."""


class NntpListener(Model):
    """NNTP listener for incoming articles."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("users", "username"),)

    address: BindAddress | None = None
    """Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses."""
    port: Port = 1119
    """Port to listen on."""
    allow: Annotated[Items[Network], Field(min_length=1, max_length=256)] | None = None
    """Addresses and networks that may connect. In Kubernetes, the NetworkPolicy admits these networks too.

    With only `users`, all addresses may connect. With neither, only loopback may. In Kubernetes, such a listener
    instead requires a generated password, which the Peerfeeds that name this Outfeed in `target` send.
    """
    users: Annotated[Items[Auth], Field(min_length=1, max_length=100)] | None = None
    """Accounts for feeders, which log in with AUTHINFO. If only `allow` is set, no login is required."""
    tls: NntpListenerTls | None = None
    """TLS settings. If set, every feeder must use TLS. If omitted, connections are not encrypted.

    A listener with a generated password then still offers STARTTLS, with the service's own certificate.
    """
    max_connections: Annotated[int, Integer(1, 10_000, "connections")] = 200
    """Maximum number of connections of all feeders together."""
    max_connections_per_feeder: Annotated[int, Integer(1, 10_000, "connections")] = 100
    """Maximum number of connections from one feeder (a server that sends articles).

    Connections that have logged in are counted by user, and the others by IP address.
    """
    idle_timeout: Annotated[timedelta, Duration("1s", "1d")] = timedelta(minutes=10)
    """Time without a command after which a connection is closed."""


class OutfeedListeners(Model):
    """Network listeners of an Outfeed."""

    rules: ClassVar[tuple[Rule, ...]] = (
        NotEqual("nntp.port", "grpc.port"),
        NotEqual("health.port", "grpc.port"),
        NotEqual("health.port", "nntp.port"),
    )

    grpc: GrpcListener = default_of(GrpcListener)
    """gRPC API listener."""
    nntp: NntpListener | None = None
    """NNTP listener for incoming articles. Disabled if omitted."""
    health: HealthListener = default_of(HealthListener)
    """Plain HTTP listener for health checks and metrics."""


class DiskFullPolicy(StrEnum):
    """Action to take when the volume runs out of space."""

    REFUSE = "refuse"
    """Refuse new articles until there is space."""
    DROP_OLDEST = "drop-oldest"
    """Drop the oldest articles that peers are waiting for."""


class OutfeedStorage(VolumeOptions):
    """Disk storage settings."""

    size: Annotated[int, Size("1GiB", "64TiB")] = 20 * GIBIBYTE
    """Size of the volume in Kubernetes."""
    log_limit: Annotated[int, Size("16MiB", "1TiB")] = GIBIBYTE
    """Maximum size of the feed log, which records accepted articles on disk, at about 100 bytes each.

    If the log reaches this size while the Spill is unavailable or full, the service stops accepting articles. With
    `whenFull: drop-oldest`, only the volume limits the log.
    """
    when_full: DiskFullPolicy = DiskFullPolicy.REFUSE
    """Action to take when the volume runs out of space.

    `refuse` stops accepting articles. It loses nothing, but one peer's backlog can then stop the feed to all peers.
    `drop-oldest` drops and counts the oldest articles of all backlogs before intake has to stop.
    """
    detached_retention: Annotated[timedelta, Duration("1s", "365d")] = timedelta(days=7)
    """Time for which the undelivered articles of a Peerfeed are kept after it is removed from the configuration.

    Only time during which the service runs is counted.
    """


class History(Model):
    """Duplicate detection by message-id."""

    remember: Annotated[timedelta, Duration("1h", "365d")] = timedelta(days=10)
    """Time for which a message-id is remembered."""
    reject_old: Flag = True
    """Whether to reject articles whose date is more than `remember` in the past, over a day in the future, or invalid.

    Such articles cannot be checked for duplicates.
    """


class ArticleLimits(Model):
    """Size limits of articles."""

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("maxHeaderSize", "maxSize"),)

    max_size: Annotated[int, Size("1KB", "15MiB")] = 1_000_000
    """Maximum size of an article in wire format. The upper bound is set by the gRPC message size limit."""
    max_header_size: Annotated[int, Size("1KB", "1MiB")] = 65_536
    """Maximum total size of an article's headers."""


class NamedPatterns(Model):
    """A named list of newsgroup patterns."""

    name: Annotated[
        str, Text(r"^[A-Za-z][A-Za-z0-9_]*$", "letters, digits and '_', starting with a letter", max_length=63)
    ]
    """Name of the list."""
    groups: Annotated[Items[Pattern], Field(min_length=1, max_length=100)]
    """Newsgroup patterns, one per item."""


class OutfeedSpec(ServiceSpec):
    """Desired state of an Outfeed."""

    rules: ClassVar[tuple[Rule, ...]] = (
        *CLIENT_SERVICE_RULES,
        Distinct("clients"),
        Distinct("patterns", "name"),
        ConflictsWith(
            "service.type",
            ("NodePort", "LoadBalancer"),
            "listeners.nntp",
            "no feeder outside the cluster could log in",
            unless=("listeners.nntp.allow", "listeners.nntp.users"),
        ),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (
        Immutable("spillRef", "the peers' backlogs are stored in that Spill"),
    )

    spill_ref: Reference
    """Spill that stores the backlogs of slow or unavailable peers."""
    listeners: OutfeedListeners = default_of(OutfeedListeners)
    """Network listeners."""
    tls: ServerTls | None = None
    """Custom certificate for the gRPC server. Clients of its CA are trusted only with `trustClients: true`.
    If omitted, the operator issues a certificate. Outside Kubernetes, use `--tls` instead."""
    storage: OutfeedStorage = default_of(OutfeedStorage)
    """Disk storage settings."""
    restore_from: RestoreSource | None = None
    """Backup to start from if the service has no data. Existing data is never replaced. Requires Kubernetes.

    A change restarts the pods.
    """
    history: History = default_of(History)
    """Duplicate detection by message-id."""
    articles: ArticleLimits = default_of(ArticleLimits)
    """Size limits of articles."""
    path_identity: OwnPathIdentity | None = None
    """Name to add to the front of every article's Path header, as a relaying agent must.

    Set it unless a news server in front of the Outfeed adds the site's name. If omitted, articles are not modified.
    """
    defaults: PeerDefaults | None = None
    """Defaults for all Peerfeeds of this Outfeed.

    Accepts the fields of a Peerfeed spec except `outfeedRef`, `hosts`, `target`, `pathIdentity`, `hashfeed` and
    `pause`. A Peerfeed overrides objects field by field and replaces lists as a whole.
    """
    # Kubernetes estimates CEL cost from maximum list lengths; a higher limit would exceed its budget.
    patterns: Annotated[Items[NamedPatterns], Field(max_length=16)] = ()
    """Named lists of newsgroup patterns.

    A Peerfeed refers to one as `$NAME` in `groups` or `requiredGroups`. A `!` or `@` before the name applies to each
    pattern in the list.
    """
    access: Access = ()
    """Authorization rules for gRPC calls over TLS.

    If empty, a cluster admits `@forebay` and `@clients`, and a host every client with a trusted certificate.
    """
    clients: Items[ClientName] = ()
    """Names of the applications that call this service over gRPC.

    The operator issues a client certificate for each name, and stores it in a Secret.
    """


class Outfeed(Resource):
    """A service that accepts each Usenet article once and feeds it to NNTP peers."""

    parents: ClassVar[dict[str, str]] = {"spillRef": "Spill"}

    kind: Literal["Outfeed"] = "Outfeed"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: OutfeedSpec
    """Desired state of the resource."""

    def manifest(self) -> dict[str, Any]:
        """Return the resource as JSON-compatible data; `spec.defaults` contains only the fields that were set."""
        whole = super().manifest()
        if self.spec.defaults:
            whole["spec"]["defaults"] = self.spec.defaults.given()
        return whole
