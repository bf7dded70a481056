"""Finds the Secrets that resources refer to, including the implicit Secret of a managed Spill."""

import marshal
from base64 import b64decode
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import lru_cache

from forebay.api import references
from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import SecretReference
from forebay.api.violations import Path
from forebay_operator.body import Body
from forebay_operator.valkey_secret import URL, valkey_name

PARTS = ("apiVersion", "kind", "spec")
WITHOUT_SECRETS = ("StoreQueue", "StoreExchange", "StorePolicy", "StoreImport")
"""The kinds that cannot refer to Secrets, and so need not be parsed. A Store can have thousands of them."""
CACHE_SIZE = 16_384
"""Number of resources whose references are cached."""


def referenced_secrets(bodies: Iterable[Body]) -> frozenset[str]:
    """Return the `namespace/name` of every Secret that the configuration of these resources needs.

    A service's own certificate (`spec.tls`) is not part of its configuration.
    """
    referring = (with_managed_url(body) for body in bodies if body.get("kind") not in WITHOUT_SECRETS)
    return frozenset(qualified_name(body, reference) for body in referring for _, reference in references_in(body))


def references_in(body: Body) -> Sequence[tuple[Path, SecretReference]]:
    """Return a resource's Secret references with their paths; none for an invalid resource."""
    if body.get("kind") in WITHOUT_SECRETS:
        return ()
    metadata = {name: value for name, value in body["metadata"].items() if name in ("name", "namespace")}
    return _references(marshal.dumps({**{part: body.get(part) for part in PARTS}, "metadata": metadata}, 2))


@lru_cache(maxsize=CACHE_SIZE)
def _references(manifest: bytes) -> tuple[tuple[Path, SecretReference], ...]:
    """Return the Secret references in a serialized manifest.

    The result is cached, because parsing thousands of manifests in every reconcile would take seconds.
    """
    return tuple(references(read_object(marshal.loads(manifest), lenient=True).resource))  # noqa: S302 our own


def qualified_name(body: Body, reference: SecretReference) -> str:
    """Return the `namespace/name` of a referenced Secret."""
    return f"{body['metadata'].get('namespace', 'default')}/{reference.name}"


def secret_texts(secret: Body) -> dict[str, str]:
    """Decode a Secret's `data`, omitting values that are not UTF-8."""
    texts: dict[str, str] = {}
    for key, value in (secret.get("data") or {}).items():
        with suppress(ValueError):
            texts[key] = b64decode(value, validate=True).decode()
    return texts


def with_managed_url(spill: Body) -> Body:
    """Return a Spill's manifest in the form that is sent to service pods.

    If the operator runs the Spill's Valkey, `spec.managed` is replaced by a `urlFrom` that refers to the Valkey's
    Secret.
    """
    spec = spill.get("spec")
    if not isinstance(spec, dict) or "managed" not in spec:
        return spill
    reference = {"name": valkey_name(spill["metadata"]["name"]), "key": URL}
    others = {name: value for name, value in spec.items() if name != "managed"}
    return {**spill, "spec": {**others, "urlFrom": {"secretRef": reference}}}
