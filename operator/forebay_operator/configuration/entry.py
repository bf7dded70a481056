"""One resource as a configuration holds it."""

import zlib
from collections.abc import Sequence
from typing import NamedTuple

from forebay.api.kinds import SERVICE_KINDS
from forebay.api.v1alpha1 import SecretReference
from forebay.api.violations import Path
from forebay_operator.body import Body
from forebay_operator.configuration.secrets import qualified_name, references_in

PARTS = 64
"""Number of parts among which the manifests and the short Secret values are divided."""
METADATA = ("name", "namespace", "uid", "generation")
"""The metadata that services read. Labels and annotations would only cause needless revisions."""
OPERATOR_FIELDS = ("clientNamespaces", "serverNames")
"""Fields of a service that only the operator reads. Pods that are pinned to an earlier release do not know them."""


def part_of(name: str) -> int:
    """Return the number of the part that holds a manifest or a short Secret value."""
    return zlib.crc32(name.encode()) % PARTS


class Entry(NamedTuple):
    """One resource of a configuration. Later compositions share it until the resource changes."""

    manifest: Body
    references: Sequence[tuple[Path, str, SecretReference]]
    """With the `namespace/name` of each Secret."""
    part: int
    """The number of its part."""

    @classmethod
    def of(cls, body: Body) -> "Entry":
        """Reduce a resource to its identity and spec, and find its references."""
        metadata = {name: body["metadata"][name] for name in METADATA if name in body["metadata"]}
        manifest = {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata}
        references = tuple((path, qualified_name(body, each), each) for path, each in references_in(body))
        return cls(manifest | {"spec": _spec_for_pods(body)}, references, part_of(metadata["name"]))

    @classmethod
    def reused(cls, known: "Entry | None", body: Body) -> "Entry":
        """Like `of`, but return the earlier entry of that name if it is the same."""
        return known if known and known.matches(body) else cls.of(body)

    def matches(self, body: Body) -> bool:
        """Return whether a resource of the same name would give this entry."""
        known = self.manifest["metadata"]
        metadata = body["metadata"]
        spec = _spec_for_pods(body)
        return bool(
            known.get("generation") == metadata.get("generation")
            and known.get("uid") == metadata.get("uid")
            and (self.manifest["spec"] is spec or self.manifest["spec"] == spec)
        )


def _spec_for_pods(body: Body) -> Body:
    spec: Body = body.get("spec", {})
    if body["kind"] not in SERVICE_KINDS:
        return spec
    return {name: value for name, value in spec.items() if name not in OPERATOR_FIELDS}
