"""A service's configuration as one document."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from hashlib import sha256

from forebay.api import Violation
from forebay.runtime import ConfigDocument, InvalidArgumentError, Secret
from forebay.runtime.document import encode, inflated, parsed
from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration.secrets import qualified_name, references_in, with_managed_url

SecretValues = Mapping[str, Mapping[str, str]]
"""Values by `namespace/name` of a Secret, then by key."""

MAX_DOCUMENT_BYTES = 1024 * 1024 - 1024
"""Octets of a document: Kubernetes allows 1 MiB for all values of a Secret, and the revision is one of them."""
CHILD_KINDS = (("Outfeed", "Peerfeed"), ("Store", "StoreQueue"), ("Announcer", "Forwarder"), ("Router", "RouterLink"))
"""The kinds of services, each with the kind of what belongs to it."""
METADATA = ("name", "namespace", "uid", "generation")
"""What services look at. Labels and annotations would only make new revisions."""


@dataclass(frozen=True)
class Composition:
    """What a service is to have, without a revision."""

    manifests: tuple[Body, ...]
    """Spill, Outfeed, the Outfeeds that peers target, Peerfeeds; or Store, StoreQueues; or Spill, Announcer,
    Forwarders; or Spill, Router, RouterLinks; or Spill, ConduitNode; each group by name."""
    secrets: Mapping[str, Mapping[str, Secret]]
    """Of each Secret, by `namespace/name`, the keys that are referred to, as far as they are there."""
    missing_secrets: Mapping[Identity, tuple[Violation, ...]]
    """What is missing in Secrets, by the resource that refers to it."""
    document: bytes = field(repr=False)
    """The encoded document."""
    digest: str
    """SHA-256 of the content, whatever the order of keys in the manifests: hexadecimal."""

    @property
    def problem(self) -> str:
        """Why it can't be stored, with the remedy; empty when it can."""
        if len(self.document) <= MAX_DOCUMENT_BYTES:
            return ""
        size = f"the compressed configuration takes {len(self.document):,} bytes"
        limit = f"but a Secret holds at most {MAX_DOCUMENT_BYTES:,}"
        if self._has("ConduitNode"):
            return f"{size}, {limit}: shorten its lists, e.g. spec.resources"
        parent, child = next(pair for pair in CHILD_KINDS if self._has(pair[0]))
        return f"{size}, with {self._has(child):,} {child}s, {limit}: divide the {child}s among several {parent}s"

    def _has(self, kind: str) -> int:
        return sum(manifest.get("kind") == kind for manifest in self.manifests)

    def at(self, revision: int) -> ConfigDocument:
        """The document under a revision."""
        return ConfigDocument(revision, self.manifests, self.secrets)

    def is_in(self, stored: bytes) -> bool:
        """Whether a stored document has the same content; False also when it can't be read."""
        try:
            return document_digest(stored) == self.digest
        except InvalidArgumentError:
            return False


def compose(
    service: Body, spill: Body | None, children: Iterable[Body], targets: Iterable[Body], secrets: SecretValues
) -> Composition:
    """The configuration of an Outfeed.

    `secrets` holds what `secrets_of` the same resources tells, as far as it is there. A resource with faults, or whose
    Secret is missing, stays in: its service keeps what was in force of it, and would detach what is left out.
    """
    spills = [with_managed_url(spill)] if spill else []
    return composed([*spills, service, *sorted(targets, key=identity_of), *sorted(children, key=identity_of)], secrets)


def composed(resources: Iterable[Body], secrets: SecretValues) -> Composition:
    """The configuration that has these resources in their order, each once."""
    bodies = list({identity_of(body): body for body in resources}.values())
    found, missing_secrets = _resolved(bodies, secrets)
    manifests = tuple(map(to_manifest, bodies))
    document = encode(ConfigDocument(1, manifests, found))
    return Composition(manifests, found, missing_secrets, document, document_digest(document))


def to_manifest(body: Body) -> Body:
    """What a service needs of a resource: who it is, and its spec."""
    metadata = {name: body["metadata"][name] for name in METADATA if name in body["metadata"]}
    return {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata, "spec": body.get("spec", {})}


def document_digest(document: bytes) -> str:
    """SHA-256 of what an encoded document holds. Raises `InvalidArgumentError` when it can't be read."""
    content = parsed(inflated(document))
    return sha256(json.dumps(content, sort_keys=True, separators=(",", ":")).encode()).hexdigest()


def _resolved(
    bodies: Iterable[Body], secrets: SecretValues
) -> tuple[dict[str, dict[str, Secret]], dict[Identity, tuple[Violation, ...]]]:
    """The values that resources refer to, and what is missing of them."""
    found: dict[str, dict[str, Secret]] = {}
    missing_secrets: dict[Identity, tuple[Violation, ...]] = {}
    for body in bodies:
        for path, reference in references_in(body):
            value = secrets.get(qualified_name(body, reference), {}).get(reference.key)
            if value is None:
                problem = f"Secret {reference.name} is missing, or has no text under key {reference.key}: add it"
                missing_secrets[identity_of(body)] = (
                    *missing_secrets.get(identity_of(body), ()),
                    Violation(path, problem),
                )
            else:
                found.setdefault(qualified_name(body, reference), {})[reference.key] = Secret(value)
    return found, missing_secrets


def next_revision(stored: int, reported: Iterable[int], *, changed: bool) -> int:
    """The revision to have stored: a higher one when the content changed or a pod is ahead, else the stored one.

    `stored` is that of the Secret, 0 where there is none; `reported` are those of the pods.
    """
    highest = max(reported, default=0)
    return max(stored, highest) + 1 if changed or highest > stored else stored
