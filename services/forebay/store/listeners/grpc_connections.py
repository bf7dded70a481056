"""Authenticates gRPC callers, and groups their calls into connections.

These can then be listed, counted and closed like AMQP and MQTT connections.
"""

from collections.abc import Callable, Hashable
from contextlib import suppress
from functools import partial
from urllib.parse import unquote

from forebay.common.errors import AddressError, ServiceError, UnauthenticatedError, UnavailableError
from forebay.common.grpc.login_metadata import read_credentials, read_virtual_host
from forebay.common.network.address import Address, parse_address
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.interceptor import Logins, current_call
from forebay.runtime.grpc.open_calls import OpenCall
from forebay.runtime.security.access import HEALTH
from forebay.store.access.grpc_callers import SERVICE, GrpcCallers, check_user_method, user_changed
from forebay.store.access.user import User
from forebay.store.listeners.connections import Connection, Connections, login_refused
from forebay.store.listeners.traffic import Traffic

Credentials = tuple[str, bytes]


class GrpcConnection(Connection):
    """The gRPC calls from one socket with the same login and virtual host, presented as one connection.

    gRPC does not report when a socket opens or closes, so the connection is created at its first call. If a user has
    logged in, the connection is kept for a short time after its last call. The next call then does not have to log in
    again.
    """

    def __init__(self, owner: Connections, call: OpenCall, forget: Callable[[], object]) -> None:
        super().__init__(owner, "grpc", client_address(call.origin))
        self.is_local = call.caller.loopback
        self.calls: set[OpenCall] = set()
        self._is_secure = call.caller.secure
        self._client = str(call.metadata.get("user-agent", ""))[:255]
        self._name = next(iter(call.caller.names), "")
        self._forget = forget
        self.traffic = Traffic()

    def use_password(self, name: str, password: bytes) -> None:
        """Log in. Raises `UnauthenticatedError`."""
        try:
            self.user = self._owner.authenticator.by_password(name, password, self.address, self.is_local)
        except UnauthenticatedError as error:
            self.refused(error.reason, error.message)
            raise login_refused() from None
        self._password = self.user.login.matching(password)

    def _open(self, virtual_host: str) -> None:
        if virtual_host and self.user:
            self._check_host(virtual_host)
        elif virtual_host:
            self._check_host_exists(virtual_host)
        self.virtual_host = virtual_host or (self.user.default_host if self.user else "")
        self._owner.admit_grpc(self)

    def check(self) -> None:
        """Raise `UnavailableError` if the connection's user, password or virtual host has been changed or removed."""
        try:
            self._check_access()
        except ServiceError as error:
            raise user_changed() if self.user else error from None

    def status(self) -> pb.ConnectionStatus:
        """Return the connection's status. Its streams count as channels."""
        status = self._common_status()
        status.protocol = "gRPC"
        status.name = self._name
        status.client = self._client
        status.tls = self._is_secure
        status.channels = sum(call.deadline is not None for call in self.calls)
        status.consumers = sum(call.method == f"{SERVICE}/Consume" for call in self.calls)
        self.traffic.report(status)
        return status

    def is_called(self, name: str) -> bool:
        """Return whether `name` is this connection's ID or address, or the name in its client's certificate."""
        return super().is_called(name) or name == self._name

    def end(self, error: ServiceError) -> None:
        """End the connection's gRPC streams with an error, and forget the connection.

        Unary calls in progress are not interrupted. The socket stays open, because it may belong to a mirror that
        forwards calls.
        """
        for call in self.calls:
            call.end(error)
        self.abort()

    def abort(self) -> None:
        """Forget the connection, so that the next call logs in again."""
        if self in self._owner.grpc:
            self._owner.remove(self)
            self._forget()


