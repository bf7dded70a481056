"""The exchanges and bindings that clients declare and that StoreExchanges define."""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from forebay.common.errors import FieldViolation, NotFoundError, Resource, ResourceExhaustedError
from forebay.common.qualified_names import split
from forebay.store.broker import arguments
from forebay.store.broker.records import BINDING, EXCHANGE, FORWARDING, HASH_EXCHANGE, Forwarding, exchange_kind
from forebay.store.broker.table import Table
from forebay.store.budgets.quotas import Quota
from forebay.store.queueing.hub import QueueHub
from forebay.store.queueing.publishing.topology import Binding, ExchangeSpec

RECORD_BYTES, WORD_BYTES = 2000, 400
"""Estimated bytes of memory for one exchange or binding, and extra bytes for each dot in a binding key."""
ARGUMENT_BYTES = 1000
"""Estimated bytes for each argument of a binding after the second, which a headers exchange puts in its index."""


class ConfiguredExchange(NamedTuple):
    """The exchange settings and bindings that one StoreExchange resource defines."""

    spec: ExchangeSpec
    bindings: tuple[Binding, ...]


class Exchanges:
    """All exchanges and bindings.

    Changes take effect at once. Durable ones are stored by the next flush of the definitions table.
    """

    def __init__(self, hub: QueueHub, table: Table, quota: Quota) -> None:
        self.declared: dict[str, ExchangeSpec] = {}
        self.bindings: dict[Binding, bytes] = {}
        """The bindings that clients have created, each with the encoded list of users who declared it.

        `RouteOwners` checks the permissions of those users.
        """
        self.forwardings: dict[tuple[str, bool], tuple[Forwarding, bytes]] = {}
        """The dead-letter and alternate exchange routes, each with the encoded users who own it.

        The key is the source's name and whether the source is an exchange.
        """
        self._topology = hub.router.topology
        self._table = table
        self._configured: dict[str, ConfiguredExchange] = {}
        self._quota = quota

    def load(self) -> None:
        """Restore the durable exchanges, bindings and forwarding routes from their stored records."""
        for kind in EXCHANGE, HASH_EXCHANGE:
            for _, exchange in kind.items(self._table):
                self._add_exchange(arguments.exchange_spec(exchange))
        for binding, owners in BINDING.items(self._table):
            self._add_binding(binding, owners)
        for route, owners in FORWARDING.items(self._table):
            self.forwardings[route.source, route.from_exchange] = route, owners

    def configure(self, resources: Mapping[str, ConfiguredExchange]) -> dict[str, FieldViolation]:
        """Apply the StoreExchange resources, which are given by resource name.

        Return the error of each resource that conflicts with another exchange, also by resource name.
        """
        old, self._configured, violations = self._configured, {}, {}
        for resource, item in resources.items():
            name = item.spec.name
            if name in self._configured:
                violations[resource] = FieldViolation("spec.exchangeName", f"another StoreExchange defines {name}")
            elif self.declared.get(name, item.spec) != item.spec:
                problem = f"a client has declared {name} with other settings: use the same, or delete that exchange"
                violations[resource] = FieldViolation("spec", problem)
            else:
                self._configured[name] = item
                self._topology.set_exchange(item.spec)
        for name in old.keys() - self._configured.keys() - self.declared.keys():
            self._topology.remove_exchange(name)
        before, after = ([one for item in every.values() for one in item.bindings] for every in (old, self._configured))
        self._topology.rebind(before, after)
        return violations

    def get(self, name: str) -> ExchangeSpec:
        """Return an exchange. Raises `NotFoundError`."""
        if spec := self._topology.exchanges.get(name):
            return spec
        raise NotFoundError(f"no {arguments.describe('exchange', name)}", resource=Resource("StoreExchange", name))

    def is_configured(self, name: str) -> bool:
        """Return whether the existing exchange `name` is built in, or is defined by a StoreExchange resource."""
        return name in self._configured or name not in self.declared

    def create(self, spec: ExchangeSpec) -> None:
        """Add an exchange with a new name."""
        self._check_limit(spec.name, RECORD_BYTES)
        self.forget_forwarding(spec.name, from_exchange=True)
        self._add_exchange(spec)
        if spec.durable:
            self._store(spec)

    def _store(self, spec: ExchangeSpec) -> None:
        exchange_kind(spec.type).put(self._table, spec.name, arguments.exchange_message(spec))
        if forwarding := self.forwardings.get((spec.name, True)):
            self.set_forwarding(*forwarding, durable=True)

    def delete(self, name: str) -> None:
        """Remove a declared exchange and its declared bindings."""
        self.unbind(self._remove_exchange(name))

    def bind(self, binding: Binding, *, durable: bool) -> None:
        """Add a binding, unless a client has already added it.

        A durable binding is stored together with the exchanges that it connects, even if they are not durable. RabbitMQ
        4.2 keeps such exchanges across a restart, so applications expect their routes to survive one.
        """
        if binding not in self.bindings:
            self._check_limit(binding.source, _size(binding))
            self._add_binding(binding)
        if durable:
            for name in (binding.source, binding.destination) if binding.to_exchange else (binding.source,):
                if (spec := self.declared.get(name)) and not spec.durable:
                    self._store(spec)
            BINDING.put(self._table, binding, self.bindings[binding])

    def set_owners(self, binding: Binding, record: bytes) -> None:
        """Replace the encoded list of users who own a client-declared binding."""
        self.bindings[binding] = record
        if BINDING.has(self._table, binding):
            BINDING.put(self._table, binding, record)

    def set_forwarding(self, route: Forwarding, record: bytes, *, durable: bool = False) -> None:
        """Set which users own a dead-letter or alternate exchange route. `record` is the encoded list of users.

        The list is written to disk if `durable` is set, or if the route is already on disk.
        """
        self.forwardings[route.source, route.from_exchange] = route, record
        if durable or FORWARDING.has(self._table, route):
            FORWARDING.put(self._table, route, record)

    def forget_forwarding(self, source: str, *, from_exchange: bool) -> None:
        """Forget which users own the dead-letter or alternate exchange route from `source`.

        If it was suspended, it resumes.
        """
        if found := self.forwardings.pop((source, from_exchange), None):
            FORWARDING.delete(self._table, found[0])
            self._topology.suspend_forwarding(source, from_exchange=from_exchange, suspended=False)

    def unbind(self, bindings: Iterable[Binding]) -> None:
        """Remove declared bindings, and the auto-delete exchanges that this leaves unused."""
        pending = list(bindings)
        while pending:
            if (binding := pending.pop()) not in self.bindings:
                continue
            del self.bindings[binding]
            self._topology.suspend(binding, False)
            self._quota.add(split(binding.source)[0], -1, -_size(binding))
            self._topology.unbind(binding)
            BINDING.delete(self._table, binding)
            source = self.declared.get(binding.source)
            if source and source.auto_delete and not self._topology.bindings_from(source.name):
                pending += self._remove_exchange(source.name)

    def _add_exchange(self, spec: ExchangeSpec) -> None:
        self.declared[spec.name] = spec
        self._quota.add(split(spec.name)[0], 1, RECORD_BYTES)
        self._topology.set_exchange(spec)

    def _remove_exchange(self, name: str) -> list[Binding]:
        spec = self.declared.pop(name)
        self.forget_forwarding(name, from_exchange=True)
        self._quota.add(split(name)[0], -1, -RECORD_BYTES)
        self._topology.remove_exchange(name)
        exchange_kind(spec.type).delete(self._table, name)
        return [*self._topology.bindings_from(name), *self._topology.bindings_to(name, exchange=True)]

    def _add_binding(self, binding: Binding, owners: bytes = b"") -> None:
        self.bindings[binding] = owners
        self._quota.add(split(binding.source)[0], 1, _size(binding))
        self._topology.bind(binding)

    def _check_limit(self, exchange: str, size: int) -> None:
        if problem := self._quota.refusal(split(exchange)[0], 1, size):
            raise ResourceExhaustedError(problem, reason="TOO_MANY_DECLARATIONS")


def _size(binding: Binding) -> int:
    arguments_bytes = 10 * len(binding.arguments) + ARGUMENT_BYTES * max(0, binding.arguments.count(",") - 1)
    return RECORD_BYTES + WORD_BYTES * binding.key.count(".") + arguments_bytes
