"""Reads the Secrets that resources refer to, and writes the operator's own."""

import asyncio
from base64 import b64decode
from collections.abc import Callable, Collection, Iterable, Mapping

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body, Identity
from forebay_operator.configuration import secret_texts
from forebay_operator.errors import ForbiddenError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import SECRET
from forebay_operator.queue import Depth
from forebay_operator.reconcile.checks import check_ours, controller_of

Texts = Mapping[str, str]
CHECK_BATCH = 50
"""Number of Secrets that a check reads at a time, so that other requests do not queue behind a thousand."""
LARGE_BYTES = 16 << 10
"""A larger Secret, such as a password file, is transferred again only if its version has changed."""


class SecretStore:
    """Caches user Secrets, and writes the operator's Secrets by compare-and-swap."""

    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube
        self._texts: dict[Identity, dict[str, Texts | None]] = {}
        """User Secret values by referring resource and `namespace/name`; None for a missing Secret.

        Cached, because Secrets are not watched and each peer may have its own.
        """
        self._outdated: dict[Identity, set[str]] = {}
        """Those that `check` has found to differ."""
        self._large: dict[Identity, dict[str, tuple[str, Texts]]] = {}
        """The last version that was read of each large one, with its values."""

    async def find(self, namespace: str, name: str) -> Body | None:
        """Return a Secret, or None."""
        return await self._kube.find(SECRET, namespace, name)

    async def version_of(self, namespace: str, name: str) -> str:
        """Return a Secret's resourceVersion; empty if it does not exist."""
        return await self._kube.version_of(SECRET, namespace, name)

    async def put(self, body: Body, found: Body | None) -> Body:
        """Write a Secret unless `found`, the existing one, is already up to date, and return the result.

        Its data changes in one step. Raises `ConflictError` on a concurrent write, and `NameTakenError` if it has
        another owner.
        """
        if found is None:
            return await self._kube.create(body)
        check_ours(found, body)
        if others := secret_data(found).keys() - body["data"].keys():
            # Server-side apply does not remove keys that another manager added.
            changed = {key: value for key, value in body["data"].items() if secret_data(found).get(key) != value}
            patch = {"metadata": {"resourceVersion": resource_version(found)}, "data": dict.fromkeys(others) | changed}
            found = await self._kube.patch(SECRET, found["metadata"]["namespace"], found["metadata"]["name"], patch)
        if is_up_to_date(found, body):
            return found
        metadata = {**body["metadata"], "resourceVersion": resource_version(found)}
        return await self._kube.apply({**body, "metadata": metadata})

    async def remove(self, owner: Resource, name: str) -> None:
        """Delete a Secret if `owner` controls it."""
        found = await self.find(owner.metadata.namespace, name)
        if found and controller_of(found).get("uid") == owner.metadata.uid:
            await self._kube.delete(found, "Background")

    async def texts(self, resource: Identity, names: Collection[str], depth: Depth) -> dict[str, Texts]:
        """Return the values of the named Secrets that exist, by `namespace/name`.

        A Secret is read again only at `Depth.VERIFY`, if `check` has found a change, or if it was missing.
        """
        self.expire(resource, self._outdated.pop(resource, ()))
        known = {} if depth >= Depth.VERIFY else self._texts.get(resource, {})
        wanted = [name for name in names if known.get(name) is None]
        read = zip(wanted, await asyncio.gather(*(self._read(resource, name) for name in wanted)), strict=True)
        before = self._texts.get(resource, {})
        found = {name: texts for name, texts in known.items() if name in names}
        found |= {name: before[name] if texts and before.get(name) == texts else texts for name, texts in read}
        self._texts[resource] = found
        if large := self._large.get(resource):
            self._large[resource] = {name: each for name, each in large.items() if name in names}
        return {name: texts for name, texts in found.items() if texts is not None}

    async def check(self, resource: Identity, changed: Callable[[], None]) -> None:
        """Compare a resource's Secrets with their cached copies, and call `changed` as soon as one differs.

        This can run during a reconcile. What it reads may be outdated by then, so `texts` verifies it again.
        """
        names = list(self._texts.get(resource, {}))
        for start in range(0, len(names), CHECK_BATCH):
            batch = names[start : start + CHECK_BATCH]
            read = zip(batch, await asyncio.gather(*(self._read(resource, name) for name in batch)), strict=True)
            known = self._texts.get(resource, {})
            different = {name for name, texts in read if texts != known.get(name, texts)}
            if different - self._outdated.get(resource, set()):
                self._outdated.setdefault(resource, set()).update(different)
                changed()

    def expire(self, resource: Identity, names: Iterable[str]) -> None:
        """Have `texts` read these Secrets again."""
        for name in names:
            self._texts.get(resource, {}).pop(name, None)

    def forget(self, resource: Identity) -> None:
        """Drop the cached Secrets of a deleted resource."""
        self._texts.pop(resource, None)
        self._outdated.pop(resource, None)
        self._large.pop(resource, None)

    async def _read(self, resource: Identity, name: str) -> Texts | None:
        namespace, _, short = name.partition("/")
        try:
            known = self._large.get(resource, {}).get(name)
            if known and known[0] == await self.version_of(namespace, short):
                return known[1]
            found = await self.find(namespace, short)
        except ForbiddenError:
            # The administrator of another namespace must not be able to block this resource.
            if namespace == resource[1]:
                raise
            return None
        self._large.get(resource, {}).pop(name, None)
        if found is None:
            return None
        texts = secret_texts(found)
        if sum(map(len, texts.values())) > LARGE_BYTES:
            self._large.setdefault(resource, {})[name] = resource_version(found), texts
        return texts


def is_up_to_date(found: Body, wanted: Body) -> bool:
    """Return whether a Secret has exactly the wanted data, and the wanted labels, annotations and controller."""
    has, needs = found["metadata"], wanted["metadata"]
    return (
        secret_data(found) == wanted["data"]
        and all(needs.get(part, {}).items() <= has.get(part, {}).items() for part in ("labels", "annotations"))
        and controller_of(found).get("uid") == controller_of(wanted).get("uid")
    )


def secret_bytes(secret: Body) -> dict[str, bytes]:
    """Return a Secret's decoded values by key."""
    return {key: b64decode(value) for key, value in secret_data(secret).items()}


def secret_data(secret: Body) -> Mapping[str, str]:
    """Return a Secret's base64-encoded `data`."""
    return secret.get("data") or {}


def resource_version(secret: Body) -> str:
    """Return a Secret's resourceVersion, for compare-and-swap."""
    return str(secret["metadata"]["resourceVersion"])
