"""Matches addresses against queue bindings, using a trie of patterns."""

from collections.abc import Hashable, Iterable, Mapping
from itertools import count
from typing import Any

WORDS_PER_STEP = 256
"""Number of an address's words that are matched together, which limits the size of the bit masks."""


class _Node:
    """A trie node: one prefix of a pattern."""

    __slots__ = ("children", "is_hash", "names")

    def __init__(self, word: str = "") -> None:
        self.is_hash = word == "#"
        self.children: dict[str, _Node] = {}
        self.names: dict[Any, int] = {}
        """The destinations that are bound with the pattern that ends at this trie node.

        Each value is a serial number that gives the order in which the bindings were added.
        """


class RoutingTable[T: Hashable]:
    """Topic bindings. A pattern is dot-separated words; `*` matches one word and `#` zero or more."""

    def __init__(self) -> None:
        self._root = _Node()
        self._order = count()

    def bind(self, bindings: Mapping[T, Iterable[str]]) -> None:
        """Replace all bindings with these patterns, given by destination."""
        self._root = _Node()
        for name, patterns in bindings.items():
            for pattern in patterns:
                self.add(name, pattern)

    def add(self, name: T, pattern: str) -> None:
        """Bind a destination to a pattern."""
        node = self._root
        for word in pattern.split("."):
            node = node.children.setdefault(word, _Node(word))
        node.names[name] = next(self._order)

    def remove(self, name: T, pattern: str) -> None:
        """Remove the binding of a destination to a pattern."""
        words, path = pattern.split("."), [self._root]
        for word in words:
            path.append(path[-1].children[word])
        del path[-1].names[name]
        while words and not (path[-1].names or path[-1].children):
            path.pop()
            del path[-1].children[words.pop()]

    def queues(self, address: str) -> tuple[T, ...]:
        """Return the destinations that match an address, once each, in binding order."""
        words, nodes = address.split("."), {self._root: None}
        for start in range(0, len(words), WORDS_PER_STEP):
            nodes = _advance(nodes, words[start : start + WORDS_PER_STEP])
        order = {name: order for node in nodes for name, order in node.names.items()}
        return tuple(sorted(order, key=order.__getitem__))


def _advance(starts: dict[_Node, None], words: list[str]) -> dict[_Node, None]:
    """Return the trie nodes to which `words` lead from any of the nodes `starts`, which this function empties.

    Each node is visited once, so repeated `#` wildcards cause no backtracking. It gets a bit mask, in which bit N is
    set if the first N words lead to it. Both `starts` and the result have each node before its descendants.
    """
    places, end = _places(words), 1 << len(words)
    reached: dict[_Node, None] = {}
    for start in list(starts):
        pending = [(start, 0)] if start in starts else []
        while pending:
            node, mask = pending.pop()
            if node in starts:
                del starts[node]
                mask |= 1
            if node.is_hash:  # It can take any number of words, which sets all bits above the lowest.
                mask = 2 * end - (mask & -mask)
            if mask & end:
                reached[node] = None
            if children := node.children:
                for word in children if len(children) < len(places) else places:
                    if word in children and (taken := mask & places.get(word, 0)):
                        pending.append((children[word], taken << 1))  # noqa: PERF401 - a comprehension is slower
                if "#" in children:
                    pending.append((children["#"], mask))
    return reached


def _places(words: list[str]) -> dict[str, int]:
    """Map each pattern word that matches one of `words` to a mask of the indexes at which it does. `#` is left out."""
    places = {"*": (1 << len(words)) - 1}
    for at, word in enumerate(words):
        places[word] = places.get(word, 0) | 1 << at
    places.pop("#", None)
    return places
