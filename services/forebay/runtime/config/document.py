"""The configuration document: a service's manifests and secrets, as stored in a Secret and sent to Apply."""

import base64
import binascii
import json
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from forebay.common.errors import FieldError, FieldViolation, InvalidArgumentError
from forebay.runtime.security.secret import Secret

INFLATED_LIMIT = 64 * 1024 * 1024
"""Maximum bytes of a decompressed document."""
MIN_KEY_BYTES, MAX_KEY_BYTES = 16, 64
"""Allowed length of a key that authenticates datagrams."""


@dataclass(frozen=True)
class ConfigDocument:
    """One version of a service's configuration.

    It consists of a revision number, the manifests of the resources, and the Secret values that they refer to.
    """

    revision: int
    """The configuration's version number, which starts at 1 and increases with every change."""
    manifests: tuple[dict[str, Any], ...] = ()
    """The resources, as they appear in YAML files."""
    secrets: Mapping[str, Mapping[str, Secret]] = field(default_factory=dict)
    """Keys and values of each Secret, by `namespace/name`."""
    from_kubernetes: bool = False
    """Whether this configuration came from the Kubernetes operator.

    If so, a resource that is no longer in the configuration was deleted through Kubernetes. The pod that receives the
    document sets this field, which is not serialized.
    """

    def referenced(self, namespace: str, name: str, key: str, source: str) -> Secret:
        """Return the value of a Secret key. Raises `FieldError` for the field `source` if it is missing."""
        value = self.secrets.get(f"{namespace}/{name}", {}).get(key)
        if value is None:
            raise FieldError(source, f"key {key} not found in Secret {name}: create the Secret or add the key in UTF-8")
        return value

    def referenced_key(self, namespace: str, name: str, key: str, source: str) -> bytes:
        """Return the value of a Secret key as bytes, for use as a key that authenticates datagrams.

        Raises `FieldError` for the field `source` if the value is missing, too short or too long.
        """
        found = self.referenced(namespace, name, key, source).reveal().encode()
        if not MIN_KEY_BYTES <= len(found) <= MAX_KEY_BYTES:
            raise FieldError(source, f"the key must be {MIN_KEY_BYTES} to {MAX_KEY_BYTES} bytes, not {len(found)}")
        return found


def encode(document: ConfigDocument) -> bytes:
    """Serialize a document, without its revision, as zlib-compressed JSON. The output is deterministic."""
    return zlib.compress(serialized(document))


def serialized(document: ConfigDocument) -> bytes:
    """Serialize a configuration's manifests and Secret values as uncompressed JSON."""
    content = {
        "manifests": document.manifests,
        "secrets": {
            name: {key: base64.b64encode(value.reveal().encode()).decode() for key, value in values.items()}
            for name, values in document.secrets.items()
        },
    }
    return json.dumps(content, sort_keys=True, separators=(",", ":")).encode()


def decode(revision: int, data: bytes) -> ConfigDocument:
    """Deserialize a document.

    Raises `InvalidArgumentError` if it is malformed or exceeds `INFLATED_LIMIT`. The message never includes the
    content.
    """
    if revision < 1:
        raise invalid_document("revision", f"must be at least 1, not {revision}")
    content = parsed(inflated(data))
    manifests = content.get("manifests", [])
    if not isinstance(manifests, list) or not all(isinstance(manifest, dict) for manifest in manifests):
        raise invalid_document("document.manifests", "must be a list of objects")
    secrets = content.get("secrets", {})
    if not isinstance(secrets, dict):
        raise invalid_document("document.secrets", "must be an object")
    return ConfigDocument(
        revision, tuple(manifests), {name: decode_secret(name, keys) for name, keys in secrets.items()}
    )


def inflated(data: bytes) -> bytes:
    """Decompress a document, with a size limit that guards against decompression bombs."""
    inflate = zlib.decompressobj()
    try:
        text = inflate.decompress(data, INFLATED_LIMIT)
    except zlib.error as error:
        raise invalid_document("document", "is not zlib-compressed") from error
    if inflate.unconsumed_tail:
        raise invalid_document("document", f"exceeds {INFLATED_LIMIT} bytes when decompressed")
    if not inflate.eof or inflate.unused_data:
        raise invalid_document("document", "is truncated or has trailing data")
    return text


def parsed(text: bytes) -> dict[str, Any]:
    """Parse a JSON object."""
    try:
        content = json.loads(text)
    except ValueError, RecursionError:
        # The cause would carry the text, and with it the secrets.
        raise invalid_document("document", "is not JSON") from None
    if not isinstance(content, dict):
        raise invalid_document("document", "must be a JSON object")
    return content


def decode_secret(name: str, keys: object) -> dict[str, Secret]:
    """Decode the values of one Secret."""
    if not isinstance(keys, dict) or not all(isinstance(value, str) for value in keys.values()):
        raise invalid_document(f"document.secrets[{name}]", "must be an object with string values")
    return {key: decode_secret_value(f"document.secrets[{name}].{key}", value) for key, value in keys.items()}


def decode_secret_value(path: str, value: str) -> Secret:
    """Decode one base64-encoded UTF-8 value."""
    try:
        return Secret(base64.b64decode(value, validate=True).decode())
    except binascii.Error, ValueError:
        raise invalid_document(path, "must be base64-encoded UTF-8") from None


def invalid_document(field_path: str, description: str) -> InvalidArgumentError:
    """Build the error for a malformed document."""
    return InvalidArgumentError(
        f"{field_path} {description}", reason="INVALID_DOCUMENT", violations=[FieldViolation(field_path, description)]
    )
