"""Spill: the Redis or Valkey that spill queues live on."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Literal

from forebay.api.model import Model
from forebay.api.rules import ExactlyOne, Paired, Rule, Settled, Transition
from forebay.api.v1alpha1.metadata import BLANKS, WORD, Resource, SecretReference, ServiceMetadata
from forebay.api.v1alpha1.workload import PodOptions, VolumeOptions
from forebay.api.values import Size, Span, Text

MEBIBYTE = 1024**2
GIBIBYTE = 1024**3
HOST = rf"[^{BLANKS}@,/?#]+"
HOSTS = f"{HOST}(,{HOST})*"
URL_PATTERN = (
    rf"^(rediss?://{HOST}(/[0-9]*)?|rediss?\+sentinel://{HOSTS}/{HOST}(/[0-9]*)?|rediss?\+cluster://{HOSTS}/?"
    rf"|unix:///[^{BLANKS}@]+)$"
)
URL_FORM = (
    "redis://HOST:PORT/DB, redis+sentinel://HOST:PORT,HOST:PORT/SERVICE/DB, redis+cluster://HOST:PORT,HOST:PORT, each "
    "with rediss for TLS, or unix:///PATH, and no password: a URL with one belongs into a Secret that urlFrom names"
    ", as does one with options"
)


class Durability(StrEnum):
    """When an append counts as done."""

    EVERYSEC = "everysec"
    """When Redis has it."""
    ALWAYS = "always"
    """When Redis has it on its disk."""


class Persistence(StrEnum):
    """Whether the server must keep an append-only file."""

    REQUIRED = "required"
    """A server without one is refused."""
    OPTIONAL = "optional"
    """Forebay neither checks nor waits for the server's disk."""


class PemSource(Model):
    """The location of PEM data."""

    secret_ref: SecretReference
    """The key of a Secret that holds the PEM text."""


class ClientCertificate(Model):
    """A certificate for servers that require mutual TLS."""

    certificate_from: PemSource
    """The certificate, followed by any intermediate certificates."""
    key_from: PemSource
    """Its unencrypted private key."""


class SpillTls(Model):
    """Certificates for connections to the servers and Sentinels."""

    authorities_from: PemSource | None = None
    """CA bundle used to verify the servers, in addition to the system trust store."""
    client: ClientCertificate | None = None
    """The certificate that services and jobs present. Default: none."""


class UrlSource(Model):
    """Where the URL is."""

    secret_ref: SecretReference
    """The key of a Secret whose value is the URL, with user and password if need be."""


class ManagedSpill(VolumeOptions):
    """A Valkey that is run for this Spill."""

    storage: Annotated[int, Size("1GiB", "64TiB")] = 8 * GIBIBYTE
    """Size of its volume in a cluster."""
    memory: Annotated[int, Size("64MiB", "1TiB")] = 512 * MEBIBYTE
    """Memory for the spilled entries. When it is full, appends fail, and what was to be spilled stays on disk here."""
    image: Annotated[str, Text(WORD, "the name of a container image", longest=512)] | None = None
    """Container image of the server in a cluster. Left out: the image of Forebay itself."""
    pod: PodOptions | None = None
    """Metadata, placement and identity of its pod in a cluster. A change restarts it."""


class SpillSpec(Model):
    """The server, given or run, and its durability."""

    rules: ClassVar[tuple[Rule, ...]] = (
        ExactlyOne(("managed", "url", "urlFrom")),
        Paired("durability", "persistence", (("optional", "everysec"),)),
    )
    transitions: ClassVar[tuple[Transition, ...]] = (Settled("managed", "the backlogs would stay where they are"),)

    url: Annotated[str, Text(URL_PATTERN, URL_FORM, longest=2048, secret=True)] | None = None
    """URL of a Redis or Valkey, 7.2 or later, without a password."""
    url_from: UrlSource | None = None
    """Where the URL is, when it holds a password."""
    managed: ManagedSpill | None = None
    """A Valkey is run for this Spill: a StatefulSet in a cluster, an embedded server without one."""
    durability: Durability = Durability.EVERYSEC
    """When an append counts as done: `everysec`, when Redis has it (a power loss may take the last second, which the
    service then queues again), or `always`, when Redis has it on its disk, which is slower."""
    persistence: Persistence = Persistence.REQUIRED
    """Set to `optional` to accept a server without an append-only file, such as a hosted Redis. If it restarts, an
    Outfeed rebuilds its backlogs from disk, but other services lose what was stored only there."""
    tls: SpillTls | None = None
    """A private CA and a client certificate. Requires a URL whose scheme starts with `rediss`."""
    detached_retention: Annotated[timedelta, Span("0s", "365d")] = timedelta(days=7)
    """In a cluster: how long the keys of a deleted service are retained before a Job purges them."""


class Spill(Resource):
    """The Redis or Valkey that spill queues live on."""

    kind: Literal["Spill"] = "Spill"
    """What it is."""
    metadata: ServiceMetadata
    """Who it is."""
    spec: SpillSpec
    """What it is to be."""
