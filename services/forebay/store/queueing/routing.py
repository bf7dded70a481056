"""Which queues an address reaches: exact addresses and patterns, remembered by address."""

from collections.abc import Iterable, Mapping

MAX_CACHED_ADDRESSES = 10_000
"""Addresses whose queues are remembered; beyond it all are looked up afresh."""


class _Node:
    """What follows after some words of a pattern."""

    __slots__ = ("children", "names")

    def __init__(self) -> None:
        self.children: dict[str, _Node] = {}
        self.names: list[str] = []
        """Queues whose pattern ends here."""


class RoutingTable:
    """Bindings of queues. A pattern is words separated by dots; `*` is any one word, `#` any number of words."""

    def __init__(self) -> None:
        self._root = _Node()
        self._order: dict[str, int] = {}
        self._cache: dict[str, tuple[str, ...]] = {}

    def bind(self, bindings: Mapping[str, Iterable[str]]) -> None:
        """Make these all the bindings there are: patterns by name of the queue."""
        self._root = _Node()
        self._order = {name: index for index, name in enumerate(bindings)}
        self._cache = {}
        for name, patterns in bindings.items():
            for pattern in patterns:
                node = self._root
                for word in pattern.split("."):
                    node = node.children.setdefault(word, _Node())
                node.names.append(name)

    def queues(self, address: str) -> tuple[str, ...]:
        """Names of the queues that an address reaches, each once, in the order in which they were bound."""
        found = self._cache.get(address)
        if found is None:
            if len(self._cache) >= MAX_CACHED_ADDRESSES:
                self._cache.clear()
            found = self._cache[address] = tuple(sorted(self._find(address.split(".")), key=self._order.__getitem__))
        return found

    def _find(self, words: list[str]) -> set[str]:
        """Walk all patterns at once, a word at a time, so that many `#` cost no more than the patterns are long."""
        nodes = _hash_closure(self._root)
        for word in words:
            advanced: set[_Node] = set()
            for node, is_hash in nodes.items():
                if is_hash:
                    advanced.add(node)
                for key in (word, "*"):
                    if key in node.children:
                        advanced.add(node.children[key])
            nodes = _reached(advanced, nodes)
        return {name for node in nodes for name in node.names}


def _reached(advanced: Iterable[_Node], before: Mapping[_Node, bool]) -> dict[_Node, bool]:
    """Those nodes, and what `#` for no word reaches from them; True: more words may follow at this place."""
    reached: dict[_Node, bool] = {}
    for node in advanced:
        for each, is_hash in _hash_closure(node, is_hash=before.get(node, False)).items():
            reached[each] = reached.get(each, False) or is_hash
    return reached


def _hash_closure(node: _Node, *, is_hash: bool = False) -> dict[_Node, bool]:
    """A node and those behind it by a `#` that stands for no word."""
    reached = {node: is_hash}
    while (hash_ := node.children.get("#")) is not None:
        reached[hash_] = True
        node = hash_
    return reached
