"""Declares the queues, exchanges and bindings that StoreImport resources list.

Each object is declared once. The module also reports the entries whose settings differ from those of the existing queue
or exchange with the same name.
"""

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
from forebay.common.errors import FailedPreconditionError, FieldViolation, ServiceError
from forebay.common.qualified_names import qualify
from forebay.common.turns import in_turns
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker import arguments
from forebay.store.broker.broker import Broker
from forebay.store.broker.records import DIFFERS, IMPORT_ENTRY, IMPORTED, RENEWING, import_digest
from forebay.store.broker.session import Session
from forebay.store.queueing.publishing.topology import Binding

BATCH_OBJECTS = 100
MAX_REPORTED = 10
"""Maximum number of errors, and also of warnings, that are listed for one StoreImport."""
OBJECTS, BINDINGS = ("exchanges", "queues"), "bindings"
Entry = ImportedExchange | ImportedQueue | ImportedBinding


class Report(NamedTuple):
    """The problems found in one StoreImport resource."""

    violations: list[FieldViolation]
    """Errors for the imported entries that are not in effect."""
    warnings: list[str]
    """Warnings about imported queues and exchanges that a client has since redeclared with different settings."""


class _Pending(NamedTuple):
    """The reason why a queue, exchange or binding of a StoreImport is not in effect.

    Its import is tried again later.
    """

    problem: str = ""
    """Why the entry has not taken effect.

    It is empty if the entry only has to wait until a Kubernetes resource stops using the same name.
    """
    was_applied: bool = False


class _Object(NamedTuple):
    """An imported definition of a queue or exchange, with its name qualified by the virtual host."""

    kind: DestinationType
    name: str
    entry: ImportedExchange | ImportedQueue

    @classmethod
    def of(cls, host: str, entry: ImportedExchange | ImportedQueue) -> _Object:
        kind = DestinationType.QUEUE if isinstance(entry, ImportedQueue) else DestinationType.EXCHANGE
        return cls(kind, qualify(host, entry.name), entry)

    @property
    def fields(self) -> dict[str, Any]:
        return self.entry.model_dump() | {"name": self.name}

    @property
    def settings(self) -> bytes:
        """A digest of the entry's settings that does not depend on the formatting of its arguments."""
        return import_digest(self.fields | {"arguments": arguments.dump(arguments.parse(self.entry.arguments))})


