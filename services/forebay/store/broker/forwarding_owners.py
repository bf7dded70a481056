"""Remembers who named each dead-letter or alternate exchange, and suspends the route while none may write to it."""

import json
from collections.abc import Collection, Iterable, Mapping
from functools import partial

import structlog

from forebay.api.v1alpha1.store_grant import Grant, covers
from forebay.store.access.principal import Permission, Principal
from forebay.store.broker.binding_owners import (
    MAX_NAMED,
    MAX_OWNERS,
    Owner,
    Owners,
    are_deleted,
    has_lost_access,
    parse_owners,
    with_deleted_revoked,
)
from forebay.store.broker.exchanges import Exchanges, Forwarding
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Topology
from forebay.util.qualified_names import split

log = structlog.stdlib.get_logger(__name__)


class ForwardingOwners:
    """A route of an import, an unrestricted client or an unknown creator has no owners, and is never suspended."""

    def __init__(self, exchanges: Exchanges, topology: Topology) -> None:
        self._exchanges = exchanges
        self._topology = topology
        self._reviewed: object = None
        self._suspended: list[Forwarding] = []
        self._orphaned: list[Forwarding] = []
        self._existing: set[str] = set()

    def created(self, route: Forwarding, principal: Principal, *, durable: bool) -> None:
        """Record the client that creates the source of a route."""
        self._exchanges.forget_forwarding(route.source, from_exchange=route.from_exchange)
        if principal.restricted:
            self._store(route, (Owner(principal.name, principal.team),), durable=durable)

    def repeated(self, route: Forwarding, principal: Principal) -> None:
        """Record a client that has declared the source again. The route resumes if that client may use it."""
        _, record = self._exchanges.forwardings.get((route.source, route.from_exchange), (route, b""))
        if not principal.restricted:
            self._exchanges.forget_forwarding(route.source, from_exchange=route.from_exchange)
        elif record and _may_use(principal, route):
            owner = Owner(principal.name, principal.team)
            if owner not in (owners := parse_owners(record)):
                self._store(route, (*(each for each in owners if each.user != owner.user), owner)[-MAX_OWNERS:])
            self._topology.suspend_forwarding(route.source, from_exchange=route.from_exchange, suspended=False)

    def review(self, users: Mapping[str, Principal], grants: Iterable[Grant], configured: Collection[str] = ()) -> None:
        """Suspend and resume routes, if the users or grants have changed. `configured` includes invalid users."""
        by_team = {grant.namespace: grant for grant in grants}
        existing = {*users, *configured}
        state = {name: (user, user.revision) for name, user in users.items()}, by_team, existing
        if state == self._reviewed:
            return
        self._reviewed = state
        before = self.problem
        self._existing = existing
        self._suspended = []
        self._orphaned = []
        for route, record in list(self._exchanges.forwardings.values()):
            owners = tuple(
                Owner(each.user, user.team, _may_use(user, route)) if (user := users.get(each.user)) else each
                for each in parse_owners(record)
            )
            is_revoked = has_lost_access(owners, existing, partial(_is_granted, route, by_team))
            self._topology.suspend_forwarding(route.source, from_exchange=route.from_exchange, suspended=is_revoked)
            if is_revoked:
                self._suspended.append(route)
                owners = with_deleted_revoked(owners, existing)
            elif are_deleted(owners, existing):
                self._orphaned.append(route)
            self._store(route, owners)
        if self.problem not in ("", before):
            log.warning("routes suspended", problem=self.problem)

    @property
    def problem(self) -> str:
        """The warning that names the suspended routes; empty if there are none."""
        is_suspended = self._topology.is_forwarding_suspended
        routes = [each for each in self._suspended if is_suspended(each.source, from_exchange=each.from_exchange)]
        if not routes:
            return ""
        problem = (
            "these dead-letter and alternate exchanges get nothing, because their users may no longer write to them"
        )
        return f"{problem}: {_named(routes)}. Restore the access, declare the sources as another user, or delete them"

    @property
    def orphan_problem(self) -> str:
        """The warning that names the routes of deleted users; empty if there are none."""
        routes = [each for each in self._orphaned if are_deleted(self._owners(each), self._existing)]
        if not routes:
            return ""
        problem = "these dead-letter and alternate exchanges still get messages, although their users have been deleted"
        return f"{problem}: {_named(routes)}. Declare the sources as another user, or delete them"

    def _owners(self, route: Forwarding) -> Owners:
        _, record = self._exchanges.forwardings.get((route.source, route.from_exchange), (route, b""))
        return parse_owners(record)

    def _store(self, route: Forwarding, owners: Owners, *, durable: bool = False) -> None:
        self._exchanges.set_forwarding(route, json.dumps(owners).encode(), durable=durable)


def _named(routes: list[Forwarding]) -> str:
    named = [f"from {each.source!r} to {each.exchange!r}" for each in routes[:MAX_NAMED]]
    if len(routes) > MAX_NAMED:
        named.append(f"and {len(routes) - MAX_NAMED} more")
    return "; ".join(named)


def _may_use(user: Principal, route: Forwarding) -> bool:
    if not user.may(Permission.WRITE, route.exchange):
        return False
    if route.key is None:
        return user.may_forward_to(route.exchange)
    return user.may_use_topic(Permission.WRITE, route.exchange, route.key)


def _is_granted(route: Forwarding, grants: Mapping[str, Grant], team: str) -> bool:
    host, exchange = split(route.exchange)
    grant = grants.get(team)
    if grant is None or grant.virtual_host != host:
        return False
    return covers(grant.names + grant.write, (route.key or "") if exchange in ("", TOPIC_EXCHANGE) else exchange)
