"""Keeps a Store's exchanges and bindings, and computes the queues to which a message is routed. No I/O."""

from collections import Counter
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from itertools import count, filterfalse
from typing import NamedTuple

from forebay.api.queue_settings import TOPIC_EXCHANGE as TOPIC_EXCHANGE
from forebay.common.qualified_names import DEFAULT_HOST, qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing import delays
from forebay.store.queueing.publishing.exchange_types import CONSISTENT_HASH, TYPES, Matcher, discard
from forebay.store.queueing.publishing.exchange_types import Binding as Binding
from forebay.store.queueing.publishing.exchange_types import ExchangeSpec as ExchangeSpec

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
"""Maximum number of cached routes. The cache is cleared when it is full."""
DELAYED = "amq.delayed"
"""Name of the queue in which delayed messages wait."""


class Trace(NamedTuple):
    """The result of routing a message: its target queues, and the exchanges that delay it."""

    queues: tuple[str, ...]
    delayed_by: list[str]
    """The names of the delayed-message exchanges at which routing stopped until the message's delay ends.

    If there are any, `queues` includes the internal delay queue, `DELAYED`.
    """
    is_fixed: bool
    """Whether the route depends only on the exchange and the routing key, and so can be cached."""


class Subscribers(NamedTuple):
    """The routing information for MQTT subscribers, which receive from `amq.topic` without having bindings."""

    targets: Callable[[str, str], list[str]]
    """Function that returns the subscribers' queues for a virtual host and an address."""
    log: str
    """Name of the internal queue that stores messages for MQTT subscribers.

    It keeps a message only while a subscriber still needs it, or if it is a retained message.
    """


class KnownMatches(dict[tuple[str, str, bool, int], tuple[int, list[Binding]]]):
    """The bindings that the messages of one batch have matched, so that routing them again is quick.

    A key has an exchange, a routing key, `empty_is_word`, and the `id` of the message if the exchange reads it. The
    messages must therefore outlive this object. A value has the exchange's revision, and one binding per destination.
    """


def _no_alternate(_exchange: str, /) -> str | None:
    return None


