"""Builds a service's configuration document and assigns its revision."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from forebay.api import Violation
from forebay.api.kinds import CHILD_KINDS
from forebay.api.password_file import shorten_hashes
from forebay.api.secrets import OptionalReference
from forebay.runtime import ConfigDocument, Secret
from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration.entry import Entry
from forebay_operator.configuration.secrets import with_managed_url

SecretValues = Mapping[str, Mapping[str, str]]
"""Secret values by `namespace/name`, then by key."""


@dataclass(frozen=True, eq=False)
class Composition:
    """A service's desired configuration, before a revision is assigned."""

    entries: Mapping[Identity, Entry] = field(default_factory=dict)
    """The Spill, the service, the Outfeeds that peers target, then the children."""
    secrets: Mapping[str, Mapping[str, Secret]] = field(default_factory=dict)
    """The referenced Secret values that exist, by `namespace/name` and key."""
    missing_secrets: Mapping[Identity, tuple[Violation, ...]] = field(default_factory=dict)
    """The unresolved Secret references of each resource."""
    originals: Mapping[tuple[str, str], str] = field(default_factory=dict, repr=False)
    """The text from which each value was made."""

    @cached_property
    def by_identity(self) -> Mapping[Identity, Body]:
        """The manifests of the entries."""
        return {identity: entry.manifest for identity, entry in self.entries.items()}

    @cached_property
    def manifests(self) -> tuple[Body, ...]:
        """The manifests in the order of a document: the children come last, sorted by name."""
        first = [each for each in self.entries if each[0] not in CHILD_KINDS]
        children = sorted(each for each in self.entries if each[0] in CHILD_KINDS)
        return tuple(self.by_identity[each] for each in (*first, *children))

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
        entries[identity] = Entry.reused(previous.entries.get(identity), body)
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
