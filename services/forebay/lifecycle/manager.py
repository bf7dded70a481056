"""Applies the catalog's decisions to a service's data. Nothing else deletes a queue or a peer's backlog."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple, Protocol
from uuid import uuid4

import structlog

from forebay.lifecycle import catalog_file
from forebay.lifecycle.catalog import Catalog, CatalogEntry, ChildResource, DataState, Settings
from forebay.lifecycle.losses import Loss, merged
from forebay.lifecycle.report import DetachedData, DetachedDataReport
from forebay.lifecycle.set_aside import SetAside
from forebay.lifecycle.succession import ClientKey, claimants, successions
from forebay.msgstore import MessageStoreError
from forebay.runtime.clock import Clock
from forebay.runtime.config.changes import Action, Change, Identity
from forebay.runtime.errors import (
    FailedPreconditionError,
    FieldViolation,
    NotFoundError,
    Resource,
    ServiceError,
    UnavailableError,
)
from forebay.runtime.tasks import Supervisor
from forebay.util.plurals import Count

TICK_SECONDS = 1.0
SAVE_SECONDS = 60.0
"""Interval for saving the age of detached data. A crash extends the retention by up to this much."""
STORAGE_ERRORS = (MessageStoreError, OSError, ServiceError)

log = structlog.stdlib.get_logger(__name__)


class LifecycleBackend(Protocol):
    """The stored data of one service."""

    kind: str
    """Kind of the resources that own data."""

    async def stored(self) -> Mapping[str, Settings]:
        """Return the IDs of the data on disk, each with the immutable settings that the data itself reveals."""
        ...

    async def existing(self, data_ids: Collection[str]) -> set[str]:
        """Return those of the IDs that `stored` would return."""
        return set(data_ids).intersection(await self.stored())

    async def serve(self, entries: Sequence[CatalogEntry]) -> Mapping[str, FieldViolation]:
        """Serve exactly these entries, and delete nothing. Returns the violations by name."""
        ...

    def held_up(self) -> Collection[str]:
        """Return the IDs of served data that cannot be detached, because its changes wait for disk space."""
        return ()

    async def count(self, data_id: str) -> int:
        """Return the number of messages, which is 0 for an unknown ID."""
        ...

    async def claimed(self, data_id: str) -> bool:
        """Return whether a reader has claimed the data, which is then retained even without messages."""
        return False

    def unmanaged(self) -> Collection[str]:
        """Return the IDs of the data that is kept without an entry, because no resource owns it."""
        return ()

    def undo_copies(self) -> Sequence[DetachedData]:
        """Return the unmanaged data that is not served any more, with its age as of `DetachedDataReport.aged_at`."""
        return ()

    def releasing_undo_copy(self, data_id: str) -> AbstractContextManager[None]:
        """Stop keeping one of `undo_copies` at once, and delete its record after a block that gives it an entry."""
        return nullcontext()

    def handovers(self) -> Sequence[CatalogEntry]:
        """Return entries for the unmanaged data that resources take over, as the last `serve` has found."""
        return ()

    async def restore(self, entry: CatalogEntry, name: str, *, swap: bool) -> bool:
        """Serve detached data as unmanaged data, if it was that or the name is. Returns whether it did."""
        return False

    async def erase(self, data_id: str) -> None:
        """Delete data that is not served. An unknown ID is ignored."""
        ...

    async def replicate(self, catalog: bytes) -> None:
        """Store the catalog file on the replicas, if there are any."""
        ...


@dataclass(frozen=True)
class DesiredState:
    """The part of a configuration that concerns stored data."""

    uid: str
    """UID of the service's resource."""
    children: Sequence[ChildResource]
    retention: float
    """Seconds."""
    from_kubernetes: bool = False
    client_key: ClientKey | None = None
    """Recognizes the successor of a resource. Without it, data follows only the names of resources."""


class Preview(NamedTuple):
    """The effects that a configuration would have on stored data."""

    conflicts: Mapping[str, FieldViolation]
    changes: Mapping[Identity, Change]


