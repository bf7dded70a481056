"""Connection settings of a Peerfeed: hosts, authentication, TLS, scaling, timeouts and socket options."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import Distinct, NotAbove, Rule
from forebay.api.v1alpha1.metadata import WORD, SecretReference
from forebay.api.values import Flag, Number, Size, Span, Text, Whole

Host = Annotated[
    str,
    Text(
        r"^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$",
        "a host name or IP address without a port",
    ),
]
SourceAddress = Annotated[
    str,
    Text(
        r"^([0-9]{1,3}(\.[0-9]{1,3}){3}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$",
        "a local IP address, e.g. 192.0.2.1 or 2001:db8::1",
    ),
]


class PasswordSource(Model):
    """Source of a password."""

    secret_ref: SecretReference
    """Secret key that contains the password."""


class Auth(Model):
    """Credentials for the peer, sent with AUTHINFO USER and PASS (RFC 4643)."""

    username: Annotated[str, Text(WORD, "a user name without spaces", longest=128)]
    """User name."""
    password_from: PasswordSource
    """Source of the password."""


class AuthoritiesSource(Model):
    """Source of a CA bundle."""

    secret_ref: SecretReference
    """Secret key that contains the PEM-encoded CA certificates."""


class TlsMode(StrEnum):
    """Method of starting TLS."""

    IMPLICIT = "implicit"
    """Start TLS immediately after connecting."""
    STARTTLS = "starttls"
    """Upgrade with STARTTLS. A peer that declines is not fed."""


class PeerTls(Model):
    """TLS settings for connections to the peer."""

    mode: TlsMode
    """`implicit` starts TLS immediately after connecting, as on port 563.

    `starttls` upgrades the connection with STARTTLS.
    """
    server_name: Host | None = None
    """Name expected in the peer's certificate. Defaults to the host name."""
    authorities_from: AuthoritiesSource | None = None
    """CA bundle used to verify the peer's certificate. Defaults to the system trust store."""
    verify: Flag = True
    """Whether to verify the peer's certificate. Without verification, anyone can impersonate the peer."""


class Growth(StrEnum):
    """Method of scaling the number of connections up to `max`."""

    FREE = "free"
    """Open connections whenever articles are waiting."""
    RATE = "rate"
    """Keep an additional connection only if it increases throughput."""
    QUEUE = "queue"
    """Scale with the utilization of the in-memory queue."""
    BOTH = "both"
    """Blend `queue` and `rate`, weighting `queue` by the peer's acceptance rate."""


class Connections(Model):
    """Number and scaling of connections to the peer."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("low", "high"),)

    max: Annotated[int, Whole(1, 100, "connections")] = 2
    """Maximum number of connections. While all are busy and articles are waiting, one is added per second."""
    initial: Annotated[int, Whole(0, 100, "connections")] = 1
    """Number of connections opened at startup even if no articles are waiting, up to the current limit.

    They are closed when idle, like any other. With 0, none is opened until there is an article to send.
    """
    growth: Growth = Growth.FREE
    """Method of scaling up to `max`.

    `free` adds connections on demand, `rate` only while they increase throughput, and `queue` by the utilization of the
    in-memory queue. `both` blends `queue` and `rate` by the peer's acceptance rate.
    """
    low: Annotated[float, Number(0, 100, "%")] = 20.0
    """Queue utilization below which the connection limit is lowered by one, with `growth` `queue` or `both`."""
    high: Annotated[float, Number(0, 100, "%")] = 50.0
    """Queue utilization above which the connection limit is raised by one, with `growth` `queue` or `both`."""
    filter: Annotated[float, Number(0, 0.999, "")] = 0.7
    """Smoothing factor for queue utilization: the weight of the previous second's value.

    Higher values react more slowly.
    """
    start_delay: Annotated[timedelta, Span("0s", "1h")] = timedelta(0)
    """Delay before the first connection after the service starts or the peer is added."""


class NoCheck(Model):
    """No-CHECK mode: while the peer accepts nearly all articles, send TAKETHIS without a preceding CHECK."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("low", "high"),)

    enabled: Flag = True
    """Whether no-CHECK mode may be used."""
    high: Annotated[float, Number(0, 100, "%")] = 95.0
    """Acceptance rate above which CHECK is skipped."""
    low: Annotated[float, Number(0, 100, "%")] = 90.0
    """Acceptance rate below which CHECK is used again."""
    filter: Annotated[float, Number(1, 10_000, "responses")] = 50.0
    """Approximate number of recent responses over which the acceptance rate is averaged."""


class Reconnect(Model):
    """Exponential backoff, with jitter, before a lost or refused connection is retried."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("initial", "maximum"),)

    initial: Annotated[timedelta, Span("100ms", "1h")] = timedelta(seconds=2)
    """Delay before the first retry. It doubles after each failure and is randomly shortened."""
    maximum: Annotated[timedelta, Span("100ms", "1d")] = timedelta(minutes=5)
    """Maximum delay between retries."""


class Timeouts(Model):
    """Connection timeouts."""

    connect: Annotated[timedelta, Span("100ms", "10m")] = timedelta(seconds=10)
    """Timeout for connecting and receiving the greeting."""
    response: Annotated[timedelta, Span("100ms", "1h")] = timedelta(minutes=5)
    """Timeout for the next response while a command is outstanding."""
    idle: Annotated[timedelta, Span("1s", "1d")] = timedelta(minutes=10)
    """Time after which an idle connection is closed."""
    lifetime: Annotated[timedelta, Span("1m", "365d")] = timedelta(days=1)
    """Maximum age of a connection. The host name is resolved again for its replacement."""


class Family(StrEnum):
    """IP address family used to reach the peer."""

    ANY = "any"
    """IPv4 or IPv6."""
    IPV4 = "ipv4"
    """IPv4 only."""
    IPV6 = "ipv6"
    """IPv6 only."""


class Network(Model):
    """Socket options for connections to the peer."""

    rules: ClassVar[tuple[Rule, ...]] = (Distinct("bind"),)

    bind: Annotated[Items[SourceAddress], Field(max_length=2)] = ()
    """Local source addresses: one IPv4 address, one IPv6 address, or both.

    The kernel chooses for a family that has none.
    """
    family: Family = Family.ANY
    """IP address family used to reach the peer."""
    pacing_rate: Annotated[int, Size("1KB", "4GB")] | None = None
    """Maximum bytes per second on each connection, paced by the kernel. Unlimited if omitted."""
    congestion_control: (
        Annotated[str, Text(r"^[a-z][a-z0-9_]*$", "an algorithm name, e.g. bbr or cubic", longest=15)] | None
    ) = None
    """TCP congestion control algorithm, which the kernel must provide. Defaults to the kernel's setting."""
    dscp: Annotated[int, Whole(0, 63, "")] | None = None
    """DSCP value of outgoing packets (RFC 2474); 8 marks low-priority bulk traffic.

    If omitted, packets are not marked.
    """
    send_buffer: Annotated[int, Size("4KiB", "64MiB")] | None = None
    """Size of each connection's socket send buffer. If omitted, the kernel tunes it."""
