"""Builds the configuration with which kustomize updates references to an object that it renames."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

from forebay.api.crds.structural import Schema
from forebay.api.kinds import GROUP, RESOURCE_KINDS, parent_field

REFERENCES = {
    **{f"{parent_field(kind)}/name": kind for kind in RESOURCE_KINDS},
    "userRef/name": "StoreUser",
    "additionalStores/name": "Store",
    "deadLetter/name": "Store",
    "store/name": "Store",
    "conduit/name": "ConduitNode",
    "router/name": "Router",
    "outfeed/name": "Outfeed",
    "target/name": "Outfeed",
    "secretRef/name": "Secret",
    "caSecretRef/name": "Secret",
    "configMapRef/name": "ConfigMap",
    "volumes/claim": "PersistentVolumeClaim",
    "serviceAccountName": "ServiceAccount",
    "priorityClassName": "PriorityClass",
    "storageClassName": "StorageClass",
}
"""Maps spec fields that refer to another object by name to the kind of that object.

A key is the end of the field's path, such as `secretRef/name`. `targetRef` is not listed, because it can refer to
several kinds.
"""


def name_references(definitions: Iterable[dict[str, Any]]) -> dict[str, Any]:
    """Return kustomize's `nameReference` configuration for the given CustomResourceDefinitions.

    It lists the fields that refer to other objects, so that kustomize updates them when it renames an object.
    """
    referrers = defaultdict(list)
    for definition in definitions:
        spec = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        for path, kind in _references(spec, "spec"):
            referrers[kind].append({"group": GROUP, "kind": definition["spec"]["names"]["kind"], "path": path})
    return {"nameReference": [{**_selector(kind), "fieldSpecs": referrers[kind]} for kind in sorted(referrers)]}


def _references(schema: Schema, path: str) -> Iterator[tuple[str, str]]:
    """Yield (field path, kind) for each field in a schema that refers to another object by name.

    A field that can refer to several kinds is yielded once for each. As kustomize requires, the paths omit list
    indexes.
    """
    fields = schema.get("items", schema).get("properties", {})
    if path.endswith("/targetRef"):
        yield from ((f"{path}/name", kind) for kind in fields["kind"]["enum"])
    yield from ((path, kind) for end, kind in REFERENCES.items() if path.endswith(f"/{end}"))
    for name, field in fields.items():
        yield from _references(field, f"{path}/{name}")


def _selector(kind: str) -> dict[str, str]:
    return {"group": GROUP, "kind": kind} if kind in RESOURCE_KINDS else {"kind": kind}
