"""Exchanges and bindings, and the queues that they select for a message. No I/O."""

import json
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Container, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from forebay.api.queue_settings import TOPIC_EXCHANGE as TOPIC_EXCHANGE
from forebay.store.queueing.publishing.routing import RoutingTable
from forebay.util.qualified_names import DEFAULT_HOST, qualify, split

BUILT_IN_EXCHANGES = {
    "": "direct",
    "amq.direct": "direct",
    "amq.fanout": "fanout",
    "amq.headers": "headers",
    "amq.match": "headers",
    TOPIC_EXCHANGE: "topic",
}
"""The exchanges of every virtual host, with their types."""
MAX_CACHED_ADDRESSES = 10_000
"""The cache of routes is cleared when it reaches this size."""
MATCH_MODES = ("all", "any", "all-with-x", "any-with-x")
_COMPACT_JSON = json.JSONEncoder(separators=(",", ":"))


@dataclass(frozen=True, slots=True)
class ExchangeSpec:
    """Settings of one exchange. Names are qualified."""

    name: str
    type: str
    durable: bool = True
    auto_delete: bool = False
    internal: bool = False
    alternate: str | None = None
    """The exchange for messages that match no binding."""
    delayed: bool = False
    """Whether the header `x-delay` applies."""


class Binding(NamedTuple):
    """A route from an exchange to a queue or exchange. Names are qualified."""

    source: str
    destination: str
    key: str = ""
    to_exchange: bool = False
    arguments: str = ""
    """A JSON object with sorted keys, or empty."""


def header_text(value: Any) -> str:
    """Return a JSON value as it appears in `Message.headers`."""
    return str(value) if type(value) in (str, int) else _COMPACT_JSON.encode(value)


class _HeaderTest(NamedTuple):
    any_suffices: bool
    wanted: dict[str, str | None]
    """None matches every value."""

    @classmethod
    def of(cls, binding: Binding) -> "_HeaderTest":
        arguments = json.loads(binding.arguments or "{}")
        mode = str(arguments.pop("x-match", "all"))
        wanted = {
            name: None if value is None else header_text(value)
            for name, value in arguments.items()
            if mode.endswith("with-x") or not name.startswith("x-")
        }
        return cls(mode.startswith("any"), wanted)

    def passes(self, headers: Mapping[str, str]) -> bool:
        results = (name in headers and value in (None, headers[name]) for name, value in self.wanted.items())
        return any(results) if self.any_suffices else all(results)


class Matcher(ABC):
    """The bindings of one exchange, indexed for its type."""

    reads_headers = False

    @abstractmethod
    def add(self, binding: Binding) -> None:
        """Index a new binding."""

    def load(self, bindings: Iterable[Binding]) -> None:
        """Index the bindings that a new exchange already has."""
        for binding in bindings:
            self.add(binding)

    @abstractmethod
    def remove(self, binding: Binding) -> None:
        """Undo `add`."""

    @abstractmethod
    def match(self, key: str, headers: Mapping[str, str], *, empty_is_word: bool) -> Iterable[Binding]:
        """Return the bindings that select a message."""


class _DirectMatcher(Matcher):
    def __init__(self) -> None:
        self._by_key: dict[str, dict[Binding, None]] = {}

    def add(self, binding: Binding) -> None:
        self._by_key.setdefault(binding.key, {})[binding] = None

    def remove(self, binding: Binding) -> None:
        _discard(self._by_key, binding.key, binding)

    def match(self, key: str, headers: Mapping[str, str], *, empty_is_word: bool) -> Iterable[Binding]:
        return self._by_key.get(key, ())


class _FanoutMatcher(Matcher):
    def __init__(self) -> None:
        self._bindings: dict[Binding, None] = {}

    def add(self, binding: Binding) -> None:
        self._bindings[binding] = None

    def remove(self, binding: Binding) -> None:
        del self._bindings[binding]

    def match(self, key: str, headers: Mapping[str, str], *, empty_is_word: bool) -> Iterable[Binding]:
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

    def match(self, key: str, headers: Mapping[str, str], *, empty_is_word: bool) -> Iterable[Binding]:
        return [each for each in self._patterns.queues(key) if key or empty_is_word or "*" not in each.key]


class _HeadersMatcher(Matcher):
    reads_headers = True

    def __init__(self) -> None:
        self._tests: dict[Binding, _HeaderTest] = {}

    def add(self, binding: Binding) -> None:
        self._tests[binding] = _HeaderTest.of(binding)

    def remove(self, binding: Binding) -> None:
        del self._tests[binding]

    def match(self, key: str, headers: Mapping[str, str], *, empty_is_word: bool) -> Iterable[Binding]:
        return [binding for binding, test in self._tests.items() if test.passes(headers)]


TYPES: dict[str, Callable[[], Matcher]] = {
    "direct": _DirectMatcher,
    "fanout": _FanoutMatcher,
    "topic": _TopicMatcher,
    "headers": _HeadersMatcher,
}
"""The exchange types."""