class Topology:
    """A Store's exchanges and bindings, which determine where messages are routed.

    A binding is ignored for as long as its source or destination does not exist.
    """

    def __init__(self, queues: Container[str]) -> None:
        """Create a topology over the names in `queues`. Call `changed` after each change of that container."""
        self.exchanges: dict[str, ExchangeSpec] = {}
        self.bindings: Counter[Binding] = Counter()
        """All bindings, each with the number of times that it is defined.

        The number exceeds 1 if, for example, a Kubernetes resource and a client both define the binding.
        """
        self.subscribers: Subscribers | None = None
        """The MQTT subscribers that receive from `amq.topic`, or None until the Store's MQTT server is first used."""
        self.version = 0
        """A counter that increases whenever a route may have changed."""
        self._queues = queues
        self._default_alternate = _no_alternate
        self._configured: Counter[Binding] = Counter()
        """The bindings that Kubernetes resources define, each with the number of times that they define it."""
        self._watchers: list[Callable[[], None]] = []
        self._suspended: set[Binding] = set()
        self._suspended_forwardings: set[tuple[str, bool]] = set()
        self._from: dict[str, dict[Binding, None]] = {}
        self._to: dict[tuple[str, bool], dict[Binding, None]] = {}
        self._matchers: dict[str, Matcher] = {}
        self._revisions: dict[str, int] = {}
        """For each exchange, a number that changes whenever its settings or its bindings do."""
        self._revision_numbers = count()
        self._cache: dict[tuple[str | None, str], tuple[str, ...]] = {}
        self.add_host(DEFAULT_HOST)

    def changed(self) -> None:
        """Handle a change of the queues, exchanges or bindings.

        Clear the cache of routing results, and call the callbacks that were registered with `watch`.
        """
        self._cache = {}
        self.version += 1
        while self._watchers:
            self._watchers.pop()()

    def watch(self, on_change: Callable[[], None]) -> None:
        """Register `on_change` to be called once, the next time that the routing of messages may have changed."""
        self._watchers.append(on_change)

    def set_subscribers(self, subscribers: Subscribers) -> None:
        """Make `amq.topic` also route messages to these subscribers, which have no bindings."""
        self.subscribers = subscribers
        self.changed()

    def set_default_alternates(self, alternate_of: Callable[[str], str | None]) -> None:
        """Set the function that returns the default alternate exchange for an exchange name.

        The default applies to exchanges that do not specify their own alternate exchange.
        """
        self._default_alternate = alternate_of
        self.changed()

    def add_host(self, virtual_host: str) -> None:
        """Create the built-in exchanges of a virtual host, unless they exist."""
        if qualify(virtual_host, "") not in self.exchanges:
            for name, kind in BUILT_IN_EXCHANGES.items():
                self.set_exchange(ExchangeSpec(qualify(virtual_host, name), kind))

    def set_exchange(self, spec: ExchangeSpec) -> None:
        """Create or change an exchange."""
        if self.exchanges.get(spec.name) != spec:
            self.exchanges[spec.name] = spec
            self._matchers[spec.name] = TYPES[spec.type](spec, self._configured)
            self._matchers[spec.name].load(self.bindings_from(spec.name))
            self._revise(spec.name)
            self.changed()

    def remove_exchange(self, name: str) -> None:
        """Remove an exchange, but not its bindings."""
        del self.exchanges[name], self._matchers[name], self._revisions[name]
        self.changed()

    def _revise(self, exchange: str) -> None:
        if exchange in self.exchanges:
            self._revisions[exchange] = next(self._revision_numbers)

    def bind(self, binding: Binding) -> None:
        """Add a binding.

        If it exists already, increase its reference count. For example, a Kubernetes resource and a client can both
        define the same binding.
        """
        self.bindings[binding] += 1
        self._revise(binding.source)
        if self.bindings[binding] == 1:
            self._from.setdefault(binding.source, {})[binding] = None
            self._to.setdefault((binding.destination, binding.to_exchange), {})[binding] = None
            if matcher := self._matchers.get(binding.source):
                matcher.add(binding)
            self.changed()

    def unbind(self, binding: Binding) -> None:
        """Decrease a binding's reference count, and remove the binding when the count reaches 0."""
        self.bindings[binding] -= 1
        self._revise(binding.source)
        if not self.bindings[binding]:
            del self.bindings[binding]
            discard(self._from, binding.source, binding)
            discard(self._to, (binding.destination, binding.to_exchange), binding)
            if matcher := self._matchers.get(binding.source):
                matcher.remove(binding)
            self.changed()

    def suspend(self, binding: Binding, suspended: bool) -> None:
        """Stop or resume routing messages through a binding that a client has declared."""
        if suspended != (binding in self._suspended):
            self._suspended ^= {binding}
            self._revise(binding.source)
            self.changed()

    def is_suspended(self, binding: Binding) -> bool:
        """Return whether a binding is suspended, so that it routes no messages.

        A binding that is also defined by a Kubernetes resource is never suspended.
        """
        return binding in self._suspended and self.bindings[binding] == 1

    def suspend_forwarding(self, source: str, *, from_exchange: bool, suspended: bool) -> None:
        """Stop or resume the flow from a queue to its dead-letter exchange, or from an exchange to its alternate."""
        if suspended != self.is_forwarding_suspended(source, from_exchange=from_exchange):
            self._suspended_forwardings ^= {(source, from_exchange)}
            self.changed()

    def is_forwarding_suspended(self, source: str, *, from_exchange: bool) -> bool:
        """Return whether a queue's dead-letter route, or an exchange's alternate route, is suspended."""
        return (source, from_exchange) in self._suspended_forwardings

    def rebind(self, old: Iterable[Binding], new: Iterable[Binding]) -> None:
        """Replace the bindings `old`, which Kubernetes resources defined, with the bindings `new`."""
        for binding in new:
            self._configured[binding] += 1
            self.bind(binding)
        for binding in old:
            self._configured[binding] -= 1
            if not self._configured[binding]:
                del self._configured[binding]
            self.unbind(binding)

    def bindings_from(self, exchange: str) -> Mapping[Binding, None]:
        """Return the bindings whose source is an exchange."""
        return self._from.get(exchange, {})

    def bindings_to(self, destination: str, *, exchange: bool = False) -> Mapping[Binding, None]:
        """Return the bindings that lead to a queue or exchange."""
        return self._to.get((destination, exchange), {})

    def route(self, exchange: str | None, key: str, message: pb.Message | None = None) -> tuple[str, ...]:
        """Return the names of the queues that receive a message, once each."""
        found = self._cache.get((exchange, key))
        if found is None:
            found, _, cacheable = self.trace(exchange, key, message or pb.Message(address=key))
            if len(self._cache) >= MAX_CACHED_ADDRESSES:
                self._cache = {}
            if cacheable:
                self._cache[exchange, key] = found
        return found

    def fixed_route(self, exchange: str, key: str) -> tuple[str, ...] | None:
        """Return the queues for an exchange and routing key, or None if they depend on the rest of the message."""
        self.route(exchange, key)
        return self._cache.get((exchange, key))

    def may_route(self, exchange: str) -> bool:
        """Return whether messages published to `exchange` might reach a queue. False means that none can."""
        if spec := self.exchanges.get(exchange):
            has_implicit_routes = split(exchange)[1] in ("", TOPIC_EXCHANGE)
            return has_implicit_routes or exchange in self._from or self._alternate(spec) is not None
        return False

    def _alternate(self, spec: ExchangeSpec) -> str | None:
        if self._suspended_forwardings and self.is_forwarding_suspended(spec.name, from_exchange=True):
            return None
        return self._default_alternate(spec.name) if spec.alternate is None else spec.alternate

    def trace(
        self,
        exchange: str | None,
        key: str,
        message: pb.Message,
        *,
        delay: bool = True,
        copies: Sequence[str] = (),
        known: KnownMatches | None = None,
    ) -> Trace:
        """Route a message without using the route cache, and return the detailed result.

        If `delay` is False, delayed-message exchanges route the message at once. `copies` has additional routing keys,
        which the exchanges on the way match as well as `key`. Consistent-hash exchanges ignore them. `known` is
        used and extended.
        """
        delayed_by = []
        queues: dict[str, None] = {}
        pending, seen = [TOPIC_EXCHANGE if exchange is None else exchange], set()
        cacheable = True
        while pending:
            if (name := pending.pop()) in seen or not (spec := self.exchanges.get(name)):
                continue
            seen.add(name)
            cacheable &= not (spec.delayed or self._matchers[name].reads_message)
            if spec.delayed and delay and delays.requested_ms(message):
                delayed_by.append(name)
                queues[DELAYED] = None
                continue
            host, local = split(name)
            # An empty address has always matched `*`; an empty routing key of AMQP does not.
            matches = self._match(spec, key, message, known, empty_is_word=exchange is None)
            if copies and spec.type not in (CONSISTENT_HASH, "headers"):  # The latter ignores all routing keys.
                matches = [*matches, *(b for copy in copies for b in self._match(spec, copy, message, known))]
            bindings = [
                binding
                for binding in matches
                if binding.destination in (self.exchanges if binding.to_exchange else self._queues)
                and not (self._suspended and self.is_suspended(binding))
            ]
            pending += [binding.destination for binding in bindings if binding.to_exchange]
            queues.update({binding.destination: None for binding in bindings if not binding.to_exchange})
            if local == TOPIC_EXCHANGE and self.subscribers:
                for route_key in (key, *copies):
                    queues.update(dict.fromkeys(self.subscribers.targets(host, route_key)))
            if not bindings and (alternate := self._alternate(spec)) is not None:
                pending.append(alternate)
        return Trace(tuple(queues), delayed_by, cacheable)

    def _match(
        self,
        exchange: ExchangeSpec,
        key: str,
        message: pb.Message,
        known: KnownMatches | None,
        *,
        empty_is_word: bool = False,
    ) -> Iterable[Binding]:
        host, local = split(exchange.name)
        if not local:
            return [Binding(exchange.name, qualify(host, key))]
        matcher = self._matchers[exchange.name]
        if known is None:
            return matcher.match(key, message, empty_is_word=empty_is_word)
        question = exchange.name, key, empty_is_word, id(message) if matcher.reads_message else 0
        revision = self._revisions[exchange.name]
        if question not in known or known[question][0] != revision:
            found = filterfalse(self.is_suspended, matcher.match(key, message, empty_is_word=empty_is_word))
            known[question] = revision, list({(each.destination, each.to_exchange): each for each in found}.values())
        return known[question][1]
