"""Finds the Secret references in resources, and their values. Error messages never quote a value."""

from collections.abc import Iterator, Mapping

from pydantic import BaseModel

from forebay.api.errors import SecretError
from forebay.api.files.secret_manifests import is_secret as is_secret
from forebay.api.files.secret_manifests import read_secret as read_secret
from forebay.api.v1alpha1 import SecretReference
from forebay.api.v1alpha1.metadata import CertificateSecret
from forebay.api.v1alpha1.store import ManagementTls, StoreListenerTls
from forebay.api.violations import Path

Secrets = Mapping[str, Mapping[str, str]]
"""Secret values by `namespace/name`, then by key."""


class OptionalReference(SecretReference):
    """A reference to a Secret key that is allowed to be missing."""


def references(value: object, path: Path = ()) -> Iterator[tuple[Path, SecretReference]]:
    """Yield the path and value of each Secret reference within `value`, which is itself located at `path`."""
    if isinstance(value, SecretReference):
        yield path, value
    elif isinstance(value, CertificateSecret):
        yield from ((path, SecretReference(name=value.name, key=key)) for key in value.required_keys)
        yield from ((path, OptionalReference(name=value.name, key=key)) for key in value.optional_keys)
    elif isinstance(value, StoreListenerTls | ManagementTls) and value.trust_clients is False:
        # Leave out the CA, which the Store must not trust, and so does not need.
        found = references(value.secret_ref, (*path, "secretRef"))
        yield from ((where, reference) for where, reference in found if not isinstance(reference, OptionalReference))
    elif isinstance(value, BaseModel):
        for name, inner in vars(value).items():
            if inner and not isinstance(inner, str | int | dict):
                yield from references(inner, (*path, type(value).model_fields[name].alias or name))
    elif isinstance(value, tuple):
        for position, item in enumerate(value):
            yield from references(item, (*path, position))


def secret_value(secrets: Secrets, qualified_name: str, key: str) -> str:
    """Return a value by its Secret's `namespace/name` and its key. Raises `SecretError` if it is missing."""
    data = secrets.get(qualified_name)
    if data is None:
        raise SecretError(f"Secret {qualified_name} not found; add it to the manifests")
    if key not in data:
        raise SecretError(f"Secret {qualified_name} has no key {key}; add it")
    return data[key]


def trimmed_password(value: str) -> str:
    """Return a Secret's value without the line end and the byte order mark that `echo` and editors add."""
    return value.removeprefix("\ufeff").rstrip("\r\n")
