"""Kubernetes Secrets given among the manifests, for running without a cluster. No message quotes a value of theirs."""

from base64 import b64decode
from collections.abc import Iterator, Mapping
from typing import Any

from pydantic import BaseModel

from forebay.api.errors import SecretError
from forebay.api.v1alpha1 import SecretReference
from forebay.api.violations import Path

Secrets = Mapping[str, Mapping[str, str]]
"""Values by `namespace/name` of a Secret, then by key."""

FIELDS = {"apiVersion", "kind", "metadata", "type", "data", "stringData", "immutable"}


def references(value: object, path: Path = ()) -> Iterator[tuple[Path, SecretReference]]:
    """The references within a resource, or within a part of one that lies at a path; each with its own path."""
    if isinstance(value, SecretReference):
        yield path, value
    elif isinstance(value, BaseModel):
        for name, field in type(value).model_fields.items():
            yield from references(getattr(value, name), (*path, field.alias or name))
    elif isinstance(value, tuple):
        for position, item in enumerate(value):
            yield from references(item, (*path, position))


def is_secret(value: object) -> bool:
    """Whether a manifest is a Secret of Kubernetes."""
    return isinstance(value, dict) and value.get("apiVersion") == "v1" and value.get("kind") == "Secret"


def read_secret(value: Mapping[str, Any]) -> tuple[str, dict[str, str]]:
    """`namespace/name` of a Secret, and its values by key.

    Raises `SecretError` where it is not well formed.
    """
    metadata = value.get("metadata")
    metadata = metadata if isinstance(metadata, dict) else {}
    name, namespace = metadata.get("name"), metadata.get("namespace", "default")
    if not isinstance(name, str):
        raise SecretError("Secret: metadata.name is required; add it")
    if not isinstance(namespace, str):
        raise SecretError(f"Secret/{name}: metadata.namespace is not a string; quote it")
    if unknown := sorted(value.keys() - FIELDS):
        raise SecretError(
            f"Secret/{name}: {unknown[0]} is an unknown field; expected one of {', '.join(sorted(FIELDS))}"
        )
    values = {key: decoded(name, key, text) for key, text in texts(name, value, "data").items()}
    return f"{namespace}/{name}", values | texts(name, value, "stringData")


def add_secret(secrets: dict[str, dict[str, str]], value: Mapping[str, Any]) -> None:
    """Read a Secret into others.

    Raises `SecretError` where it is not well formed, or there already.
    """
    title, values = read_secret(value)
    if title in secrets:
        raise SecretError(f"Secret/{title.partition('/')[2]}: is a duplicate; remove or rename one Secret")
    secrets[title] = values


def secret_value(secrets: Secrets, title: str, key: str) -> str:
    """A value by `namespace/name` of its Secret and by its key.

    Raises `SecretError` when it is not there.
    """
    data = secrets.get(title)
    if data is None:
        raise SecretError(f"Secret {title} not found; add it to the manifests")
    if key not in data:
        raise SecretError(f"Secret {title} has no key {key}; add it")
    return data[key]


def texts(name: str, value: Mapping[str, Any], field: str) -> dict[str, str]:
    """A field of a Secret that maps keys to texts."""
    data = value.get(field)
    if data is None:
        return {}
    if not isinstance(data, dict) or not all(isinstance(text, str) for text in data.values()):
        raise SecretError(f"Secret/{name}: {field} is not a map of strings; quote each value")
    return data


def decoded(name: str, key: str, text: str) -> str:
    """The text that a value of `data` holds in base64."""
    try:
        return b64decode(text, validate=True).decode()
    except ValueError:
        # The error is not chained: its text would show what it could not decode.
        raise SecretError(
            f"Secret/{name}: data.{key} is not base64-encoded UTF-8; put plain text in stringData"
        ) from None
