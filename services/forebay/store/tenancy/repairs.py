"""Helps an administrator delete queues, exchanges and bindings, and close connections.

When an ordinary client deletes something that does not exist, the call succeeds. These functions raise an error
instead, so that the administrator notices a typo.
"""

from forebay.common.errors import NotFoundError, PermissionDeniedError, UnavailableError, invalid_field
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Permission
from forebay.store.broker.arguments import binding_of, describe
from forebay.store.broker.session import Session
from forebay.store.listeners.connections import Connections

MAX_REASON_LENGTH = 150


def require_queue(session: Session, name: str) -> None:
    """Raise `ServiceError` unless a queue exists that the client may delete."""
    session.queue(name, Permission.CONFIGURE)


def require_exchange(session: Session, name: str) -> None:
    """Raise `ServiceError` unless an exchange exists that the client may delete."""
    session.check(Permission.CONFIGURE, "exchange", name)
    session.broker.exchanges.get(name)


def require_binding(session: Session, binding: pb.Binding) -> None:
    """Raise `ServiceError` unless a binding exists, and the client may write to its destination."""
    kind = "exchange" if binding.to_exchange else "queue"
    session.check(Permission.WRITE, kind, binding.destination)
    if binding_of(binding) not in session.broker.topology.bindings:
        problem = f"{describe(kind, binding.destination)} has no binding with that exchange, routing key and arguments"
        raise NotFoundError(f"{problem}: list the bindings")


def close_connections(session: Session, connections: Connections, request: pb.CloseConnectionsRequest) -> int:
    """Close the connections that the request selects, and return their number.

    Raises `ServiceError`, and closes none of them, if the caller may not close them all.
    """
    if not (request.connection or request.user):
        raise invalid_field("connection", "is empty: name a connection or a user")
    if len(request.reason) > MAX_REASON_LENGTH:
        raise invalid_field("reason", f"has {len(request.reason)} characters: use at most {MAX_REASON_LENGTH}")
    caller = session.principal
    owners = {conn: conn.user.name if conn.user else "" for conn in connections.visible_to(caller)}
    users = {
        conn: user
        for conn, user in owners.items()
        if (not request.connection or conn.is_called(request.connection)) and request.user in ("", user)
    }
    if not users:
        raise NotFoundError(f"no connection matches {request.connection or request.user!r:.260}: list the connections")
    if not all(user == caller.name or caller.may_administer(conn.virtual_host) for conn, user in users.items()):
        problem = f"user {caller.name!r} may close only its own connections: add administrator to its spec.tags"
        raise PermissionDeniedError(problem, reason="ACCESS_DENIED")
    text = ": ".join(filter(None, ("an administrator has closed the connection", request.reason)))
    for connection, user in users.items():
        session.record("connection closed", connection=connection.peer, owner=user, reason=request.reason)
        connection.note("CLOSED_BY_ADMINISTRATOR", text)
        connection.end(UnavailableError(text, reason="CLOSED_BY_ADMINISTRATOR"))
    return len(users)