class LifecycleManager:
    """Detaches, adopts, reattaches and purges the data of one service, one operation at a time."""

    def __init__(
        self,
        directory: Path,
        service: Identity,
        backend: LifecycleBackend,
        clock: Clock,
        changed: Callable[[], Awaitable[None]],
    ) -> None:
        """`changed` is called when an operation may have resolved a conflict with the configuration."""
        self.report = DetachedDataReport(backend.kind, clock)
        self._directory = directory
        self._service = service
        self._backend = backend
        self._clock = clock
        self._changed = changed
        self._on_saved: list[Callable[[], None]] = []
        self._lock = asyncio.Lock()
        self._catalog = Catalog(*service)
        self._desired: DesiredState | None = None
        self._conflicts: Mapping[str, FieldViolation] = {}
        self._encoder = catalog_file.CatalogEncoder()
        self._saved = b""
        self._saved_at = clock.monotonic()
        self._retry_at = 0.0

    @property
    def active(self) -> bool:
        """Whether a configuration has been applied to the data."""
        return self._desired is not None

    async def start(self, tasks: Supervisor) -> None:
        """Start the retention timer. Raises `CatalogError`, so call it before any data is opened."""
        await asyncio.to_thread(catalog_file.read, self._directory, self._service)
        tasks.spawn("retention of detached data", self._enforce_retention)

    async def apply(self, desired: DesiredState) -> dict[str, FieldViolation]:
        """Serve the configured children and detach all other data. Returns the violations by name."""
        async with self._lock:
            if not self.active:
                await self._load()
            violations = await self._reconcile(desired, self._catalog.copy())
            if self.report.unrecorded:
                await self._save()
            return violations

    async def preview(self, desired: DesiredState) -> Preview:
        """Return what `apply` would do."""
        async with self._lock:
            before, after = self._catalog.entries, self._catalog.copy()
            conflicts = await self._assign(after, desired, deleting=False)
            changes = {}
            for entry in after.entries.values():
                if entry.id in before and _changes_owner(before[entry.id], entry):
                    changes[self._backend.kind, self._service[1], entry.name] = _change(await self._inspect(entry))
            return Preview(conflicts, changes)

    async def reattach(self, source: str, target: str, *, swap: bool) -> tuple[DetachedData, bool]:
        """Assign detached data to a name. Returns the data before the change, and whether it is now served."""
        async with self._lock:
            data, children = await self._with_entry(source), self._require_active().children
        name = target or data.entry.name
        if all(child.name != name for child in children) and await self._backend.restore(data.entry, name, swap=swap):
            return data, True
        async with self._lock:
            data, desired = self.find(source), self._require_active()
            name = target or data.entry.name
            await self._check_target(data.entry, name, desired, swap)
            catalog = self._catalog.copy()
            catalog.rename(data.entry.id, name)
            log.info("reattaching data", kind=self._backend.kind, name=name, id=data.entry.id)
            had_conflicts = bool(self._conflicts)
            await self._reconcile(desired, catalog)
            attached = data.entry.id not in self.report.detached
        if had_conflicts:
            await self._changed()
        return data, attached

    async def purge(self, source: str) -> DetachedData:
        """Delete detached data, and return what it was. Raises `ServiceError`."""
        async with self._lock:
            data = await self._with_entry(source)
            if problem := await self._erase([data], "command"):
                raise UnavailableError(f"{source} could not be purged: {problem}", reason="PURGE_FAILED")
        if self._conflicts:
            await self._changed()
        return data

    async def _with_entry(self, source: str) -> DetachedData:
        """Like `find`, but first move an undo copy into the catalog, where it can be handled like any other data."""
        self._age()
        data = self.find(source)
        if data.entry.id not in self.report.detached:
            with self._backend.releasing_undo_copy(data.entry.id):
                self._add_entry(data.entry)
                self.report.detached[data.entry.id] = data
                self.report.update(self._catalog.detached())
                await self._save()
        return self.find(data.entry.id)

    async def purge_for_space(self, data_ids: Sequence[str]) -> None:
        """Delete undo copies that have an entry, unless they have been reattached or renamed meanwhile."""
        async with self._lock:
            found = filter(None, map(self.report.detached.get, data_ids))
            await self._erase([data for data in found if data.entry.is_undo_copy], "disk-pressure")

    @property
    def set_aside(self) -> Sequence[SetAside]:
        """The messages that wait for a copy from another replica."""
        return self._catalog.set_aside

    async def record_losses(
        self, losses: Sequence[Loss], on_saved: Callable[[], None] = lambda: None, set_aside: Sequence[SetAside] = ()
    ) -> bool:
        """Add to the record of losses, and replace `set_aside`.

        Returns whether that is durable. If not, a later save calls `on_saved`.
        """
        async with self._lock:
            if not self.active:
                return False
            self.report.unrecorded += losses
            self._catalog.set_aside = tuple(set_aside)
            await self._save()
            if self.report.save_error:
                self._on_saved.append(on_saved)
            return not self.report.save_error

    async def clear_losses(self) -> Sequence[Loss]:
        """Empty the record of losses, and return what it held. Raises `ServiceError`."""
        async with self._lock:
            self._require_active()
            cleared, self._catalog.losses = self._catalog.losses, ()
            await self._save()
            return cleared

    async def allow_unmanaged(self) -> None:
        """Raise the format version, before the first unmanaged data is created."""
        if self._catalog.version < catalog_file.VERSION:
            async with self._lock:
                self._catalog.version = catalog_file.VERSION
                await self._save()

    async def retain(self, entry: CatalogEntry) -> None:
        """Treat unmanaged data that is no longer served as detached."""
        async with self._lock:
            self._age()
            self._add_entry(entry)
            await self._save()
            await self._review_detached()

    def _add_entry(self, entry: CatalogEntry) -> None:
        taken = self._catalog.named(entry.name) is not None
        self._catalog.entries[entry.id] = replace(entry, state=DataState.REPLACED if taken else DataState.DELETED)

    def has_entry(self, data_id: str) -> bool:
        """Return whether the catalog names some data, which is more than having found it on disk."""
        return data_id in self._catalog.entries and bool(self._catalog.entries[data_id].name)

    @asynccontextmanager
    async def releasing(self, data_id: str) -> AsyncIterator[None]:
        """Let a block turn detached data into unmanaged data. Raises `ServiceError` if it is not detached."""
        async with self._lock:
            self.find(data_id)
            yield
            del self._catalog.entries[data_id], self.report.detached[data_id]
            await self._save()

    async def _enforce_retention(self) -> None:
        """Purge detached data when its retention ends, until cancelled."""
        while True:
            await self._clock.sleep(TICK_SECONDS)
            if (self.report.detached or self.report.save_error) and await self._expire() and self._conflicts:
                await self._changed()

    async def close(self) -> None:
        """Wait for the current operation and save the age of detached data. Later operations find nothing."""
        async with self._lock:
            if self.active:
                self._age()
                await self._save(replicate=False)
            self._desired, self.report.detached, self.report.save_error = None, {}, ""
            self._on_saved.clear()

    async def _load(self) -> None:
        self._catalog = await asyncio.to_thread(catalog_file.read, self._directory, self._service)
        self._catalog.origin = self._catalog.origin or str(uuid4())
        stored = await self._backend.stored()
        for entry in self._catalog.entries.values():
            if entry.expected and entry.id not in stored:
                self.report.missing(entry)
        self._catalog.discover({key: value for key, value in stored.items() if catalog_file.DATA_ID.fullmatch(key)})
        self.report.aged_at = self._clock.monotonic()

    async def _reconcile(self, desired: DesiredState, catalog: Catalog) -> dict[str, FieldViolation]:
        self._check_can_detach(desired, catalog)
        before, self._catalog = self._catalog.entries, catalog
        self._age()
        self._conflicts = await self._assign(catalog, desired, deleting=desired.from_kubernetes and self.active)
        self.report.retention = desired.retention
        # Saved first, so that no message is confirmed into data that the catalog does not name.
        await self._save()
        for entry in catalog.attached():
            self.report.detached.pop(entry.id, None)
            if (old := before.get(entry.id)) and (not old.attached or old.uid != entry.uid):
                log.info("data adopted", kind=self._backend.kind, name=entry.name, id=entry.id)
        violations = await self._backend.serve(catalog.attached())
        self._desired = desired
        if [catalog.entries.pop(each) for each in self._backend.unmanaged() if each in catalog.entries]:
            await self._save()
        if handovers := self._backend.handovers():
            for entry in handovers:
                catalog.entries[entry.id] = replace(entry, name="")
                catalog.rename(entry.id, entry.name)
            return await self._reconcile(desired, catalog.copy())
        if new := {entry.id for entry in catalog.attached() if not entry.expected and entry.durable}:
            catalog.expect(await self._backend.existing(new), True)
            await self._save()
        if await self._review_detached() and self._conflicts:  # the conflicting data may have been empty
            return await self._reconcile(desired, catalog.copy())
        self.report.claimants = claimants(catalog, desired.client_key) if desired.client_key else {}
        return {**violations, **self._conflicts}

    async def _assign(self, catalog: Catalog, desired: DesiredState, *, deleting: bool) -> dict[str, FieldViolation]:
        """Like `Catalog.assign`, but also give the data of a removed resource to its successor."""
        before = dict(catalog.entries)
        conflicts = catalog.assign(desired.uid, desired.children, deleting=deleting)
        moved: set[str] = set()
        for former, current in list(successions(catalog, before, desired.client_key) if desired.client_key else ()):
            if moved.isdisjoint((former.id, current.id)) and await self._can_replace(former, current):
                catalog.rename(former.id, current.name)
                moved |= {former.id, current.id}
        return catalog.assign(desired.uid, desired.children) if moved else conflicts

    async def _can_replace(self, former: CatalogEntry, current: CatalogEntry) -> bool:
        """Return whether a successor gains by getting the former data in place of its own, and loses nothing."""
        existing = await self._backend.existing({former.id, current.id})
        if not self.active:  # Nothing is open yet, so nothing can be counted.
            return existing == {former.id}
        if not (await self._inspect(current)).empty:
            return False
        return existing == {former.id} or not (await self._inspect(former)).empty

    def _check_can_detach(self, desired: DesiredState, catalog: Catalog) -> None:
        """Refuse a change that would wait for disk space after taking away the name that a purge needs."""
        if not self.active or not (held_up := self._backend.held_up()):
            return
        after = catalog.copy()
        after.assign(desired.uid, desired.children, deleting=desired.from_kubernetes)
        kept = {entry.id for entry in after.attached()}
        for entry in self._catalog.attached():
            if entry.id in held_up and entry.id not in kept:
                problem = f"the disk is full, and {self._backend.kind} {entry.name} has changes that wait for space"
                raise FailedPreconditionError(f"{problem}: purge it first", reason="DISK_FULL")

    async def _review_detached(self) -> bool:
        """Report newly detached data, and remove what is empty. Returns whether anything was removed."""
        new = [await self._inspect(entry) for entry in self._catalog.detached() if entry.id not in self.report.detached]
        await self._erase([data for data in new if data.empty], "empty")
        retained = [data for data in new if data.entry.id in self._catalog.entries]
        for data in retained:
            self.report.add(data)
        self.report.update(self._catalog.detached())
        return len(retained) < len(new)

    async def _expire(self) -> bool:
        """Age the detached data, and return whether any has expired."""
        async with self._lock:
            if not self.active:
                return False
            now = self._clock.monotonic()
            expired = self.report.expired() if now >= self._retry_at else []
            if expired:
                self._age()
            if await self._erase(expired, "retention"):
                self._retry_at = now + SAVE_SECONDS
            if now - self._saved_at >= SAVE_SECONDS:
                self._age()
                await self._save()
            return bool(expired)

    def _age(self) -> None:
        now = self._clock.monotonic()
        if self.report.detached:
            self._catalog.age(now - self.report.aged_at)
            self.report.update(self._catalog.detached())
        self.report.aged_at = now

    async def _inspect(self, entry: CatalogEntry) -> DetachedData:
        try:
            messages = await self._backend.count(entry.id)
            return DetachedData(entry, messages, claimed=not messages and await self._backend.claimed(entry.id))
        except STORAGE_ERRORS as error:
            return DetachedData(entry, 0, str(error))

    async def _erase(self, found: Sequence[DetachedData], reason: str) -> str:
        """Delete data, then its entries. Returns the last error, if any."""
        if not found:
            return ""
        self._catalog.expect([data.entry.id for data in found], False)
        await self._save()
        problem = ""
        for data in found:
            try:
                await self._backend.erase(data.entry.id)
            except STORAGE_ERRORS as error:
                problem = str(error)
                log.warning(
                    "detached data could not be purged", name=data.entry.name, id=data.entry.id, problem=problem
                )
            else:
                del self._catalog.entries[data.entry.id]
                self.report.purged(data, reason)
        await self._save()
        return problem

    async def _save(self, *, replicate: bool = True) -> None:
        if unrecorded := self.report.unrecorded:
            self._catalog.losses = merged(self._catalog.losses, unrecorded, self._clock.wall())
            unrecorded.clear()
        self.report.losses = self._catalog.losses
        content = self._encoder.encode(self._catalog)
        self._saved_at = self._clock.monotonic()
        if content == self._saved and not self.report.save_error:
            return
        try:
            await asyncio.to_thread(catalog_file.write, self._directory, content)
            self.report.save_error = ""
        except STORAGE_ERRORS as error:
            # A full disk must not block the change that frees it. Data without an entry is found at the next start.
            log.warning("the catalog could not be saved", problem=str(error))
            self.report.save_error = str(error)
        if replicate:
            await self._backend.replicate(content)
        self._saved = content
        while self._on_saved and not self.report.save_error:
            self._on_saved.pop(0)()

    def _require_active(self) -> DesiredState:
        if self._desired is None:
            raise UnavailableError("the service is not serving its data", retry_after=1.0)
        return self._desired

    def list_detached(self) -> Sequence[DetachedData]:
        """Return all detached data, with the undo copies that have no entry, oldest first."""
        copies = self._backend.undo_copies() if self.active else ()
        return sorted([*self.report.detached.values(), *copies], key=lambda data: -data.entry.detached_seconds)

    def find(self, source: str) -> DetachedData:
        """Return the detached data with a name or ID. Raises `ServiceError`."""
        detached = {data.entry.id: data for data in self.list_detached()}
        kind = self._backend.kind
        if source in detached:
            return detached[source]
        found = [data for data in detached.values() if source and data.entry.name == source]
        if len(found) == 1:
            return found[0]
        if found:
            ids = ", ".join(data.entry.id for data in found[:10])
            raise FailedPreconditionError(
                f"{source} was detached {len(found)} times: specify an ID ({ids})", reason="AMBIGUOUS"
            )
        if any(source in (entry.id, entry.name) for entry in self._catalog.attached()):
            problem = f"{kind} {source} is in use: remove it from the configuration first"
            raise FailedPreconditionError(problem, reason="NOT_DETACHED")
        problem = f"no detached data has the name or ID {source!r}: see `forebay detached list`"
        raise NotFoundError(problem, resource=Resource(kind, source))

    async def _check_target(self, entry: CatalogEntry, name: str, desired: DesiredState, swap: bool) -> None:
        kind, current = self._backend.kind, self._catalog.named(name)
        if not name:
            raise FailedPreconditionError(
                f"the name of {entry.id} is unknown: specify a target (--to)", reason="NO_TARGET"
            )
        if child := next((each for each in desired.children if each.name == name), None):
            if child.spec is None:
                raise FailedPreconditionError(f"{kind} {name} is invalid: correct it first", reason="TARGET_INVALID")
            if conflict := entry.conflict(child.immutable):
                problem = f"{kind} {name} cannot open this data"
                raise FailedPreconditionError(f"{problem}: {' '.join(conflict)}", reason="IMMUTABLE_CONFLICT")
        if current and current.id != entry.id and not swap and (messages := await self._backend.count(current.id)):
            content = Count(messages, "message")
            problem = f"{kind} {name} holds {content}: let it drain, or use --swap to detach them in exchange"
            raise FailedPreconditionError(problem, reason="TARGET_NOT_EMPTY")


def _changes_owner(before: CatalogEntry, after: CatalogEntry) -> bool:
    is_inherited = after.attached and before.name != after.name and before.uid != after.uid
    return is_inherited or before.attached != after.attached


def _change(data: DetachedData) -> Change:
    if data.entry.attached:
        return Change(Action.ADOPT, data.messages)
    retained = not data.empty and data.entry.durable
    return Change(Action.DETACH if retained else Action.REMOVE, data.messages)
