"""Settings of a Peerfeed: article filters, connections, queueing and schedule."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from forebay.api.model import Items, Model, default_of
from forebay.api.rules import Distinct, HasPositivePattern, NotAbove, Rule
from forebay.api.v1alpha1.metadata import BLANKS, WORD, SecretReference
from forebay.api.v1alpha1.service import Port
from forebay.api.values import Duration, Flag, Integer, Number, Size, Text, ZoneName

Pattern = Annotated[
    str,
    Text(
        # The alternatives must not overlap, or a long input could backtrack exponentially.
        rf"^[!@]?(\\[^{BLANKS}]|\[\^?(\]|[^\]{BLANKS},^])[^\]{BLANKS},]*\]|[^{BLANKS},\\\[!@])+$",
        "one pattern per item, with balanced brackets, e.g. misc.*, !misc.jobs or @*.binaries",
        max_length=512,
    ),
]
Distribution = Annotated[str, Text(rf"^!?[^{BLANKS},!@/]+$", "one distribution per item, e.g. world or !local")]
ArticleType = Annotated[
    str,
    Text(
        r"^!?(all|approved|binary|base64|binhex|cancel|control|html|mime|multipart|partial|pgp|postscript|text|uuencode|yenc)$",
        "all, text, binary, yenc, uuencode, base64, binhex, mime, multipart, partial, html, pgp, postscript, control, "
        "cancel or approved, with an optional ! prefix to exclude it",
    ),
]
PathIdentity = Annotated[str, Text(r"^[0-9A-Za-z._:-]+$", "a path identity, e.g. news.example.com")]


class Originators(Model):
    """Filter on the site that injected an article: the first word of Injection-Info, or else of X-Trace."""

    rules: ClassVar[tuple[Rule, ...]] = (HasPositivePattern("patterns"),)

    patterns: Annotated[Items[Pattern], Field(min_length=1)]
    """Uwildmat patterns for the site that injected an article.

    The site is the first word of the Injection-Info header, or else of X-Trace. The last matching pattern decides. A
    pattern with the prefix `!` or `@` excludes the article.
    """
    unnamed: Flag = False
    """Whether to also send articles whose headers do not say which site injected them."""


class HashMethod(StrEnum):
    """Hash function applied to a message-id."""

    MD5 = "md5"
    """32 bits of the MD5 digest."""
    SUM = "sum"
    """The sum of the bytes, as used by old servers. It distributes articles unevenly."""


class HashShare(Model):
    """A range of message-id hashes, which selects a share of the articles for a peer.

    An article is selected if `hash(message-id) % modulus + 1` is between `first` and `last`.
    """

    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("first", "last"), NotAbove("last", "modulus"))

    first: Annotated[int, Integer(1, 1_000_000, "")]
    """First bucket of the range. An article's bucket is its message-id hash modulo `modulus`, plus one."""
    last: Annotated[int, Integer(1, 1_000_000, "")]
    """Last bucket of the range, inclusive."""
    modulus: Annotated[int, Integer(1, 1_000_000, "")]
    """Number of hash buckets into which articles are divided by their message-id."""
    offset: Annotated[int, Integer(0, 12, "bytes")] = 0
    """Byte offset of the 32 bits taken from the MD5 digest, counted from the least significant end."""
    method: HashMethod = HashMethod.MD5
    """Hash function.

    `md5` uses 32 bits of the message-id's MD5 digest. `sum` adds its bytes, which distributes unevenly; use it only to
    split a feed with old servers.
    """


class HashRange(HashShare):
    """One or more ranges of message-id hashes. A peer is sent only the articles whose hash is in one of them."""

    further: Annotated[Items[HashShare], Field(max_length=50)] = ()
    """Additional ranges of message-id hashes whose articles are sent to the peer."""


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
    """Credentials for AUTHINFO USER and PASS (RFC 4643)."""

    username: Annotated[str, Text(WORD, "a user name without spaces", max_length=128)]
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
    """Upgrade with STARTTLS."""


class PeerTlsMode(StrEnum):
    """Method of starting TLS on connections to a peer."""

    IMPLICIT = "implicit"
    """Start TLS immediately after connecting."""
    STARTTLS = "starttls"
    """Upgrade with STARTTLS. A peer that declines is not fed."""
    NONE = "none"
    """Do not encrypt, even a password."""


