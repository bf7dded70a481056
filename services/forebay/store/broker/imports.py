"""Declares the objects of StoreImports, each once, so that those that clients delete do not return."""

import asyncio
import json
from collections.abc import Mapping
from hashlib import sha256
from typing import NamedTuple

from forebay.api.v1alpha1.storeimport import (
    DestinationType,
    ImportedBinding,
    ImportedExchange,
    ImportedQueue,
    StoreImportSpec,
)
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FieldViolation, ServiceError
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker import arguments
from forebay.store.broker.broker import Broker
from forebay.store.broker.session import Session
from forebay.util.qualified_names import qualify

PREFIX = "imported/"
"""Of the table's keys. A value has the concatenated digests of objects that have been imported."""
DIGEST_BYTES = 16
BATCH_OBJECTS = 100
SECTIONS = ("exchanges", "queues", "bindings")
Entry = ImportedExchange | ImportedQueue | ImportedBinding


class _Pending(NamedTuple):
    """An entry that is still to do."""

    problem: str = ""
    """Empty if it only waits for a resource to give up its name."""


class Imports:
    """An object that exists already is left as it is. The record of an object outlasts its resource."""

    def __init__(self, broker: Broker) -> None:
        self._broker = broker
        self._session = Session(broker, UNRESTRICTED)
        self._done: set[bytes] = set()
        self._finished: dict[str, StoreImportSpec] = {}
        """The resources that need no further look."""

    def load(self) -> None:
        """Read the records from the table."""
        for key, value in self._broker.table.values.items():
            if key.startswith(PREFIX):
                self._done.update(value[at : at + DIGEST_BYTES] for at in range(0, len(value), DIGEST_BYTES))

    async def apply(self, resources: Mapping[str, StoreImportSpec]) -> dict[str, FieldViolation]:
        """Declare what is new, and return the first problem of each resource. The next call tries those again."""
        pending = {name: spec for name, spec in resources.items() if spec != self._finished.get(name)}
        violations: dict[str, FieldViolation] = {}
        unfinished = set()
        for section in SECTIONS:
            for name, spec in pending.items():
                for position, problem in (await self._import_section(spec, section)).items():
                    unfinished.add(name)
                    if problem:
                        violations.setdefault(name, FieldViolation(f"spec.{section}[{position}]", problem))
        self._finished = {name: spec for name, spec in resources.items() if name not in unfinished}
        return violations

    async def _import_section(self, spec: StoreImportSpec, section: str) -> dict[int, str]:
        """Return the entries that are still to do by position, each with its problem if it has one."""
        entries: tuple[Entry, ...] = getattr(spec, section)
        remaining: dict[int, str] = {}
        for start in range(0, len(entries), BATCH_OBJECTS):
            batch = entries[start : start + BATCH_OBJECTS]
            results = await asyncio.gather(*(self._import(spec.virtual_host, entry) for entry in batch))
            remaining |= {at: each.problem for at, each in enumerate(results, start) if isinstance(each, _Pending)}
            if digests := sorted({each for each in results if isinstance(each, bytes)} - self._done):
                self._done.update(digests)
                self._broker.table.put(PREFIX + digests[0].hex(), b"".join(digests))
                await self._broker.table.flush()
        return remaining

    async def _import(self, host: str, entry: Entry) -> bytes | _Pending:
        """Return the digest of an entry that is done."""
        try:
            if isinstance(entry, ImportedBinding):
                return await self._bind(host, entry)
            if isinstance(entry, ImportedQueue):
                return await self._declare_queue(qualify(host, entry.name), entry)
            return await self._declare_exchange(qualify(host, entry.name), entry)
        except ServiceError as error:
            return _Pending(error.message)

    async def _declare_queue(self, name: str, entry: ImportedQueue) -> bytes | _Pending:
        digest = _digest(DestinationType.QUEUE, name)
        if digest not in self._done and name not in self._broker.queues.by_name:
            if self._broker.has_queue(name):
                return _Pending()  # It follows when the StoreQueue is removed.
            await self._session.declare_queue(pb.QueueDeclaration(**entry.model_dump() | {"name": name}))
        return digest

    async def _declare_exchange(self, name: str, entry: ImportedExchange) -> bytes | _Pending:
        digest = _digest(DestinationType.EXCHANGE, name)
        if digest not in self._done and name not in self._broker.exchanges.declared:
            if name in self._broker.topology.exchanges:
                return _Pending()
            await self._session.declare_exchange(pb.Exchange(**entry.model_dump() | {"name": name}))
        return digest

    async def _bind(self, host: str, entry: ImportedBinding) -> bytes:
        request = pb.Binding(
            exchange=qualify(host, entry.source),
            destination=qualify(host, entry.destination),
            to_exchange=entry.destination_type is DestinationType.EXCHANGE,
            routing_key=entry.routing_key,
            arguments=entry.arguments,
        )
        digest = _digest(*arguments.binding_of(request))
        ends = (DestinationType.EXCHANGE, request.exchange), (entry.destination_type, request.destination)
        if digest not in self._done and not any(self._was_deleted(*end) for end in ends):
            await self._session.bind(request, owned=False)
        return digest

    def _was_deleted(self, kind: DestinationType, name: str) -> bool:
        exists = (
            self._broker.has_queue(name) if kind is DestinationType.QUEUE else name in self._broker.topology.exchanges
        )
        return not exists and _digest(kind, name) in self._done


def _digest(*identity: object) -> bytes:
    return sha256(json.dumps(identity).encode()).digest()[:DIGEST_BYTES]
