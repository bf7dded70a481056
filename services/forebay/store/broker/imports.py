"""Declares the objects of StoreImports, each once, and finds the entries that differ from their running objects."""

import asyncio
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from forebay.api.v1alpha1.storeimport import (
    DestinationType,
    ImportedBinding,
    ImportedExchange,
    ImportedQueue,
    StoreImportSpec,
)
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FailedPreconditionError, FieldViolation, ServiceError
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker import arguments
from forebay.store.broker.broker import Broker
from forebay.store.broker.records import DIFFERS, IMPORT_ENTRY, IMPORTED, RENEWING, import_digest
from forebay.store.broker.session import Session
from forebay.store.queueing.publishing.topology import Binding
from forebay.util.qualified_names import qualify
from forebay.util.turns import in_turns

BATCH_OBJECTS = 100
MAX_REPORTED = 10
"""Problems of one resource."""
OBJECTS, BINDINGS = ("exchanges", "queues"), "bindings"
Entry = ImportedExchange | ImportedQueue | ImportedBinding


class Report(NamedTuple):
    """The problems of one resource."""

    violations: list[FieldViolation]
    """The entries that are not in effect."""
    warnings: list[str]
    """Those that were, until a client redeclared the object."""


class _Pending(NamedTuple):
    """An entry that needs another look."""

    problem: str = ""
    """Empty if it only waits for a resource to give up its name."""
    was_applied: bool = False


class _Object(NamedTuple):
    """The entry of a queue or exchange, with its qualified name."""

    kind: DestinationType
    name: str
    entry: ImportedExchange | ImportedQueue

    @classmethod
    def of(cls, host: str, entry: ImportedExchange | ImportedQueue) -> "_Object":
        kind = DestinationType.QUEUE if isinstance(entry, ImportedQueue) else DestinationType.EXCHANGE
        return cls(kind, qualify(host, entry.name), entry)

    @property
    def fields(self) -> dict[str, Any]:
        return self.entry.model_dump() | {"name": self.name}

    @property
    def settings(self) -> bytes:
        """A digest that does not depend on the layout of the arguments."""
        return import_digest(self.fields | {"arguments": arguments.dump(arguments.parse(self.entry.arguments))})