class PeerTls(Model):
    """TLS settings for connections to the peer."""

    mode: PeerTlsMode
    """`implicit` starts TLS immediately after connecting, as on port 563.

    `starttls` upgrades the connection with STARTTLS. `none` sends everything in plain text, including the password,
    and overrides the other TLS settings.
    """
    server_name: Host | None = None
    """Name expected in the peer's certificate. Defaults to the host name."""
    authorities_from: AuthoritiesSource | None = None
    """CA bundle used to verify the peer's certificate. Defaults to the system trust store."""
    verify: Flag = True
    """Whether to verify the peer's certificate. Without verification, anyone can impersonate the peer."""


class ConnectionScaling(StrEnum):
    """Method of scaling the number of connections up to `max`."""

    FREE = "free"
    """Open more connections, up to `max`, whenever articles are waiting to be sent."""
    RATE = "rate"
    """Keep an additional connection only if it increases throughput."""
    QUEUE = "queue"
    """Scale with the utilization of the in-memory queue."""
    BOTH = "both"
    """Use a weighted average of the connection limits that the methods `queue` and `rate` compute.

    The weight of `queue` is the fraction of offered articles that the peer accepts.
    """


class Connections(Model):
    """Number and scaling of connections to the peer."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("low", "high"),)

    max: Annotated[int, Integer(1, 100, "connections")] = 2
    """Maximum number of connections. While all are busy and articles are waiting, one is added per second."""
    initial: Annotated[int, Integer(0, 100, "connections")] = 1
    """Number of connections opened at startup even if no articles are waiting, up to the current limit.

    They are closed when idle, like any other. With 0, none is opened until there is an article to send.
    """
    growth: ConnectionScaling = ConnectionScaling.FREE
    """Method of raising the number of connections up to `max`.

    `free` adds connections on demand. `rate` adds them only while that increases throughput. `queue` follows the
    utilization of the in-memory queue. `both` uses a weighted average of `queue` and `rate`, in which the weight of
    `queue` is the fraction of offered articles that the peer accepts.
    """
    low: Annotated[float, Number(0, 100, "%")] = 20.0
    """Queue utilization below which the `queue` method lowers its connection limit by one.

    Applies if `growth` is `queue` or `both`.
    """
    high: Annotated[float, Number(0, 100, "%")] = 50.0
    """Queue utilization above which the `queue` method raises its connection limit by one.

    Applies if `growth` is `queue` or `both`.
    """
    filter: Annotated[float, Number(0, 0.999, "")] = 0.7
    """Smoothing factor for queue utilization: the weight of the previous second's value.

    Higher values react more slowly.
    """
    start_delay: Annotated[timedelta, Duration("0s", "1h")] = timedelta(0)
    """Delay before the first connection after the service starts or the peer is added."""


class NoCheck(Model):
    """No-CHECK mode: while the peer accepts nearly all articles, send TAKETHIS without a preceding CHECK."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("low", "high"),)

    enabled: Flag = True
    """Whether no-CHECK mode may be used."""
    high: Annotated[float, Number(0, 100, "%")] = 95.0
    """Percentage of articles accepted by the peer above which they are sent without a preceding CHECK."""
    low: Annotated[float, Number(0, 100, "%")] = 90.0
    """Percentage of articles accepted by the peer below which each is again offered with CHECK first."""
    filter: Annotated[float, Number(1, 10_000, "responses")] = 50.0
    """Approximate number of recent responses over which the acceptance rate is averaged."""


