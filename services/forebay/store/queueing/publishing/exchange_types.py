"""Defines exchanges and bindings, and how each exchange type matches messages against its bindings. No I/O."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.properties import Properties
from forebay.store.queueing.publishing.binding_trie import RoutingTable
from forebay.store.queueing.publishing.consistent_hash import HashRings, weight_of
from forebay.store.queueing.publishing.header_index import HeaderIndex

MATCH_MODES = ("all", "any", "all-with-x", "any-with-x")
CONSISTENT_HASH = "x-consistent-hash"


@dataclass(frozen=True, slots=True)
class ExchangeSpec:
    """The settings of one exchange. The exchange names in it include their virtual host."""

    name: str
    type: str
    durable: bool = True
    auto_delete: bool = False
    internal: bool = False
    alternate: str | None = None
    """The exchange for messages that match no binding."""
    delayed: bool = False
    """Whether the exchange delays each message by the milliseconds in its `x-delay` header."""
    hash_header: str | None = None
    hash_property: str | None = None


class Binding(NamedTuple):
    """A route from an exchange to a queue or to another exchange. Both names include their virtual host."""

    source: str
    destination: str
    key: str = ""
    to_exchange: bool = False
    arguments: str = ""
    """The binding's arguments as a JSON object with sorted keys, or empty."""


class Matcher(ABC):
    """The bindings of one exchange, indexed for its type."""

    reads_message = False

    @abstractmethod
    def add(self, binding: Binding) -> None:
        """Index a new binding."""

    def load(self, bindings: Iterable[Binding]) -> None:
        """Index the bindings that a new exchange already has."""
        for binding in bindings:
            self.add(binding)

    @abstractmethod
    def remove(self, binding: Binding) -> None:
        """Remove a binding from the index."""

    @abstractmethod
    def match(self, key: str, message: pb.Message, *, empty_is_word: bool) -> Iterable[Binding]:
        """Return the bindings of this exchange that match a message with the routing key `key`.

        `empty_is_word` makes an empty key count as one word, so that it matches the topic pattern `*`.
        """


class _DirectMatcher(Matcher):
    def __init__(self) -> None:
        self._by_key: dict[str, dict[Binding, None]] = {}

    def add(self, binding: Binding) -> None:
        self._by_key.setdefault(binding.key, {})[binding] = None

    def remove(self, binding: Binding) -> None:
        discard(self._by_key, binding.key, binding)

    def match(self, key: str, message: pb.Message, *, empty_is_word: bool) -> Iterable[Binding]:
        return self._by_key.get(key, ())


class _FanoutMatcher(Matcher):
    def __init__(self) -> None:
        self._bindings: dict[Binding, None] = {}

    def add(self, binding: Binding) -> None:
        self._bindings[binding] = None

    def remove(self, binding: Binding) -> None:
        del self._bindings[binding]

    def match(self, key: str, message: pb.Message, *, empty_is_word: bool) -> Iterable[Binding]:
        return self._bindings


class _TopicMatcher(Matcher):
    def __init__(self) -> None:
        self._patterns: RoutingTable[Binding] = RoutingTable()

    def add(self, binding: Binding) -> None:
        self._patterns.add(binding, binding.key)

    def load(self, bindings: Iterable[Binding]) -> None:
        self._patterns.bind({binding: [binding.key] for binding in bindings})

    def remove(self, binding: Binding) -> None:
        self._patterns.remove(binding, binding.key)

    def match(self, key: str, message: pb.Message, *, empty_is_word: bool) -> Iterable[Binding]:
        return [found for found in self._patterns.queues(key) if key or empty_is_word or "*" not in found.key]


class _HeadersMatcher(Matcher):
    reads_message = True

    def __init__(self, configured: Collection[Binding]) -> None:
        self._configured = configured
        self._index: HeaderIndex[Binding] = HeaderIndex()

    def add(self, binding: Binding) -> None:
        self._index.add(binding, binding.arguments)

    def remove(self, binding: Binding) -> None:
        self._index.remove(binding, binding.arguments)

    def match(self, key: str, message: pb.Message, *, empty_is_word: bool) -> Iterable[Binding]:
        index, configured = self._index, self._configured
        # Only AMQP messages and the bindings of clients have types. All others are compared as text.
        if not message.amqp_properties:
            return index.in_order(index.match_text(message.headers))
        found = index.match_typed(Properties.decode(message.amqp_properties).headers())
        if configured:
            found = {binding for binding in found if binding not in configured}
            found.update(binding for binding in index.match_text(message.headers) if binding in configured)
        return index.in_order(found)


class _HashMatcher(Matcher):
    reads_message = True

    def __init__(self, spec: ExchangeSpec) -> None:
        self._spec = spec
        self._rings: HashRings[Binding] = HashRings()

    def add(self, binding: Binding) -> None:
        self._rings.add(binding, *_name_and_weight(binding))

    def remove(self, binding: Binding) -> None:
        self._rings.remove(binding, *_name_and_weight(binding))

    def match(self, key: str, message: pb.Message, *, empty_is_word: bool) -> Iterable[Binding]:
        if self._spec.hash_header is not None:
            value = message.headers.get(self._spec.hash_header, "").encode()
        elif self._spec.hash_property:
            value = Properties.of(message).get(self._spec.hash_property, b"")
        else:
            value = message.address.encode()  # Not `key`, so that `CC` makes no second copy.
        owner = self._rings.owner(value)
        return [owner] if owner else []


def _name_and_weight(binding: Binding) -> tuple[str, int]:
    return f"{binding.to_exchange:d}{binding.destination}", weight_of(binding.key) or 1


TYPES: dict[str, Callable[[ExchangeSpec, Collection[Binding]], Matcher]] = {
    "direct": lambda *_: _DirectMatcher(),
    "fanout": lambda *_: _FanoutMatcher(),
    "topic": lambda *_: _TopicMatcher(),
    "headers": lambda _, configured: _HeadersMatcher(configured),
    CONSISTENT_HASH: lambda spec, _: _HashMatcher(spec),
}
"""For each exchange type, the function that creates its `Matcher`.

The function takes the exchange's settings, and the bindings that are defined by Kubernetes resources.
"""


def discard(index: dict[Any, dict[Binding, Any]], key: object, binding: Binding) -> None:
    """Remove a binding from `index[key]`, and delete the key if no other binding is left under it."""
    del index[key][binding]
    if not index[key]:
        del index[key]
