"""An index that finds matching URIs and patterns without scanning all of them."""

from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain

from forebay.protocols.conduit.uri.pattern import compile_pattern
from forebay.protocols.conduit.uri.syntax import is_pattern, literal_prefix, literal_suffix

_AFTER_ALL = "\x7f"
"""Sorts after every character that is valid in a URI."""


class UriIndex[V]:
    """A multimap keyed by valid URIs and patterns.

    A lookup tests only the keys that share a segment, a trigram, a prefix or a suffix with the search term.
    """

    def __init__(self) -> None:
        self._values: dict[str, list[V]] = {}
        self._literals = _Literals()
        self._patterns = _Patterns()

    def __len__(self) -> int:
        return len(self._values)

    def add(self, uri: str, value: V) -> None:
        """Add a value under a URI or pattern."""
        if uri not in self._values:
            self._values[uri] = []
            self._kind(uri).add(uri)
        self._values[uri].append(value)

    def remove(self, uri: str, value: V) -> None:
        """Remove a value. Raises `KeyError` if it is not present."""
        values = self._values.get(uri, [])
        if value not in values:
            raise KeyError(uri)
        values.remove(value)
        if not values:
            del self._values[uri]
            self._kind(uri).remove(uri)

    def exactly(self, uri: str) -> list[V]:
        """Return the values stored under exactly this URI or pattern."""
        return list(self._values.get(uri, ()))

    def matching(self, uri: str) -> list[V]:
        """Return the values of all URIs and patterns that match `uri`, in no particular order."""
        return [value for found in self.uris_matching(uri) for value in self._values[found]]

    def uris_matching(self, uri: str) -> Iterator[str]:
        """Yield the URIs and patterns that match `uri`. The index must not change during iteration."""
        if is_pattern(uri):
            sought = compile_pattern(uri)
            yield from filter(sought.matches, self._literals.candidates(uri))
            yield from (
                found for found in self._patterns.pattern_candidates(uri) if sought.intersects(compile_pattern(found))
            )
        else:
            if uri in self._values:
                yield uri
            yield from (found for found in self._patterns.candidates(uri) if compile_pattern(found).matches(uri))

    def _kind(self, uri: str) -> _Literals | _Patterns:
        return self._patterns if is_pattern(uri) else self._literals


class _Literals:
    """URIs without wildcards, indexed by path segment."""

    def __init__(self) -> None:
        self._by_part: dict[str, set[str]] = {}
        self._affixes = AffixIndex()

    def add(self, uri: str) -> None:
        self._affixes.add(uri)
        for part in _whole_parts(uri):
            self._by_part.setdefault(part, set()).add(uri)

    def remove(self, uri: str) -> None:
        self._affixes.remove(uri)
        for part in _whole_parts(uri):
            _discard(self._by_part, part, uri)

    def candidates(self, uri: str) -> Iterable[str]:
        """Return the URIs that may match a pattern."""
        groups = [self._by_part.get(part, set()) for part in _whole_parts(uri)]
        rarest = min(groups, key=len, default=None)
        count, compatible = self._affixes.compatible(uri)
        return compatible if rarest is None or count < len(rarest) else rarest


class _Patterns:
    """An index of wildcard patterns by their trigrams (three consecutive literal characters).

    Each pattern is stored under one of its trigrams: the one that had the fewest patterns when it was added.
    """

    def __init__(self) -> None:
        self._by_gram: dict[str, set[str]] = {}
        self._gram_of: dict[str, str] = {}
        self._loose = AffixIndex()
        """The patterns that the trigram index cannot hold. They lack three non-wildcard characters in a row."""
        self._affixes = AffixIndex()
        """All patterns, indexed by their literal prefix and suffix."""

    def add(self, uri: str) -> None:
        self._affixes.add(uri)
        gram = min(_grams(uri), key=lambda gram: len(self._by_gram.get(gram, ())), default=None)
        if gram is None:
            self._loose.add(uri)
        else:
            self._gram_of[uri] = gram
            self._by_gram.setdefault(gram, set()).add(uri)

    def remove(self, uri: str) -> None:
        self._affixes.remove(uri)
        gram = self._gram_of.pop(uri, None)
        if gram is None:
            self._loose.remove(uri)
        else:
            _discard(self._by_gram, gram, uri)

    def candidates(self, uri: str) -> Iterator[str]:
        """Yield the patterns that may match a URI without wildcards."""
        if self._by_gram:
            for gram in self._by_gram.keys() & _grams(uri):
                yield from self._by_gram[gram]
        if self._loose:
            yield from self._loose.compatible(uri)[1]

    def pattern_candidates(self, uri: str) -> Iterator[str]:
        """Return the stored patterns that may match some of the same URIs as the pattern `uri`."""
        return self._affixes.compatible(uri)[1]


