"""Builds a service's configuration document and assigns its revision."""

import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from forebay.api import Violation
from forebay.api.password_file import shorten_hashes
from forebay.api.secrets import OptionalReference
from forebay.api.v1alpha1 import SecretReference
from forebay.api.violations import Path
from forebay.runtime import ConfigDocument, Secret
from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration.secrets import qualified_name, references_in, with_managed_url

SecretValues = Mapping[str, Mapping[str, str]]
"""Secret values by `namespace/name`, then by key."""

METADATA = ("name", "namespace", "uid", "generation")
"""The metadata that services read. Labels and annotations would only cause needless revisions."""


class Entry(NamedTuple):
    """One resource of a configuration. Later compositions share it until the resource changes."""

    manifest: Body
    references: Sequence[tuple[Path, str, SecretReference]]
    """With the `namespace/name` of each Secret."""
    name_hash: int

    @classmethod
    def of(cls, body: Body) -> "Entry":
        """Reduce a resource to its identity and spec, and find its references."""
        metadata = {name: body["metadata"][name] for name in METADATA if name in body["metadata"]}
        manifest = {"apiVersion": body["apiVersion"], "kind": body["kind"], "metadata": metadata}
        references = tuple((path, qualified_name(body, each), each) for path, each in references_in(body))
        return cls(manifest | {"spec": body.get("spec", {})}, references, zlib.crc32(metadata["name"].encode()))

    def matches(self, body: Body) -> bool:
        """Return whether a resource of the same name would give this entry."""
        known = self.manifest["metadata"]
        metadata = body["metadata"]
        spec = body.get("spec", {})
        return bool(
            known.get("generation") == metadata.get("generation")
            and known.get("uid") == metadata.get("uid")
            and (self.manifest["spec"] is spec or self.manifest["spec"] == spec)
        )


@dataclass(frozen=True, eq=False)
class Composition:
    """A service's desired configuration, before a revision is assigned."""

    entries: Mapping[Identity, Entry] = field(default_factory=dict)
    """The Spill, the service, the Outfeeds that peers target, then the children; each group sorted by name."""
    secrets: Mapping[str, Mapping[str, Secret]] = field(default_factory=dict)
    """The referenced Secret values that exist, by `namespace/name` and key."""
    missing_secrets: Mapping[Identity, tuple[Violation, ...]] = field(default_factory=dict)
    """The unresolved Secret references of each resource."""
    originals: Mapping[tuple[str, str], str] = field(default_factory=dict, repr=False)
    """The text from which each value was made."""

    @cached_property
    def by_identity(self) -> Mapping[Identity, Body]:
        """The manifests, in order."""
        return {identity: entry.manifest for identity, entry in self.entries.items()}

    @cached_property
    def manifests(self) -> tuple[Body, ...]:
        """The same, without their identities."""
        return tuple(self.by_identity.values())

    def at(self, revision: int) -> ConfigDocument:
        """Return the document with the given revision."""
        return ConfigDocument(revision, self.manifests, self.secrets)

    def values_of(self, identity: Identity) -> list[Secret | None]:
        """Return the values that a resource refers to."""
        return [self.secrets.get(name, {}).get(each.key) for _, name, each in self.entries[identity].references]

    def equals(self, other: "Composition") -> bool:
        """Return whether both have the same content."""
        return self.entries == other.entries and self.secrets == other.secrets

    def has_same(self, identity: Identity, other: "Composition") -> bool:
        """Return whether both have a resource, with the same spec and Secret values."""
        if identity not in self.entries or self.entries[identity] != other.entries.get(identity):
            return False
        return self.values_of(identity) == other.values_of(identity)


def compose(
    service: Body,
    spill: Body | None,
    children: Iterable[Body],
    targets: Iterable[Body],
    secrets: SecretValues,
    previous: Composition | None = None,
) -> Composition:
    """Compose a service's configuration. What has not changed is taken from `previous`.

    `secrets` holds the existing Secrets among `referenced_secrets`. A child that is invalid or lacks its Secret stays
    in the document: the service then keeps its previous version, whereas it would detach or drop the data of an omitted
    one.
    """
    spills = [with_managed_url(spill)] if spill else []
    resources = [*spills, service, *sorted(targets, key=identity_of), *sorted(children, key=identity_of)]
    return composed(resources, secrets, previous)


def composed(
    resources: Iterable[Body], secrets: Mapping[str, Mapping[str, str | Secret]], previous: Composition | None = None
) -> Composition:
    """Compose a configuration from resources in the given order, without duplicates."""
    previous = previous or Composition()
    entries = {}
    for body in resources:
        identity = identity_of(body)
        entry = previous.entries.get(identity)
        entries[identity] = entry if entry and entry.matches(body) else Entry.of(body)
    found: dict[str, dict[str, Secret]] = {}
    missing_secrets: dict[Identity, tuple[Violation, ...]] = {}
    originals = {}
    for identity, entry in entries.items():
        for path, name, reference in entry.references:
            value = secrets.get(name, {}).get(reference.key)
            if isinstance(value, str):
                originals[name, reference.key] = value
                value = _secret(previous, name, reference.key, value, is_password_file="passwordsFrom" in path)
            if value is not None:
                found.setdefault(name, {})[reference.key] = value
            elif not isinstance(reference, OptionalReference):
                problem = f"Secret {reference.name} is missing, or has no text under key {reference.key}: add it"
                missing_secrets[identity] = (*missing_secrets.get(identity, ()), Violation(path, problem))
    return Composition(entries, found, missing_secrets, originals)


def _secret(previous: Composition, name: str, key: str, text: str, *, is_password_file: bool) -> Secret:
    """Return the previous object for an unchanged value, which makes later comparisons free."""
    known = previous.secrets.get(name, {}).get(key)
    if known is not None and previous.originals.get((name, key)) == text:
        return known
    value = Secret(shorten_hashes(text) if is_password_file else text)
    return known if known is not None and known == value else value


def next_revision(stored: int, reported: Iterable[int], *, changed: bool) -> int:
    """Return the revision to store: a higher one if the content changed or a pod is ahead.

    `stored` is the Secret's revision, or 0; `reported` are those of the pods.
    """
    highest = max(reported, default=0)
    return max(stored, highest) + 1 if changed or highest > stored else stored
