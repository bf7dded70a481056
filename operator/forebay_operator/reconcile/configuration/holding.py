"""Builds configurations that leave out some changes to the resources.

All changes are left out while a service is paused or blocked by an error. Individual changes are left out if they would
make the configuration too large. In both cases, any access that a change revokes is still revoked; see
`forebay.api.narrowing`.
"""

import json
from collections.abc import Callable, Collection, Container, Iterable
from dataclasses import dataclass, replace

from forebay.api.kinds import CHILD_KINDS
from forebay.api.narrowing.services import stated_grants
from forebay.runtime import ConfigDocument
from forebay.runtime.config.narrowing import StatedConfig, narrowed
from forebay_operator.body import Body, Identity, identity_of
from forebay_operator.configuration.composition import Composition, composed
from forebay_operator.configuration.encoding import Encoding
from forebay_operator.team_names import home_namespace
from forebay_operator.teams.confinement import retained

USER = "StoreUser"


@dataclass(frozen=True)
class Fitted:
    """A service's configuration after it was reduced to fit the size limit.

    `held` lists the child resources whose changes had to be left out.
    """

    composition: Composition
    encoding: Encoding
    held: Collection[Identity] = ()
    """The child resources whose changes were left out to keep the configuration within its size limit."""
    excess: str = ""
    """A message that says which size limit the unreduced configuration exceeds.

    It is empty if no changes were left out.
    """


def held_service(running: Body, stated: Body) -> Body:
    """Return the manifest that a service is `running` with, without the access that the user has since revoked.

    `stated` is the service's current manifest in the cluster. Its other changes are ignored.
    """
    identity = identity_of(running)
    document = ConfigDocument(1, (running,), from_kubernetes=True)
    return narrowed(document, StatedConfig({identity: stated}, {}), identity).manifests[0]


def all_held(stored: Composition, stated: Composition, service: Body) -> Composition:
    """Return the configuration for a service that is paused or blocked by an error.

    It is the last saved configuration, `stored`, without any access that the current resources (`stated`) revoke. All
    other changes are ignored.
    """
    identity = identity_of(service)
    hosts = stored.entries[identity].manifest["spec"].get("virtualHosts")
    has_same_hosts = hosts == service["spec"].get("virtualHosts")
    users = (user for user in stored.entries if user[0] == USER)
    changed = {user for user in users if not (has_same_hosts and stored.has_same(user, stated))}
    document = _held(stored, stated, service, {identity, *changed})
    # The valid series of its clients are always the current ones.
    annotations = {"annotations": service["metadata"].get("annotations", {})}
    manifests = [
        manifest | {"metadata": manifest["metadata"] | annotations} if identity_of(manifest) == identity else manifest
        for manifest in document.manifests
    ]
    return composed(manifests, document.secrets, stored)


def without_changed_users(composition: Composition, stored: Composition) -> Composition:
    """Return a Store's configuration without the users that are new or differ from the `stored` configuration.

    This is the last resort for meeting the size limit.
    """
    kept = (key for key in composition.entries if key[0] != USER or stored.has_same(key, composition))
    return composed([composition.entries[key].manifest for key in kept], composition.secrets, composition)


def fitted(
    stated: Composition, stored: Composition | None, service: Identity, encode: Callable[[Composition], Encoding]
) -> Fitted:
    """Reduce a configuration to the size limit by leaving out changes to child resources, such as queues.

    The changes that add the most bytes are left out first. The result can still be too large after all changes that add
    bytes have been left out. If there is no `stored` configuration with earlier versions to fall back on, nothing is
    left out, because the service would stop serving the data of a missing child.
    """
    result = Fitted(stated, encode(stated))
    excess = result.encoding.excess
    if not excess or stored is None or service not in stored.entries:
        return result
    changed = (key for key in stated.entries if key[0] in CHILD_KINDS and not stored.has_same(key, stated))
    growth = {child: _size(stated, child) - _size(stored, child) for child in changed}
    grown = sorted((child for child in growth if growth[child] > 0), key=lambda child: -growth[child])
    count = 0
    while result.encoding.excess and count < len(grown):
        count = 2 * count + 1
        held = set(grown[:count])
        composition = _with_held(stated, stored, service, held)
        result = Fitted(composition, encode(composition), held, excess)
    return result


def _with_held(stated: Composition, stored: Composition, service: Identity, held: Container[Identity]) -> Composition:
    document = _held(stored, stated, stated.entries[service].manifest, held)
    former = {identity_of(manifest): manifest for manifest in document.manifests}
    others = composed([entry.manifest for key, entry in stated.entries.items() if key not in held], stated.secrets)
    secrets = {
        name: {**document.secrets.get(name, {}), **others.secrets.get(name, {})}
        for name in (*document.secrets, *others.secrets)
    }
    manifests = (former.get(key) if key in held else entry.manifest for key, entry in stated.entries.items())
    return composed(filter(None, manifests), secrets, stated)


def _held(stored: Composition, stated: Composition, service: Body, held: Container[Identity]) -> ConfigDocument:
    identity = identity_of(service)
    manifests = {key: entry.manifest for key, entry in stated.entries.items()} | {identity: service}
    config = StatedConfig(manifests, stated.secrets)
    running = replace(stored.at(1), from_kubernetes=True)
    document = narrowed(running, config, identity, lambda manifest: identity_of(manifest) in held)
    confined = _within_grants(document.manifests, stored.entries[identity].manifest, service)
    return ConfigDocument(1, tuple(confined), document.secrets)


def _within_grants(manifests: Iterable[Body], before: Body, service: Body) -> Iterable[Body]:
    """Yield a Store's manifests, restricted to what the Store now allows other namespaces to use.

    `before` and `service` are the Store's old and new manifests. If `spec.grants` no longer covers a resource of
    another namespace, that resource is yielded in a suspended form, which keeps its messages but moves none. Users are
    yielded unchanged.
    """
    previous = {grant.namespace: grant for grant in stated_grants(before["spec"])}
    grants = {grant.namespace: grant for grant in stated_grants(service["spec"])}
    changed = {namespace for namespace, grant in previous.items() if grants.get(namespace) != grant}
    for manifest in manifests:
        is_concerned = changed and manifest["kind"] != USER and home_namespace(manifest) in changed
        yield retained(manifest, grants.get(home_namespace(manifest))) if is_concerned else manifest


def _size(composition: Composition, identity: Identity) -> int:
    if identity not in composition.entries:
        return 0
    values = (value.reveal() for value in composition.values_of(identity) if value)
    return len(json.dumps(composition.entries[identity].manifest["spec"])) + sum(map(len, values))
