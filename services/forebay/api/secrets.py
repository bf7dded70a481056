"""Secret references, and Kubernetes Secrets supplied among the manifests when running without a cluster.

Error messages never quote a Secret's values.
"""

from base64 import b64decode
from collections.abc import Iterator, Mapping
from typing import Any

from pydantic import BaseModel

from forebay.api.errors import SecretError
from forebay.api.v1alpha1 import SecretReference
from forebay.api.v1alpha1.metadata import CertificateSecret
from forebay.api.v1alpha1.store import ManagementTls, StoreListenerTls
from forebay.api.violations import Path

Secrets = Mapping[str, Mapping[str, str]]
"""Secret values by `namespace/name`, then by key."""

FIELDS = {"apiVersion", "kind", "metadata", "type", "data", "stringData", "immutable"}


class OptionalReference(SecretReference):
    """Reference to a key that the Secret need not have."""


def references(value: object, path: Path = ()) -> Iterator[tuple[Path, SecretReference]]:
    """Yield the path and value of each Secret reference within `value`, which is itself located at `path`."""
    if isinstance(value, SecretReference):
        yield path, value
    elif isinstance(value, CertificateSecret):
        yield from ((path, SecretReference(name=value.name, key=key)) for key in value.required_keys)
        yield from ((path, OptionalReference(name=value.name, key=key)) for key in value.optional_keys)
    elif isinstance(value, StoreListenerTls | ManagementTls) and value.trust_clients is False:
        # Leave out the CA, which a Store that is pinned to an earlier release would trust.
        found = references(value.secret_ref, (*path, "secretRef"))
        yield from ((where, each) for where, each in found if not isinstance(each, OptionalReference))
    elif isinstance(value, BaseModel):
        for name, inner in vars(value).items():
            if inner and not isinstance(inner, str | int | dict):
                yield from references(inner, (*path, type(value).model_fields[name].alias or name))
    elif isinstance(value, tuple):
        for position, item in enumerate(value):
            yield from references(item, (*path, position))


def is_secret(value: object) -> bool:
    """Return whether a manifest is a Kubernetes Secret."""
    return isinstance(value, dict) and value.get("apiVersion") == "v1" and value.get("kind") == "Secret"


def read_secret(value: Mapping[str, Any]) -> tuple[str, dict[str, str]]:
    """Return a Secret's `namespace/name` and its values by key. Raises `SecretError` if it is malformed.

    Binary values, such as a key store, are left out: Forebay uses only text.
    """
    metadata = value.get("metadata")
    metadata = metadata if isinstance(metadata, dict) else {}
    name = metadata.get("name")
    namespace = "default" if metadata.get("namespace") in (None, "") else metadata["namespace"]
    if not isinstance(name, str):
        raise SecretError("Secret: metadata.name is required; add it")
    if not isinstance(namespace, str):
        raise SecretError(f"Secret/{name}: metadata.namespace is not a string; quote it")
    if unknown := sorted(value.keys() - FIELDS):
        raise SecretError(
            f"Secret/{name}: {unknown[0]} is an unknown field; expected one of {', '.join(sorted(FIELDS))}"
        )
    decoded = {key: _decode(name, key, text) for key, text in _string_map(name, value, "data").items()}
    values = {key: text for key, text in decoded.items() if text is not None}
    return f"{namespace}/{name}", values | _string_map(name, value, "stringData")


def secret_value(secrets: Secrets, qualified_name: str, key: str) -> str:
    """Return a value by its Secret's `namespace/name` and its key. Raises `SecretError` if it is missing."""
    data = secrets.get(qualified_name)
    if data is None:
        raise SecretError(f"Secret {qualified_name} not found; add it to the manifests")
    if key not in data:
        raise SecretError(f"Secret {qualified_name} has no key {key}; add it")
    return data[key]


def _string_map(name: str, value: Mapping[str, Any], field: str) -> dict[str, str]:
    data = value.get(field)
    if data is None:
        return {}
    if not isinstance(data, dict) or not all(isinstance(text, str | None) for text in data.values()):
        raise SecretError(f"Secret/{name}: {field} is not a map of strings; quote each value")
    return {key: text or "" for key, text in data.items()}


def _decode(name: str, key: str, text: str) -> str | None:
    try:
        return b64decode(text.replace("\n", "").replace("\r", ""), validate=True).decode()
    except UnicodeDecodeError:
        return None
    except ValueError:
        # The cause is not chained because its message would reveal part of the value.
        raise SecretError(
            f"Secret/{name}: data.{key} is not base64-encoded UTF-8; put plain text in stringData"
        ) from None
