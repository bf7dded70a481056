"""What differs between the routes that users create: the access that each needs, its record, and its description."""

from collections.abc import Iterable
from typing import NamedTuple, Protocol, TypeVar

from forebay.api.v1alpha1.store_grant import Grant, covers
from forebay.store.access.principal import Permission, Principal
from forebay.store.broker.exchanges import Exchanges
from forebay.store.broker.records import NO_OWNERS, Forwarding
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding, Topology
from forebay.util.qualified_names import split

R = TypeVar("R")


class Wording(NamedTuple):
    """The parts of a warning about routes."""

    reason: str
    problem: str
    remedy: str


class RouteKind(Protocol[R]):
    """The routes of one kind, as `RouteOwners` uses them."""

    suspended: Wording
    orphaned: Wording

    def routes(self) -> Iterable[R]:
        """Return those that clients have created."""
        ...

    def record(self, route: R) -> bytes:
        """Return the record of a route's owners; empty if it has none, or no longer exists."""
        ...

    def store(self, route: R, record: bytes, *, durable: bool) -> None:
        """Replace that record. One that is durable stays so."""
        ...

    def is_permitted(self, route: R, user: Principal) -> bool:
        """Return whether a user's permissions allow a route."""
        ...

    def is_granted(self, route: R, grant: Grant) -> bool:
        """Return whether a team's grant covers a route."""
        ...

    def is_configured(self, route: R) -> bool:
        """Return whether a resource defines the route too, so that it works whatever its owners may do."""
        ...

    def suspend(self, route: R, *, suspended: bool) -> None:
        """Stop or resume the flow through a route."""
        ...

    def is_suspended(self, route: R) -> bool:
        """Return whether that flow is stopped."""
        ...

    def describe(self, route: R, owners: str) -> str:
        """Name a route and its owners in a warning."""
        ...


class Bindings:
    """The `RouteKind` of bindings, whose owners must be able to read the source."""

    suspended = Wording(
        "BindingsSuspended",
        "these bindings route nothing, because their users have lost access to the source or their grant",
        "Restore the access, bind them as another user, or delete them; `forebay store bindings` lists them all",
    )
    orphaned = Wording(
        "BindingsOrphaned",
        "these bindings still route, although their users have been deleted",
        "Bind them as another user, or run `forebay store delete-binding`",
    )

    def __init__(self, exchanges: Exchanges, topology: Topology) -> None:
        self._exchanges = exchanges
        self._topology = topology

    def routes(self) -> Iterable[Binding]:
        """See `RouteKind`."""
        return self._exchanges.bindings

    def record(self, route: Binding) -> bytes:
        """See `RouteKind`."""
        return self._exchanges.bindings.get(route, b"")

    def store(self, route: Binding, record: bytes, *, durable: bool) -> None:
        """See `RouteKind`. The record is as durable as the binding."""
        self._exchanges.set_owners(route, record)

    def is_permitted(self, route: Binding, user: Principal) -> bool:
        """See `RouteKind`."""
        source = self._topology.exchanges.get(route.source)
        has_topics = source is None or source.type == "topic"
        return user.may(Permission.READ, route.source) and (
            not has_topics or user.may_use_topic(Permission.READ, route.source, route.key)
        )

    def is_granted(self, route: Binding, grant: Grant) -> bool:
        """See `RouteKind`."""
        host, source = split(route.source)
        readable = covers(grant.names + grant.read, route.key if source == TOPIC_EXCHANGE else source)
        writable = covers(grant.names + grant.write, split(route.destination)[1])
        return grant.virtual_host == host and readable and writable

    def is_configured(self, route: Binding) -> bool:
        """See `RouteKind`."""
        return self._topology.bindings[route] > 1

    def suspend(self, route: Binding, *, suspended: bool) -> None:
        """See `RouteKind`."""
        self._topology.suspend(route, suspended)

    def is_suspended(self, route: Binding) -> bool:
        """See `RouteKind`."""
        return self._topology.is_suspended(route)

    def describe(self, route: Binding, owners: str) -> str:
        """See `RouteKind`."""
        return f"from {route.source!r} to {route.destination!r} with the key {route.key!r} (bound by {owners})"


class Forwardings:
    """The `RouteKind` of dead-letter and alternate exchanges, whose owners must be able to write to them."""

    suspended = Wording(
        "ForwardingSuspended",
        "these dead-letter and alternate exchanges get nothing, because their users may no longer write to them",
        "Restore the access, declare the sources as another user, or delete them",
    )
    orphaned = Wording(
        "ForwardingOrphaned",
        "these dead-letter and alternate exchanges still get messages, although their users have been deleted",
        "Declare the sources as another user, or delete them",
    )

    def __init__(self, exchanges: Exchanges, topology: Topology) -> None:
        self._exchanges = exchanges
        self._topology = topology

    def routes(self) -> Iterable[Forwarding]:
        """See `RouteKind`."""
        return (route for route, _ in self._exchanges.forwardings.values())

    def record(self, route: Forwarding) -> bytes:
        """See `RouteKind`."""
        present, record = self._exchanges.forwardings.get((route.source, route.from_exchange), (route, b""))
        return record if present == route else b""

    def store(self, route: Forwarding, record: bytes, *, durable: bool) -> None:
        """See `RouteKind`. A route without owners has no record."""
        if record == NO_OWNERS:
            self._exchanges.forget_forwarding(route.source, from_exchange=route.from_exchange)
        else:
            self._exchanges.set_forwarding(route, record, durable=durable)

    def is_permitted(self, route: Forwarding, user: Principal) -> bool:
        """See `RouteKind`."""
        if not user.may(Permission.WRITE, route.exchange):
            return False
        if route.key is None:
            return user.may_forward_to(route.exchange)
        return user.may_use_topic(Permission.WRITE, route.exchange, route.key)

    def is_granted(self, route: Forwarding, grant: Grant) -> bool:
        """See `RouteKind`."""
        host, exchange = split(route.exchange)
        name = (route.key or "") if exchange in ("", TOPIC_EXCHANGE) else exchange
        return grant.virtual_host == host and covers(grant.names + grant.write, name)

    def is_configured(self, route: Forwarding) -> bool:
        """See `RouteKind`."""
        return False

    def suspend(self, route: Forwarding, *, suspended: bool) -> None:
        """See `RouteKind`."""
        self._topology.suspend_forwarding(route.source, from_exchange=route.from_exchange, suspended=suspended)

    def is_suspended(self, route: Forwarding) -> bool:
        """See `RouteKind`."""
        return self._topology.is_forwarding_suspended(route.source, from_exchange=route.from_exchange)

    def describe(self, route: Forwarding, owners: str) -> str:
        """See `RouteKind`."""
        return f"from {route.source!r} to {route.exchange!r} (declared by {owners})"
