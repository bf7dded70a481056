"""Applies objects as the operator does, and compares them with what the API server stored."""

from forebay_operator.kube import kind_of
from support.kube.client import APPLY, Body, KubeClient

RESTRICTED = {"pod-security.kubernetes.io/enforce": "restricted"}


async def apply(client: KubeClient, body: Body, **query: str) -> Body:
    """Server-side apply; an unknown field is refused."""
    metadata = body["metadata"]
    api_path = kind_of(body).path(metadata["namespace"], metadata["name"]).removeprefix("/")
    strict = {"fieldManager": "forebay-operator", "force": "true", "fieldValidation": "Strict"}
    return await client.call("PATCH", api_path, body, APPLY, **strict, **query)


def differences(wanted, found, path: str = "") -> list[str]:
    """List the differences from the applied object, ignoring fields that the API server added."""
    if isinstance(wanted, dict) and isinstance(found, dict):
        return [each for key in wanted for each in differences(wanted[key], found.get(key), f"{path}.{key}")]
    if isinstance(wanted, list) and isinstance(found, list) and len(wanted) == len(found):
        return [each for i, item in enumerate(wanted) for each in differences(item, found[i], f"{path}[{i}]")]
    return [] if wanted == found else [f"{path}: {wanted!r} became {found!r}"]
