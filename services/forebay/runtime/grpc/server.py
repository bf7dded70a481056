"""Creates and binds grpc.aio servers with explicit limits."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

import grpc

from forebay.common.errors import AddressError
from forebay.common.grpc.limits import ALLOWED_PING_SECONDS, UNLIMITED_GRACE, keepalive_options
from forebay.common.grpc.limits import LARGE_MESSAGE_LIMIT as LARGE_MESSAGE_LIMIT
from forebay.common.grpc.limits import MESSAGE_LIMIT as MESSAGE_LIMIT
from forebay.common.network.address import Address, check_plaintext, parse_address
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import server_credentials
from forebay.runtime.grpc.accepts import create_server
from forebay.runtime.grpc.connections import connection_limit
from forebay.runtime.grpc.interceptor import DeadlineSettings
from forebay.runtime.memory import nominal_headroom
from forebay.runtime.network.dual_stack import IPV6_LOOPBACK, localhost_socket

MIN_PENDING_CALLS, MAX_PENDING_CALLS = 1000, 20_000
PENDING_CALL_BYTES = 17 << 10
"""Bytes of memory that one call takes while it waits inside gRPC for the server to accept it."""
PENDING_SHARE = 0.3
"""Fraction of the service's usable memory that may be taken by gRPC calls waiting to be accepted.

It is large enough for all clients to reopen their streams at once, even if the service had as many streams as its
memory allows.
"""
SPARE_PENDING_CALLS = 100
"""Number of gRPC calls that may wait to be accepted in addition to `GrpcSettings.pending_calls`.

It applies only with `limits_each_connection`. One connection may then have `pending_calls` calls waiting by itself, so
this margin leaves room for other clients.
"""
ACCEPT_SECONDS = 60
"""Timeout in seconds for a new connection's handshake.

It is also the longest time that a call may wait inside gRPC for a busy server to accept it.
"""


@dataclass(frozen=True)
class GrpcSettings:
    """Settings of a service's gRPC server."""

    listen: str = "127.0.0.1:0"
    """Listen address. Port 0 selects a free port."""
    tls: Path | None = None
    """Directory with tls.crt, tls.key and ca.crt for mutual TLS; None for plaintext."""
    insecure: bool = False
    """Allows plaintext on non-loopback addresses."""
    reflection: bool = False
    """Enables gRPC server reflection. Any access rule that matches a caller also allows that caller to use it."""
    receive_limit: int = MESSAGE_LIMIT
    """Maximum bytes of a request message."""
    send_limit: int = MESSAGE_LIMIT
    """Maximum bytes of a response message."""
    concurrent_calls: int = 1000
    """Maximum number of concurrent streaming calls. Unary calls have a separate limit of the same size.

    Further calls fail with RESOURCE_EXHAUSTED.
    """
    connection_age: float = 3600.0
    """Seconds after which a client is asked to use a new connection for new calls, so that load spreads to new pods."""
    connection_age_grace: float = UNLIMITED_GRACE
    """Seconds that running calls get to finish once their connection reaches `connection_age`.

    The default is unlimited.
    """
    keepalive: float = 60.0
    """Seconds of silence before the server pings a connection."""
    keepalive_timeout: float = 20.0
    """Seconds to wait for the reply to a ping before closing the connection."""
    deadlines: DeadlineSettings = field(default_factory=DeadlineSettings)
    memory_limit: int = 0
    """The service's memory limit at startup, in bytes; 0 for none."""
    requires_login: bool = False
    """Whether callers on other machines must log in with a password when they connect without TLS.

    If true, the server may listen without TLS on addresses other than loopback.
    """
    login_listen: str = ""
    """A second listen address, for callers that log in with a password.

    If the server uses TLS, this listener does not require a client certificate.
    """
    limits_each_connection: bool = False
    """Whether to limit each connection to `pending_calls` concurrent calls at the HTTP/2 level.

    The excess calls of a burst then wait in the client. Use this only if the service's own limit on streams is lower
    than `pending_calls`. Otherwise a stream above that limit would wait in the client instead of getting an error.
    """
    trusted_socket: Path | None = None
    """Path of a private Unix socket on which callers need no login."""
    trusts_loopback: bool = True
    """Whether callers without TLS need no login on loopback."""

    @property
    def pending_calls(self) -> int:
        """Maximum number of calls of one method that may wait inside gRPC to be accepted. gRPC cancels any more.

        Excess calls are normally accepted and then refused by `OpenCalls`. This limit only protects the process's
        memory when calls arrive too fast for that.
        """
        calls = max(self.concurrent_calls, MAX_PENDING_CALLS)
        if self.memory_limit:
            calls = min(calls, int(nominal_headroom(self.memory_limit) * PENDING_SHARE / PENDING_CALL_BYTES))
        return max(calls, MIN_PENDING_CALLS)

    def options(self) -> list[tuple[str, int]]:
        """Return the gRPC server options."""
        pending, limits = self.pending_calls, []
        if self.limits_each_connection:
            limits.append(("grpc.max_concurrent_streams", pending))
            # Otherwise gRPC counts calls that have ended for the client, and resets the ones that take their place.
            limits.append(("grpc.http.overload_protection", 0))
            pending += SPARE_PENDING_CALLS
        return [
            *limits,
            ("grpc.max_receive_message_length", self.receive_limit),
            ("grpc.max_send_message_length", self.send_limit),
            ("grpc.max_connection_age_ms", int(self.connection_age * 1000)),
            ("grpc.max_connection_age_grace_ms", round(self.connection_age_grace * 1000)),
            *keepalive_options(self.keepalive, self.keepalive_timeout),
            ("grpc.http2.min_ping_interval_without_data_ms", round(ALLOWED_PING_SECONDS * 1000)),
            ("grpc.keepalive_permit_without_calls", 1),
            # By default gRPC cancels calls at random once 1,000 wait to be accepted, as when all clients reconnect.
            ("grpc.server.max_pending_requests", pending),
            ("grpc.server.max_pending_requests_hard_limit", pending),
            ("grpc.server_max_unrequested_time_in_server", ACCEPT_SECONDS),
            ("grpc.server_handshake_timeout_ms", ACCEPT_SECONDS * 1000),
            ("grpc.max_allowed_incoming_connections", connection_limit()),
            # Otherwise a second process on the same port would silently take half of the connections.
            ("grpc.so_reuseport", 0),
        ]


