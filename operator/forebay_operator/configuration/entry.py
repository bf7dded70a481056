"""Defines `Entry`, the form in which one resource is included in a service's configuration."""

import zlib
from collections.abc import Sequence
from typing import NamedTuple

from forebay.api.access.series import ANNOTATION
from forebay.api.kinds import SERVICE_KINDS
from forebay.api.v1alpha1 import SecretReference
from forebay.api.violations import Path
from forebay_operator.body import Body
from forebay_operator.configuration.secrets import qualified_name, references_in

PARTS = 64
"""Number of hash buckets ("parts") into which a large configuration is split.

Each manifest and each short Secret value goes into one of them.
"""
METADATA = ("name", "namespace", "uid", "generation")
"""The metadata fields of a resource that are copied into a service's configuration.

The user's labels and annotations are left out. Services do not read them, and editing one would cause a needless new
revision.
"""
OPERATOR_FIELDS = ("allowAnonymous", "clientNamespaces", "serverNames")
"""Spec fields that only the operator uses, and that are left out of the configuration for the pods.

Editing one would otherwise cause a needless new revision, and a pod of an earlier release may not know the field.
"""


def part_of(name: str) -> int:
    """Hash the name of a resource or Secret to a part number.

    In a split configuration, that part stores the resource's manifest or the Secret's short values.
    """
    return zlib.crc32(name.encode()) % PARTS


class Entry(NamedTuple):
    """One resource in a service's configuration. Later configurations reuse this object until the resource changes."""

    manifest: Body
    references: Sequence[tuple[Path, str, SecretReference]]
    """The Secret keys that the resource refers to.

    Each tuple has the path of the field in the spec, the Secret's `namespace/name`, and the reference itself.
    """
    part: int
    """The number of the part that contains this resource when a large configuration is split into parts."""

    @classmethod
    def of(cls, body: Body) -> Entry:
        """Create the configuration entry for a Kubernetes resource.

        It keeps only the resource's identity and spec, and lists the Secrets that the spec refers to.
        """
        metadata = {name: body["metadata"][name] for name in METADATA if name in body["metadata"]}
        if series := _series(body):
            metadata["annotations"] = {ANNOTATION: series}
        manifest = {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata}
        references = tuple((path, qualified_name(body, ref), ref) for path, ref in references_in(body))
        return cls(manifest | {"spec": _spec_for_pods(body)}, references, part_of(metadata["name"]))

    @classmethod
    def reused(cls, known: Entry | None, body: Body) -> Entry:
        """Return the configuration entry for the resource `body`.

        The previous entry, `known`, is reused if the resource has not changed.
        """
        return known if known and known.matches(body) else cls.of(body)

    def matches(self, body: Body) -> bool:
        """Return whether this entry is still up to date: `body` has the same UID, generation, series and spec."""
        known = self.manifest["metadata"]
        metadata = body["metadata"]
        spec = _spec_for_pods(body)
        return bool(
            known.get("generation") == metadata.get("generation")
            and known.get("uid") == metadata.get("uid")
            and _series(self.manifest) == _series(body)
            and (self.manifest["spec"] is spec or self.manifest["spec"] == spec)
        )


def _series(body: Body) -> str:
    return str(body["metadata"].get("annotations", {}).get(ANNOTATION, "")) if body["kind"] in SERVICE_KINDS else ""


def _spec_for_pods(body: Body) -> Body:
    spec: Body = body.get("spec", {})
    if body["kind"] not in SERVICE_KINDS:
        return spec
    return {name: value for name, value in spec.items() if name not in OPERATOR_FIELDS}
