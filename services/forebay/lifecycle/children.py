"""Finds a service's StoreQueue or Peerfeed resources in a configuration document, including invalid ones."""

from collections.abc import Iterator, Mapping
from typing import Any

from forebay.api import ParsedManifest
from forebay.api.kinds import parent_field
from forebay.api.manifests import identify, read_object
from forebay.api.v1alpha1 import API_VERSION, Resource
from forebay.runtime.config.changes import Identity
from forebay.runtime.config.document import ConfigDocument


def child_specs(
    document: ConfigDocument, service: Identity, kind: str
) -> Iterator[tuple[ParsedManifest, dict[str, Any]]]:
    """Yield the metadata and unvalidated spec of each StoreQueue or Peerfeed that may belong to a service.

    Only the service's namespace is searched, and each name is yielded once. A resource is left out if it refers to
    another service that is in the document. A resource that refers to an unknown service is included, so that a typo in
    the reference does not take its data out of service.
    """
    readings = [identify(manifest) for manifest in document.manifests]
    others = [
        other.name for other in readings if (other.kind, other.namespace) == service[:2] and other.identity != service
    ]
    seen = {""}
    for reading, manifest in zip(readings, document.manifests, strict=True):
        spec = _mapping(manifest.get("spec"))
        candidate = (reading.kind, reading.namespace) == (kind, service[1]) and reading.name not in seen
        if candidate and not (others and parent_name(spec, service) in others):
            seen.add(reading.name)
            yield reading, spec


def parent_name(spec: Mapping[str, Any], service: Identity) -> object:
    """Return the name of the Store or Outfeed that a queue's or peer's spec refers to."""
    return _mapping(spec.get(parent_field(service[0]))).get("name")


def read_child(service: Identity, kind: str, name: str, spec: Mapping[str, Any]) -> Resource | None:
    """Build and validate a StoreQueue or Peerfeed of the service from a name and spec.

    Returns None if it is invalid.
    """
    manifest = {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"namespace": service[1], "name": name},
        "spec": {**spec, parent_field(service[0]): {"name": service[2]}},
    }
    return read_object(manifest, lenient=True).resource


def _mapping(value: object) -> dict[str, Any]:
    return value if isinstance(value, dict) else {}
