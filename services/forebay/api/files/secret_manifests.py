"""Reads a Kubernetes Secret that is among the manifests. Error messages never quote its values."""

from base64 import b64decode
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from forebay.api.errors import SecretError

FIELDS = {"apiVersion", "kind", "metadata", "type", "data", "stringData", "immutable"}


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
    values = {}
    for key, text in _string_map(name, value, "data").items():
        data = _decode(name, key, text)
        with suppress(UnicodeDecodeError):
            values[key] = data.decode()
    return f"{namespace}/{name}", values | _string_map(name, value, "stringData")


def _string_map(name: str, value: Mapping[str, Any], field: str) -> dict[str, str]:
    data = value.get(field)
    if data is None:
        return {}
    if not isinstance(data, dict) or not all(isinstance(text, str | None) for text in data.values()):
        raise SecretError(f"Secret/{name}: {field} is not a map of strings; quote each value")
    return {key: text or "" for key, text in data.items()}


def _decode(name: str, key: str, text: str) -> bytes:
    try:
        return b64decode(text.replace("\n", "").replace("\r", ""), validate=True)
    except ValueError:
        # The cause is not chained because its message would reveal part of the value.
        raise SecretError(f"Secret/{name}: data.{key} is not base64; put plain text in stringData") from None
