"""Matches the headers of a message against the bindings of a headers exchange, using a trie of conditions. No I/O.

A *condition* is a header's name together with the value that it must have, or with None if any value will do. A binding
with `x-match: all` is one path of the trie, and a binding with `any` has a short path for each condition. A search
follows only the conditions that the message meets, so it never visits the bindings for other values.
"""

import json
from collections.abc import Hashable, Mapping
from itertools import count
from typing import Any

from forebay.store.amqp_codec.fields import header_text

type _Condition = tuple[str, Hashable]
type _Path = tuple[_Condition, ...]


class _Node:
    """A trie node: the first conditions of some bindings, in the order of the headers' names."""

    __slots__ = ("children", "ends")

    def __init__(self) -> None:
        self.children: dict[_Condition, _Node] = {}
        self.ends: dict[Any, bool] = {}
        """The bindings that have no further condition, each with whether this path also applies to typed headers."""


class HeaderIndex[T: Hashable]:
    """The bindings of one headers exchange, indexed by the header values that they require."""

    def __init__(self) -> None:
        self._root = _Node()
        self._serial_numbers = count()
        self._order: dict[T, int] = {}

    def add(self, binding: T, arguments: str) -> None:
        """Index a new binding. `arguments` is a JSON object, or empty."""
        self._order[binding] = next(self._serial_numbers)
        for path, is_typed in _paths(arguments).items():
            node = self._root
            for condition in path:
                node = node.children.setdefault(condition, _Node())
            node.ends[binding] = is_typed

    def remove(self, binding: T, arguments: str) -> None:
        """Remove a binding that was added with these arguments."""
        del self._order[binding]
        for path in _paths(arguments):
            nodes = [self._root]
            for condition in path:
                nodes.append(nodes[-1].children[condition])
            del nodes[-1].ends[binding]
            for condition in reversed(path):
                if (node := nodes.pop()).ends or node.children:
                    break
                del nodes[-1].children[condition]

    def match_text(self, headers: Mapping[str, str]) -> set[T]:
        """Return the bindings that match these headers if the bindings' values are converted to text."""
        return {binding for node in self._reach(headers) for binding in node.ends}

    def match_typed(self, headers: Mapping[str, Any]) -> set[T]:
        """Return the bindings that match the headers of an AMQP message, in which a number differs from its text."""
        nodes = self._reach({name: _typed_key(value) for name, value in headers.items()})
        return {binding for node in nodes for binding, is_typed in node.ends.items() if is_typed}

    def in_order(self, bindings: set[T]) -> list[T]:
        """Return bindings of this index in the order in which they were added."""
        return sorted(bindings, key=self._order.__getitem__)

    def _reach(self, headers: Mapping[str, Hashable]) -> list[_Node]:
        met = {(name, value) for name in headers for value in (headers[name], None)}
        reached = [self._root]
        for node in reached:
            if children := node.children:
                # The intersection iterates over the smaller side.
                reached += [children[condition] for condition in children.keys() & met]
        return reached


def _paths(arguments: str) -> dict[_Path, bool]:
    """Return the trie paths of a binding, each with whether it applies to typed headers as well as to text."""
    values = json.loads(arguments or "{}")
    mode = str(values.pop("x-match", "all"))
    wanted = [(name, values[name]) for name in sorted(values) if mode.endswith("with-x") or not name.startswith("x-")]
    paths: dict[_Path, bool] = {}
    for group in [[item] for item in wanted] if mode.startswith("any") else [wanted]:
        paths[tuple((name, None if value is None else header_text(value)) for name, value in group)] = False
        paths[tuple((name, _typed_key(value)) for name, value in group)] = True
    return paths


def _typed_key(value: object) -> Hashable:
    """Return a key that is equal for header values that match. Unlike in Python, `true` is not the number 1."""
    return (bool, value) if isinstance(value, bool) else _frozen(value)


def _frozen(value: object) -> Hashable:
    if isinstance(value, list):
        return list, *map(_frozen, value)
    if isinstance(value, dict):
        return dict, frozenset((name, _frozen(item)) for name, item in value.items())
    return value
