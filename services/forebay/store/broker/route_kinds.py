"""Gives a common interface to bindings and to the links to dead-letter or alternate exchanges.

These two kinds of routes differ in the permissions that their creators need, in how their creators are stored, and in
how warnings describe them.
"""

from collections.abc import Iterable
from typing import NamedTuple, Protocol

from forebay.api.v1alpha1.store_grant import Grant, covers
from forebay.common.qualified_names import split
from forebay.store.access.principal import Permission, Principal
from forebay.store.broker.exchanges import Exchanges
from forebay.store.broker.records import NO_OWNERS, Forwarding
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding, Topology


class Wording(NamedTuple):
    """The reason code, problem and remedy that make up a warning about bindings or forwarding routes."""

    reason: str
    problem: str
    remedy: str


class RouteKind[R](Protocol):
    """The operations that `RouteOwners` needs for bindings, or for dead-letter and alternate exchange routes."""

    suspended: Wording
    orphaned: Wording

    def routes(self) -> Iterable[R]:
        """Return the routes of this kind that clients have created. Routes without owners may be left out."""
        ...

    def record(self, route: R) -> bytes:
        """Return the encoded list of users who own a route; empty if it has none, or no longer exists."""
        ...

    def store(self, route: R, record: bytes, *, durable: bool) -> None:
        """Replace the encoded list of users who own a route. A record that is already durable stays durable."""
        ...

    def is_permitted(self, route: R, user: Principal) -> bool:
        """Return whether a user's permissions allow a route."""
        ...

    def is_granted(self, route: R, grant: Grant) -> bool:
        """Return whether the access grant of another Kubernetes namespace covers a route."""
        ...

    def is_configured(self, route: R) -> bool:
        """Return whether a Kubernetes resource also defines this binding or forwarding route.

        The route then works whatever the permissions of the users who declared it.
        """
        ...

    def suspend(self, route: R, *, suspended: bool) -> None:
        """Stop or resume the flow of messages through a binding or forwarding route."""
        ...

    def is_suspended(self, route: R) -> bool:
        """Return whether a route is suspended."""
        ...

    def describe(self, route: R, owners: str) -> str:
        """Return the text that identifies a route and the users who created it, for use in a warning."""
        ...


class Bindings:
    """Gives `RouteOwners` access to the bindings that clients have declared.

    A binding that has owners is suspended unless one of them may read from its source exchange.
    """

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
        """Return the routes of this kind that clients have created."""
        return self._exchanges.bindings

    def record(self, route: Binding) -> bytes:
        """Return the encoded list of users who own a route; empty if it has none, or no longer exists."""
        return self._exchanges.bindings.get(route, b"")

    def store(self, route: Binding, record: bytes, *, durable: bool) -> None:
        """Replace the encoded list of users who own a binding. The record is as durable as the binding."""
        self._exchanges.set_owners(route, record)

    def is_permitted(self, route: Binding, user: Principal) -> bool:
        """Return whether a user's permissions allow a route."""
        source = self._topology.exchanges.get(route.source)
        has_topics = source is None or source.type == "topic"
        return user.may(Permission.READ, route.source) and (
            not has_topics or user.may_use_topic(Permission.READ, route.source, route.key)
        )

    def is_granted(self, route: Binding, grant: Grant) -> bool:
        """Return whether the access grant of another Kubernetes namespace covers a route."""
        host, source = split(route.source)
        readable = covers(grant.names + grant.read, route.key if source == TOPIC_EXCHANGE else source)
        writable = covers(grant.names + grant.write, split(route.destination)[1])
        return grant.virtual_host == host and readable and writable

    def is_configured(self, route: Binding) -> bool:
        """Return whether a Kubernetes resource defines this binding, in addition to a client.

        The binding then stays active even if the users who created it lose their permissions.
        """
        return self._topology.bindings[route] > 1

    def suspend(self, route: Binding, *, suspended: bool) -> None:
        """Stop or resume the flow of messages through a binding."""
        self._topology.suspend(route, suspended)

    def is_suspended(self, route: Binding) -> bool:
        """Return whether a route is suspended."""
        return self._topology.is_suspended(route)

    def describe(self, route: Binding, owners: str) -> str:
        """Return text for a warning that identifies a binding and the users who created it (`owners`)."""
        return f"from {route.source!r} to {route.destination!r} with the key {route.key!r} (bound by {owners})"


class Forwardings:
    """Gives `RouteOwners` access to the routes to dead-letter and alternate exchanges.

    A route that has owners is suspended unless one of them may write to the target exchange.
    """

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
        """Return the dead-letter and alternate exchange routes that have recorded owners."""
        return (route for route, _ in self._exchanges.forwardings.values())

    def record(self, route: Forwarding) -> bytes:
        """Return the encoded list of the users who own a route, or b"" if it has no owners or is gone."""
        present, record = self._exchanges.forwardings.get((route.source, route.from_exchange), (route, b""))
        return record if present == route else b""

    def store(self, route: Forwarding, record: bytes, *, durable: bool) -> None:
        """Replace the encoded list of users who own a route. A route without owners has no record."""
        if record == NO_OWNERS:
            self._exchanges.forget_forwarding(route.source, from_exchange=route.from_exchange)
        else:
            self._exchanges.set_forwarding(route, record, durable=durable)

    def is_permitted(self, route: Forwarding, user: Principal) -> bool:
        """Return whether a user's permissions allow a route."""
        if not user.may(Permission.WRITE, route.exchange):
            return False
        if route.key is None:
            return user.may_forward_to(route.exchange)
        return user.may_use_topic(Permission.WRITE, route.exchange, route.key)

    def is_granted(self, route: Forwarding, grant: Grant) -> bool:
        """Return whether the access grant of another Kubernetes namespace covers a route."""
        host, exchange = split(route.exchange)
        name = (route.key or "") if exchange in ("", TOPIC_EXCHANGE) else exchange
        return grant.virtual_host == host and covers(grant.names + grant.write, name)

    def is_configured(self, route: Forwarding) -> bool:
        """Return False, because a route of this kind never counts as also defined by a Kubernetes resource."""
        return False

    def suspend(self, route: Forwarding, *, suspended: bool) -> None:
        """Stop or resume the flow of messages to a dead-letter or alternate exchange."""
        self._topology.suspend_forwarding(route.source, from_exchange=route.from_exchange, suspended=suspended)

    def is_suspended(self, route: Forwarding) -> bool:
        """Return whether a route is suspended."""
        return self._topology.is_forwarding_suspended(route.source, from_exchange=route.from_exchange)

    def describe(self, route: Forwarding, owners: str) -> str:
        """Return text for a warning that identifies a dead-letter or alternate exchange route.

        The text includes `owners`, the users who declared the route.
        """
        return f"from {route.source!r} to {route.exchange!r} (declared by {owners})"