class Imports:
    """An object that exists is never changed. One that a client has deleted returns only for a changed entry.

    The record of an object outlasts its resource.
    """

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._table = broker.table
        self._session = Session(broker, UNRESTRICTED)
        self._done: set[bytes] = set()
        self._finished: dict[str, tuple[StoreImportSpec, list[object]]] = {}
        """The resources that need no further look, for as long as they have these running objects."""
        self._differing: dict[tuple[DestinationType, str], object] = {}
        """The running objects that were reported."""
        self._renewing: dict[bytes, bytes] = {}
        """The records to store when the bindings of objects that were redeclared have returned."""

    def load(self) -> None:
        """Read the records from the table."""
        for _, digests in IMPORTED.items(self._table):
            self._done.update(digests)

    def has_declared(self, binding: Binding) -> bool:
        """Return whether a binding has ever been imported."""
        return import_digest(*binding) in self._done

    @property
    def is_outdated(self) -> bool:
        """Whether an object that differed from its entry has been deleted or replaced since the last `apply`."""
        return any(self._running(*key) is not reported for key, reported in self._differing.items())

    async def apply(self, resources: Mapping[str, StoreImportSpec]) -> dict[str, Report]:
        """Declare what is new, and return the problems by resource. The next call tries those entries again."""
        self._differing = {}
        self._renewing = {}
        pending = self._unfinished(resources)
        seen = {name: self._running_objects(spec) for name, spec in pending.items()}
        remaining: dict[str, dict[str, _Pending]] = {name: {} for name in resources}
        for section in OBJECTS:
            for name, spec in pending.items():
                remaining[name] |= await self._import_section(spec, section)
        for name, spec in (resources if self._renewing else pending).items():
            remaining[name] |= await self._import_section(spec, BINDINGS)
        for digest, settings in self._renewing.items():
            IMPORT_ENTRY.put(self._table, digest, settings)
        known = self._finished | {name: (resources[name], objects) for name, objects in seen.items()}
        self._finished = {name: known[name] for name in resources if not remaining[name]}
        if RENEWING in self._renewing.values():  # A binding has failed, and its next attempt needs all entries.
            self._finished = {}
        return _reports(remaining)

    async def preview(self, resources: Mapping[str, StoreImportSpec]) -> dict[str, Report]:
        """Return the differences that `apply` would report."""
        found: dict[str, dict[str, _Pending]] = {}
        for name, spec in self._unfinished(resources).items():
            async for field, each in in_turns(dict(_objects(spec)).items()):
                try:
                    difference = self._difference(each)
                except ServiceError as error:
                    difference = _Pending(error.message)
                if difference:
                    found.setdefault(name, {})[field] = difference
        return _reports(found)

    def _unfinished(self, resources: Mapping[str, StoreImportSpec]) -> dict[str, StoreImportSpec]:
        return {
            name: spec
            for name, spec in resources.items()
            if self._finished.get(name) != (spec, self._running_objects(spec))
        }

    def _running_objects(self, spec: StoreImportSpec) -> list[object]:
        return [self._running(each.kind, each.name) for _, each in _objects(spec)]

    def _running(self, kind: DestinationType, name: str) -> object:
        """Return the settings of a declared queue or exchange, or None."""
        if kind is DestinationType.EXCHANGE:
            return self._broker.exchanges.declared.get(name)
        queue = self._broker.queues.by_name.get(name)
        return queue.declaration if queue else None

    def _exists(self, kind: DestinationType, name: str) -> bool:
        """Return whether a client or a resource has defined a queue or exchange."""
        if kind is DestinationType.EXCHANGE:
            return name in self._broker.topology.exchanges
        return self._broker.has_queue(name)

    async def _import_section(self, spec: StoreImportSpec, section: str) -> dict[str, _Pending]:
        """Return the entries that need another look, by their field."""
        entries: tuple[Entry, ...] = getattr(spec, section)
        remaining: dict[str, _Pending] = {}
        for start in range(0, len(entries), BATCH_OBJECTS):
            batch = entries[start : start + BATCH_OBJECTS]
            results = await asyncio.gather(*(self._import(spec.virtual_host, entry) for entry in batch))
            remaining |= {
                f"spec.{section}[{at}]": each for at, each in enumerate(results, start) if isinstance(each, _Pending)
            }
            if digests := sorted({each for each in results if isinstance(each, bytes)} - self._done):
                self._done.update(digests)
                IMPORTED.put(self._table, digests[0], digests)
                await self._table.flush()
        return remaining

    async def _import(self, host: str, entry: Entry) -> bytes | _Pending:
        """Return the digest of an entry that is done."""
        try:
            if isinstance(entry, ImportedBinding):
                return await self._bind(host, entry)
            return await self._import_object(_Object.of(host, entry))
        except ServiceError as error:
            return _Pending(error.message)

    async def _import_object(self, wanted: _Object) -> bytes | _Pending:
        digest = import_digest(wanted.kind, wanted.name)
        applied = IMPORT_ENTRY.get(self._table, digest)
        if difference := self._difference(wanted):
            self._differing[wanted.kind, wanted.name] = self._running(wanted.kind, wanted.name)
            IMPORT_ENTRY.put(self._table, digest, applied or DIFFERS)
            return difference
        if not self._exists(wanted.kind, wanted.name):
            if applied not in (None, wanted.settings):
                applied = RENEWING
                IMPORT_ENTRY.put(self._table, digest, applied)  # It is stored no later than the object.
            if applied == RENEWING or digest not in self._done:
                await self._declare(wanted)
        elif self._running(wanted.kind, wanted.name) is None:
            return digest if digest in self._done else _Pending()  # It follows when the resource is removed.
        if applied == RENEWING:
            self._renewing[digest] = wanted.settings
        else:
            IMPORT_ENTRY.put(self._table, digest, wanted.settings)
        return digest

    async def _declare(self, wanted: _Object) -> None:
        if wanted.kind is DestinationType.QUEUE:
            await self._session.declare_queue(pb.QueueDeclaration(**wanted.fields))
        else:
            await self._session.declare_exchange(pb.Exchange(**wanted.fields))

    def _difference(self, wanted: _Object) -> _Pending | None:
        """Compare an entry with its declared object, as for a client's declaration. Raises `ServiceError`."""
        if self._running(wanted.kind, wanted.name) is None:
            return None
        if wanted.kind is DestinationType.QUEUE:
            declaration = pb.QueueDeclaration(**wanted.fields)
            self._broker.queues.add_defaults(declaration)
            running = self._broker.queues.by_name[wanted.name].declaration
            problem = _inequivalence(lambda: arguments.check_same_queue(declaration, running))
            deletion = "drain the queue and delete it with `forebay store delete-queue`"
        else:
            spec = arguments.exchange_spec(pb.Exchange(**wanted.fields))
            problem = _inequivalence(lambda: arguments.check_same_exchange(spec, self._broker.exchanges.get(spec.name)))
            deletion = "pause its publishers and delete the exchange with `forebay store delete-exchange`"
        if not problem:
            return None
        if IMPORT_ENTRY.get(self._table, import_digest(wanted.kind, wanted.name)) == wanted.settings:
            return _Pending(f"{problem}. A client has redeclared it: update or remove the entry", was_applied=True)
        return _Pending(f"{problem}. Correct the entry, or {deletion}: it then returns with its imported bindings")

    async def _bind(self, host: str, entry: ImportedBinding) -> bytes:
        request = pb.Binding(
            exchange=qualify(host, entry.source),
            destination=qualify(host, entry.destination),
            to_exchange=entry.destination_type is DestinationType.EXCHANGE,
            routing_key=entry.routing_key,
            arguments=entry.arguments,
        )
        digest = import_digest(*arguments.binding_of(request))
        ends = (DestinationType.EXCHANGE, request.exchange), (entry.destination_type, request.destination)
        renewed = [key for end in ends if self._renewing and (key := import_digest(*end)) in self._renewing]
        if (renewed or digest not in self._done) and not any(self._was_deleted(*end) for end in ends):
            try:
                await self._session.bind(request)
            except ServiceError:
                self._renewing |= dict.fromkeys(renewed, RENEWING)
                raise
        return digest

    def _was_deleted(self, kind: DestinationType, name: str) -> bool:
        return not self._exists(kind, name) and import_digest(kind, name) in self._done


