"""Holds back changes: all those of a paused or blocked service, or those for which there is no room.

A change that is held back still takes access away; see `forebay.api.narrowing`.
"""

import json
from collections.abc import Callable, Collection, Container, Iterable
from dataclasses import dataclass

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
    """A configuration after an attempt to make it fit."""

    composition: Composition
    encoding: Encoding
    held: Collection[Identity] = ()
    """The children whose changes are held back."""
    excess: str = ""
    """Why they are."""


def held_service(running: Body, stated: Body) -> Body:
    """Return the stored manifest of a service without the access that its present spec takes away."""
    identity = identity_of(running)
    return narrowed(ConfigDocument(1, (running,)), StatedConfig({identity: stated}, {}), identity).manifests[0]


def all_held(stored: Composition, stated: Composition, service: Body) -> Composition:
    """Return the stored configuration without the access that the stated one and the service's spec take away."""
    identity = identity_of(service)
    hosts = stored.entries[identity].manifest["spec"].get("virtualHosts")
    has_same_hosts = hosts == service["spec"].get("virtualHosts")
    users = (each for each in stored.entries if each[0] == USER)
    changed = {each for each in users if not (has_same_hosts and stored.has_same(each, stated))}
    document = _held(stored, stated, service, {identity, *changed})
    return composed(document.manifests, document.secrets, stored)


def without_changed_users(composition: Composition, stored: Composition) -> Composition:
    """Leave out the users that differ from their stored form, because there is no room even for that."""
    kept = (each for each in composition.entries if each[0] != USER or stored.has_same(each, composition))
    return composed([composition.entries[each].manifest for each in kept], composition.secrets, composition)


def fitted(
    stated: Composition, stored: Composition | None, service: Identity, encode: Callable[[Composition], Encoding]
) -> Fitted:
    """Hold back the children that have grown most, until the configuration fits or none is left.

    Nothing is held back without a stored configuration, because the service would detach the data of an omitted child.
    """
    result = Fitted(stated, encode(stated))
    excess = result.encoding.excess
    if not excess or stored is None or service not in stored.entries:
        return result
    changed = (each for each in stated.entries if each[0] in CHILD_KINDS and not stored.has_same(each, stated))
    growth = {each: _size(stated, each) - _size(stored, each) for each in changed}
    grown = sorted((each for each in growth if growth[each] > 0), key=lambda each: -growth[each])
    count = 0
    while result.encoding.excess and count < len(grown):
        count = 2 * count + 1
        held = set(grown[:count])
        composition = _with_held(stated, stored, service, held)
        result = Fitted(composition, encode(composition), held, excess)
    return result


def _with_held(stated: Composition, stored: Composition, service: Identity, held: Container[Identity]) -> Composition:
    document = _held(stored, stated, stated.entries[service].manifest, held)
    former = {identity_of(each): each for each in document.manifests}
    others = composed([entry.manifest for each, entry in stated.entries.items() if each not in held], stated.secrets)
    secrets = {
        name: {**document.secrets.get(name, {}), **others.secrets.get(name, {})}
        for name in (*document.secrets, *others.secrets)
    }
    manifests = (former.get(each) if each in held else entry.manifest for each, entry in stated.entries.items())
    return composed(filter(None, manifests), secrets, stated)


def _held(stored: Composition, stated: Composition, service: Body, held: Container[Identity]) -> ConfigDocument:
    identity = identity_of(service)
    manifests = {each: entry.manifest for each, entry in stated.entries.items()} | {identity: service}
    config = StatedConfig(manifests, stated.secrets)
    document = narrowed(stored.at(1), config, identity, lambda each: identity_of(each) in held)
    confined = _within_grants(document.manifests, stored.entries[identity].manifest, service)
    return ConfigDocument(1, tuple(confined), document.secrets)


def _within_grants(manifests: Iterable[Body], before: Body, service: Body) -> Iterable[Body]:
    """Suspend the queues, exchanges and policies of teams that a changed grant no longer covers."""
    previous = {each.namespace: each for each in stated_grants(before["spec"])}
    grants = {each.namespace: each for each in stated_grants(service["spec"])}
    changed = {namespace for namespace, grant in previous.items() if grants.get(namespace) != grant}
    for each in manifests:
        is_concerned = changed and each["kind"] != USER and home_namespace(each) in changed
        yield retained(each, grants.get(home_namespace(each))) if is_concerned else each


def _size(composition: Composition, identity: Identity) -> int:
    if identity not in composition.entries:
        return 0
    values = (value.reveal() for value in composition.values_of(identity) if value)
    return len(json.dumps(composition.entries[identity].manifest["spec"])) + sum(map(len, values))