class Imports:
    """Declares the queues, exchanges and bindings that StoreImport resources list, once each.

    An object that already exists is never changed. If a client deletes an imported object, it is declared again only
    when its entry in the StoreImport changes. The Store remembers that an object was imported even after the
    StoreImport is deleted.
    """

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._table = broker.table
        self._session = Session(broker, UNRESTRICTED)
        self._done: set[bytes] = set()
        self._finished: dict[str, tuple[StoreImportSpec, list[object]]] = {}
        """The StoreImports that have been applied completely, by name.

        Each value has the spec that was applied, and the settings that its queues and exchanges had then. If either
        changes, the StoreImport is applied again.
        """
        self._differing: dict[tuple[DestinationType, str], object] = {}
        """The existing queues and exchanges whose settings differ from their imported definitions.

        Each is kept, by type and name, as it was when the difference was reported.
        """
        self._renewing: dict[bytes, bytes] = {}
        """The `IMPORT_ENTRY` records to write for the queues and exchanges that an import has declared again.

        They are written only after the bindings of those objects have been restored.
        """

    def load(self) -> None:
        """Read the stored records of what has been imported."""
        for _, digests in IMPORTED.items(self._table):
            self._done.update(digests)

    def has_declared(self, binding: Binding) -> bool:
        """Return whether a StoreImport has ever imported this binding.

        A binding also counts if it was skipped because its imported source or destination had been deleted.
        """
        return import_digest(*binding) in self._done

    @property
    def is_outdated(self) -> bool:
        """Whether `apply` should run again, because a conflicting queue or exchange has changed.

        That is so if one that differed from its imported definition has since been deleted or replaced.
        """
        return any(self._running(*key) is not reported for key, reported in self._differing.items())

    async def apply(self, resources: Mapping[str, StoreImportSpec]) -> dict[str, Report]:
        """Declare the queues, exchanges and bindings of these StoreImports that are not imported yet.

        Return the problems by resource name. The next call retries the entries that had a problem.
        """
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
        """Return, by StoreImport name, the conflicts with existing queues and exchanges.

        Unlike `apply`, it declares nothing.
        """
        found: dict[str, dict[str, _Pending]] = {}
        for name, spec in self._unfinished(resources).items():
            async for field, wanted in in_turns(dict(_objects(spec)).items()):
                try:
                    difference = self._difference(wanted)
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
        return [self._running(item.kind, item.name) for _, item in _objects(spec)]

    def _running(self, kind: DestinationType, name: str) -> object:
        """Return the current settings of a client-declared queue or exchange, or None if it does not exist."""
        if kind is DestinationType.EXCHANGE:
            return self._broker.exchanges.declared.get(name)
        queue = self._broker.queues.by_name.get(name)
        return queue.declaration if queue else None

    def _exists(self, kind: DestinationType, name: str) -> bool:
        """Return whether this queue or exchange exists, whether a client or a Kubernetes resource defined it."""
        if kind is DestinationType.EXCHANGE:
            return name in self._broker.topology.exchanges
        return self._broker.has_queue(name)

    async def _import_section(self, spec: StoreImportSpec, section: str) -> dict[str, _Pending]:
        """Import one section of a StoreImport, and return the entries that must be tried again, by field path."""
        entries: tuple[Entry, ...] = getattr(spec, section)
        remaining: dict[str, _Pending] = {}
        for start in range(0, len(entries), BATCH_OBJECTS):
            batch = entries[start : start + BATCH_OBJECTS]
            results = await asyncio.gather(*(self._import(spec.virtual_host, entry) for entry in batch))
            remaining |= {
                f"spec.{section}[{at}]": result
                for at, result in enumerate(results, start)
                if isinstance(result, _Pending)
            }
            if digests := sorted({result for result in results if isinstance(result, bytes)} - self._done):
                self._done.update(digests)
                IMPORTED.put(self._table, digests[0], digests)
                await self._table.flush()
        return remaining

    async def _import(self, host: str, entry: Entry) -> bytes | _Pending:
        """Declare one queue, exchange or binding of a StoreImport in a virtual host, if that is still needed.

        Return the digest that identifies it if nothing remains to be done, or else the reason why it must be retried.
        """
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
        """Compare an imported definition with the existing object, by the rules for a client's redeclaration.

        Return the problem if they differ. Return None if they are equivalent, or if no client-declared object has that
        name. Raises `ServiceError`.
        """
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
    """Run a check that two declarations are equivalent, and return its error message, or "".

    The advice for clients at the end of the message is removed.
    """
    try:
        check()
    except FailedPreconditionError as error:
        return error.message.removesuffix(arguments.REDECLARE)
    return ""


def _reports(remaining: Mapping[str, Mapping[str, _Pending]]) -> dict[str, Report]:
    reports = {}
    for name, entries in remaining.items():
        problems = [(field, entry) for field, entry in entries.items() if entry.problem]
        violations = [FieldViolation(field, entry.problem) for field, entry in problems if not entry.was_applied]
        changes = [FieldViolation(field, entry.problem) for field, entry in problems if entry.was_applied]
        if problems:
            reports[name] = Report(_first(violations), [": ".join(change) for change in _first(changes)])
    return reports


def _first(problems: list[FieldViolation]) -> list[FieldViolation]:
    rest = len(problems) - MAX_REPORTED
    return [*problems[:MAX_REPORTED], FieldViolation("spec", f"{rest} more entries")] if rest > 0 else problems
