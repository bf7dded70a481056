"""An in-memory index of the resources that belong to services, such as queues and users.

Watch events keep it up to date. kopf's own indexes are not used, for two reasons:

- They keep an object that was deleted while the watch was interrupted. A deleted user would keep its access.
- They do not distinguish an empty namespace from one that has not been listed yet. Existing queues would be taken out
  of service as if they had been deleted.

This index regularly compares its number of objects with the API server's count. It lists a kind again if objects are
missing there, or if the operator has restarted its watches. It also does so before a resource is rejected for a missing
permission, Secret or password, in case the watch is merely behind.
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
    """Whether the cached resources may be out of date, and must be listed again.

    It is set when the operator restarts its watches or cannot start them. It is also set when an event has a lower
    resourceVersion than expected, which can happen after etcd is restored from a backup.
    """
    bodies: dict[tuple[str, str], Body] = field(default_factory=dict)
    """The resources, by namespace and name."""
    by_parent: dict[tuple[str, str], dict[str, Body]] = field(default_factory=dict)
    """An index of the cached resources by their parent service.

    The outer key is the resource's namespace and the parent's name. The inner key is the resource's name.
    """
    arrived: list[Change] | None = None
    """The watch events that have arrived during a running list request, or None if none is running."""
    deletions: dict[object, set[str]] = field(default_factory=dict)
    """The UIDs of the resources that were deleted during a running `catch_up` request, with one set per request.

    They keep a stale response from adding a deleted resource to the cache again.
    """
    listing: asyncio.Lock = field(default_factory=asyncio.Lock)

    def take(self, change: Change) -> None:
        """Update the cached resources from a watch event.

        An update that is older than the cached copy is not applied. Instead, the cache is marked as possibly out of
        date.
        """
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
        """Update the cache from a list request, to pick up changes that the watch has not delivered yet.

        `snapshot` is the pending request, which may cover only some of the resources. Listed resources that are new, or
        newer than the cached ones, are stored. Return whether anything other than a status changed.
        """
        deleted = self.deletions[snapshot] = set()
        try:
            bodies, _ = await snapshot
        finally:
            del self.deletions[snapshot]
        changes = [self._update(body) for body in bodies if body["metadata"]["uid"] not in deleted]
        return any(changes)

    def replace(self, bodies: list[Body], version: int) -> list[Change]:
        """Replace the cached resources with the result of a list request.

        Return the changes that the watch has missed, other than changes to a status. Watch events that arrived during
        the request are applied on top of the result.
        """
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
        """Put a resource in the cache. Return True if it is new, or if something other than its status has changed."""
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
    """A cache of the resources that belong to services, such as queues and users.

    The first lookup of a kind lists it from the API server, so a result is never incomplete. Lookups return the same
    Python object for a resource until something other than its status changes, so callers can detect changes with `is`.
    Callers must not modify that object, except to record a status that they have written.
    """

    def __init__(self, kube: KubeClient, *, cluster_wide: bool) -> None:
        self._kube = kube
        self._cluster_wide = cluster_wide
        self._collections: dict[tuple[str, str], Collection] = {}

    async def children(self, kind: Kind, namespace: str, parent: str) -> list[Body]:
        """Return the resources of one kind in `namespace` that belong to the service `parent`.

        `parent` is the service's name, or `NAMESPACE/NAME` if the service is in another namespace. Raises `KubeError`.
        """
        key = kind.kind, self._scope(namespace)
        collection = self._collections.get(key) or self._collections.setdefault(key, Collection(kind, key[1]))
        if collection.listed_version is None:
            async with collection.listing:
                if collection.listed_version is None:
                    await self._list(collection)
        return list(collection.by_parent.get((namespace, parent), {}).values())

    def handle_event(self, kind: Kind, body: Mapping[str, Any], *, deleted: bool) -> None:
        """Update the cached resources from a Kubernetes watch event.

        Events for kinds that are not cached are ignored.
        """
        if collection := self._collections.get((kind.kind, self._scope(body["metadata"]["namespace"]))):
            collection.take(Change(kind, trimmed(body), deleted))

    def forget(self, namespace: str) -> None:
        """Discard the cached resources of a namespace. Call this when its watches stop or start.

        It has no effect if the operator watches the whole cluster.
        """
        self._collections = {key: kept for key, kept in self._collections.items() if kept.namespace != namespace}

    def doubt(self) -> None:
        """Mark all cached resources as possibly stale. The next `repair` then lists them from the API server again."""
        for collection in self._collections.values():
            collection.is_doubted = True

    async def catch_up(self, resources: Iterable[Identity]) -> bool:
        """Refresh the cache from the API server, and return whether it had missed a change.

        For each of `resources`, all objects of the same kind in its namespace are listed. A request that fails, or
        takes longer than `CATCH_UP_SECONDS`, counts as no change.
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
                await asyncio.gather(*(read(*pair) for pair in {identity[:2] for identity in resources}))
        return changed

    async def repair(self, report: Callable[[Change], None], *, everything: bool = False) -> None:
        """List resources again where a watch has missed events, and call `report` with each difference.

        With `everything`, list all previously listed kinds again.
        """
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
        """Return whether the cached resources of one kind must be listed again from the API server.

        A watch that restarts reports all existing resources, so it can only miss deletions. To detect those, the number
        of cached resources is compared with the API server's count.
        """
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
    """Return a resource without `managedFields` and the last-applied annotation, which are most of its size."""
    metadata = {name: value for name, value in body["metadata"].items() if name not in ("managedFields", "annotations")}
    annotations = body["metadata"].get("annotations") or {}
    if kept := {name: text for name, text in annotations.items() if name != LAST_APPLIED}:
        metadata["annotations"] = kept
    return {**body, "metadata": metadata}


def _content(body: Body) -> list[object]:
    """Return the parts of a resource that are compared to detect a change: its spec and some of its metadata.

    The spec is included because a new CRD can change its defaults without changing the generation.
    """
    return [body.get("spec"), *map(body["metadata"].get, COMPARED)]


def _key(body: Body) -> tuple[str, str]:
    return body["metadata"]["namespace"], body["metadata"]["name"]


def _parent(body: Body) -> tuple[str, str]:
    return body["metadata"]["namespace"], referenced_name(body, CHILD_KINDS[body["kind"]].parent_field)


def _version(body: Body) -> int:
    """Return the resourceVersion as an integer. Custom resources are stored in etcd, whose revisions increase."""
    return int(body["metadata"]["resourceVersion"])
