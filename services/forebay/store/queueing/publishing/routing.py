"""Matches addresses against queue bindings, using a trie of patterns."""

from collections.abc import Hashable, Iterable, Mapping
from itertools import count
from typing import Any


class _Node:
    """A trie node: one prefix of a pattern."""

    __slots__ = ("children", "names")

    def __init__(self) -> None:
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
            node = node.children.setdefault(word, _Node())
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
        order = self._find(address.split("."))
        return tuple(sorted(order, key=order.__getitem__))

    def _find(self, words: list[str]) -> dict[T, int]:
        """Return the destinations whose topic patterns match the `words` of an address, with their binding order.

        All patterns are matched together, word by word, so that repeated `#` wildcards cause no backtracking.
        """
        nodes: dict[_Node, bool] = {}
        _reach(nodes, self._root, is_hash=False)
        for word in words:
            before, nodes = nodes, {}
            for node, is_hash in before.items():
                if is_hash:
                    _reach(nodes, node, is_hash=True)
                for key in (word, "*"):
                    if key in node.children:
                        _reach(nodes, node.children[key], is_hash=key == "#")
        return {name: order for node in nodes for name, order in node.names.items()}


def _reach(reached: dict[_Node, bool], node: _Node | None, *, is_hash: bool) -> None:
    """Add a trie node to `reached`, with its chain of `#` children, since `#` can match zero words.

    The value in `reached` is True for a `#` node, which can consume more words.
    """
    while node is not None and node not in reached:
        reached[node] = is_hash
        node, is_hash = node.children.get("#"), True