class GrpcConnections(Logins):
    """Authenticates gRPC calls, and assigns each to the `GrpcConnection` that represents its client.

    A client that has not logged in as a user counts as a connection only while it has an open stream, or a call that
    names a virtual host.
    """

    def __init__(self, connections: Connections, callers: GrpcCallers) -> None:
        self._connections = connections
        self._callers = callers
        self._by_login: dict[Hashable, GrpcConnection] = {}
        self._by_call: dict[OpenCall, GrpcConnection] = {}

    def identify(self, call: OpenCall) -> bool:
        """Authenticate a gRPC call by the password in its metadata, if any, and return whether it is logged in.

        For a call that is logged in, the user's permissions apply instead of the Store's access rules. See `Logins`.
        """
        if connection := self._by_call.get(call):
            connection.check()
        elif not call.method.startswith(HEALTH) and (credentials := read_credentials(call.metadata)):
            call.login = user = self._find(call, credentials).user
            check_user_method(user.name if user else "", call.method)
        return call.login is not None

    def enter(self, call: OpenCall, *, streaming: bool) -> None:
        """Record that an authorized gRPC call has started on its connection. `leave` records its end.

        If the caller is logged in as a user, also set `call.tenant` to the connection's virtual host. See `Logins`.
        """
        connection = self._connection_of(call, streaming)
        if connection is None:
            return
        if connection.user:
            call.tenant = connection.virtual_host
            call.is_administrator = connection.user.may_administer(call.tenant)
            call.has_connection_limit = connection.user.login.limits.max_connections is not None
        self._by_call[call] = connection
        connection.calls.add(call)
        self._connections.idle.pop(connection, None)

    def leave(self, call: OpenCall) -> None:
        """Record that a gRPC call has ended, and remove it from its connection.

        A call that `enter` has not recorded is ignored.
        """
        if connection := self._by_call.pop(call, None):
            connection.calls.remove(call)
            if not connection.calls:
                self._rest(connection)

    def traffic(self) -> Traffic:
        """Return the counters of the current call's connection. Without one, nothing reads the returned counters."""
        if not self._by_login:
            return Traffic()
        call = current_call()
        connection = self._by_call.get(call) or self._by_login.get((call.origin, call.caller, None, ""))
        return connection.traffic if connection else Traffic()

    def end_revoked(self) -> None:
        """End the connections that a new configuration no longer allows."""
        for connection in list(self._by_login.values()):
            try:
                connection.check()
            except ServiceError as error:
                if connection.calls:
                    connection.refused(error.reason, error.message)
                connection.end(error)

    def _connection_of(self, call: OpenCall, streaming: bool) -> GrpcConnection | None:
        if call.login is not None:
            return self._find(call, read_credentials(call.metadata))
        if not call.method.startswith(SERVICE):
            return None
        user = self._callers.user_of(call.caller)
        return self._find(call, user) if user or streaming or read_virtual_host(call.metadata) else None

    def _find(self, call: OpenCall, login: Credentials | User | None) -> GrpcConnection:
        """Return the connection of a call, or open one. Raises `ServiceError`."""
        host = read_virtual_host(call.metadata)
        key = call.origin, call.caller, login, host
        if known := self._by_login.get(key):
            return known
        if (login or host) and not self._connections.authenticator.is_configured:
            raise UnavailableError("the Store has no configuration yet: try again", reason="NOT_CONFIGURED")
        connection = GrpcConnection(self._connections, call, partial(self._by_login.pop, key))
        if isinstance(login, tuple):
            connection.use_password(*login)
        else:
            connection.user = login
        connection.opened(host)
        self._by_login[key] = connection
        return connection

    def _rest(self, connection: GrpcConnection) -> None:
        if connection.user:
            self._connections.mark_idle(connection)
        else:
            connection.abort()


def client_address(peer: str) -> Address:
    """Parse gRPC's name of a peer, such as `ipv4:10.0.0.1:4711`."""
    with suppress(AddressError):
        return parse_address(peer if peer.startswith("unix:") else unquote(peer).partition(":")[2])
    return Address(peer, 0)
