"""Applies only the revocations of access from a new configuration to the running one.

A revocation, such as a removed user, thus takes effect even if the new configuration as a whole is rejected or paused.
See `forebay.api.narrowing`.
"""

from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from forebay.api.device_keys import common_keys
from forebay.api.errors import SecretError
from forebay.api.manifests import identify, read_object
from forebay.api.narrowing.services import narrowed_service
from forebay.api.narrowing.stated import stated_field
from forebay.api.narrowing.users import UserNarrowing
from forebay.api.secrets import references
from forebay.api.v1alpha1 import Resource, SecretReference, Store, StoreSpec, StoreUser
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.runtime.config.changes import Action, Identity, compare
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret

Manifest = dict[str, Any]
Secrets = dict[str, dict[str, Secret]]


@dataclass(frozen=True)
class StatedConfig:
    """A configuration as the user wrote it, before it is validated or applied.

    Its manifests may be invalid in any way.
    """

    manifests: Mapping[Identity, Manifest]
    """The manifests that the user has written, by kind, namespace and name.

    A manifest that could not be read is represented by an empty one, which revokes no access.
    """
    secrets: Mapping[str, Mapping[str, Secret] | None] = field(repr=False)
    """The keys and values of each Secret by `namespace/name`, or None for a Secret that is unreadable."""
    is_complete: bool = True
    """Whether this configuration lists all of the user's resources and Secrets.

    If so, a resource or Secret that is missing from it counts as deleted.
    """


def narrowed(
    running: ConfigDocument,
    stated: StatedConfig,
    service: Identity,
    concerns: Callable[[Manifest], bool] = lambda _: True,
) -> ConfigDocument:
    """Return a copy of the `running` configuration without the access that the newer `stated` one revokes.

    `stated` is what the user has written but is not applied. Only the resources for which `concerns` returns True are
    changed.
    """
    secrets = {name: dict(keys) for name, keys in running.secrets.items()}
    narrowing = _Narrowing(running, stated, secrets)
    manifests = []
    hosts: Container[str] | None = None
    for manifest in running.manifests:
        kept: Manifest | None = manifest
        if manifest.get("kind") == service[0] and identify(manifest).identity == service:
            kept = narrowing.service(manifest) if concerns(manifest) else manifest
        elif manifest.get("kind") == "StoreUser" and service[0] == "Store" and concerns(manifest):
            hosts = hosts or narrowing.hosts(service)
            kept = narrowing.user(manifest, hosts)
        if kept:
            manifests.append(kept)
    return replace(running, manifests=tuple(manifests), secrets=secrets)


def revoking(running: ConfigDocument, new: ConfigDocument, service: Identity) -> list[Identity]:
    """Return the resources of a service from which a new configuration takes access away."""
    stated = StatedConfig({identify(manifest).identity: dict(manifest) for manifest in new.manifests}, new.secrets)
    changes = compare(running, narrowed(running, stated, service), service)
    return [identity for identity, change in changes.items() if change.action is not Action.UNCHANGED]


@dataclass
class _Narrowing:
    """Removes the access that a newer configuration revokes from the running manifests, one at a time.

    If a changed manifest needs different Secret values, they are written to `secrets`.
    """

    running: ConfigDocument
    stated: StatedConfig
    secrets: Secrets

    def service(self, manifest: Manifest) -> Manifest:
        reading = read_object(manifest, lenient=True)
        stated = self.stated.manifests.get(reading.identity)
        if not (stated and reading.resource):
            return manifest
        service = narrowed_service(reading.resource, stated.get("spec"), in_cluster=self.running.from_kubernetes)
        for path, reference in references(service):
            name = f"{reading.namespace}/{reference.name}"
            value = (self.stated.secrets.get(name) or {}).get(reference.key)
            if value is not None and path[:3] == ("spec", "listeners", "nntp"):
                self.secrets.setdefault(name, {})[reference.key] = value
            if path[:3] == ("spec", "authentication", "devices"):
                self._narrow_key_file(name, reference.key)
        return _with_changes(manifest, reading.resource, service)

    def _narrow_key_file(self, name: str, key: str) -> None:
        """Remove the device keys that the user's new configuration revokes from a ConduitNode's key list.

        The list is the value `key` of the Secret `name` in the running configuration.
        """
        stated = self.stated.secrets.get(name, {} if self.stated.is_complete else None)
        previous = self.secrets.get(name, {}).get(key)
        if stated is None or previous is None:
            return
        if key in stated:
            self.secrets[name][key] = Secret(common_keys(previous.reveal(), stated[key].reveal()))
        else:
            del self.secrets[name][key]

    def hosts(self, store: Identity) -> set[str]:
        """Return the names of a Store's virtual hosts according to the new configuration, which was not applied.

        The default virtual host is always included.
        """
        manifests = (manifest for manifest in self.running.manifests if manifest.get("kind") == "Store")
        resource = read_object(
            next((store_body for store_body in manifests if identify(store_body).identity == store), {}), lenient=True
        )
        before = resource.resource.spec.virtual_hosts if isinstance(resource.resource, Store) else ()
        spec = self.stated.manifests.get(store, {}).get("spec")
        return {DEFAULT_HOST, *(host.name for host in stated_field(StoreSpec, spec, "virtual_hosts", before))}

    def user(self, manifest: Manifest, hosts: Container[str]) -> Manifest | None:
        reading = read_object(manifest, lenient=True)
        stated = self.stated.manifests.get(reading.identity)
        if stated is None and self.stated.is_complete:
            return None
        if stated and reading.uid and identify(stated).uid not in ("", reading.uid):
            return None
        if not isinstance(reading.resource, StoreUser):
            return manifest

        def previous_value(reference: SecretReference) -> str | None:
            value = self.running.secrets.get(f"{reading.namespace}/{reference.name}", {}).get(reference.key)
            return None if value is None else value.reveal()

        def stated_value(reference: SecretReference) -> str | None:
            name = f"{reading.namespace}/{reference.name}"
            keys = self.stated.secrets.get(name, {} if self.stated.is_complete else None)
            if keys is None:
                raise SecretError(f"Secret {name} is unreadable")
            return keys[reference.key].reveal() if reference.key in keys else None

        narrowing = UserNarrowing(reading.resource, (stated or {}).get("spec"), previous_value, stated_value)
        user = narrowing.user(hosts)
        for key, value in narrowing.secret.items():
            self.secrets.setdefault(f"{reading.namespace}/{narrowing.secret_name}", {})[key] = Secret(value)
        return _with_changes(manifest, reading.resource, user) if user else None


def _with_changes(manifest: Manifest, before: Resource, after: Resource) -> Manifest:
    """Return a copy of a raw manifest to which the spec changes from `before` to `after` are applied.

    All other fields stay as the user wrote them, even fields that this release does not know.
    """
    if after.spec == before.spec:
        return manifest
    spec = dict(manifest.get("spec") or {})
    given = after.spec.given()
    for name, description in type(after.spec).model_fields.items():
        if getattr(after.spec, name) != getattr(before.spec, name):
            spec.pop(description.alias, None)
            spec |= {description.alias: given[description.alias]} if description.alias in given else {}
    return manifest | {"spec": spec}