class Reconnect(Model):
    """Exponential backoff, with jitter, before a lost or refused connection is retried."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("initial", "maximum"),)

    initial: Annotated[timedelta, Duration("100ms", "1h")] = timedelta(seconds=2)
    """Delay before the first retry. It doubles after each failure and is randomly shortened."""
    maximum: Annotated[timedelta, Duration("100ms", "1d")] = timedelta(minutes=5)
    """Maximum delay between retries."""


class Timeouts(Model):
    """Connection timeouts."""

    connect: Annotated[timedelta, Duration("100ms", "10m")] = timedelta(seconds=10)
    """Timeout for connecting and receiving the greeting."""
    response: Annotated[timedelta, Duration("100ms", "1h")] = timedelta(minutes=5)
    """Timeout for the next response while a command is outstanding."""
    idle: Annotated[timedelta, Duration("1s", "1d")] = timedelta(minutes=10)
    """Time after which an idle connection is closed."""
    lifetime: Annotated[timedelta, Duration("1m", "365d")] = timedelta(days=1)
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

    If no address is listed for an IP version, the kernel chooses one.
    """
    family: Family = Family.ANY
    """IP address family used to reach the peer."""
    pacing_rate: Annotated[int, Size("1KB", "4GB")] | None = None
    """Maximum bytes per second on each connection, paced by the kernel. Unlimited if omitted."""
    congestion_control: (
        Annotated[str, Text(r"^[a-z][a-z0-9_]*$", "an algorithm name, e.g. bbr or cubic", max_length=15)] | None
    ) = None
    """TCP congestion control algorithm, which the kernel must provide. Defaults to the kernel's setting."""
    dscp: Annotated[int, Integer(0, 63, "")] | None = None
    """DSCP value of outgoing packets (RFC 2474); 8 marks low-priority bulk traffic.

    If omitted, packets are not marked.
    """
    send_buffer: Annotated[int, Size("4KiB", "64MiB")] | None = None
    """Size of each connection's socket send buffer. If omitted, the kernel tunes it."""


class Queue(Model):
    """In-memory queue of articles for a peer."""

    size: Annotated[int, Integer(10, 1_000_000, "articles")] = 2000
    """Maximum number of articles in the queue."""
    spill_fraction: Annotated[float, Number(0.05, 1, "")] = 0.5
    """Fraction of a full queue that is moved to the backlog at once, oldest first."""


class PeerBacklogSettings(Model):
    """Backlog of articles for a peer, stored in the Spill."""

    enabled: Flag = True
    """Whether the peer has a backlog.

    If false, the oldest articles are dropped and counted when the in-memory queue overflows. Deferred articles are
    stored in the Spill either way.
    """
    first: Flag = False
    """Whether the backlog is sent before new articles, so that the peer receives articles in order.

    Ordering requires `connections.max: 1`, and does not cover articles that the peer defers. By default new articles go
    first, and the backlog uses spare capacity.
    """
    rotate_bytes: Annotated[int, Size("1KB", "1GB")] = 10_000_000
    """Size at which the backlog's current Redis stream is closed and a new one is started.

    The stream must also be older than `rotateAge`.
    """
    rotate_age: Annotated[timedelta, Duration("1s", "1d")] = timedelta(minutes=5)
    """Minimum time for which the backlog is appended to one Redis stream before a new one is started."""
    max_bytes: Annotated[int, Size("4KB", "1TB")] | None = None
    """Maximum size of the backlog's entries in the Spill, at about 70 bytes per article.

    The oldest entries beyond it are dropped. No limit if omitted. To limit disk use, set `maxArticleBytes`.
    """
    max_article_bytes: Annotated[int, Size("1MB", "64TiB")] | None = None
    """Maximum total size of the articles that are kept on disk for the peer, including dead letters.

    Beyond it, dead letters are dropped first, and then the oldest articles. Articles that are being sent are not
    dropped. No limit if omitted.
    """
    max_age: Annotated[timedelta, Duration("1m", "365d")] | None = None
    """Maximum age of an article that is still sent to the peer. No limit if omitted.

    The age is the time since the article's arrival, minus the configured `delay`.
    """


class Deferral(Model):
    """Retry settings for articles that the peer defers."""

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = (NotAbove("minAge", "longest"),)

    min_age: Annotated[timedelta, Duration("1s", "1d")] = timedelta(seconds=30)
    """Delay before deferred articles are offered again."""
    factor: Annotated[float, Number(1, 100, "")] = 1.0
    """Factor by which the retry delay grows each time that the peer defers the same articles again.

    The delay does not grow if the peer also defers other articles.
    """
    longest: Annotated[timedelta, Duration("1s", "1d")] = timedelta(hours=1)
    """Maximum delay before a deferred article is offered again, when `factor` makes the delay grow."""
    max_tries: Annotated[int, Integer(1, 65_535, "attempts")] | None = None
    """Number of deferrals after which an article is dead-lettered instead of retried.

    Attempts that ended in an error do not count. No limit if omitted.
    """
    max_age: Annotated[timedelta, Duration("1m", "365d")] | None = None
    """Age after which an article is dead-lettered on its next deferral. No limit if omitted."""


