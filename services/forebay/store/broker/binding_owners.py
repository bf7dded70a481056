"""Remembers who created each binding, and suspends it while none of them would be allowed to create it again."""

import json
from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache
from itertools import islice
from typing import NamedTuple

import structlog

from forebay.api.v1alpha1.store_grant import Grant, covers
from forebay.store.access.principal import Permission, Principal
from forebay.store.broker.exchanges import Exchanges
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding, Topology
from forebay.util.qualified_names import split

log = structlog.stdlib.get_logger(__name__)

MAX_OWNERS = 8
"""A binding remembers this many of its latest owners."""


class Owner(NamedTuple):
    """A client that has created or repeated a binding. A record is a JSON array of these."""

    user: str
    """Empty for an unrestricted client."""
    team: str
    permitted: bool = True
    """By the user's last valid permissions. Deleting a user, or losing its Secret, must not cost a queue messages."""
    presumed: bool = False
    """Whether it only could have created the binding. It then stops it only while it still reads the destination."""


class BindingOwners:
    """Deleted users count only while a binding has no other owners. One without any is never suspended."""

    def __init__(self, exchanges: Exchanges, topology: Topology) -> None:
        self._exchanges = exchanges
        self._topology = topology
        self._users: Mapping[str, Principal] = {}
        self._configured: Collection[str] = ()
        self._grants: dict[str, Grant] | None = None
        self._suspended: list[Binding] = []

    @property
    def suspended(self) -> list[Binding]:
        """The bindings that route nothing now."""
        return list(filter(self._topology.is_suspended, self._suspended))

    def add(self, binding: Binding, principal: Principal) -> None:
        """Record that a client was allowed to create a binding, which thereby resumes."""
        owners = _parse(self._exchanges.bindings[binding])
        if (owner := Owner(principal.name, principal.team)) not in owners:
            others = [each for each in owners if each.user != owner.user]
            self._exchanges.set_owners(binding, json.dumps([*others, owner][-MAX_OWNERS:]).encode())
        self._topology.suspend(binding, False)

    def presume(self, binding: Binding) -> None:
        """Give a binding from an import or an earlier release to the applications that read its destination."""
        if self._exchanges.bindings[binding]:
            return
        host = split(binding.source)[0]
        applications = (each for each in self._users.values() if each.may_enter(host) and not each.may_administer(host))
        readers = list(islice((each for each in applications if _reads(each, binding)), MAX_OWNERS + 1))
        # A reader that could not have created it shows that an administrator has set it up on purpose.
        is_theirs = len(readers) <= MAX_OWNERS and all(self._permits(each, binding) for each in readers)
        owners = [Owner(each.name, each.team, presumed=True) for each in readers if is_theirs]
        self._exchanges.set_owners(binding, json.dumps(owners).encode())

    def review(self, users: Mapping[str, Principal], grants: Iterable[Grant], configured: Collection[str] = ()) -> None:
        """Suspend and resume bindings, if the users or grants have changed. `configured` includes invalid users."""
        by_team = {grant.namespace: grant for grant in grants}
        if (users, by_team, configured) == (self._users, self._grants, self._configured):
            return
        changed = {name: user for name, user in users.items() if user is not self._users.get(name)}
        self._users = users
        self._configured = configured
        self._grants = by_team
        before = set(self._suspended)
        self._suspended = []
        for binding in self._exchanges.bindings:
            self.presume(binding)
            owners = self._update(binding, _parse(self._exchanges.bindings[binding]), changed)
            existing = [each for each in owners if not each.user or each.user in users or each.user in configured]
            # A presumed owner that has stopped reading must not keep the binding alive for one that lost access.
            concerned = [each for each in existing if not self._has_left(each, binding)]
            allowed = (
                each.permitted and (not each.team or _granted(by_team.get(each.team), binding))
                for each in concerned or existing or owners
            )
            suspended = bool(owners) and not any(allowed)
            self._topology.suspend(binding, suspended)
            if suspended:
                self._suspended.append(binding)
        if new := [each for each in self.suspended if each not in before]:
            log.warning("bindings suspended", problem=describe_suspended(new))

    def _has_left(self, owner: Owner, binding: Binding) -> bool:
        user = self._users.get(owner.user)
        return owner.presumed and user is not None and not _reads(user, binding)

    def _update(self, binding: Binding, owners: tuple[Owner, ...], users: Mapping[str, Principal]) -> tuple[Owner, ...]:
        updated = tuple(
            self._judged(each, user, binding) if (user := users.get(each.user)) else each for each in owners
        )
        if updated != owners:
            self._exchanges.set_owners(binding, json.dumps(updated).encode())
        return updated

    def _judged(self, owner: Owner, user: Principal, binding: Binding) -> Owner:
        permitted = self._permits(user, binding) or (owner.presumed and not _reads(user, binding))
        return owner._replace(team=user.team, permitted=permitted)

    def _permits(self, user: Principal, binding: Binding) -> bool:
        source = self._topology.exchanges.get(binding.source)
        has_topics = source is None or source.type == "topic"
        return (
            user.may(Permission.READ, binding.source)
            and user.may(Permission.WRITE, binding.destination)
            and (not has_topics or user.may_use_topic(Permission.READ, binding.source, binding.key))
            and (not binding.to_exchange or user.may_forward_to(binding.destination))
        )


def describe_suspended(bindings: list[Binding]) -> str:
    """Return the warning for some suspended bindings."""
    example = f"from {bindings[0].source!r} to {bindings[0].destination!r}"
    remedy = "restore the permissions or the grant, bind them as another user, or delete them"
    return f"{len(bindings)} bindings route nothing, because their users have lost access, e.g. {example}: {remedy}"


@lru_cache(1024)
def _parse(record: bytes) -> tuple[Owner, ...]:
    return tuple(Owner(*each) for each in json.loads(record or b"[]"))


def _reads(user: Principal, binding: Binding) -> bool:
    return user.may(Permission.READ, binding.destination)


def _granted(grant: Grant | None, binding: Binding) -> bool:
    host, source = split(binding.source)
    if grant is None or grant.virtual_host != host:
        return False
    readable = covers(grant.names + grant.read, binding.key if source == TOPIC_EXCHANGE else source)
    return readable and covers(grant.names + grant.write, split(binding.destination)[1])
