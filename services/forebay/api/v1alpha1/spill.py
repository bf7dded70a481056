"""The Spill resource: the Redis or Valkey server that stores overflow queues."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Model
from forebay.api.rules import ClusterRule, DeterminedBy, ExactlyOne, FixedPresence, Rule, Transition
from forebay.api.spill_usage import VOLUME_FACTOR
from forebay.api.v1alpha1.metadata import BLANKS, WORD, Resource, SecretReference, ServiceMetadata
from forebay.api.v1alpha1.workload import PodOptions, VolumeOptions, memory_set_by
from forebay.api.values import Duration, Flag, Size, Text
from forebay.common.sizes import GIBIBYTE, MEBIBYTE

HOST = rf"[^{BLANKS}@,/?#]+"
HOSTS = f"{HOST}(,{HOST})*"
URL_PATTERN = (
    rf"^(rediss?://{HOST}(/[0-9]*)?|rediss?\+sentinel://{HOSTS}/{HOST}(/[0-9]*)?|rediss?\+cluster://{HOSTS}/?"
    rf"|unix:///[^{BLANKS}@]+)$"
)
URL_FORMAT = (
    "redis://HOST:PORT/DB, redis+sentinel://HOST:PORT,HOST:PORT/SERVICE/DB, redis+cluster://HOST:PORT,HOST:PORT, each "
    "with rediss for TLS, or unix:///PATH; put a URL with a password or options in a Secret and set urlFrom"
)


class Durability(StrEnum):
    """When a write to the Spill's Redis server counts as complete."""

    EVERYSEC = "everysec"
    """A write is complete as soon as Redis replies, without waiting for a sync to disk."""
    ALWAYS = "always"
    """A write is complete when Redis has synced it to disk."""


class Persistence(StrEnum):
    """Whether the server must keep an append-only file."""

    REQUIRED = "required"
    """Refuse to use a Redis server that has no append-only file."""
    OPTIONAL = "optional"
    """Accept a server without an append-only file. Forebay does not check its persistence, or wait for its disk."""


class PemSource(Model):
    """Reference to the Secret key that holds a PEM certificate or private key."""

    secret_ref: SecretReference
    """Secret key that contains the PEM data."""


class ClientCertificate(Model):
    """A certificate for servers that require mutual TLS."""

    certificate_from: PemSource
    """The certificate, followed by any intermediate certificates."""
    key_from: PemSource
    """Unencrypted private key of the certificate."""


class SpillTls(Model):
    """Certificates for connections to the servers and Sentinels."""

    authorities_from: PemSource | None = None
    """CA bundle used to verify the servers, in addition to the system trust store."""
    client: ClientCertificate | None = None
    """The certificate that services and jobs present. Default: none."""


class UrlSource(Model):
    """Source of a Redis URL."""

    secret_ref: SecretReference
    """Secret key that contains the URL, which may include a user name and password."""


class ManagedSpill(VolumeOptions):
    """A Valkey server that Forebay runs for this Spill."""

    transitions: ClassVar[tuple[Transition, ...]] = (
        memory_set_by("spec.managed.memory"),
        ClusterRule("!self.?pod.?caFrom.hasValue()", "pod.caFrom", "cannot be set, since Valkey calls no server"),
    )

    storage: Annotated[int, Size("1GiB", "64TiB")] | None = None
    """Size of the server's volume in Kubernetes. It needs three times `memory` to rewrite its append-only file.

    Default: the larger of 8GiB and three times `memory`.
    """
    memory: Annotated[int, Size("64MiB", "1TiB")] = 512 * MEBIBYTE
    """Memory in which the Valkey server stores the services' backlogs.

    When the memory is full, the server refuses new entries. An Outfeed then keeps them on its own disk.
    """
    image: Annotated[str, Text(WORD, "a container image name", max_length=512)] | None = None
    """Container image of the server in Kubernetes. Defaults to Forebay's image."""
    pod: PodOptions | None = None
    """Metadata, placement and identity of the server's pod in Kubernetes. A change restarts the pod."""
    tls: Flag | None = None
    """Whether services and jobs connect with TLS in Kubernetes, where the operator issues the certificate.

    A change restarts the server and its services, in an order that keeps the backlogs. Default: true.
    """

    @property
    def volume_size(self) -> int:
        """The size of the server's volume: `storage`, or its default."""
        return self.storage or max(8 * GIBIBYTE, VOLUME_FACTOR * self.memory)


class SpillSpec(Model):
    """Desired state of a Spill."""

    rules: ClassVar[tuple[Rule, ...]] = (
        ExactlyOne(("managed", "url", "urlFrom")),
        DeterminedBy("durability", "persistence", (("optional", "everysec"),)),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (
        ClusterRule(
            "!has(self.tls) || has(self.urlFrom) || (has(self.url) && self.url.startsWith('rediss'))",
            "tls",
            "needs a URL whose scheme starts with rediss; for a managed server, set managed.tls instead",
        ),
        FixedPresence("managed", "the backlogs would remain on the old server"),
    )

    url: Annotated[str, Text(URL_PATTERN, URL_FORMAT, max_length=2048, secret=True)] | None = None
    """URL of an existing Redis or Valkey server, version 7.2 or later. Must not contain a password."""
    url_from: UrlSource | None = None
    """Source of the URL of an existing server. Use it instead of `url` if the URL contains a password or options."""
    managed: ManagedSpill | None = None
    """Runs a Valkey server for this Spill: a StatefulSet in Kubernetes, or an embedded server otherwise."""
    durability: Durability | None = None
    """When a write to Redis counts as complete.

    With `always`, a service waits until Redis has synced each write to disk. Your own server then needs `appendfsync
    always`. With `everysec`, a service waits only for the reply of Redis. A power loss can then lose the last second of
    entries. An Outfeed queues them again from its disk, but other services lose them, also from a durable subscription.

    Default: `everysec` with `persistence: optional`, and otherwise `always` for a managed server. With your own server,
    a durable subscription confirms samples when they are on disk, and no other write waits for the disk.
    """
    persistence: Persistence = Persistence.REQUIRED
    """Whether the server must keep an append-only file.

    Set it to `optional` to accept a server without one, such as a hosted Redis. If that server restarts, an Outfeed
    rebuilds its backlogs from disk, but other services lose what was stored only there.
    """
    tls: SpillTls | None = None
    """A private CA and a client certificate. Requires a URL whose scheme starts with `rediss`."""
    purge_pod: PodOptions | None = None
    """Pod settings of the Kubernetes Job that removes a deleted service's keys from Redis.

    If omitted, the Job takes its labels, annotations, identity and resources from `managed.pod`. The Helm chart's
    values under `service` supply the rest.
    """
    detached_retention: Annotated[timedelta, Duration("0s", "365d")] = timedelta(days=7)
    """Retention period for the keys of a deleted service, after which a Job purges them. Only used in Kubernetes."""

    @property
    def managed_appendfsync(self) -> str:
        """The `appendfsync` setting of a managed server."""
        default = Durability.EVERYSEC if self.persistence is Persistence.OPTIONAL else Durability.ALWAYS
        return (self.durability or default).value


class Spill(Resource):
    """A Redis or Valkey server. Services move the backlogs that do not fit in their memory to its streams."""

    kind: Literal["Spill"] = "Spill"
    """Kind of the resource."""
    metadata: ServiceMetadata
    """Standard object metadata."""
    spec: SpillSpec
    """Desired state of the resource."""