def _objects(spec: StoreImportSpec) -> Iterator[tuple[str, _Object]]:
    for section in OBJECTS:
        for at, entry in enumerate(getattr(spec, section)):
            yield f"spec.{section}[{at}]", _Object.of(spec.virtual_host, entry)


def _inequivalence(check: Callable[[], None]) -> str:
    """Return the difference that a check finds, without its remedy for clients."""
    try:
        check()
    except FailedPreconditionError as error:
        return error.message.removesuffix(arguments.REDECLARE)
    return ""


def _reports(remaining: Mapping[str, Mapping[str, _Pending]]) -> dict[str, Report]:
    reports = {}
    for name, entries in remaining.items():
        problems = [(field, each) for field, each in entries.items() if each.problem]
        violations = [FieldViolation(field, each.problem) for field, each in problems if not each.was_applied]
        changes = [FieldViolation(field, each.problem) for field, each in problems if each.was_applied]
        if problems:
            reports[name] = Report(_first(violations), [": ".join(each) for each in _first(changes)])
    return reports


def _first(problems: list[FieldViolation]) -> list[FieldViolation]:
    rest = len(problems) - MAX_REPORTED
    return [*problems[:MAX_REPORTED], FieldViolation("spec", f"{rest} more entries")] if rest > 0 else problems