def _grams(uri: str) -> set[str]:
    """Return the three-character substrings of a URI or pattern that contain no wildcard.

    Any URI that matches the pattern contains all of them.
    """
    grams = {uri[at : at + 3] for at in range(len(uri) - 2)}
    return {gram for gram in grams if not is_pattern(gram)} if is_pattern(uri) else grams


def _whole_parts(uri: str) -> set[str]:
    """Return the path segments of a URI or pattern that contain no wildcard.

    Any URI that matches the pattern must have all of these segments.
    """
    return {part for part in uri.split("/") if part and not is_pattern(part)}


def _discard(groups: dict[str, set[str]], part: str, uri: str) -> None:
    groups[part].discard(uri)
    if not groups[part]:
        del groups[part]


class AffixIndex:
    """URIs and patterns, indexed by their literal prefix and suffix."""

    def __init__(self) -> None:
        self._prefixes = _SortedKeys()
        self._suffixes = _SortedKeys()

    def __bool__(self) -> bool:
        return bool(self._prefixes.lengths)

    def add(self, uri: str) -> None:
        """Add a URI or pattern."""
        self._prefixes.add(literal_prefix(uri), uri)
        self._suffixes.add(literal_suffix(uri)[::-1], uri)

    def remove(self, uri: str) -> None:
        """Remove a URI or pattern."""
        self._prefixes.remove(literal_prefix(uri), uri)
        self._suffixes.remove(literal_suffix(uri)[::-1], uri)

    def compatible(self, uri: str) -> tuple[int, Iterator[str]]:
        """Return the number of stored URIs and patterns that may match `uri`, and an iterator over them.

        They are found by literal prefix or by literal suffix, whichever gives fewer.
        """
        candidates = (
            self._prefixes.compatible(literal_prefix(uri)),
            self._suffixes.compatible(literal_suffix(uri)[::-1]),
        )
        return min(candidates, key=lambda candidate: candidate[0])


class _SortedKeys:
    """A multimap from string keys to URIs. The keys are kept sorted, so they can be searched by prefix."""

    def __init__(self) -> None:
        self.lengths: Counter[int] = Counter()
        """The number of keys of each length. A search tries only the prefixes of these lengths."""
        self._order: list[str] = []
        self._uris: dict[str, set[str]] = {}

    def add(self, key: str, uri: str) -> None:
        uris = self._uris.get(key)
        if uris is None:
            uris = self._uris[key] = set()
            insort(self._order, key)
            self.lengths[len(key)] += 1
        uris.add(uri)

    def remove(self, key: str, uri: str) -> None:
        uris = self._uris[key]
        uris.remove(uri)
        if not uris:
            del self._uris[key]
            del self._order[bisect_left(self._order, key)]
            self.lengths[len(key)] -= 1
            if not self.lengths[len(key)]:
                del self.lengths[len(key)]

    def compatible(self, key: str) -> tuple[int, Iterator[str]]:
        """Find the URIs whose key starts with `key`, or is itself a prefix of `key`.

        Return their number and an iterator over them.
        """
        start, stop = bisect_left(self._order, key), bisect_left(self._order, key + _AFTER_ALL)
        shorter = [part for length in self.lengths if length < len(key) and (part := key[:length]) in self._uris]
        groups = [self._uris[found] for found in shorter + self._order[start:stop]]
        return sum(map(len, groups)), chain.from_iterable(groups)
