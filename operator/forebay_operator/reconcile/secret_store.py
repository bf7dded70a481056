"""Reads the Secrets that resources refer to, and writes the operator's own."""

import asyncio
from base64 import b64decode
from collections.abc import Collection, Iterable, Mapping

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body, Identity
from forebay_operator.configuration import secret_texts
from forebay_operator.errors import ForbiddenError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import SECRET
from forebay_operator.queue import Depth
from forebay_operator.reconcile.checks import check_ours, controller_of

Texts = Mapping[str, str]
REFRESH_LIMIT = 50
"""Number of password files, and of other Secrets, that one refresh reads, which bounds the load on the API server."""


class SecretStore:
    """Caches user Secrets, and writes the operator's Secrets by compare-and-swap."""

    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube
        self._texts: dict[Identity, dict[str, Texts | None]] = {}
        """User Secret values by referring resource and `namespace/name`; None for a missing Secret.

        Cached, because Secrets are not watched and each peer may have its own.
        """

    async def find(self, namespace: str, name: str) -> Body | None:
        """Return a Secret, or None."""
        return await self._kube.find(SECRET, namespace, name)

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

        A Secret is read again only at `Depth.VERIFY`, by `refresh`, or if it was missing.
        """
        known = {} if depth >= Depth.VERIFY else self._texts.get(resource, {})
        wanted = [name for name in names if known.get(name) is None]
        read = zip(wanted, await asyncio.gather(*(self._read(resource, name) for name in wanted)), strict=True)
        before = self._texts.get(resource, {})
        found = {name: texts for name, texts in known.items() if name in names}
        found |= {name: before[name] if texts and before.get(name) == texts else texts for name, texts in read}
        self._texts[resource] = found
        return {name: texts for name, texts in found.items() if texts is not None}

    async def refresh(self, resource: Identity) -> bool:
        """Read a resource's least recently read Secrets again, and return whether any has changed.

        Password files take turns of their own, so that they do not wait for the Secrets of a thousand users.
        """
        known = self._texts.get(resource, {})
        files = [name for name, texts in known.items() if texts and any(":$" in each for each in texts.values())]
        names = [*files[:REFRESH_LIMIT], *[name for name in known if name not in files][:REFRESH_LIMIT]]
        after = dict(zip(names, await asyncio.gather(*(self._read(resource, name) for name in names)), strict=True))
        before = {name: known.pop(name) for name in names}
        # The previous objects are kept where possible, because the configuration refers to them too.
        known.update({name: before[name] if before[name] == after[name] else after[name] for name in names})
        return before != after

    def expire(self, resource: Identity, names: Iterable[str]) -> None:
        """Have `texts` read these Secrets again."""
        for name in names:
            self._texts.get(resource, {}).pop(name, None)

    def forget(self, resource: Identity) -> None:
        """Drop the cached Secrets of a deleted resource."""
        self._texts.pop(resource, None)

    async def _read(self, resource: Identity, name: str) -> Texts | None:
        namespace, _, short = name.partition("/")
        try:
            found = await self.find(namespace, short)
        except ForbiddenError:
            # The administrator of another namespace must not be able to block this resource.
            if namespace == resource[1]:
                raise
            return None
        return None if found is None else secret_texts(found)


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
