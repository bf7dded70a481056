"""Routing: computes which peers want an article, in time independent of the number of peers."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import NamedTuple

from forebay.outfeed.incoming.article import Article
from forebay.outfeed.incoming.hashfeed import hash_value, message_digest
from forebay.outfeed.incoming.path_header import count_hops, relays, sites
from forebay.outfeed.incoming.rules import PeerRules, Refusal
from forebay.outfeed.incoming.traits import ArticleTraits
from forebay.outfeed.incoming.wildmat import Match, Wildmat

_CACHED_SUBSCRIPTIONS = 8192
_CACHED_NAME_BYTES = 1000
_CACHED_GROUPS = 32_768
_CACHED_GROUP_BYTES = 100
_CACHED_TRAITS = 8192
_CACHED_PATHS = 4096

_TraitKey = tuple[int, int, frozenset[str], bytes]
_Hash = tuple[int, int, bool]
"""The parameters of a message ID hash that divides articles among peers.

They are the modulus, the byte offset in the digest, and whether the sum of the ID's bytes is used instead of a digest.
"""


class RoutingDecision(NamedTuple):
    """Whether one peer receives an article and, if not, which routing rule excludes the article."""

    peer: int
    refusal: Refusal | None
    """The rule that excludes the article, or None if the peer wants it."""


class Ranges:
    """Maps a number to the bitmap of the peers whose range contains it, by binary search."""

    def __init__(self, ranges: Iterable[tuple[int, int | None, int]]) -> None:
        """Build the table from inclusive (low, high, bitmap) tuples. A `high` of None is unbounded."""
        edges: defaultdict[int, int] = defaultdict(int)
        items = list(ranges)
        for low, high, _ in items:
            edges[low] = 0
            if high is not None:
                edges[high + 1] = 0
        self._starts = sorted(edges)
        self._bitmaps = [0] + [
            _union(bits for low, high, bits in items if low <= start and (high is None or start <= high))
            for start in self._starts
        ]

    def __getitem__(self, number: int) -> int:
        return self._bitmaps[bisect_right(self._starts, number)]


class Routing:
    """Decides which peers receive an article, using the compiled routing rules of all peers.

    It is immutable, and is cheap to rebuild when the configuration changes. It caches its results for each newsgroup,
    for each combination of newsgroups and distributions, and for each Path header.
    """

    def __init__(self, rules: Iterable[PeerRules]) -> None:
        """Compile the peers' rules. Raises `ValueError` if two peers have the same number."""
        items = sorted(rules, key=lambda rule: rule.number)
        peers = {rule.number: rule for rule in items}
        if len(peers) != len(items):
            raise ValueError("duplicate peer number: each peer needs its own bit")
        self.rules: Mapping[int, PeerRules] = MappingProxyType(peers)
        self._subscriptions: dict[tuple[tuple[bytes, ...], tuple[bytes, ...], bytes], int] = {}
        self._groups: dict[bytes, tuple[int, int]] = {}
        self._wildmats: defaultdict[Wildmat, int] = defaultdict(int)
        for rule in items:
            self._wildmats[rule.wildmat] |= rule.bit
        self._control_peers = _union(rule.bit for rule in items if rule.control_groups)
        self._subscription_rules = [rule for rule in items if rule.limits_subscription]
        self._sizes = Ranges((rule.min_size, rule.max_size, rule.bit) for rule in items)
        self._reads_size = any(rule.min_size or rule.max_size is not None for rule in items)
        self._paths: dict[bytes, int] = {}
        self._hops = Ranges((rule.min_hops, rule.max_hops, rule.bit) for rule in items)
        self._excluding: defaultdict[bytes, int] = defaultdict(int)
        self._identities: defaultdict[bytes, int] = defaultdict(int)
        for rule in items:
            for site in rule.identities:
                self._identities[site] |= rule.bit
            for site in rule.excluded:
                self._excluding[site] |= rule.bit
        self._reads_hops = any(rule.min_hops or rule.max_hops is not None for rule in items)
        self._reads_path = bool(self._excluding or self._identities) or self._reads_hops
        self._unhashed = _union(rule.bit for rule in items if not rule.hashfeed)
        self._hashed = _hash_tables(items)
        self._trait_rules = [rule for rule in items if rule.uses_traits]
        self._without_trait_rules = _union(rule.bit for rule in items if not rule.uses_traits)
        self._trait_cache: dict[_TraitKey, int] = {}

    def route(self, article: Article) -> int:
        """Return the bitmap of the peers that want an article."""
        subscription = (article.groups, article.distributions, article.control_group)
        peers = self._subscriptions.get(subscription)
        if peers is None:
            peers = self._subscribe(*subscription)
        if self._reads_size:
            peers &= self._sizes[len(article.wire)]
        if peers and self._reads_path:
            peers &= self._by_path(article.path)
        if peers and self._hashed:
            peers &= self._by_hash(article.message_id)
        if self._trait_rules and peers & ~self._without_trait_rules:
            peers &= self._by_traits(ArticleTraits(article))
        return peers

    def explain(self, article: Article) -> list[RoutingDecision]:
        """Return each peer's decision, with the reason for any refusal, ordered by peer number."""
        return [RoutingDecision(number, rule.refusal(article)) for number, rule in self.rules.items()]

    def _subscribe(self, groups: tuple[bytes, ...], distributions: tuple[bytes, ...], control_group: bytes) -> int:
        peers = poisoned = 0
        for group in groups:
            wanting, poisoning = self._groups.get(group) or self._match(group)
            peers |= wanting
            poisoned |= poisoning
        if control_group:
            peers |= (self._groups.get(control_group) or self._match(control_group))[0] & self._control_peers
        peers &= ~poisoned
        for rule in self._subscription_rules:
            if peers & rule.bit and rule.subscription_refusal(groups, distributions):
                peers ^= rule.bit
        if sum(map(len, groups + distributions)) <= _CACHED_NAME_BYTES:
            if len(self._subscriptions) >= _CACHED_SUBSCRIPTIONS:
                self._subscriptions.clear()
            self._subscriptions[groups, distributions, control_group] = peers
        return peers

    def _match(self, group: bytes) -> tuple[int, int]:
        """Return two bitmaps of peers for a newsgroup: those that want it, and those that poison it.

        A peer that poisons a group with an `@` pattern gets no article that is posted to it.
        """
        wanting = poisoning = 0
        for wildmat, peers in self._wildmats.items():
            if (found := wildmat.match(group)) is Match.YES:
                wanting |= peers
            elif found is Match.POISON:
                poisoning |= peers
        if len(group) <= _CACHED_GROUP_BYTES:
            if len(self._groups) >= _CACHED_GROUPS:
                self._groups.clear()
            self._groups[group] = wanting, poisoning
        return wanting, poisoning

    def _by_path(self, path: bytes) -> int:
        if (peers := self._paths.get(path)) is not None:
            return peers
        passed = sites(path)
        peers = self._hops[count_hops(path, passed)] if self._reads_hops else -1
        for site in self._excluding.keys() & passed:
            peers &= ~self._excluding[site]
        if named := self._identities.keys() & passed:
            for site in named.intersection(relays(passed)):
                peers &= ~self._identities[site]
        if len(path) <= _CACHED_NAME_BYTES:
            if len(self._paths) >= _CACHED_PATHS:
                self._paths.clear()
            self._paths[path] = peers
        return peers

    def _by_traits(self, traits: ArticleTraits) -> int:
        """Return the bitmap of the peers that accept an article's type, followup groups and originator.

        The result is cached.
        """
        key = (traits.followups, traits.spread, traits.kinds, traits.originator)
        peers = self._trait_cache.get(key)
        if peers is None:
            if len(self._trait_cache) >= _CACHED_TRAITS:
                self._trait_cache.clear()
            matching = _union(rule.bit for rule in self._trait_rules if rule.traits_refusal(traits) is None)
            peers = self._trait_cache[key] = self._without_trait_rules | matching
        return peers

    def _by_hash(self, message_id: bytes) -> int:
        digest = message_digest(message_id)
        peers = self._unhashed
        for (modulus, offset, sums), shares in self._hashed:
            value = sum(message_id) if sums else hash_value(digest, offset)
            peers |= shares[value % modulus + 1]
        return peers


def _hash_tables(rules: list[PeerRules]) -> list[tuple[_Hash, Ranges]]:
    """Build the lookup tables that map the hash of a message ID to the peers that receive the article.

    Peers can hash message IDs in different ways, so there is one table for each way in use.
    """
    tables: defaultdict[_Hash, list[tuple[int, int | None, int]]] = defaultdict(list)
    for rule in rules:
        for share in rule.hashfeed:
            tables[share.modulus, share.offset, share.sums].append((share.first, share.last, rule.bit))
    return [(method, Ranges(ranges)) for method, ranges in tables.items()]


def _union(bitmaps: Iterable[int]) -> int:
    union = 0
    for bitmap in bitmaps:
        union |= bitmap
    return union
