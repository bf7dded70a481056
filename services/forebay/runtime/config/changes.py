"""Compares and merges configuration documents."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from enum import Enum
from typing import Any, NamedTuple

from forebay.api import ParsedManifest, read_objects, references
from forebay.api.kinds import parent_field
from forebay.api.manifests import identify
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.config.revisions import ResourceResult

Identity = tuple[str, str, str]
"""Kind, namespace and name."""


class Action(Enum):
    """What applying a new configuration does to one resource, such as adding, changing or removing it.

    `config.proto` describes each value.
    """

    UNCHANGED = "unchanged"
    ADD = "add"
    CHANGE = "change"
    ADOPT = "adopt"
    DETACH = "detach"
    REMOVE = "remove"


class Change(NamedTuple):
    """What a new configuration does to one resource, and the number of messages that this affects."""

    action: Action
    messages: int = 0


class Plan(NamedTuple):
    """The predicted effect of applying a document."""

    results: Sequence[ResourceResult]
    changes: Mapping[Identity, Change] = {}
    ended_clients: Mapping[Identity, str] = {}
    """For each resource whose change ends connected clients, a text that says which."""


def contains(document: ConfigDocument, resource: Identity) -> bool:
    """Return whether a configuration document has a manifest for `resource`. An invalid manifest counts too."""
    return any(identify(manifest).identity == resource for manifest in document.manifests)


def merge(base: ConfigDocument, update: ConfigDocument) -> ConfigDocument:
    """Merge two configuration documents. If both have the same resource or Secret key, `update` takes precedence."""
    updated = {identify(manifest).identity for manifest in update.manifests}
    kept = [manifest for manifest in base.manifests if identify(manifest).identity not in updated]
    secrets = {
        name: {**base.secrets.get(name, {}), **update.secrets.get(name, {})}
        for name in (*base.secrets, *update.secrets)
    }
    return replace(update, manifests=(*kept, *update.manifests), secrets=secrets)


def compare(before: ConfigDocument, after: ConfigDocument, service: Identity) -> dict[Identity, Change]:
    """Return which resources are added, changed, unchanged or removed between two configuration documents.

    Only the service, its Spill and its child resources are compared, and stored data is not considered.
    """
    if not contains(after, service):
        return {}  # the service ignores such a document
    old, new = _declarations(before, service), _declarations(after, service)
    changes = {identity: Change(Action.REMOVE) for identity in old}
    same_secrets = before.secrets == after.secrets
    for identity, declaration in new.items():
        if identity in old:
            is_same = old[identity].same_as(declaration, same_secrets=same_secrets)
            changes[identity] = Change(Action.UNCHANGED if is_same else Action.CHANGE)
        else:
            changes[identity] = Change(Action.ADD)
    return changes


class _Declaration(NamedTuple):
    """One resource as a configuration document declares it, for comparison with another version of it."""

    reading: ParsedManifest
    manifest: Mapping[str, Any]
    document: ConfigDocument

    def same_as(self, other: _Declaration, *, same_secrets: bool) -> bool:
        """Return whether this version of a resource would behave like `other`.

        `same_secrets` says whether both documents have the same Secrets. The check is then fast for an unchanged
        manifest, for which `read_objects` returns the same object.
        """
        resource = self.reading.resource
        if resource and resource is other.reading.resource and same_secrets:
            return True
        return _content(*self) == _content(*other)


def _declarations(document: ConfigDocument, service: Identity) -> dict[Identity, _Declaration]:
    readings = read_objects(document.manifests)
    related = _related(readings, service)
    return {
        reading.identity: _Declaration(reading, manifest, document)
        for reading, manifest in zip(readings, document.manifests, strict=True)
        if reading.identity in related
    }


def _related(readings: Iterable[ParsedManifest], service: Identity) -> set[Identity]:
    kind, namespace, name = service
    related = {service}
    for reading in readings:
        if reading.identity == service:
            # The services that a Shovel calls report their own changes.
            used = () if kind == "Shovel" else reading.parents.values()
            related.update((needed, namespace, its_name) for needed, its_name in used)
        elif reading.namespace == namespace and reading.parents.get(parent_field(kind)) == (kind, name):
            related.add(reading.identity)
    return related


def _content(reading: ParsedManifest, manifest: Mapping[str, Any], document: ConfigDocument) -> object:
    """Return a resource's spec and the Secret values that it uses, for detecting a change in its configuration."""
    if reading.resource is None:
        return manifest.get("spec")
    secrets = [
        document.secrets.get(f"{reading.namespace}/{reference.name}", {}).get(reference.key)
        for _, reference in references(reading.resource)
    ]
    return reading.resource.manifest()["spec"], secrets
