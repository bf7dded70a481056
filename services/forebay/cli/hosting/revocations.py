"""Takes the access rules from manifest files that are otherwise invalid, so that a revocation never waits."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from forebay.api.errors import SecretError
from forebay.api.manifest_files import find_documents
from forebay.api.manifests import identify, read_object
from forebay.api.secrets import is_secret, read_secret, references, secret_value
from forebay.api.v1alpha1 import KINDS, Outfeed, Resource, StoreUser
from forebay.outfeed.revocation import with_stated_listener_rules
from forebay.runtime import ConfigDocument, Secret
from forebay.runtime.config.changes import Identity

Manifest = dict[str, Any]


class StatedRules:
    """The readable manifests and Secrets of some files."""

    def __init__(self, paths: Iterable[Path]) -> None:
        self._manifests: dict[Identity, Manifest] = {}
        """Empty for a resource with conflicting copies, because the outdated one could undo a revocation."""
        self._secrets: dict[str, dict[str, str]] = {}
        problems: list[str] = []
        for document in find_documents(paths, problems, salvage=True):
            if is_secret(document.value):
                with suppress(SecretError):
                    _add_unless_conflicting(self._secrets, *read_secret(document.value))
            else:
                manifest = document.value if isinstance(document.value, dict) else {}
                _add_unless_conflicting(self._manifests, identify(manifest).identity, manifest)
        self._is_complete = not problems and all(kind in KINDS and name for kind, _, name in self._manifests)
        """Whether a resource that is not among them has really been removed."""

    def __contains__(self, resource: Identity) -> bool:
        return bool(self._manifests.get(resource))

    def applied_to(self, document: ConfigDocument, service: Identity, fields: Sequence[str]) -> ConfigDocument:
        """Return a service's configuration with the stated users, and the stated `fields` of its own spec."""
        manifests = []
        secrets = {name: dict(keys) for name, keys in document.secrets.items()}
        for manifest in document.manifests:
            identity = identify(manifest).identity
            is_user = identity[0] == "StoreUser" and service[0] == "Store"
            stated = self._manifests.get(identity)
            if is_user and stated is None and self._is_complete:
                continue
            resource = None
            if stated and is_user:
                resource = read_object(manifest | {"spec": stated.get("spec")}).resource
            elif stated and identity == service:
                resource = _with_rules(manifest, stated.get("spec"), fields)
            if resource:
                self._update_credentials(resource, secrets)
            manifests.append(resource.manifest() if resource else manifest)
        return replace(document, manifests=tuple(manifests), secrets=secrets)

    def _update_credentials(self, resource: Resource, secrets: dict[str, dict[str, Secret]]) -> None:
        for path, reference in references(resource):
            if isinstance(resource, StoreUser) or path[:3] == ("spec", "listeners", "nntp"):
                name = f"{resource.metadata.namespace}/{reference.name}"
                with suppress(SecretError):
                    value = secret_value(self._secrets, name, reference.key)
                    secrets.setdefault(name, {})[reference.key] = Secret(value)


def _add_unless_conflicting(found: dict[Any, dict[str, Any]], name: object, value: dict[str, Any]) -> None:
    if found.setdefault(name, value) != value:
        found[name] = {}


def _with_rules(manifest: Manifest, spec: Any, fields: Sequence[str]) -> Resource | None:
    """Return a resource with those fields of `spec` that are set and valid. A missing one lifts no restriction."""
    for name in fields:
        if isinstance(spec, dict) and spec.get(name):
            changed = manifest | {"spec": manifest.get("spec", {}) | {name: spec[name]}}
            if read_object(changed).resource:
                manifest = changed
    resource = read_object(manifest).resource
    return with_stated_listener_rules(resource, spec) if isinstance(resource, Outfeed) else resource
