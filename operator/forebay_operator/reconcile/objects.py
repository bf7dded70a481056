"""Applies the Kubernetes objects that the operator creates for a resource, such as StatefulSets.

An object that this process has already applied is applied again only if its desired state has changed, or if someone
has modified or deleted it.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import structlog

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.kube import Kind, KubeClient, kind_of
from forebay_operator.queue import Depth
from forebay_operator.reconcile.checks import check_ours, controller_of
from forebay_operator.resources import digest

log = structlog.stdlib.get_logger(__name__)


@dataclass(frozen=True)
class AppliedRecord:
    """The record of an object's last apply."""

    owner: Identity
    wanted: str
    """A digest of the manifest that the operator last applied for this object."""
    seen: str
    """A digest of the object as the API server returned it after the last apply.

    If the object's digest differs later, someone has modified it.
    """


class OwnedObjects:
    """Applies the Kubernetes objects that the operator creates for resources, such as StatefulSets.

    It remembers what it applied, so that unchanged objects are not applied again.
    """

    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube
        self._applied: dict[Identity, AppliedRecord] = {}

    async def ensure(self, body: Body, depth: Depth) -> None:
        """Apply a Kubernetes object, unless it is unchanged since the operator last applied it.

        If the same manifest was applied before and no watch has reported a change, no request is made, except in a full
        reconcile (`Depth.VERIFY`). Raises `NameTakenError` if the name belongs to another owner.
        """
        identity, wanted = identity_of(body), digest(body)
        applied = self._applied.get(identity)
        unchanged = applied is not None and applied.wanted == wanted
        if unchanged and depth < Depth.VERIFY:
            return
        found = await self._kube.find(kind_of(body), body["metadata"]["namespace"], body["metadata"]["name"])
        if found is not None:
            check_ours(found, body)
            if unchanged and applied is not None and applied.seen == fingerprint(found):
                return
        seen = fingerprint(await self._kube.apply(body))
        self._applied[identity] = AppliedRecord(owner_of(body), wanted, seen)
        log.info("applied", object="/".join(identity))

    def has_applied(self, body: Body) -> bool:
        """Return whether this manifest was the last one applied, and no watch has reported a change since."""
        applied = self._applied.get(identity_of(body))
        return applied is not None and applied.wanted == digest(body)

    async def remove(self, kind: Kind, owner: Resource, name: str) -> None:
        """Delete the named object if `owner` controls it."""
        found = await self._kube.find(kind, owner.metadata.namespace, name)
        if found is not None and controller_of(found).get("uid") == owner.metadata.uid:
            await self._kube.delete(found, "Background")
            self.forget(found)
            log.info("deleted", object="/".join(identity_of(found)))

    def handle_event(self, body: Mapping[str, Any], *, deleted: bool) -> bool:
        """Return whether a watch event shows that an object was deleted or differs from what the operator applied.

        If so, the object is dropped from the cache, so that the next reconcile applies it again. The result is also
        True for an object that is not in the cache.
        """
        applied = self._applied.get(identity_of(body))
        if applied is not None and not deleted and applied.seen == fingerprint(body):
            return False
        self._applied.pop(identity_of(body), None)
        return True

    def forget(self, body: Body) -> None:
        """Drop an object from the cache, so that it is applied next time."""
        self._applied.pop(identity_of(body), None)

    def forget_all(self, owner: Identity) -> None:
        """Drop all objects of a deleted resource from the cache."""
        self._applied = {identity: item for identity, item in self._applied.items() if item.owner != owner}


def owner_of(body: Mapping[str, Any]) -> Identity:
    """Return the identity of the resource that controls an object."""
    controller = controller_of(body)
    return controller["kind"], body["metadata"]["namespace"], controller["name"]


def fingerprint(body: Mapping[str, Any]) -> str:
    """Return a digest of a Kubernetes object's metadata, for detecting that the object was modified.

    For an object that has a `metadata.generation`, a change to the status alone does not affect the digest.
    """
    metadata = body["metadata"]
    version = metadata.get("generation") or metadata.get("resourceVersion")
    names = ("uid", "labels", "annotations", "ownerReferences", "deletionTimestamp")
    return digest([version, *(metadata.get(name) for name in names)])
