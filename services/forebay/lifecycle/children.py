"""Finds the children of a service in a configuration document, including the invalid ones."""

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
    """Yield the metadata and the spec, as written, of each resource of a kind that no other service owns.

    A resource with a mistyped parent is included, so that the typo does not detach it.
    """
    readings = [identify(manifest) for manifest in document.manifests]
    others = [each.name for each in readings if (each.kind, each.namespace) == service[:2] and each.identity != service]
    seen = {""}
    for reading, manifest in zip(readings, document.manifests, strict=True):
        spec = _mapping(manifest.get("spec"))
        candidate = (reading.kind, reading.namespace) == (kind, service[1]) and reading.name not in seen
        if candidate and not (others and parent_name(spec, service) in others):
            seen.add(reading.name)
            yield reading, spec


def parent_name(spec: Mapping[str, Any], service: Identity) -> object:
    """Return the name that a spec gives for its parent."""
    return _mapping(spec.get(parent_field(service[0]))).get("name")


def read_child(service: Identity, kind: str, name: str, spec: Mapping[str, Any]) -> Resource | None:
    """Return a child of the service with this spec, or None if the spec is invalid."""
    manifest = {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"namespace": service[1], "name": name},
        "spec": {**spec, parent_field(service[0]): {"name": service[2]}},
    }
    return read_object(manifest, lenient=True).resource


def _mapping(value: object) -> dict[str, Any]:
    return value if isinstance(value, dict) else {}