def make_server(
    settings: GrpcSettings, interceptors: Sequence[grpc.aio.ServerInterceptor], *, fixed_window: bool = False
) -> grpc.aio.Server:
    """Create a gRPC server that is not listening yet.

    `fixed_window` keeps gRPC from growing its receive window; see `Service.fixed_window`.
    """
    options = [*settings.options(), ("grpc.http2.bdp_probe", int(not fixed_window))]
    return create_server(interceptors, options)


def bind(server: grpc.aio.Server, settings: GrpcSettings, certificates: CertificateDirectory | None) -> int:
    """Bind the server, with TLS if there are certificates, and return the port.

    Raises `AddressError` if binding fails, or `InsecureBindError` if plaintext would be exposed.
    """
    address = parse_address(settings.listen)
    if certificates is None:
        check_plaintext(address, settings.insecure or settings.requires_login)
    if settings.login_listen and certificates:
        # gRPC for Python cannot make client certificates optional, so this takes a port of its own.
        _add_port(server, parse_address(settings.login_listen), certificates, "grpcs", verify_clients=False)
    elif settings.login_listen and settings.requires_login:
        _add_port(server, parse_address(settings.login_listen), None, "grpc")
    elif settings.login_listen:
        raise AddressError("spec.listeners.grpcs needs a certificate: start the service with --tls, or remove it")
    if settings.trusted_socket:
        _add_private_socket(server, settings.trusted_socket)
    return _add_port(server, address, certificates, "grpc")


def _add_private_socket(server: grpc.aio.Server, path: Path) -> None:
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        path.parent.chmod(0o700)
        server.add_insecure_port(f"unix:{path}")
    except (OSError, RuntimeError) as error:
        raise AddressError(
            f"cannot listen on the Unix socket {path}: choose a writable data directory, with a path short enough "
            "for that of the socket to have at most 107 bytes, or trust all local programs with --no-require-login"
        ) from error


def _add_port(
    server: grpc.aio.Server,
    address: Address,
    certificates: CertificateDirectory | None,
    name: str,
    *,
    verify_clients: bool = True,
) -> int:
    def add(target: Address) -> int:
        if certificates is None:
            return server.add_insecure_port(str(target))
        return server.add_secure_port(str(target), server_credentials(certificates, verify_clients=verify_clients))

    try:
        port = add(address)
        # gRPC would log an error for an address that it cannot bind.
        if probe := localhost_socket(address.host, port):
            probe.close()
            add(Address(IPV6_LOOPBACK, port))
    except RuntimeError as error:
        raise AddressError(
            f"cannot listen on {address}: the port is in use, or the address does not belong to this machine; "
            f"free the port, or change spec.listeners.{name}"
        ) from error
    return port
