"""Remembers who created each route, and suspends it while none of them has the access that it needs."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, NamedTuple

import structlog

from forebay.api.v1alpha1.store_grant import Grant
from forebay.runtime.service import Degradation
from forebay.store.access.principal import Principal
from forebay.store.broker import records
from forebay.store.broker.exchanges import Exchanges
from forebay.store.broker.records import Forwarding, Owner
from forebay.store.broker.route_kinds import Bindings, Forwardings, RouteKind, Wording
from forebay.store.queueing.publishing.topology import Binding, Topology

log = structlog.stdlib.get_logger(__name__)

MAX_OWNERS = 8
"""A route remembers this many of its latest owners."""
MAX_NAMED = 10
"""A warning names this many routes."""

Route = Binding | Forwarding


Owners = tuple[Owner, ...]


class Access(NamedTuple):
    """The configuration by which routes are judged."""

    users: Mapping[str, Principal]
    """The valid ones, by name."""
    grants: Collection[Grant] = ()
    configured: Collection[str] = ()
    """The names of further users that exist, but are invalid."""


class Verdict(NamedTuple):
    """The state of a route that has had owners."""

    route: Route
    owners: Owners
    suspended: bool
    orphaned: bool
    """Whether all owners have been deleted. Suspending such a route would drop the messages of others."""


class RouteOwners:
    """The judge of bindings, dead-letter exchanges and alternate exchanges.

    A route of an import, an unrestricted client or an unknown creator has no owners, and is never suspended.
    """

    def __init__(self, exchanges: Exchanges, topology: Topology) -> None:
        self._kinds: dict[type, RouteKind[Any]] = {
            Binding: Bindings(exchanges, topology),
            Forwarding: Forwardings(exchanges, topology),
        }
        # The configuration of the last review, and the routes that it has found suspended or orphaned.
        self._versions: dict[str, tuple[Principal, int]] = {}
        self._grants: list[Grant] | None = None
        self._existing: set[str] = set()
        self._reported: list[Route] = []

    def load(self, is_imported: Callable[[Binding], bool]) -> None:
        """Convert the records of release 0.4.0."""
        bindings = self._kinds[Binding]
        for binding in bindings.routes():
            record = bindings.record(binding)
            if records.has_former_owners(record):
                self._store(binding, records.convert_former_owners(record, is_imported=is_imported(binding)))

    def created(self, route: Route, principal: Principal, *, durable: bool) -> None:
        """Record the client that was allowed to create a route."""
        owners = [Owner(principal.name, principal.team)] if principal.restricted else []
        self._store(route, owners, durable=durable)

    def repeated(self, route: Route, principal: Principal) -> None:
        """Record a client that has declared an existing route. The route resumes if that client may use it."""
        kind = self._kind(route)
        owners = self._owners(route)
        owner = Owner(principal.name, principal.team)
        if not principal.restricted:
            self._store(route, [])
        elif not (owners and kind.is_permitted(route, principal)):
            return
        elif owner not in owners:
            others = [each for each in owners if each.user != owner.user]
            self._store(route, [*others, owner][-MAX_OWNERS:])
        kind.suspend(route, suspended=False)

    def judge(self, access: Access) -> list[Verdict]:
        """Return the state that a configuration gives each route with owners. It changes nothing."""
        # The record of an owner has the result for its last permissions, so only changed users are checked again.
        changed = {name: user for name, user in access.users.items() if self._versions.get(name) != _version(user)}
        grants = {grant.namespace: grant for grant in access.grants}
        existing = {*access.users, *access.configured}
        return [
            _verdict(kind, route, owners, changed, grants, existing)
            for kind in self._kinds.values()
            for route in kind.routes()
            if (owners := self._owners(route))
        ]

    def preview(self, access: Access) -> list[Degradation]:
        """Return the `problems` that `review` would leave."""
        return self._describe(self.judge(access))

    def review(self, access: Access) -> None:
        """Suspend and resume routes, if the users or grants have changed."""
        versions = {name: _version(user) for name, user in access.users.items()}
        reviewed = versions, list(access.grants), {*access.users, *access.configured}
        if reviewed == (self._versions, self._grants, self._existing):
            return
        verdicts = self.judge(access)
        self._versions, self._grants, self._existing = reviewed
        self._reported = [each.route for each in verdicts if each.suspended or each.orphaned]
        stopped = [each for each in verdicts if each.suspended and not self._kind(each.route).is_suspended(each.route)]
        for problem in self._describe(stopped):
            log.warning("routes suspended", reason=problem.reason, problem=problem.message)
        for route, owners, suspended, _ in verdicts:
            self._kind(route).suspend(route, suspended=suspended)
            if owners != self._owners(route):
                self._store(route, owners)

    def problems(self) -> list[Degradation]:
        """Return the warnings about the routes that are suspended or orphaned now."""
        return self._describe(map(self._present_state, self._reported))

    def _present_state(self, route: Route) -> Verdict:
        """Clients may have repeated or deleted the route since the review."""
        owners = self._owners(route)
        is_suspended = bool(owners) and self._kind(route).is_suspended(route)
        return Verdict(route, owners, is_suspended, _are_deleted(owners, self._existing))

    def _describe(self, verdicts: Iterable[Verdict]) -> list[Degradation]:
        groups = defaultdict[Wording, list[Verdict]](list)
        for each in verdicts:
            kind = self._kind(each.route)
            if (each.suspended or each.orphaned) and not kind.is_configured(each.route):
                groups[kind.suspended if each.suspended else kind.orphaned].append(each)
        return [
            Degradation(wording.reason, f"{wording.problem}: {self._named(group)}. {wording.remedy}")
            for wording, group in sorted(groups.items(), key=lambda item: (not item[1][0].suspended, item[0].reason))
        ]

    def _named(self, verdicts: list[Verdict]) -> str:
        named = [
            self._kind(route).describe(route, ", ".join(repr(owner.user or owner.team) for owner in owners))
            for route, owners, *_ in verdicts[:MAX_NAMED]
        ]
        if len(verdicts) > MAX_NAMED:
            named.append(f"and {len(verdicts) - MAX_NAMED} more")
        return "; ".join(named)

    def _kind(self, route: Route) -> RouteKind[Any]:
        return self._kinds[type(route)]

    def _owners(self, route: Route) -> Owners:
        return records.decode_owners(self._kind(route).record(route))

    def _store(self, route: Route, owners: Collection[Owner], *, durable: bool = False) -> None:
        self._kind(route).store(route, records.encode_owners(owners), durable=durable)


def _verdict(
    kind: RouteKind[Any],
    route: Route,
    owners: Owners,
    changed: Mapping[str, Principal],
    grants: Mapping[str, Grant],
    existing: Collection[str],
) -> Verdict:
    def is_granted(team: str) -> bool:
        return team in grants and kind.is_granted(route, grants[team])

    if any(not each.user and is_granted(each.team) for each in owners):
        return Verdict(route, (), suspended=False, orphaned=False)
    owners = tuple(
        Owner(each.user, user.team, kind.is_permitted(route, user)) if (user := changed.get(each.user)) else each
        for each in owners
    )
    # Deleted users count only while there are no other owners.
    remaining = [each for each in owners if each.user in existing]
    suspended = not any(each.permitted and (not each.team or is_granted(each.team)) for each in remaining or owners)
    if suspended and remaining:
        # The revocation extends to the deleted owners, so that deleting the remaining ones cannot undo it.
        owners = tuple(each._replace(permitted=False) if _are_deleted((each,), existing) else each for each in owners)
    return Verdict(route, owners, suspended, _are_deleted(owners, existing))


def _are_deleted(owners: Owners, existing: Collection[str]) -> bool:
    return bool(owners) and all(each.user and each.user not in existing for each in owners)


def _version(user: Principal) -> tuple[Principal, int]:
    return user, user.revision