class DeadLetter(Model):
    """Retry limit for articles that the peer answers with an error."""

    max_tries: Annotated[int, Integer(1, 1000, "attempts")] = 3
    """Number of error responses after which an article is dead-lettered.

    Attempts that the peer deferred do not count.
    """


TimeOfDay = Annotated[str, Text(r"^([01][0-9]|2[0-3]):[0-5][0-9]$", "a quoted time of day, e.g. '22:30'", max_length=5)]


class Weekday(StrEnum):
    """Day of the week, in order from Monday."""

    MONDAY = "Mon"
    TUESDAY = "Tue"
    WEDNESDAY = "Wed"
    THURSDAY = "Thu"
    FRIDAY = "Fri"
    SATURDAY = "Sat"
    SUNDAY = "Sun"


class FeedWindow(Model):
    """A daily time window on selected weekdays."""

    days: Annotated[Items[Weekday], Field(max_length=7)] = ()
    """Days on which the window starts. If empty, every day."""
    start: TimeOfDay
    """Start time of the window."""
    end: TimeOfDay
    """End time of the window. If it is not later than `start`, the window ends on the next day."""


class FeedHours(Model):
    """Schedule during which a peer is fed."""

    windows: Annotated[Items[FeedWindow], Field(min_length=1, max_length=50)]
    """Time windows during which the peer is fed."""
    zone: Annotated[
        str,
        ZoneName(
            r"^[A-Za-z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+)*$", "a time zone, e.g. UTC or Europe/Berlin", max_length=64
        ),
    ] = "UTC"
    """Time zone of the windows."""


PEER_SETTINGS_RULES: tuple[Rule, ...] = (
    NotAbove("minSize", "maxSize"),
    NotAbove("minCrossposts", "maxCrossposts"),
    NotAbove("minHops", "maxHops"),
    HasPositivePattern("groups"),
    HasPositivePattern("requiredGroups"),
    Distinct("distributions"),
    Distinct("excludePath"),
    Distinct("articleTypes"),
)


