"""Peerfeed settings that can be inherited from the Outfeed's `spec.defaults`."""

from datetime import timedelta
from typing import Annotated, ClassVar

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import Distinct, NotAbove, Rule, SomePositive
from forebay.api.v1alpha1.peersending import Auth, Connections, Network, NoCheck, PeerTls, Reconnect, Timeouts
from forebay.api.v1alpha1.peertimes import FeedHours
from forebay.api.v1alpha1.peerwaiting import DeadLetter, Deferral, PeerBacklog, Queue
from forebay.api.v1alpha1.peerwants import ArticleType, Distribution, Originators, PathIdentity, Pattern
from forebay.api.v1alpha1.service import Port
from forebay.api.values import Flag, Number, Size, Span, Whole

TRAIT_RULES: tuple[Rule, ...] = (
    NotAbove("minSize", "maxSize"),
    NotAbove("minCrossposts", "maxCrossposts"),
    NotAbove("minHops", "maxHops"),
    SomePositive("groups"),
    SomePositive("requiredGroups"),
    Distinct("distributions"),
    Distinct("excludePath"),
    Distinct("articleTypes"),
)


class PeerTraits(Model):
    """Inheritable filter and delivery settings of a peer.

    An unset field takes its value from the Outfeed's `defaults`, and otherwise from the default declared here.
    """

    inherits: ClassVar[bool] = True
    rules: ClassVar[tuple[Rule, ...]] = TRAIT_RULES

    port: Port = 119
    """Port of the peer's hosts. Ignored with `target`, whose own NNTP port is used."""
    tls: PeerTls | None = None
    """TLS settings. If omitted, connections are not encrypted."""
    auth: Auth | None = None
    """Credentials for the peer (AUTHINFO USER and PASS). If omitted, none are sent."""
    connections: Connections = Connections()
    """Number and scaling of connections to the peer."""
    window: Annotated[int, Whole(1, 10_000, "commands")] = 400
    """Maximum number of unanswered commands per connection."""
    compress: Flag = False
    """Whether to use COMPRESS DEFLATE if the peer offers it. Compression costs CPU time on both sides."""
    streaming: Flag = True
    """Whether to pipeline articles with CHECK and TAKETHIS. If false, or if the peer declines MODE STREAM, articles are
    sent one at a time with IHAVE.
    """
    headfeed: Flag = False
    """Whether to send headers only (MODE HEADFEED). A Bytes header carries the original size of each article."""
    no_check: NoCheck = NoCheck()
    """No-CHECK mode: while the peer accepts nearly all articles, send TAKETHIS without a preceding CHECK."""
    groups: Annotated[Items[Pattern], Field(min_length=1)] = ("*",)
    """Newsgroups to send, as uwildmat patterns.

    The last pattern that matches a group decides. The prefix `!` excludes the group, and `@` excludes any article
    posted to it.
    """
    required_groups: Items[Pattern] = ()
    """Newsgroup patterns of which an article must also match at least one. Ignored if empty."""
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
    min_crossposts: Annotated[int, Whole(1, 1000, "newsgroups")] | None = None
    """Minimum number of newsgroups that an article must be posted to. No limit if omitted."""
    max_crossposts: Annotated[int, Whole(1, 1000, "newsgroups")] | None = None
    """Maximum number of newsgroups that an article may be posted to. No limit if omitted."""
    max_followups: Annotated[int, Whole(0, 1000, "newsgroups")] | None = None
    """Maximum number of followup newsgroups: those in Followup-To, or the article's own if it has no such header.

    No limit if omitted.
    """
    max_spread: Annotated[int, Whole(1, 1_000_000, "")] | None = None
    """Maximum of the number of newsgroups plus the square of the number of followup newsgroups.

    For example, 30 allows 5 newsgroups without Followup-To, or 29 with followups to one newsgroup. No limit if omitted.
    """
    min_hops: Annotated[int, Whole(1, 1000, "sites")] | None = None
    """Minimum number of sites in an article's Path header. No limit if omitted."""
    max_hops: Annotated[int, Whole(1, 1000, "sites")] | None = None
    """Maximum number of sites in an article's Path header. No limit if omitted."""
    article_types: Items[ArticleType] = ()
    """Article types to send.

    The prefix `!` excludes a type, and the last matching entry decides; a list with only exclusions allows all other
    types. `binary` is any of `yenc`, `uuencode`, `base64` and `binhex`, and `text` is none of them. `approved` matches
    articles with an Approved header, as in moderated groups. If empty, all types are sent.
    """
    originators: Originators | None = None
    """Filter on the site that injected an article. If omitted, all originators are allowed."""
    delay: Annotated[timedelta, Span("0s", "30d")] = timedelta(0)
    """Time to hold an article after its arrival, during which the peer may receive it from elsewhere.

    Held articles stay in the Outfeed's feed log and count against its `storage.logLimit`.
    """
    queue: Queue = Queue()
    """In-memory queue of articles for the peer."""
    backlog: PeerBacklog = PeerBacklog()
    """Backlog of articles for the peer, stored in the Spill."""
    deferral: Deferral = Deferral()
    """Retry settings for articles that the peer defers."""
    dead_letter: DeadLetter = DeadLetter()
    """Retry limit for articles that the peer answers with an error."""
    reconnect: Reconnect = Reconnect()
    """Backoff before a lost or refused connection is retried."""
    timeouts: Timeouts = Timeouts()
    """Connection timeouts."""
    network: Network = Network()
    """Socket options for connections to the peer."""
    max_rate: Annotated[float, Number(0.001, 1_000_000, "articles per second")] | None = None
    """Maximum rate at which articles are sent, across all connections. No limit if omitted."""
    hours: FeedHours | None = None
    """Schedule during which the peer is fed.

    Outside it, articles accumulate in the backlog. If omitted, the peer is always fed.
    """


class PeerDefaults(PeerTraits):
    """Default settings for all Peerfeeds of an Outfeed."""
