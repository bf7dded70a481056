"""Reads Secrets, and writes the operator's own."""

from base64 import b64decode
from collections.abc import Iterable, Mapping

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import SECRET
from forebay_operator.reconcile.checks import check_ours, controller_of


class SecretStore:
    """Reads Kubernetes Secrets, and writes those that the operator manages.

    Updates are conditional on the resourceVersion, so that they cannot overwrite a concurrent change.
    """

    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube

    async def find(self, namespace: str, name: str) -> Body | None:
        """Return a Secret, or None."""
        return await self._kube.find(SECRET, namespace, name)

    async def version_of(self, namespace: str, name: str, *, cached: bool = False) -> str:
        """Return a Secret's resourceVersion, or an empty string if the Secret does not exist.

        With `cached`, the API server may answer from its watch cache.
        """
        return await self._kube.version_of(SECRET, namespace, name, cached=cached)

    async def put(self, body: Body, found: Body | None) -> Body:
        """Create or update the Secret `body`, and return the result.

        `found` is the existing Secret, or None. Nothing is written if it is already up to date. All data keys change
        atomically. Raises `ConflictError` on a concurrent write, and `NameTakenError` if the Secret has another owner.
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

    async def amend(self, body: Body, found: Body, removed: Iterable[str]) -> str:
        """Patch a Secret: add the keys in `body`, and delete the keys in `removed`. Unchanged keys are not sent.

        `found` is the existing Secret, and only its metadata is needed. Returns the new resourceVersion, and raises the
        same errors as `put`.
        """
        check_ours(found, body)
        metadata = body["metadata"] | {"resourceVersion": resource_version(found)}
        patch = {"metadata": metadata, "data": dict.fromkeys(removed) | body["data"]}
        return await self._kube.patch_quietly(SECRET, metadata["namespace"], metadata["name"], patch)

    async def remove(self, owner: Resource, name: str) -> None:
        """Delete a Secret if `owner` controls it."""
        found = await self.find(owner.metadata.namespace, name)
        if found and controller_of(found).get("uid") == owner.metadata.uid:
            await self._kube.delete(found, "Background")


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
