"""Builds a service's configuration document and assigns its revision."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from forebay.api import Violation
from forebay.api.kinds import CHILD_KINDS
from forebay.api.password_file import shorten_hashes
from forebay.api.secrets import OptionalReference
from forebay.runtime import ConfigDocument, InvalidArgumentError, Secret
from forebay.runtime.config.document import encode, inflated, parsed
from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration.secrets import qualified_name, references_in, with_managed_url

SecretValues = Mapping[str, Mapping[str, str]]
"""Secret values by `namespace/name`, then by key."""

MAX_DOCUMENT_BYTES = 1024 * 1024 - 1024
"""Kubernetes limits a Secret's values to 1 MiB in total, and the revision is one of them."""
METADATA = ("name", "namespace", "uid", "generation")
"""The metadata that services read. Labels and annotations would only cause needless revisions."""


@dataclass(frozen=True)
class Composition:
    """A service's desired configuration, before a revision is assigned."""

    manifests: tuple[Body, ...]
    """The Spill, the service, the Outfeeds that peers target, then the children; each group sorted by name."""
    secrets: Mapping[str, Mapping[str, Secret]]
    """The referenced Secret values that exist, by `namespace/name` and key."""
    missing_secrets: Mapping[Identity, tuple[Violation, ...]]
    """The unresolved Secret references of each resource."""
    document: bytes = field(repr=False)
    """The encoded document."""
    digest: str
    """Hexadecimal SHA-256 of the content, independent of key order."""

    @property
    def problem(self) -> str:
        """The reason why the document cannot be stored, with the remedy; empty if it can."""
        if len(self.document) <= MAX_DOCUMENT_BYTES:
            return ""
        size = f"the compressed configuration takes {len(self.document):,} bytes"
        limit = f"but a Secret holds at most {MAX_DOCUMENT_BYTES:,}"
        if self._has("ConduitNode"):
            return f"{size}, {limit}: shorten its lists, e.g. spec.resources"
        if self._has("Shovel"):
            return f"{size}, {limit}: shorten the certificates in its Secrets"
        child = max((name for name, kind in CHILD_KINDS.items() if self._has(kind.parent)), key=self._has)
        parent = CHILD_KINDS[child].parent
        return f"{size}, with {self._has(child):,} {child}s, {limit}: divide the {child}s among several {parent}s"

    def _has(self, kind: str) -> int:
        return sum(manifest.get("kind") == kind for manifest in self.manifests)

    def at(self, revision: int) -> ConfigDocument:
        """Return the document with the given revision."""
        return ConfigDocument(revision, self.manifests, self.secrets)

    def is_in(self, stored: bytes) -> bool:
        """Return whether a stored document is readable and has the same content."""
        try:
            return document_digest(stored) == self.digest
        except InvalidArgumentError:
            return False


def compose(
    service: Body, spill: Body | None, children: Iterable[Body], targets: Iterable[Body], secrets: SecretValues
) -> Composition:
    """Compose a service's configuration.

    `secrets` holds the existing Secrets among `referenced_secrets`. A child that is invalid or lacks its Secret stays
    in the document: the service then keeps its previous version, whereas it would detach or drop the data of an omitted
    one.
    """
    spills = [with_managed_url(spill)] if spill else []
    return composed([*spills, service, *sorted(targets, key=identity_of), *sorted(children, key=identity_of)], secrets)


def composed(resources: Iterable[Body], secrets: SecretValues) -> Composition:
    """Compose a configuration from resources in the given order, without duplicates."""
    bodies = list({identity_of(body): body for body in resources}.values())
    found, missing_secrets = _resolved(bodies, secrets)
    manifests = tuple(map(to_manifest, bodies))
    document = encode(ConfigDocument(1, manifests, found))
    return Composition(manifests, found, missing_secrets, document, document_digest(document))


def to_manifest(body: Body) -> Body:
    """Reduce a resource to its identity and spec."""
    metadata = {name: body["metadata"][name] for name in METADATA if name in body["metadata"]}
    return {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata, "spec": body.get("spec", {})}


def document_digest(document: bytes) -> str:
    """Return the SHA-256 of an encoded document's content. Raises `InvalidArgumentError` if it is unreadable."""
    content = parsed(inflated(document))
    return sha256(json.dumps(content, sort_keys=True, separators=(",", ":")).encode()).hexdigest()


def _resolved(
    bodies: Iterable[Body], secrets: SecretValues
) -> tuple[dict[str, dict[str, Secret]], dict[Identity, tuple[Violation, ...]]]:
    """Return the referenced Secret values, and the references that cannot be resolved."""
    found: dict[str, dict[str, Secret]] = {}
    missing_secrets: dict[Identity, tuple[Violation, ...]] = {}
    for body in bodies:
        for path, reference in references_in(body):
            value = secrets.get(qualified_name(body, reference), {}).get(reference.key)
            if value is not None:
                # Otherwise 10,000 devices would not fit in the document.
                value = shorten_hashes(value) if "passwordsFrom" in path else value
                found.setdefault(qualified_name(body, reference), {})[reference.key] = Secret(value)
            elif not isinstance(reference, OptionalReference):
                problem = f"Secret {reference.name} is missing, or has no text under key {reference.key}: add it"
                missing_secrets[identity_of(body)] = (
                    *missing_secrets.get(identity_of(body), ()),
                    Violation(path, problem),
                )
    return found, missing_secrets


def next_revision(stored: int, reported: Iterable[int], *, changed: bool) -> int:
    """Return the revision to store: a higher one if the content changed or a pod is ahead.

    `stored` is the Secret's revision, or 0; `reported` are those of the pods.
    """
    highest = max(reported, default=0)
    return max(stored, highest) + 1 if changed or highest > stored else stored
