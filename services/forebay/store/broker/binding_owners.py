"""Remembers who created each binding, and suspends it while none of them has access to its source."""

import json
from collections.abc import Callable, Collection, Iterable, Mapping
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
MAX_NAMED = 10
"""A warning names this many suspended bindings."""


class Owner(NamedTuple):
    """A user that has created a binding, or has repeated one that a user created. A record is a JSON array of these."""

    user: str
    """Empty for a team whose grant alone decides, until that covers the binding; see `BindingOwners.load`."""
    team: str
    permitted: bool = True
    """By the user's last valid permissions. Deleting a user, or losing its Secret, must not cost a queue messages."""


Owners = tuple[Owner, ...]


class BindingOwners:
    """A binding of an import, an unrestricted client or an unknown creator has no owners, and is never suspended."""

    def __init__(self, exchanges: Exchanges, topology: Topology) -> None:
        self._exchanges = exchanges
        self._topology = topology
        self._versions: dict[str, tuple[Principal, int]] = {}
        self._configured: Collection[str] = ()
        self._grants: dict[str, Grant] | None = None
        self._suspended: list[Binding] = []
        self._orphaned: list[Binding] = []
        self._existing: set[str] = set()

    def load(self, is_imported: Callable[[Binding], bool]) -> None:
        """Convert the records of release 0.4.0, whose fourth field says whether an owner was only presumed.

        That release also made an owner of any user that repeated an imported binding. Such owners are forgotten, but
        a binding that it has suspended for the lack of their grants must not resume through an upgrade.
        """
        for binding, record in self._exchanges.bindings.items():
            stored = json.loads(record) if record else []
            if any(len(each) > len(Owner._fields) for each in stored):
                owners = [Owner(*each[:-1]) for each in stored]
                if is_imported(binding) or any(presumed or not user for user, *_, presumed in stored):
                    teams = sorted({each.team for each in owners})
                    owners = [Owner("", team) for team in teams] if all(teams) else []
                self._store(binding, owners)

    def add(self, binding: Binding, principal: Principal, *, is_new: bool) -> None:
        """Record that a client was allowed to create a binding, which thereby resumes."""
        owners = self._owners(binding)
        owner = Owner(principal.name, principal.team)
        if not principal.restricted:
            self._store(binding, [])
        elif (is_new or owners) and owner not in owners:
            others = [each for each in owners if each.user != owner.user]
            self._store(binding, [*others, owner][-MAX_OWNERS:])
        self._topology.suspend(binding, False)

    def review(self, users: Mapping[str, Principal], grants: Iterable[Grant], configured: Collection[str] = ()) -> None:
        """Suspend and resume bindings, if the users or grants have changed. `configured` includes invalid users."""
        by_team = {grant.namespace: grant for grant in grants}
        changed = self._changed(users)
        if not changed and (len(users), by_team, configured) == (len(self._versions), self._grants, self._configured):
            return
        self._versions = {name: (user, user.revision) for name, user in users.items()}
        self._configured = configured
        self._grants = by_team
        self._existing = existing = {*users, *configured}
        before = set(self._suspended)
        self._suspended = []
        self._orphaned = []
        for binding in self._exchanges.bindings:
            owners = self._judged(binding, changed, by_team)
            is_revoked = _is_revoked(binding, owners, existing, by_team)
            self._topology.suspend(binding, is_revoked)
            if is_revoked:
                self._suspended.append(binding)
                owners = with_deleted_revoked(owners, existing)
            elif are_deleted(owners, existing):
                self._orphaned.append(binding)
            if owners != self._owners(binding):
                self._store(binding, owners)
        if problem := self._describe([each for each in self.suspended if each not in before]):
            log.warning("bindings suspended", problem=problem)

    def preview(
        self, users: Mapping[str, Principal], grants: Iterable[Grant], configured: Collection[str]
    ) -> list[str]:
        """Return the `warnings` that `review` would leave."""
        by_team = {grant.namespace: grant for grant in grants}
        changed = self._changed(users)
        existing = {*users, *configured}
        declared = (each for each in self._exchanges.bindings if self._topology.bindings[each] == 1)
        suspended = []
        orphaned = []
        for binding in declared:
            owners = self._judged(binding, changed, by_team)
            if _is_revoked(binding, owners, existing, by_team):
                suspended.append(binding)
            elif are_deleted(owners, existing):
                orphaned.append(binding)
        return list(filter(None, (self._describe(suspended), self._describe_orphans(orphaned))))

    @property
    def warnings(self) -> list[str]:
        """`problem` and `orphan_problem`, unless they are empty."""
        return list(filter(None, (self.problem, self.orphan_problem)))

    @property
    def orphan_problem(self) -> str:
        """The warning that names the bindings of deleted users. Suspending those would drop others' messages."""
        return self._describe_orphans(list(filter(self._is_orphaned, self._orphaned)))

    def _is_orphaned(self, binding: Binding) -> bool:
        is_only_declared = binding in self._exchanges.bindings and self._topology.bindings[binding] == 1
        return is_only_declared and are_deleted(self._owners(binding), self._existing)

    def _describe_orphans(self, bindings: list[Binding]) -> str:
        if not bindings:
            return ""
        problem = "these bindings still route, although their users have been deleted"
        remedy = "Bind them as another user, or run `forebay store delete-binding`"
        return f"{problem}: {self._named(bindings)}. {remedy}"

    @property
    def suspended(self) -> list[Binding]:
        """The bindings that route nothing now."""
        return list(filter(self._topology.is_suspended, self._suspended))

    @property
    def problem(self) -> str:
        """The warning that names the suspended bindings; empty if there are none."""
        return self._describe(self.suspended)

    def _describe(self, bindings: list[Binding]) -> str:
        if not bindings:
            return ""
        problem = "these bindings route nothing, because their users have lost access to the source or their grant"
        return f"{problem}: {self._named(bindings)}. Restore the access, bind them as another user, or delete them"

    def _named(self, bindings: list[Binding]) -> str:
        named = [
            f"from {each.source!r} to {each.destination!r} with the key {each.key!r} "
            f"(bound by {', '.join(repr(owner.user or owner.team) for owner in self._owners(each))})"
            for each in islice(bindings, MAX_NAMED)
        ]
        if len(bindings) > MAX_NAMED:
            named.append(f"and {len(bindings) - MAX_NAMED} more, which `forebay store bindings` lists")
        return "; ".join(named)

    def _owners(self, binding: Binding) -> Owners:
        return parse_owners(self._exchanges.bindings[binding])

    def _store(self, binding: Binding, owners: Collection[Owner]) -> None:
        self._exchanges.set_owners(binding, json.dumps(owners).encode())

    def _changed(self, users: Mapping[str, Principal]) -> dict[str, Principal]:
        return {name: user for name, user in users.items() if self._versions.get(name) != (user, user.revision)}

    def _judged(self, binding: Binding, users: Mapping[str, Principal], grants: Mapping[str, Grant]) -> Owners:
        """Return the owners of a binding, with the present access of those that are among `users`."""
        owners = self._owners(binding)
        if any(not each.user and _granted(grants.get(each.team), binding) for each in owners):
            return ()
        return tuple(
            Owner(each.user, user.team, self._reads_source(user, binding)) if (user := users.get(each.user)) else each
            for each in owners
        )

    def _reads_source(self, user: Principal, binding: Binding) -> bool:
        source = self._topology.exchanges.get(binding.source)
        has_topics = source is None or source.type == "topic"
        return user.may(Permission.READ, binding.source) and (
            not has_topics or user.may_use_topic(Permission.READ, binding.source, binding.key)
        )


