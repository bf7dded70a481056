"""Sends large numbers of new queues and users to a Store in batches, after all other changes.

A Store applies one configuration at a time. Without batches, a change that revokes access would have to wait until
thousands of resources were created. A new queue or user is not postponed if it might replace a resource that was edited
or deleted.
"""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass

from forebay.common.qualified_names import DEFAULT_HOST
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
    """A plan for which of many new queues and users are sent to a Store now, and which in a later reconcile.

    Changes to all other resources are sent first.
    """

    batch: Set[str] = frozenset()
    """The UIDs of the new queues and users that this reconcile sends to the Store, after the other changes."""
    postponed: Set[str] = frozenset()
    """The UIDs of the new queues and users that are left out of the Store's configuration until a later reconcile."""
    tried: Set[str] = frozenset()
    """The UIDs of the new queues and users that have already been sent to the Store once.

    They do not count toward later batches. Otherwise, resources that are rejected could fill every batch.
    """


def divide(sources: ConfigSources, stored: Composition, earlier: Division) -> Division:
    """Choose which new queues and users to send to a Store now, and which to postpone to a later reconcile.

    `earlier` is the result of this function for the configuration that was last published.
    """
    candidates = (child for child in sources.children if child["kind"] in (STORE_QUEUE.kind, STORE_USER.kind))
    new = [child for child in candidates if configured_identity(child) not in stored.entries]
    waiting = [child for child in new if uid_of(child) not in earlier.tried]
    # A small apply overtakes the rest of a large one, and each batch changes few parts of the configuration.
    waiting.sort(key=lambda child: (uid_of(child) in earlier.postponed, part_of(name_of(child))))
    queues = _additional_queues([child for child in waiting if child["kind"] == STORE_QUEUE.kind], sources, stored)
    users = _additional_users([child for child in waiting if child["kind"] == STORE_USER.kind], sources, stored)
    batch = set(map(uid_of, (*queues[:NEW_QUEUES_PER_PASS], *_first_users(users))))
    postponed = set(map(uid_of, (*queues, *users))) - batch
    return Division(batch, postponed, set(map(uid_of, new)) - postponed)


def without(children: Sequence[Body], uids: Set[str]) -> Sequence[Body]:
    """Return the child resources of a service, except those whose UIDs are in `uids`."""
    return [child for child in children if uid_of(child) not in uids] if uids else children


def uid_of(child: Body) -> str:
    """Return a resource's UID."""
    return str(child["metadata"]["uid"])


def _additional_queues(new: list[Body], sources: ConfigSources, stored: Composition) -> list[Body]:
    """Return the new queues that can safely be created in a later batch.

    A new queue cannot wait if an edited or deleted child resource, other than a user, has the same queue name or comes
    from the same namespace. The queue might be taking over that resource's data or bindings.
    """
    if not new:
        return []
    present = {identity_of(child): child for child in sources.children}
    changed = [
        entry.manifest
        for identity, entry in stored.entries.items()
        if identity[0] not in (STORE.kind, STORE_USER.kind)
        if identity not in present or not entry.matches(present[identity])
    ]
    names = {_queue_name(child) for child in changed if child["kind"] == STORE_QUEUE.kind}
    namespaces = set(map(home_namespace, changed))
    return [queue for queue in new if _queue_name(queue) not in names and home_namespace(queue) not in namespaces]


def _additional_users(new: list[Body], sources: ConfigSources, stored: Composition) -> list[Body]:
    """Return the new users that can safely be created in a later batch.

    A new user cannot wait if it has a login name of an edited or deleted user, or if it is the user for anonymous MQTT
    clients. It then replaces another user.
    """
    if not new:
        return []
    users = (child for child in sources.children if child["kind"] == STORE_USER.kind)
    released = released_logins(stored, users, sources.secrets)
    if anonymous := sources.service["spec"].get("mqtt", {}).get("anonymousUser"):
        released.add(anonymous)
    return [user for user in new if not released or released.isdisjoint(logins_of(user, sources.secrets))]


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
