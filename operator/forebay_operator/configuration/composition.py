"""Combines a service's resources and Secret values into the configuration that its pods receive.

It also chooses the revision number of that configuration.
"""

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
    """A service's desired configuration (its resources and their Secret values), before it gets a revision number."""

    entries: Mapping[Identity, Entry] = field(default_factory=dict)
    """The resources in the configuration, by kind, namespace and name.

    `compose` adds them in this order: the Spill, the service itself, the services that it connects to, and its child
    resources.
    """
    secrets: Mapping[str, Mapping[str, Secret]] = field(default_factory=dict)
    """The referenced Secret values that exist, by `namespace/name` and key."""
    missing_secrets: Mapping[Identity, tuple[Violation, ...]] = field(default_factory=dict)
    """The unresolved Secret references of each resource."""
    originals: Mapping[tuple[str, str], str] = field(default_factory=dict, repr=False)
    """The raw text of each Secret value, by Secret name and key.

    The next configuration compares its values with these to find out which ones have not changed.
    """

    @cached_property
    def by_identity(self) -> Mapping[Identity, Body]:
        """The manifest of each resource in the configuration, by kind, namespace and name."""
        return {identity: entry.manifest for identity, entry in self.entries.items()}

    @cached_property
    def manifests(self) -> tuple[Body, ...]:
        """The manifests in the order in which they are sent to the pods.

        Child resources, such as queues, come last and are sorted by kind, namespace and name.
        """
        first = [key for key in self.entries if key[0] not in CHILD_KINDS]
        children = sorted(key for key in self.entries if key[0] in CHILD_KINDS)
        return tuple(self.by_identity[key] for key in (*first, *children))

    def at(self, revision: int) -> ConfigDocument:
        """Return this configuration as a `ConfigDocument` for the pods, numbered with `revision`."""
        return ConfigDocument(revision, self.manifests, self.secrets)

    def values_of(self, identity: Identity) -> list[Secret | None]:
        """Return the Secret values that a resource refers to, with None for each missing one."""
        return [self.secrets.get(name, {}).get(ref.key) for _, name, ref in self.entries[identity].references]

    def equals(self, other: Composition) -> bool:
        """Return whether two configurations have the same resources and Secret values."""
        return self.entries == other.entries and self.secrets == other.secrets

    def has_same(self, identity: Identity, other: Composition) -> bool:
        """Return whether both configurations contain a resource, with the same manifest and Secret values."""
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
    """Build a service's configuration from its resources and Secrets, reusing unchanged items of `previous`.

    `secrets` has the values of the referenced Secrets that exist. A child resource, such as a queue, is included even
    if it is invalid or its Secret is missing. The service then keeps running the previous version of that child. If the
    child were left out, the service would treat it as deleted, and stop serving or drop its data.
    """
    spills = [with_managed_url(spill)] if spill else []
    resources = [*spills, service, *sorted(targets, key=identity_of), *sorted(children, key=identity_of)]
    return composed(resources, secrets, previous)


def composed(
    resources: Iterable[Body], secrets: Mapping[str, Mapping[str, str | Secret]], previous: Composition | None = None
) -> Composition:
    """Build a service's configuration from `resources` and the Secret values that they refer to.

    The resources keep their order, and a repeated resource is included once.
    """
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
                problem = f"Secret {reference.name} is missing, or has no UTF-8 text under key {reference.key}: add it"
                missing_secrets[identity] = (*missing_secrets.get(identity, ()), Violation(path, problem))
    return Composition(entries, found, missing_secrets, originals)


def _secret(previous: Composition, name: str, key: str, text: str, *, is_password_file: bool) -> Secret:
    """Wrap the text of one Kubernetes Secret key in a `Secret` object.

    If the text is unchanged, reuse the object from the `previous` configuration, so that later comparisons are fast.
    """
    known = previous.secrets.get(name, {}).get(key)
    if known is not None and previous.originals.get((name, key)) == text:
        return known
    value = Secret(shorten_hashes(text) if is_password_file else text)
    return known if known is not None and known == value else value


def next_revision(stored: int, reported: Iterable[int], *, changed: bool) -> int:
    """Return the revision number under which to store a service's configuration.

    `stored` is the number that is stored now, or 0, and `reported` are the numbers that the pods have applied. If the
    content has changed, or a pod reports a number above `stored`, the result is higher than all of them.
    """
    highest = max(reported, default=0)
    return max(stored, highest) + 1 if changed or highest > stored else stored