@lru_cache(1024)
def parse_owners(record: bytes) -> Owners:
    """Read a record."""
    return tuple(Owner(*each) for each in json.loads(record or b"[]"))


def has_lost_access(owners: Owners, users: Collection[str], is_granted: Callable[[str], bool]) -> bool:
    """Return whether all owners have lost access. Deleted users count only while there are no other owners."""
    concerned = [each for each in owners if each.user in users] or owners
    return bool(owners) and not any(each.permitted and (not each.team or is_granted(each.team)) for each in concerned)


def are_deleted(owners: Owners, users: Collection[str]) -> bool:
    """Return whether there are owners, and all of them are users that no longer exist."""
    return bool(owners) and all(each.user and each.user not in users for each in owners)


def with_deleted_revoked(owners: Owners, users: Collection[str]) -> Owners:
    """Extend a revocation of the remaining owners to the deleted ones, so that deleting the rest cannot undo it."""
    if not any(each.user in users for each in owners):
        return owners
    return tuple(each._replace(permitted=False) if are_deleted((each,), users) else each for each in owners)


def _is_revoked(binding: Binding, owners: Owners, users: Collection[str], grants: Mapping[str, Grant]) -> bool:
    return has_lost_access(owners, users, lambda team: _granted(grants.get(team), binding))


def _granted(grant: Grant | None, binding: Binding) -> bool:
    host, source = split(binding.source)
    if grant is None or grant.virtual_host != host:
        return False
    readable = covers(grant.names + grant.read, binding.key if source == TOPIC_EXCHANGE else source)
    return readable and covers(grant.names + grant.write, split(binding.destination)[1])
