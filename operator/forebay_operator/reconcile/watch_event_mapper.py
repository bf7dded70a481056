"""Determines which Forebay resources must be reconciled after a Kubernetes watch event."""

from collections.abc import Iterator, Mapping
from typing import Any

from forebay.api.kinds import CHILD_KINDS, JOB_OWNERS, SERVER_OWNERS, SERVICE_KINDS
from forebay_operator.body import Identity, identity_of, referenced_name, referenced_namespace
from forebay_operator.kube import Kind
from forebay_operator.kube.index import trimmed
from forebay_operator.kube.kinds import JOB, POD, RESOURCES, SPARK_APPLICATION, SPILL, STATEFUL_SET
from forebay_operator.queue import Key
from forebay_operator.reconcile.dependents import Dependents
from forebay_operator.reconcile.objects import OwnedObjects, fingerprint
from forebay_operator.resources.labels import INSTANCE, NAME

WatchedObject = Mapping[str, Any]
OWNERS = SERVER_OWNERS | JOB_OWNERS
"""Maps the `app.kubernetes.io/name` label of an operator-created object to the kind of resource that owns it."""
STATUS_KINDS = {STATEFUL_SET.kind, POD.kind, JOB.kind, SPARK_APPLICATION.kind}
"""Owned kinds whose status changes affect the status of their owner."""
PARENTS = {
    **{name: (kind.parent_field, kind.parent) for name, kind in CHILD_KINDS.items()},
    **{name: ("spillRef", SPILL.kind) for name, kind in SERVICE_KINDS.items() if kind.uses_spill},
}
"""Describes the reference from each kind of resource to its parent service or its Spill.

The value is the name of the spec field and the kind that it refers to, such as `("storeRef", "Store")`.
"""


class WatchEventMapper:
    """Determines which Forebay resources must be reconciled after a Kubernetes watch event."""

    def __init__(self, dependents: Dependents, objects: OwnedObjects) -> None:
        self._dependents = dependents
        self._objects = objects
        self._seen: dict[Identity, str] = {}
        self._parents: dict[Key, Key] = {}

    def take(self, kind: Kind, body: WatchedObject, *, deleted: bool) -> set[Key]:
        """Handle a Kubernetes watch event, and return the Forebay resources that must be reconciled because of it."""
        if kind in RESOURCES:
            key = Key(*identity_of(body))
            foreign = (parent for parent in parent_keys(body) if parent.namespace != key.namespace)
            self._dependents.refer(key, None if deleted else next(foreign, None))
            return self._affected(body, deleted) if self._is_new(body, deleted) else set()
        changed = self._objects.handle_event(body, deleted=deleted)
        return set(owner_keys(body)) if changed or kind.kind in STATUS_KINDS else set()

    def forget(self, namespace: str) -> None:
        """Forget the recorded state of a namespace's resources.

        The next watch event for each of them then counts as a change.
        """
        self._seen = {key: seen for key, seen in self._seen.items() if Key(*key).namespace != namespace}

    def _is_new(self, body: WatchedObject, deleted: bool) -> bool:
        """Return whether a watch event shows a new, deleted or edited resource.

        Changes to the status alone are ignored, because the operator writes the status itself.
        """
        before = self._seen.get(identity_of(body))
        now = fingerprint(trimmed(body))
        self._seen[identity_of(body)] = now
        if deleted:
            del self._seen[identity_of(body)]
        return deleted or before != now

    def _affected(self, body: WatchedObject, deleted: bool) -> set[Key]:
        """Return the resources to reconcile after a resource has changed.

        These are the service or Spill that it refers to, the one that it referred to before, and the resources that
        depend on it. The resource itself is included too, unless it is reconciled as part of a service, as a queue is.
        """
        key = Key(*identity_of(body))
        own = key if key.kind not in CHILD_KINDS else None
        previous = self._parents.pop(key, None)
        parent = next(parent_keys(body), None)
        if parent and not deleted:
            self._parents[key] = parent
        return {item for item in (own, previous, parent) if item} | self._dependents.of(key)


def parent_keys(body: WatchedObject) -> Iterator[Key]:
    """Yield the key of the resource that `body` refers to as its parent.

    For a child resource, such as a StoreQueue, that is its service. For a service, it is its Spill.
    """
    if (kind := body["kind"]) in PARENTS:
        field, parent = PARENTS[kind]
        if name := referenced_name(body, field):
            yield Key(parent, referenced_namespace(body, field), name.rpartition("/")[2])


def owner_keys(body: WatchedObject) -> Iterator[Key]:
    """Yield the key of the Forebay resource for which the operator created an object, as given by its labels."""
    labels = body["metadata"].get("labels") or {}
    if (kind := OWNERS.get(labels.get(NAME, ""))) and (name := labels.get(INSTANCE)):
        yield Key(kind, body["metadata"]["namespace"], name)