class PeerSettings(Model):
    """Inheritable filter and delivery settings of a peer.

    An unset field takes its value from the Outfeed's `defaults`, and otherwise from the default declared here.
    """

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = PEER_SETTINGS_RULES

    port: Port = 119
    """Port of the peer's hosts. Ignored with `target`, whose own NNTP port is used."""
    tls: PeerTls | None = None
    """TLS settings. If omitted, connections use STARTTLS if they send a password, and no TLS otherwise."""
    auth: Auth | None = None
    """Credentials for the peer (AUTHINFO USER and PASS). If omitted, none are sent."""
    connections: Connections = default_of(Connections)
    """Number and scaling of connections to the peer."""
    window: Annotated[int, Integer(1, 10_000, "commands")] = 400
    """Maximum number of unanswered commands per connection."""
    compress: Flag = False
    """Whether to use COMPRESS DEFLATE if the peer offers it. Compression costs CPU time on both sides."""
    streaming: Flag = True
    """Whether to pipeline articles with CHECK and TAKETHIS. If false, or if the peer declines MODE STREAM, articles are
    sent one at a time with IHAVE.
    """
    headfeed: Flag = False
    """Whether to send headers only (MODE HEADFEED). A Bytes header carries the original size of each article."""
    no_check: NoCheck = default_of(NoCheck)
    """No-CHECK mode: while the peer accepts nearly all articles, send TAKETHIS without a preceding CHECK."""
    groups: Annotated[Items[Pattern], Field(min_length=1)] = ("*",)
    """Newsgroups to send, as uwildmat patterns.

    The last pattern that matches a group decides. The prefix `!` excludes the group, and `@` excludes any article
    posted to it.
    """
    control_groups: Flag = False
    """Whether `groups` is also matched against the `control.*` pseudo-newsgroup of a control message.

    As in the news server INN, that is `control.cancel`, `control.checkgroups`, `control.newgroup` or `control.rmgroup`,
    or else `control`. A `@` pattern that matches the message's own newsgroups still excludes it.
    """
    required_groups: Items[Pattern] = ()
    """A second newsgroup filter, in addition to `groups`.

    At least one of an article's newsgroups must be selected by these patterns. Ignored if empty.
    """
    distributions: Items[Distribution] = ()
    """Distributions to send.

    The prefix `!` excludes one; a list with only exclusions allows all others. If empty, all are sent. Articles without
    a Distribution header pass this filter.
    """
    needs_distribution: Flag = False
    """Whether to send only articles that have a Distribution header."""
    exclude_path: Items[PathIdentity] = ()
    """Sites to exclude. An article whose Path header contains one of them is not sent."""
    min_size: Annotated[int, Size("1B", "64MiB")] | None = None
    """Minimum size of an article to send. No limit if omitted."""
    max_size: Annotated[int, Size("1B", "64MiB")] | None = None
    """Maximum size of an article to send. No limit if omitted."""
    min_crossposts: Annotated[int, Integer(1, 1000, "newsgroups")] | None = None
    """Minimum number of newsgroups that an article must be posted to. No limit if omitted."""
    max_crossposts: Annotated[int, Integer(1, 1000, "newsgroups")] | None = None
    """Maximum number of newsgroups that an article may be posted to. No limit if omitted."""
    max_followups: Annotated[int, Integer(0, 1000, "newsgroups")] | None = None
    """Maximum number of followup newsgroups: those in Followup-To, or the article's own if it has no such header.

    No limit if omitted.
    """
    max_spread: Annotated[int, Integer(1, 1_000_000, "")] | None = None
    """Limit on crossposting: the maximum of N + F * F for an article that is sent. No limit if omitted.

    N is the number of the article's newsgroups, and F is the number of its followup newsgroups. For example, 30 allows
    5 newsgroups without Followup-To, or 29 with followups to one newsgroup.
    """
    min_hops: Annotated[int, Integer(1, 1000, "sites")] | None = None
    """Minimum number of sites in an article's Path header. No limit if omitted."""
    max_hops: Annotated[int, Integer(1, 1000, "sites")] | None = None
    """Maximum number of sites in an article's Path header. No limit if omitted."""
    article_types: Items[ArticleType] = ()
    """Article types to send.

    The prefix `!` excludes a type, and the last matching entry decides; a list with only exclusions allows all other
    types. `binary` is any of `yenc`, `uuencode`, `base64` and `binhex`, and `text` is none of them. `approved` matches
    articles with an Approved header, as in moderated groups. If empty, all types are sent.
    """
    originators: Originators | None = None
    """Filter on the site that injected an article. If omitted, all originators are allowed."""
    delay: Annotated[timedelta, Duration("0s", "30d")] = timedelta(0)
    """Time to wait after an article's arrival before it is offered to the peer.

    Meanwhile, the peer may receive it from another server. Waiting articles stay in the Outfeed's on-disk feed log and
    count against its `storage.logLimit`.
    """
    queue: Queue = default_of(Queue)
    """In-memory queue of articles for the peer."""
    backlog: PeerBacklogSettings = default_of(PeerBacklogSettings)
    """Backlog of articles for the peer, stored in the Spill."""
    deferral: Deferral = default_of(Deferral)
    """Retry settings for articles that the peer defers."""
    dead_letter: DeadLetter = default_of(DeadLetter)
    """Retry limit for articles that the peer answers with an error."""
    reconnect: Reconnect = default_of(Reconnect)
    """Backoff before a lost or refused connection is retried."""
    timeouts: Timeouts = default_of(Timeouts)
    """Connection timeouts."""
    network: Network = default_of(Network)
    """Socket options for connections to the peer."""
    max_rate: Annotated[float, Number(0.001, 1_000_000, "articles per second")] | None = None
    """Maximum rate at which articles are sent, across all connections. No limit if omitted."""
    hours: FeedHours | None = None
    """Schedule during which the peer is fed.

    Outside it, articles accumulate in the backlog. If omitted, the peer is always fed.
    """


class PeerDefaults(PeerSettings):
    """Default settings for all Peerfeeds of an Outfeed."""
