"""The catalog, which maps stored data to the queue or peer that owns it. No I/O."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from json import dumps
from typing import Any
from uuid import uuid4

from forebay.lifecycle.losses import Loss
from forebay.lifecycle.set_aside import SetAside
from forebay.runtime.errors import FieldViolation

Settings = dict[str, Any]
"""JSON values by the name of a spec field."""
UNDO_COPY = "deletedByClient"
"""A key in the spec of an entry."""


class DataState(StrEnum):
    """Ownership state of stored data."""

    ATTACHED = "attached"
    MISSING = "missing"
    """Its resource left the configuration. A resource with its name adopts it."""
    DELETED = "deleted"
    """It was deleted by a client, or through Kubernetes while the service ran. The name starts empty."""
    REPLACED = "replaced"
    """Other data has taken its name."""


@dataclass(frozen=True)
class ChildResource:
    """A StoreQueue or Peerfeed in a configuration."""

    name: str
    uid: str
    spec: Settings | None
    """None if the resource is invalid."""
    immutable: Settings = field(default_factory=dict)


@dataclass(frozen=True)
class CatalogEntry:
    """The stored data of one queue or peer."""

    id: str
    """Names the data on disk and in Redis. It never changes."""
    name: str = ""
    """Empty if the data was found without an entry."""
    uid: str = ""
    state: DataState = DataState.MISSING
    immutable: Settings = field(default_factory=dict)
    spec: Settings | None = None
    """The last valid spec, which stays in effect while the resource is invalid."""
    detached_seconds: float = 0.0
    """Service uptime since it was detached."""
    expected: bool = False
    """Whether its data must be on disk: not before it is created, nor once it is being erased."""

    @property
    def durable(self) -> bool:
        """Whether its messages survive being closed."""
        return bool(self.immutable.get("durable", True))

    @property
    def attached(self) -> bool:
        """Whether a configured resource owns the data."""
        return self.state is DataState.ATTACHED

    @property
    def is_undo_copy(self) -> bool:
        """Whether the data is only kept in case a client has deleted its queue by mistake."""
        return self.state in (DataState.DELETED, DataState.REPLACED) and UNDO_COPY in (self.spec or ())

    def serves(self, child: ChildResource) -> bool:
        """Return whether this is attached to a resource, with its current settings."""
        same = (self.name, self.uid, self.spec, self.immutable) == (child.name, child.uid, child.spec, child.immutable)
        return same and self.attached

    def conflict(self, immutable: Settings) -> FieldViolation | None:
        """Return the first of these settings that the stored data cannot be opened with."""
        for name, value in immutable.items():
            if (stored := self.immutable.get(name, value)) != value:
                return FieldViolation(
                    f"spec.{name}",
                    f"cannot be changed to {dumps(value)}: the stored data has {dumps(stored)}; restore that value, "
                    f"use another name, or remove the resource and run `forebay detached purge {self.id}`",
                )
        return None


@dataclass
class Catalog:
    """The entries of one service. A name has at most one entry that is not `REPLACED`."""

    kind: str
    namespace: str
    name: str
    uid: str = ""
    """UID of the service's resource in the last configuration."""
    entries: dict[str, CatalogEntry] = field(default_factory=dict)
    version: int = 1
    """Format version. With 2, the service has data without entries, which older releases would purge as detached."""
    origin: str = ""
    """Chosen when the service starts without data. Mirrors and restores keep it, so it identifies its backups."""
    losses: tuple[Loss, ...] = ()
    """What the service has lost on its disk since an administrator last cleared this."""
    set_aside: tuple[SetAside, ...] = ()
    """The unreadable messages of a Store that wait for a copy from another replica."""

    def copy(self) -> "Catalog":
        """Return a catalog that can be changed independently."""
        return replace(self, entries=dict(self.entries))

    def discover(self, stored: Mapping[str, Settings]) -> None:
        """Add the data that has no entry. Before catalogs existed, data was stored under the UID of its resource."""
        for data_id, immutable in stored.items():
            self.entries.setdefault(data_id, CatalogEntry(data_id, uid=data_id, immutable=immutable))

    def assign(
        self, uid: str, children: Sequence[ChildResource], *, deleting: bool = False
    ) -> dict[str, FieldViolation]:
        """Attach data to each child and detach the rest. Returns the conflicts by name.

        `uid` is that of the service. `deleting` means that resources that are gone were deleted through Kubernetes.
        """
        if uid != self.uid:
            # The service itself was restored or created again, so every name gets its data back.
            self.uid = uid
            deleted = (each for each in self.entries.values() if each.state is DataState.DELETED and each.uid)
            self._mark(deleted, DataState.MISSING)
        elif deleting:
            present = {child.uid for child in children}
            self._mark((each for each in self.attached() if each.uid not in present), DataState.DELETED)
        matches = self._match(children)
        matched = {entry.id for entry in matches.values()}
        self._mark((each for each in self.attached() if each.id not in matched), DataState.MISSING)
        conflicts = {
            child.name: conflict
            for child in children
            if (conflict := self._attach(child, matches.get(child.name) or self._create(child)))
        }
        names = {entry.name for entry in self.attached()}
        self._mark((each for each in self.detached() if each.name in names), DataState.REPLACED)
        return conflicts

    def rename(self, data_id: str, name: str) -> None:
        """Make detached data the one that a name adopts. The data that had the name is detached."""
        former = self.named(name)
        self._mark([former] if former else [], DataState.REPLACED)
        # Its old spec must not take effect under the new name.
        spec = former.spec if former else None
        self.entries[data_id] = replace(self.entries[data_id], name=name, uid="", spec=spec, state=DataState.MISSING)

    def expect(self, data_ids: Iterable[str], expected: bool) -> None:
        """Record whether the absence of this data would be a loss."""
        for entry in map(self.entries.get, data_ids):
            if entry and entry.durable and entry.expected != expected:
                self.entries[entry.id] = replace(entry, expected=expected)

    def age(self, seconds: float) -> None:
        """Add uptime to all detached entries."""
        for entry in self.detached():
            self.entries[entry.id] = replace(entry, detached_seconds=entry.detached_seconds + seconds)

    def named(self, name: str) -> CatalogEntry | None:
        """Return the entry that currently has a name."""
        return next((each for each in self._current() if each.name == name), None)

    def attached(self) -> list[CatalogEntry]:
        """Return the entries of configured resources."""
        return [entry for entry in self.entries.values() if entry.attached]

    def detached(self) -> list[CatalogEntry]:
        """Return the other entries, oldest first."""
        detached = (entry for entry in self.entries.values() if not entry.attached)
        return sorted(detached, key=lambda entry: -entry.detached_seconds)

    def _current(self) -> list[CatalogEntry]:
        return [entry for entry in self.entries.values() if entry.state is not DataState.REPLACED]

    def _match(self, children: Sequence[ChildResource]) -> dict[str, CatalogEntry]:
        """Find the data of each child: by name, or else by UID, which covers renames and data without a name."""
        by_name = {entry.name: entry for entry in self._current()}
        matches = {
            child.name: entry
            for child in children
            if (entry := by_name.get(child.name)) and (entry.state is not DataState.DELETED or entry.uid == child.uid)
        }
        unmatched = (entry for entry in self._current() if entry.name not in matches)
        by_uid = {entry.uid: entry for entry in unmatched if entry.uid or not entry.name}
        for child in children:
            if child.name not in matches and child.uid in by_uid:
                matches[child.name] = by_uid.pop(child.uid)
        return matches

    def _create(self, child: ChildResource) -> CatalogEntry:
        # The UID as ID lets the data be found again if the catalog is lost.
        usable = child.spec is not None and child.uid and child.uid not in self.entries
        return CatalogEntry(child.uid if usable else str(uuid4()))

    def _attach(self, child: ChildResource, entry: CatalogEntry) -> FieldViolation | None:
        if entry.serves(child):
            return None
        conflict = entry.conflict(child.immutable)
        if conflict and not entry.attached:
            return conflict
        if child.spec is not None and not conflict:
            entry = replace(entry, spec=child.spec, immutable=child.immutable)
        self.entries[entry.id] = replace(
            entry, name=child.name, uid=child.uid, state=DataState.ATTACHED, detached_seconds=0
        )
        return conflict

    def _mark(self, entries: Iterable[CatalogEntry], state: DataState) -> None:
        self.entries.update({entry.id: replace(entry, state=state) for entry in entries})