class Topology:
    """A Store's exchanges and bindings. A binding whose source or destination is missing has no effect meanwhile."""

    def __init__(self, queues: Container[str]) -> None:
        """Call `changed` after each change of `queues`."""
        self.exchanges: dict[str, ExchangeSpec] = {}
        self.bindings: Counter[Binding] = Counter()
        """Each binding with the number of its owners: a resource and a client can both define it."""
        self.subscribers: Callable[[str, str], list[str]] | None = None
        """Returns further queues for a virtual host and an address on its `amq.topic`."""
        self.default_alternate: Callable[[str], str | None] = lambda _: None
        """Returns the alternate exchange of one that names none itself."""
        self.version = 0
        """Increases whenever a route may have changed."""
        self._queues = queues
        self._suspended: set[Binding] = set()
        self._from: dict[str, dict[Binding, None]] = {}
        self._to: dict[tuple[str, bool], dict[Binding, None]] = {}
        self._matchers: dict[str, Matcher] = {}
        self._cache: dict[tuple[str | None, str], tuple[str, ...]] = {}
        self.add_host(DEFAULT_HOST)

    def changed(self) -> None:
        """Forget the cached routes."""
        self._cache = {}
        self.version += 1

    def add_host(self, virtual_host: str) -> None:
        """Create the built-in exchanges of a virtual host, unless they exist."""
        if qualify(virtual_host, "") not in self.exchanges:
            for name, kind in BUILT_IN_EXCHANGES.items():
                self.set_exchange(ExchangeSpec(qualify(virtual_host, name), kind))

    def set_exchange(self, spec: ExchangeSpec) -> None:
        """Create or change an exchange."""
        if self.exchanges.get(spec.name) != spec:
            self.exchanges[spec.name] = spec
            self._matchers[spec.name] = TYPES[spec.type]()
            self._matchers[spec.name].load(self.bindings_from(spec.name))
            self.changed()

    def remove_exchange(self, name: str) -> None:
        """Remove an exchange, but not its bindings."""
        del self.exchanges[name], self._matchers[name]
        self.changed()

    def bind(self, binding: Binding) -> None:
        """Add a binding, or one more owner of it."""
        self.bindings[binding] += 1
        if self.bindings[binding] == 1:
            self._from.setdefault(binding.source, {})[binding] = None
            self._to.setdefault((binding.destination, binding.to_exchange), {})[binding] = None
            if matcher := self._matchers.get(binding.source):
                matcher.add(binding)
            self.changed()

    def unbind(self, binding: Binding) -> None:
        """Undo one call of `bind`."""
        self.bindings[binding] -= 1
        if not self.bindings[binding]:
            del self.bindings[binding]
            _discard(self._from, binding.source, binding)
            _discard(self._to, (binding.destination, binding.to_exchange), binding)
            if matcher := self._matchers.get(binding.source):
                matcher.remove(binding)
            self.changed()

    def suspend(self, binding: Binding, suspended: bool) -> None:
        """Stop or resume the flow through a client's binding."""
        if suspended != (binding in self._suspended):
            self._suspended ^= {binding}
            self.changed()

    def is_suspended(self, binding: Binding) -> bool:
        """Return whether a binding routes nothing, which is never so if a resource defines it too."""
        return binding in self._suspended and self.bindings[binding] == 1

    def rebind(self, old: Iterable[Binding], new: Iterable[Binding]) -> None:
        """Replace the bindings of one owner."""
        for binding in new:
            self.bind(binding)
        for binding in old:
            self.unbind(binding)

    def bindings_from(self, exchange: str) -> Mapping[Binding, None]:
        """Return the bindings whose source is an exchange."""
        return self._from.get(exchange, {})

    def bindings_to(self, destination: str, *, exchange: bool = False) -> Mapping[Binding, None]:
        """Return the bindings that lead to a queue or exchange."""
        return self._to.get((destination, exchange), {})

    def route(self, exchange: str | None, key: str, headers: Mapping[str, str]) -> tuple[str, ...]:
        """Return the names of the queues that receive a message, once each."""
        found = self._cache.get((exchange, key))
        if found is None:
            found, cacheable = self._find(exchange, key, headers)
            if len(self._cache) >= MAX_CACHED_ADDRESSES:
                self._cache = {}
            if cacheable:
                self._cache[exchange, key] = found
        return found

    def fixed_route(self, exchange: str, key: str) -> tuple[str, ...] | None:
        """Like `route`, but return None if that depends on the headers."""
        self.route(exchange, key, {})
        return self._cache.get((exchange, key))

    def _find(self, exchange: str | None, key: str, headers: Mapping[str, str]) -> tuple[tuple[str, ...], bool]:
        queues: dict[str, None] = {}
        pending, seen = [TOPIC_EXCHANGE if exchange is None else exchange], set()
        cacheable = True
        while pending:
            if (name := pending.pop()) in seen or not (spec := self.exchanges.get(name)):
                continue
            seen.add(name)
            cacheable &= not self._matchers[name].reads_headers
            host, local = split(name)
            # An empty address has always matched `*`; an empty routing key of AMQP does not.
            matches = self._matchers[name].match(key, headers, empty_is_word=exchange is None)
            bindings = [
                each
                for each in (matches if local else [Binding(name, qualify(host, key))])
                if each.destination in (self.exchanges if each.to_exchange else self._queues)
                and not (self._suspended and self.is_suspended(each))
            ]
            pending += [each.destination for each in bindings if each.to_exchange]
            queues.update({each.destination: None for each in bindings if not each.to_exchange})
            if local == TOPIC_EXCHANGE and self.subscribers:
                queues.update(dict.fromkeys(self.subscribers(host, key)))
            if not bindings:
                alternate = self.default_alternate(name) if spec.alternate is None else spec.alternate
                pending += [] if alternate is None else [alternate]
        return tuple(queues), cacheable


def _discard(index: dict[Any, dict[Binding, Any]], key: object, binding: Binding) -> None:
    del index[key][binding]
    if not index[key]:
        del index[key]
