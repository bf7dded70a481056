"""Remembers the users who created each route, and suspends it while none of them has the required access."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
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
"""Maximum number of users recorded as having declared one binding or forwarding route.

The most recent ones are kept.
"""
MAX_NAMED = 10
"""Maximum number of routes named in one warning."""

Route = Binding | Forwarding


Owners = tuple[Owner, ...]


class Access(NamedTuple):
    """The Store's current users and the access grants of Kubernetes namespaces.

    They decide whether the bindings and forwarding routes that clients have declared are still permitted.
    """

    users: Mapping[str, Principal]
    """The valid users, by name."""
    grants: Collection[Grant] = ()
    configured: Collection[str] = ()
    """The names of all users in the configuration, even those whose definition is invalid.

    An invalid user thus does not count as deleted.
    """


class Verdict(NamedTuple):
    """The result of checking a binding or forwarding route against the present access of the users who created it."""

    route: Route
    owners: Owners
    suspended: bool
    orphaned: bool
    """Whether all users who created the route have been deleted.

    This alone does not suspend the route, because the applications that depend on it would lose messages.
    """


class RouteOwners:
    """Suspends bindings and dead-letter or alternate exchange routes whose creators have lost access.

    The users who created a route are its owners. A route has no owners if it was created by a StoreImport or by a
    client without access restrictions, or if its creator is unknown. Such a route is never suspended.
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

    def created(self, route: Route, principal: Principal, *, durable: bool) -> None:
        """Record the user who has created a binding or forwarding route as its owner.

        If the client has no access restrictions, the route gets no owner.
        """
        owners = [Owner(principal.name, principal.team)] if principal.restricted else []
        self._store(route, owners, durable=durable)

    def repeated(self, route: Route, principal: Principal) -> None:
        """Update which users own a binding or forwarding route when a client declares it again.

        If the client has no access restrictions, all owners are removed. Otherwise its user is added as an owner, but
        only if the route already has owners and the user's permissions allow it. A suspended route is resumed if its
        owners were removed, or if the user was accepted as an owner.
        """
        kind = self._kind(route)
        owners = self._owners(route)
        owner = Owner(principal.name, principal.team)
        if not principal.restricted:
            self._store(route, [])
        elif not (owners and kind.is_permitted(route, principal)):
            return
        elif owner not in owners:
            others = [other for other in owners if other.user != owner.user]
            self._store(route, [*others, owner][-MAX_OWNERS:])
        kind.suspend(route, suspended=False)

    def judge(self, access: Access) -> list[Verdict]:
        """Check bindings and forwarding routes against the users and grants in `access`, without changing anything.

        Return a verdict for each route whose creators are recorded. It says whether the route would be suspended, and
        whether all of its creators have been deleted.
        """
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
        """Return the warnings about suspended or orphaned routes that these users and grants would cause.

        Nothing is changed.
        """
        return self._describe(self.judge(access))

    def review(self, access: Access) -> None:
        """Suspend the routes whose creators have lost access, and resume those whose creators have regained it.

        It does nothing if the users and access grants are the same as in the last call.
        """
        versions = {name: _version(user) for name, user in access.users.items()}
        reviewed = versions, list(access.grants), {*access.users, *access.configured}
        if reviewed == (self._versions, self._grants, self._existing):
            return
        verdicts = self.judge(access)
        self._versions, self._grants, self._existing = reviewed
        self._reported = [verdict.route for verdict in verdicts if verdict.suspended or verdict.orphaned]
        stopped = [item for item in verdicts if item.suspended and not self._kind(item.route).is_suspended(item.route)]
        for problem in self._describe(stopped):
            log.warning("routes suspended", reason=problem.reason, problem=problem.message)
        for route, owners, suspended, _ in verdicts:
            self._kind(route).suspend(route, suspended=suspended)
            if owners != self._owners(route):
                self._store(route, owners)

    def problems(self) -> list[Degradation]:
        """Return warnings about the bindings and forwarding routes that are suspended or orphaned.

        A route is suspended if its creators have lost access, and orphaned if they have all been deleted. Bindings that
        a Kubernetes resource also defines are left out.
        """
        return self._describe(map(self._present_state, self._reported))

    def _present_state(self, route: Route) -> Verdict:
        """Return whether a binding or forwarding route is suspended now, and whether its creators are deleted.

        This is looked up afresh, because clients may have redeclared or deleted the route since the last permission
        check.
        """
        owners = self._owners(route)
        is_suspended = bool(owners) and self._kind(route).is_suspended(route)
        return Verdict(route, owners, is_suspended, _are_deleted(owners, self._existing))

    def _describe(self, verdicts: Iterable[Verdict]) -> list[Degradation]:
        groups = defaultdict[Wording, list[Verdict]](list)
        for verdict in verdicts:
            kind = self._kind(verdict.route)
            if (verdict.suspended or verdict.orphaned) and not kind.is_configured(verdict.route):
                groups[kind.suspended if verdict.suspended else kind.orphaned].append(verdict)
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

    if any(not owner.user and is_granted(owner.team) for owner in owners):
        return Verdict(route, (), suspended=False, orphaned=False)
    owners = tuple(
        Owner(old.user, user.team, kind.is_permitted(route, user)) if (user := changed.get(old.user)) else old
        for old in owners
    )
    # Deleted users count only while there are no other owners.
    remaining = [owner for owner in owners if owner.user in existing]
    suspended = not any(one.permitted and (not one.team or is_granted(one.team)) for one in remaining or owners)
    if suspended and remaining:
        # The revocation extends to the deleted owners, so that deleting the remaining ones cannot undo it.
        owners = tuple(one._replace(permitted=False) if _are_deleted((one,), existing) else one for one in owners)
    return Verdict(route, owners, suspended, _are_deleted(owners, existing))


def _are_deleted(owners: Owners, existing: Collection[str]) -> bool:
    return bool(owners) and all(owner.user and owner.user not in existing for owner in owners)


def _version(user: Principal) -> tuple[Principal, int]:
    return user, user.revision
