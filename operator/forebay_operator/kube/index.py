"""An in-memory index of the children of services, which watch events keep up to date.

kopf's own indexes cannot serve. They keep an object that was deleted while a watch was interrupted, and do not tell an
empty namespace from one that has not been listed yet. The first would keep a revoked user, the second detach queues.

This index therefore compares its size with the API server's count at intervals, and lists a kind again while its watch
is down, or before a resource is refused because its grant, Secret or password line seems to be missing.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import structlog

from forebay.api.kinds import CHILD_KINDS
from forebay_operator.body import Body, Identity, referenced_name
from forebay_operator.errors import ForbiddenError, KubeError
from forebay_operator.kube.client import KubeClient
from forebay_operator.kube.kinds import Kind

ALL_NAMESPACES = ""
CATCH_UP_SECONDS = 2.0
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
COMPARED = ("uid", "generation", "labels", "annotations", "deletionTimestamp")

log = structlog.stdlib.get_logger(__name__)


class Change(NamedTuple):
    """The addition, modification or deletion of a resource."""

    kind: Kind
    body: Body
    deleted: bool


@dataclass
class Collection:
    """The resources of one kind that one watch covers."""

    kind: Kind
    namespace: str
    listed_version: int | None = None
    """The resourceVersion of the last list; None until there is one."""
    is_doubted: bool = False
    """Whether its watch was interrupted, or an event contradicted a newer entry, as after a restore of etcd."""
    bodies: dict[tuple[str, str], Body] = field(default_factory=dict)
    """By namespace and name."""
    by_parent: dict[tuple[str, str], dict[str, Body]] = field(default_factory=dict)
    """By namespace and reference to the parent, then by name."""
    arrived: list[Change] | None = None
    """The events since the start of a running list."""
    deletions: dict[object, set[str]] = field(default_factory=dict)
    """For each running `catch_up`, the UIDs of the resources that were deleted since its start."""
    listing: asyncio.Lock = field(default_factory=asyncio.Lock)

    def take(self, change: Change) -> None:
        """Apply an event, unless the entry is newer."""
        if self.arrived is not None:
            self.arrived.append(change)
        body = change.body
        if change.deleted:
            for uids in self.deletions.values():
                uids.add(body["metadata"]["uid"])
        if self.listed_version is None:
            return
        held = self.bodies.get(_key(body))
        if change.deleted:
            if held and held["metadata"]["uid"] == body["metadata"]["uid"]:
                self._remove(held)
        elif _version(body) >= (_version(held) if held else self.listed_version + 1):
            self._put(body)
        else:
            self.is_doubted = True

    async def catch_up(self, snapshot: Awaitable[tuple[list[Body], str]]) -> bool:
        """Take the new and newer resources of a partial list, and return whether more than a status changed."""
        deleted = self.deletions[snapshot] = set()
        try:
            bodies, _ = await snapshot
        finally:
            del self.deletions[snapshot]
        changes = [self._update(body) for body in bodies if body["metadata"]["uid"] not in deleted]
        return any(changes)

    def replace(self, bodies: list[Body], version: int) -> list[Change]:
        """Take the result of a list and the events that overtook it, and return what the watch had not shown."""
        listed = set(map(_key, bodies))
        changes = [Change(self.kind, body, deleted=True) for key, body in self.bodies.items() if key not in listed]
        for change in changes:
            self._remove(change.body)
        changes += [Change(self.kind, body, deleted=False) for body in bodies if self._put(body)]
        self.listed_version = version
        arrived = self.arrived or []
        self.arrived = None
        for change in arrived:
            self.take(change)
        self.is_doubted = False
        return changes

    def _update(self, body: Body) -> bool:
        held = self.bodies.get(_key(body))
        if _version(body) <= (_version(held) if held else self.listed_version or 0):
            return False
        self.take(Change(self.kind, body, deleted=False))
        return self.bodies.get(_key(body)) is not held

    def _put(self, body: Body) -> bool:
        """Store a resource, and return whether more than its status changed."""
        held = self.bodies.get(_key(body))
        if held and _content(held) == _content(body):
            held["status"] = body.get("status", {})
            held["metadata"]["resourceVersion"] = body["metadata"]["resourceVersion"]
            return False
        if held:
            self._remove(held)
        self.bodies[_key(body)] = body
        self.by_parent.setdefault(_parent(body), {})[body["metadata"]["name"]] = body
        return True

    def _remove(self, body: Body) -> None:
        del self.bodies[_key(body)]
        siblings = self.by_parent[_parent(body)]
        del siblings[body["metadata"]["name"]]
        if not siblings:
            del self.by_parent[_parent(body)]


class ChildIndex:
    """The children of all services. A kind is listed at its first use, so that no answer is ever partial.

    A resource is the same object until more than its status changes, so callers can cache by identity. They must not
    modify it, except to record a status that they wrote.
    """

    def __init__(self, kube: KubeClient, *, cluster_wide: bool) -> None:
        self._kube = kube
        self._cluster_wide = cluster_wide
        self._collections: dict[tuple[str, str], Collection] = {}

    async def children(self, kind: Kind, namespace: str, parent: str) -> list[Body]:
        """Return the resources whose reference, in the form of `referenced_name`, is `parent`. Raises `KubeError`."""
        key = kind.kind, self._scope(namespace)
        collection = self._collections.get(key) or self._collections.setdefault(key, Collection(kind, key[1]))
        if collection.listed_version is None:
            async with collection.listing:
                if collection.listed_version is None:
                    await self._list(collection)
        return list(collection.by_parent.get((namespace, parent), {}).values())

    def handle_event(self, kind: Kind, body: Mapping[str, Any], *, deleted: bool) -> None:
        """Record a watch event of any kind."""
        if collection := self._collections.get((kind.kind, self._scope(body["metadata"]["namespace"]))):
            collection.take(Change(kind, trimmed(body), deleted))

    def forget(self, namespace: str) -> None:
        """Drop a namespace whose watches stop or start."""
        self._collections = {key: each for key, each in self._collections.items() if each.namespace != namespace}

    def doubt(self) -> None:
        """Have the next `repair` list everything, because the watches are interrupted."""
        for collection in self._collections.values():
            collection.is_doubted = True

    async def catch_up(self, resources: Iterable[Identity]) -> bool:
        """List the kinds of these resources in their namespaces, and return whether a watch is behind.

        Without a quick answer, it is not.
        """
        changed = False

        async def read(kind: str, namespace: str) -> None:
            nonlocal changed
            if collection := self._collections.get((kind, self._scope(namespace))):
                with suppress(KubeError):
                    if await collection.catch_up(self._kube.snapshot(collection.kind, namespace, trimmed)):
                        changed = True

        with suppress(TimeoutError):
            async with asyncio.timeout(CATCH_UP_SECONDS):
                await asyncio.gather(*(read(*each) for each in {identity[:2] for identity in resources}))
        return changed

    async def repair(self, report: Callable[[Change], None], *, everything: bool = False) -> None:
        """List again where a watch has missed something, or `everything`, and report each difference."""
        for key, collection in list(self._collections.items()):
            try:
                if collection.listed_version is not None and (everything or await self._is_outdated(collection)):
                    async with collection.listing:
                        for change in await self._list(collection):
                            report(change)
            except ForbiddenError:
                # Its watch is refused too. The next reader gets the error.
                self._collections.pop(key, None)
            except KubeError as error:
                log.warning("cannot check the index", kind=collection.kind.kind, problem=str(error))

    async def _is_outdated(self, collection: Collection) -> bool:
        """A watch that resumes shows every existing resource, so it can have missed only deletions."""
        if collection.is_doubted or not collection.bodies:
            return collection.is_doubted
        before = len(collection.bodies)
        count = await self._kube.count(collection.kind, collection.namespace)
        return count is None or count < before

    async def _list(self, collection: Collection) -> list[Change]:
        collection.arrived = []
        try:
            bodies, version = await self._kube.snapshot(collection.kind, collection.namespace, trimmed)
            return collection.replace(bodies, int(version))
        finally:
            collection.arrived = None

    def _scope(self, namespace: str) -> str:
        return ALL_NAMESPACES if self._cluster_wide else namespace


def trimmed(body: Mapping[str, Any]) -> Body:
    """Return a resource without the records of those who applied it, which are most of its size."""
    metadata = {name: value for name, value in body["metadata"].items() if name not in ("managedFields", "annotations")}
    annotations = body["metadata"].get("annotations") or {}
    if kept := {name: text for name, text in annotations.items() if name != LAST_APPLIED}:
        metadata["annotations"] = kept
    return {**body, "metadata": metadata}


def _content(body: Body) -> list[object]:
    """Return all that matters but the status. A new CRD can change the spec's defaults, and not the generation."""
    return [body.get("spec"), *map(body["metadata"].get, COMPARED)]


def _key(body: Body) -> tuple[str, str]:
    return body["metadata"]["namespace"], body["metadata"]["name"]


def _parent(body: Body) -> tuple[str, str]:
    return body["metadata"]["namespace"], referenced_name(body, CHILD_KINDS[body["kind"]].parent_field)


def _version(body: Body) -> int:
    """Custom resources are stored in etcd, whose revisions are increasing integers."""
    return int(body["metadata"]["resourceVersion"])
