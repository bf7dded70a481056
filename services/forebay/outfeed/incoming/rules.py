"""One peer's routing rules, and the explanation of which rule excludes an article."""

from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from forebay.common.plurals import Count
from forebay.outfeed.incoming.article import Article
from forebay.outfeed.incoming.hashfeed import HashShare
from forebay.outfeed.incoming.path_header import count_hops, relays, sites
from forebay.outfeed.incoming.traits import ALL, ArticleTraits, wanted
from forebay.outfeed.incoming.wildmat import Match, Wildmat, compile_wildmat

_MAX_REPORTED_GROUPS = 5


class Refusal(NamedTuple):
    """The reason that a peer does not receive an article."""

    rule: str
    """The name of the Peerfeed setting that excludes the article, such as `maxSize`."""
    detail: str
    """Human-readable description of the mismatch."""


@dataclass(frozen=True)
class PeerRules:
    """The routing rules of one peer. For each maximum, None means no limit."""

    number: int
    """The peer's number, from 0, which is its bit position in bitmaps of peers.

    The numbers of the peers need not be consecutive.
    """
    groups: str = "*"
    """Comma-separated newsgroup patterns, optionally prefixed with `!` or `@`."""
    required_groups: str = ""
    """Comma-separated newsgroup patterns that at least one of an article's newsgroups must match.

    This rule applies in addition to `groups`. An empty string means no requirement.
    """
    distributions: tuple[str, ...] = ()
    """Wanted distributions, or unwanted ones prefixed with `!`. Empty accepts all."""
    needs_distribution: bool = False
    """Whether to exclude articles without a Distribution header, which otherwise always pass."""
    path_identity: frozenset[str] = frozenset()
    """The peer's own names. Articles that it has relayed are excluded. Case-insensitive."""
    exclude_path: frozenset[str] = frozenset()
    """Articles with one of these sites in Path are excluded. Case-insensitive."""
    min_size: int = 0
    """Minimum article size in bytes in wire form. `max_size` is measured in the same way."""
    max_size: int | None = None
    min_crossposts: int = 0
    """Minimum number of newsgroups."""
    max_crossposts: int | None = None
    max_followups: int | None = None
    """Maximum number of newsgroups to which a reply (followup) to the article would be posted."""
    max_spread: int | None = None
    """Limit on how widely an article may be cross-posted.

    The value that is limited is the article's number of newsgroups, plus the square of the number of newsgroups to
    which a reply (followup) would be posted.
    """
    min_hops: int = 0
    """Minimum number of sites in Path."""
    max_hops: int | None = None
    article_types: tuple[str, ...] = ()
    """Wanted article types, or unwanted ones prefixed with `!`. Empty accepts all."""
    originators: str = ""
    """Comma-separated patterns for the name of the server at which an article was first posted (its originator).

    The peer receives only matching articles; see also `unnamed_originator`. An empty string accepts all articles.
    """
    unnamed_originator: bool = False
    """Whether articles without an originator pass the `originators` rule."""
    hashfeed: tuple[HashShare, ...] = ()
    """The ranges of message ID hashes that the peer receives. If it is empty, no article is excluded by hash."""
    control_groups: bool = False
    """Whether the `groups` patterns are also matched against a control message's pseudo-group.

    That is the group in which the INN news server files the message, such as `control.cancel`.
    """

    def __post_init__(self) -> None:
        for patterns in filter(None, (self.groups, self.required_groups, self.originators)):
            compile_wildmat(patterns)

    @property
    def bit(self) -> int:
        """The peer's bit in a bitmap of peers."""
        return 1 << self.number

    @cached_property
    def excluded(self) -> frozenset[bytes]:
        """The site names in `exclude_path` as lower-case bytes, for comparison with a Path header's entries."""
        return frozenset(site.lower().encode() for site in self.exclude_path)

    @cached_property
    def identities(self) -> frozenset[bytes]:
        """The peer's own site names as lower-case bytes, for comparison with a Path header's entries."""
        return frozenset(site.lower().encode() for site in self.path_identity)

    @cached_property
    def wildmat(self) -> Wildmat:
        """The newsgroup patterns, compiled."""
        return compile_wildmat(self.groups)

    @property
    def uses_traits(self) -> bool:
        """Whether any rule depends on an article's type, followups or originator, which cost extra parsing."""
        limits = (self.max_followups, self.max_spread)
        return bool(self.article_types or self.originators) or any(limit is not None for limit in limits)

    def refusal(self, article: Article) -> Refusal | None:
        """Return the first rule that excludes an article, or None if the peer wants it."""
        return (
            self._groups_refusal(article)
            or self.subscription_refusal(article.groups, article.distributions)
            or self._path_refusal(article)
            or self._size_refusal(article)
            or self._hops_refusal(article)
            or (self.traits_refusal(ArticleTraits(article)) if self.uses_traits else None)
            or self._hash_refusal(article)
        )

    @property
    def limits_subscription(self) -> bool:
        """Whether the peer has a rule on required newsgroups, distributions or the number of newsgroups."""
        limits_crossposts = self.min_crossposts or self.max_crossposts is not None
        return bool(self.required_groups or self.distributions or self.needs_distribution or limits_crossposts)

    def subscription_refusal(self, groups: tuple[bytes, ...], distributions: tuple[bytes, ...]) -> Refusal | None:
        """Return why the peer does not receive an article with these newsgroups and distributions, or None.

        This checks the rules on required groups, distributions and crossposts, in that order. It does not check the
        peer's `groups` patterns.
        """
        return (
            self._required_groups_refusal(groups)
            or self.distribution_refusal(distributions)
            or self._crosspost_refusal(len(groups))
        )

    def match_groups(self, groups: tuple[bytes, ...], control_group: bytes) -> Match:
        """Match an article's newsgroups against the peer's `groups` patterns.

        If no group is wanted or poisoned and `control_groups` is set, also try `control_group`, the pseudo-group of a
        control message. As in the INN news server, an `@` (poison) pattern that matches only the pseudo-group does not
        exclude the article.
        """
        found = self.wildmat.match_all(groups)
        if found is Match.NO and control_group and self.control_groups:
            return Match.YES if self.wildmat.match(control_group) is Match.YES else Match.NO
        return found

    def _groups_refusal(self, article: Article) -> Refusal | None:
        groups = article.groups
        match self.match_groups(groups, article.control_group):
            case Match.POISON:
                poisoned = next(group for group in groups if self.wildmat.match(group) is Match.POISON)
                return Refusal("groups", f"{_text(poisoned)} is poisoned by {self.wildmat.decider(poisoned)}")
            case Match.NO:
                return Refusal(
                    "groups", f"none of {_text(b','.join(groups))} is in {self.groups}{self._excluded(groups)}"
                )
        return None

    def _excluded(self, groups: tuple[bytes, ...]) -> str:
        """Return text for a refusal message that says which `!` or `@` pattern excludes each of these newsgroups.

        Only the first few newsgroups are examined.
        """
        deciders = [(group, self.wildmat.decider(group)) for group in groups[:_MAX_REPORTED_GROUPS]]
        return "".join(f"; {_text(group)} is excluded by {pattern}" for group, pattern in deciders if pattern)

    def _required_groups_refusal(self, groups: tuple[bytes, ...]) -> Refusal | None:
        if not self.required_groups:
            return None
        if any(compile_wildmat(self.required_groups).match(group) is Match.YES for group in groups):
            return None
        return Refusal("requiredGroups", f"none of {_text(b','.join(groups))} is in {self.required_groups}")

    def distribution_refusal(self, distributions: tuple[bytes, ...]) -> Refusal | None:
        """Return why the peer does not want an article with this Distribution header, or None if it does.

        One wanted distribution is enough, as in newsfeeds(5). Matching is case-insensitive (RFC 5536 section 3.2.4).
        """
        if self.needs_distribution and not distributions:
            return Refusal("needsDistribution", "it has no Distribution header")
        if not distributions or not self.distributions:
            return None
        if any(self._distribution_passes(_text(word)) for word in distributions):
            return None
        return Refusal(
            "distributions", f"{_text(b','.join(distributions))} does not match {','.join(self.distributions)}"
        )

    def _distribution_passes(self, word: str) -> bool:
        for listed in self.distributions:
            if listed.removeprefix("!").lower() == word.lower():
                return not listed.startswith("!")
        return any(listed.startswith("!") for listed in self.distributions)

    def _path_refusal(self, article: Article) -> Refusal | None:
        entries = sites(article.path)
        own = self.identities.intersection(relays(entries))
        met = own | self.excluded.intersection(entries)
        if not met:
            return None
        rule = "pathIdentity" if own else "excludePath"
        return Refusal(rule, f"it passed through {_text(b', '.join(sorted(met)))}")

    def _size_refusal(self, article: Article) -> Refusal | None:
        if article.size < self.min_size:
            return Refusal("minSize", f"{article.size} bytes, at least {self.min_size} required")
        if self.max_size is not None and article.size > self.max_size:
            return Refusal("maxSize", f"{article.size} bytes, at most {self.max_size} allowed")
        return None

    def _crosspost_refusal(self, count: int) -> Refusal | None:
        if count < self.min_crossposts:
            return Refusal("minCrossposts", f"{Count(count, 'group')}, at least {self.min_crossposts} required")
        if self.max_crossposts is None or count <= self.max_crossposts:
            return None
        return Refusal("maxCrossposts", f"{Count(count, 'group')}, at most {self.max_crossposts} allowed")

    def _hops_refusal(self, article: Article) -> Refusal | None:
        if not self.min_hops and self.max_hops is None:
            return None
        hops = count_hops(article.path, sites(article.path))
        if hops < self.min_hops:
            return Refusal("minHops", f"it passed through {Count(hops, 'site')}, at least {self.min_hops} required")
        if self.max_hops is None or hops <= self.max_hops:
            return None
        return Refusal("maxHops", f"it passed through {Count(hops, 'site')}, at most {self.max_hops} allowed")

    def traits_refusal(self, traits: ArticleTraits) -> Refusal | None:
        """Return the first followup, type or originator rule that excludes an article."""
        return self._followups_refusal(traits) or self._kind_refusal(traits) or self._originator_refusal(traits)

    def _followups_refusal(self, traits: ArticleTraits) -> Refusal | None:
        if self.max_followups is not None and traits.followups > self.max_followups:
            return Refusal(
                "maxFollowups",
                f"followups go to {Count(traits.followups, 'group')}, at most {self.max_followups} allowed",
            )
        if self.max_spread is not None and traits.spread > self.max_spread:
            return Refusal("maxSpread", f"spread is {traits.spread}, at most {self.max_spread} allowed")
        return None

    def _kind_refusal(self, traits: ArticleTraits) -> Refusal | None:
        if not self.article_types or wanted(self.article_types, traits.kinds):
            return None
        return Refusal(
            "articleTypes",
            f"it is {', '.join(sorted(traits.kinds - {ALL}))}, which does not match {','.join(self.article_types)}",
        )

    def _originator_refusal(self, traits: ArticleTraits) -> Refusal | None:
        if not self.originators:
            return None
        if not traits.originator:
            return None if self.unnamed_originator else Refusal("originators", "it has no originator")
        if compile_wildmat(self.originators).match(traits.originator) is Match.YES:
            return None
        return Refusal("originators", f"{_text(traits.originator)} is not in {self.originators}")

    def _hash_refusal(self, article: Article) -> Refusal | None:
        if not self.hashfeed or any(share.takes(article.message_id) for share in self.hashfeed):
            return None
        return Refusal("hashfeed", "; ".join(_missed(share, article.message_id) for share in self.hashfeed))


def _text(name: bytes) -> str:
    return name.decode("utf-8", "replace")


def _missed(share: HashShare, message_id: bytes) -> str:
    position = share.position(message_id)
    return f"its hash is {position} of {share.modulus}, outside {share.first}-{share.last}"
