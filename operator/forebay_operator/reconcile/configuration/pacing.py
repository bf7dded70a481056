"""Divides a bulk apply, so that a Store gets what takes access away first, and then the rest in batches.

A Store applies one configuration at a time, so a revocation would otherwise wait until thousands of resources are
created. Only new queues and users wait, and none that could take over from something that was edited or deleted.
"""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass

from forebay.util.qualified_names import DEFAULT_HOST
from forebay_operator.body import Body, identity_of, name_of
from forebay_operator.configuration import Composition
from forebay_operator.configuration.entry import part_of
from forebay_operator.kube.kinds import STORE, STORE_QUEUE, STORE_USER
from forebay_operator.reconcile.configuration.config_sources import ConfigSources
from forebay_operator.reconcile.configuration.logins import logins_of, released_logins
from forebay_operator.team_names import client_name, configured_identity, home_namespace

NEW_QUEUES_PER_PASS = 150
NEW_USERS_PER_PASS = 16
NEW_PASSWORD_FILES_PER_PASS = 2


@dataclass(frozen=True)
class Division:
    """The children that a reconcile leaves for later, by UID. All others are published first."""

    batch: Set[str] = frozenset()
    """The new ones that it publishes next."""
    postponed: Set[str] = frozenset()
    """The new ones that wait for another reconcile."""
    tried: Set[str] = frozenset()
    """The new ones that have had their turn. Those that were refused must not fill every batch."""


def divide(sources: ConfigSources, stored: Composition, earlier: Division) -> Division:
    """Select the next batch among the admitted children. `earlier` is the last division that was published."""
    candidates = (each for each in sources.children if each["kind"] in (STORE_QUEUE.kind, STORE_USER.kind))
    new = [each for each in candidates if configured_identity(each) not in stored.entries]
    waiting = [each for each in new if uid_of(each) not in earlier.tried]
    # A small apply overtakes the rest of a large one, and each batch changes few parts of the configuration.
    waiting.sort(key=lambda each: (uid_of(each) in earlier.postponed, part_of(name_of(each))))
    queues = _additional_queues([each for each in waiting if each["kind"] == STORE_QUEUE.kind], sources, stored)
    users = _additional_users([each for each in waiting if each["kind"] == STORE_USER.kind], sources, stored)
    batch = set(map(uid_of, (*queues[:NEW_QUEUES_PER_PASS], *_first_users(users))))
    postponed = set(map(uid_of, (*queues, *users))) - batch
    return Division(batch, postponed, set(map(uid_of, new)) - postponed)


def without(children: Sequence[Body], uids: Set[str]) -> Sequence[Body]:
    """Return the children that have other UIDs."""
    return [each for each in children if uid_of(each) not in uids] if uids else children


def uid_of(child: Body) -> str:
    """Return a resource's UID."""
    return str(child["metadata"]["uid"])


def _additional_queues(new: list[Body], sources: ConfigSources, stored: Composition) -> list[Body]:
    """Leave out those that have the name of a changed queue, or could take over the bindings of their namespace."""
    if not new:
        return []
    present = {identity_of(each): each for each in sources.children}
    changed = [
        entry.manifest
        for identity, entry in stored.entries.items()
        if identity[0] not in (STORE.kind, STORE_USER.kind)
        if identity not in present or not entry.matches(present[identity])
    ]
    names = {_queue_name(each) for each in changed if each["kind"] == STORE_QUEUE.kind}
    namespaces = set(map(home_namespace, changed))
    return [each for each in new if _queue_name(each) not in names and home_namespace(each) not in namespaces]


def _additional_users(new: list[Body], sources: ConfigSources, stored: Composition) -> list[Body]:
    """Leave out those that have a login of a changed user, and the anonymous user, which takes over another's."""
    if not new:
        return []
    users = (each for each in sources.children if each["kind"] == STORE_USER.kind)
    released = released_logins(stored, users, sources.secrets)
    if anonymous := sources.service["spec"].get("mqtt", {}).get("anonymousUser"):
        released.add(anonymous)
    return [each for each in new if not released or released.isdisjoint(logins_of(each, sources.secrets))]


def _first_users(users: Sequence[Body]) -> Iterator[Body]:
    count = 0
    files = 0
    for user in users:
        needed = len(user["spec"].get("devices", {}).get("passwordsFrom", ()))
        if count < NEW_USERS_PER_PASS and not (needed and files >= NEW_PASSWORD_FILES_PER_PASS):
            count += 1
            files += needed
            yield user


def _queue_name(queue: Body) -> tuple[str, str]:
    return queue["spec"].get("virtualHost", DEFAULT_HOST), client_name(queue)
