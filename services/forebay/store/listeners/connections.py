"""Tracks the client connections of all listeners, and handles their logins, limits and timeouts.

It also closes the connections whose access has been revoked.
"""

import asyncio
import math
import secrets
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from itertools import takewhile
from operator import attrgetter
from typing import TYPE_CHECKING, Any, cast

import structlog
from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.api.v1alpha1.store import MQTT_LISTENERS
from forebay.common.clock import Clock
from forebay.common.errors import (
    NotFoundError,
    PermissionDeniedError,
    ResourceExhaustedError,
    ServiceError,
    UnauthenticatedError,
    UnavailableError,
)
from forebay.common.network.address import Address
from forebay.common.plurals import Count
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.connections import connection_limit
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.grpc.interceptor import caller_of, certificate_of
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.grpc.socket_context import SocketContext
from forebay.runtime.security.peer_certificates import PeerCertificate
from forebay.store.access.authenticator import Authenticator, LoopbackOnlyError
from forebay.store.access.fleet import NO_ENTRY
from forebay.store.access.principal import Principal
from forebay.store.access.user import MqttClient, PasswordHash, User
from forebay.store.budgets.fractions import CONNECTIONS_SHARE, MARGIN_SHARE
from forebay.store.budgets.memory_budget import MemoryBudget, MemoryQuota, Owner
from forebay.store.budgets.memory_shares import STREAM_BYTES
from forebay.store.budgets.quotas import Quota, Quotas
from forebay.store.listeners.client import CHANNEL_BYTES, CONSUMER_BYTES, ORIGIN_REFUSED, ChannelStatus, ClientProtocol
from forebay.store.listeners.events import MAX_MESSAGE_LENGTH, ClientEvents
from forebay.store.listeners.tls import ListenerTls, subject_and_expiry, trust_anchor
from forebay.store.listeners.usage import ConnectionUsage

if TYPE_CHECKING:
    from forebay.store.listeners.relay_probe import Relaying

HANDSHAKE_SECONDS = 10.0
CLOSE_SECONDS = 10.0
"""Time that a closing connection has to read its remaining data."""
IDLE_SECONDS = 10.0
"""Seconds for which a user's gRPC connection is still tracked after its last call."""
FAILURE_SECONDS = 0.25
"""Delay before a failed login is answered."""
MIN_HANDSHAKES, MAX_HANDSHAKES, EVICT_SECONDS = 8, 1000, 2.0
"""Lower and upper bounds of the limit on concurrent handshakes, and the eviction age of a handshake.

At the limit, one of the newest handshakes may be aborted to make room for a new connection, if it has lasted at least
`EVICT_SECONDS`.
"""
PLAIN_BYTES = 20 << 10
"""Bytes that a connection costs in the memory budget, including its first channels.

gRPC connections and logged-in MQTT connections have their own costs.
"""
MQTT_BYTES = 6 << 10
"""Bytes that an MQTT connection costs in the memory budget, without its session."""
TLS_BYTES = 28 << 10
"""Bytes that TLS adds to a connection's cost in the memory budget."""
HANDSHAKE_BYTES, HANDSHAKE_SHARE = 320 << 10, 0.2
"""Two values that limit the number of concurrent connection handshakes by memory.

Each handshake needs `HANDSHAKE_BYTES` of the free memory budget. Even if less is free, handshakes may use the fraction
`HANDSHAKE_SHARE` of the budget.
"""
OPEN_FILES, HANDSHAKE_FILES = 0.6, 0.1
"""Fractions of the file descriptor limit for open connections and for handshakes. The rest remain for gRPC.

If the limit is high, open connections get a larger fraction; see `MAX_SPARED_FILES`.
"""
MAX_SPARED_FILES = 4000
"""Maximum number of file descriptors that are reserved for gRPC and for connections in their handshake.

Open connections may use the rest of the limit.
"""
MANAGEMENT = "management"
SPARE_REQUESTS = 16
"""Number of management requests that are served beyond all limits, so that a full Store can be repaired."""
DEGRADATIONS = {
    "TOO_MANY_STREAMS": "StreamLimit",
    "TOO_MANY_CHANNELS": "ChannelLimit",
    "TOO_MANY_CONNECTIONS": "ConnectionLimit",
    "TOO_MANY_HANDSHAKES": "HandshakeLimit",
    "TOO_MANY_DECLARATIONS": "DeclarationLimit",
    "TOO_MANY_SESSIONS": "SessionLimit",
    "TOO_MANY_RETAINED": "RetainedLimit",
    "BACKLOG_SPACE_FULL": "BacklogSpaceFull",
    "BACKLOG_FULL": "SessionBacklogFull",
    "LOGIN_THROTTLED": "LoginsThrottled",
    "MEMORY_EXHAUSTED": "ConnectionsShed",
    "RELAY_FAILED": "RelayFailed",
}

log = structlog.stdlib.get_logger(__name__)


class Connection(asyncio.Protocol):
    """One accepted client connection, with its login and its limits. It implements `Client`.

    It acts as the asyncio protocol only until the transport is connected, and then hands over to the real protocol
    handler.
    """

    def __init__(self, owner: Connections, listener: str, address: Address) -> None:
        self.listener, self.address, self.peer = listener, address, str(address)
        self.id = secrets.token_hex(6)
        self.has_certificate = False
        self.is_local = address.is_loopback
        """Whether the client counts as local, and so may log in as a `loopbackOnly` user."""
        self.origin_problem = ""
        """Error text for an HTTP client on loopback whose `Origin` or `Host` is not trusted; otherwise empty.

        Such a client does not count as local, so it cannot log in as a `loopbackOnly` user.
        """
        self.since = time.time()
        self.started = time.monotonic()
        self.deadline = self.started + HANDSHAKE_SECONDS
        self.user: User | None = None
        self.virtual_host = self.client_id = ""
        self.tls: ListenerTls | None = None
        self.task: asyncio.Task[None] | None = None
        """The task that sets up this connection's socket.

        Aborting the connection cancels it if there is no transport yet.
        """
        self.protocol: ClientProtocol
        self.transport: asyncio.Transport | None = None
        self.relayed_by: Relaying | None = None
        self._owner = owner
        self._names: tuple[str, ...] = ()
        self._fleet: tuple[bytes, str] | None = None
        """The CA and the common name of the client's certificate, if it identifies a device; otherwise None.

        It is reset to None when the client logs in with that certificate. Devices are clients that have their own
        credentials but log in as one shared user.
        """
        self._device = ""
        self._device_entry = NO_ENTRY
        """The password hash and MQTT rules of the device that logged in on this connection.

        They are kept from the last check of the login, to detect a change in the configuration.
        """
        self._certificate: PeerCertificate | None = None
        self._password: PasswordHash | None = None
        """The hash of the user's password with which the client has logged in.

        It is None for other logins, including those with a device's password.
        """
        self._used_certificate = False
        """Whether the client has logged in with the name in its certificate."""
        self._checked_users: object = None
        """The version of the user configuration against which this connection's login was last checked."""
        self._channels = self._consumers = 0
        self._ended = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Read the client's certificate, and hand the transport to the protocol."""
        if self.tls:
            # While the protocol pauses, TLS would read ahead, and discard that data at the end of the stream.
            cast("Any", transport).set_read_buffer_limits(high=1, low=0)
        if self.tls and transport.get_extra_info("peercert"):
            self._read_certificate(self.tls, transport)
        self.transport = cast("asyncio.Transport", transport)
        transport.set_protocol(self.protocol)
        self.protocol.connection_made(transport)

    def _read_certificate(self, tls: ListenerTls, transport: asyncio.BaseTransport) -> None:
        users, authority = self._owner.authenticator.users, trust_anchor(transport)
        # The authority of a fleet must not be able to issue the certificate of another user.
        if authority in tls.fleets:
            name, expires = subject_and_expiry(transport)
            self._fleet, self.has_certificate = (authority, name), True
            self._certificate = PeerCertificate(expires, (), is_device=True)
        elif authority in tls.authorities:
            context = cast("Context", SocketContext(transport))
            self._names, self._certificate = caller_of(context).names, certificate_of(context)
            self.has_certificate = any(users.named_by(self._names))

    async def login(self, name: str, password: bytes | None) -> Principal:
        """Authenticate the client by `password`, or by its certificate if `password` is None. See `Client`."""
        authenticator = self._owner.authenticator
        async with self._logging_in():
            if password is None and self._fleet:
                authority, self._device = self._fleet
                self._fleet = None
                self.user = authenticator.by_authority(authority, self._device, self.is_local)
            elif password is None:
                self.user = authenticator.by_certificate(self._names, self.is_local)
                self._used_certificate = True
            elif self.listener in MQTT_LISTENERS and name in authenticator.users.by_device:
                self._device = name
                self.user = await authenticator.by_device_password(
                    name, password, self.address, self.is_local, lambda: self.transport is not None
                )
            else:
                self.user = authenticator.by_password(name, password, self.address, self.is_local)
                self._password = self.user.login.matching(password)
        if not self._device:
            return self.user
        self._device_entry = self.user.login.fleet.entry(self._device)
        return MqttClient(self.user, self._device)

    def has_password(self, name: str) -> bool:
        """Return whether `name` is the login name of a user or device that has a password."""
        return self._owner.authenticator.has_password(name)

    def distrust_address(self, problem: str) -> None:
        """Stop counting a client on loopback as local. See `Client`."""
        if self.is_local:
            self.is_local, self.origin_problem = False, problem

    async def login_anonymously(self, name: str) -> Principal:
        """Log in as `name`, the user for clients without credentials. See `Client`."""
        async with self._logging_in():
            self.user = self._owner.authenticator.without_credentials(name, self.is_local)
        return self.user

    @asynccontextmanager
    async def _logging_in(self) -> AsyncIterator[None]:
        """Context manager that handles a failed login.

        It records the cause and waits `FAILURE_SECONDS`. It then raises a generic error, so that the client does not
        learn the cause.
        """
        try:
            yield
        except UnauthenticatedError as error:
            if self.origin_problem and isinstance(error, LoopbackOnlyError):
                self.refused(ORIGIN_REFUSED, f"its user has spec.loopbackOnly, and {self.origin_problem}")
            else:
                self.refused(error.reason, error.message)
            await asyncio.sleep(FAILURE_SECONDS)
            # Such a page gets the same answer for every cause, or it could find out which users exist.
            raise (_page_refused(self.listener) if self.origin_problem else login_refused()) from None

    def opened(self, virtual_host: str) -> None:
        """Complete the handshake. See `Client`."""
        try:
            self._open(virtual_host)
        except ServiceError as error:
            self.refused(error.reason, error.message)
            raise

    def _open(self, virtual_host: str) -> None:
        if virtual_host or self.listener != MANAGEMENT:  # A health check needs none.
            self._check_host(virtual_host)
        self._check_certificate()
        self._owner.admit(self, virtual_host=virtual_host)
        self.virtual_host = virtual_host

    def _check_host_exists(self, virtual_host: str) -> None:
        if virtual_host not in self._owner.authenticator.users.hosts:
            problem = f"virtual host {virtual_host!r:.260} not found: add it to spec.virtualHosts of the Store"
            raise NotFoundError(problem, reason="UNKNOWN_VIRTUAL_HOST")

    def _check_host(self, virtual_host: str) -> None:
        self._check_host_exists(virtual_host)
        if self.user is None or virtual_host not in self.user.hosts:
            problem = f"no access to the virtual host {virtual_host!r}: add it to spec.permissions of the StoreUser"
            raise PermissionDeniedError(problem, reason="ACCESS_DENIED")

    @property
    def is_current(self) -> bool:
        """Whether the client's login is still valid. See `Client`."""
        try:
            self._check_access()
        except ServiceError:
            return False
        return True

    def check_relay(self) -> asyncio.Future[bool] | None:
        """Start checking whether the mirror pod that relays this connection still runs.

        Returns None if it is not relayed.
        """
        return self.relayed_by.check() if self.relayed_by else None

    def count_channels(self, count: int) -> None:
        """Set the connection's number of channels. See `Client`."""
        if self.user and count != self._channels:
            size = self.memory_bytes(count, self._consumers)
            self._owner.usage.add_channels(self, self.user, count - self._channels, size)
            self._channels = count

    def add_consumers(self, change: int) -> None:
        """Add `change` to the connection's number of AMQP consumers, and update its charge in the memory budget.

        `change` is negative if consumers were removed. See `Client`.
        """
        if change:
            self._owner.usage.resize(self, self.memory_bytes(self._channels, self._consumers + change))
            self._consumers += change

    def owner_in(self, virtual_host: str) -> Owner:
        """Return the virtual host, user and device to which this connection's memory is charged."""
        return Owner(virtual_host, self.user.name, self._device) if self.user else Owner("", "", "")

    def memory_bytes(self, channels: int = 0, consumers: int = 0) -> int:
        """Return the connection's cost in the memory budget. The session of an MQTT client is charged separately."""
        size = MQTT_BYTES + channels * CHANNEL_BYTES + consumers * CONSUMER_BYTES
        if not (self.user and self.listener in MQTT_LISTENERS):
            # The first channels and consumers are included, so that a client that can connect can also consume.
            size = max(size, PLAIN_BYTES)
        return size + TLS_BYTES if self.tls else size

    def status(self) -> pb.ConnectionStatus:
        """Describe an open connection."""
        status = self._common_status()
        self.protocol.describe(status)
        return status

    def channels(self) -> list[ChannelStatus]:
        """Return the status of the connection's AMQP channels."""
        return self.protocol.channels() if self.transport else []

    def is_called(self, name: str) -> bool:
        """Return whether `name` is this connection's ID or address."""
        return name in (self.id, self.peer)

    def _common_status(self) -> pb.ConnectionStatus:
        status = pb.ConnectionStatus(id=self.id, peer=self.peer, virtual_host=self.virtual_host, tls=bool(self.tls))
        if self.user:
            status.user = self.user.name
            status.second_password = self._password in self.user.login.passwords[1:]
        status.since.FromMilliseconds(int(self.since * 1000))
        return status

    def refused(self, reason: str, problem: str) -> None:
        """Count and log an error that the protocol has sent to the client."""
        self._owner.refusals.record(reason, problem, self.peer)
        self.note(reason, problem)

    def note(self, reason: str, problem: str) -> None:
        """Record something that happened to the connection, other than a refusal, as a client event."""
        event = pb.ClientEvent(
            listener=self.listener, peer=self.peer, client_id=self.client_id or self._device, reason=reason
        )
        event.user = self.user.name if self.user else ""
        event.message = problem[:MAX_MESSAGE_LENGTH].encode(errors="replace").decode()
        self._owner.events.add(self.address.host, event)

    def closed(self) -> None:
        """Report that the connection is lost."""
        self._owner.remove(self)
        # Break the cycle, so that the protocol's buffers are freed without a garbage collection.
        self.transport = None
        vars(self).pop("protocol", None)

    def end(self, error: ServiceError) -> None:
        """Close the connection, and tell the client about `error` if its protocol handler has started."""
        if self.transport is None:
            self.abort()
        elif not self._ended:
            self._ended = True
            self.protocol.end(error)

    def abort(self) -> None:
        """Close the connection, and discard its buffers."""
        self._owner.remove(self)
        if self.transport:
            self.transport.abort()
        elif self.task:
            self.task.cancel()

    def tick(self, now: float) -> None:
        """Run the connection's periodic checks, and the timers of its protocol handler.

        The connection is aborted if its deadline for the handshake or for closing has passed. It is closed if its
        access has been revoked.
        """
        if now > self.deadline:
            if self in self._owner.pending:
                self.refused("HANDSHAKE_TIMEOUT", f"the handshake took more than {HANDSHAKE_SECONDS:g} s")
            self.abort()
        elif self.transport and (self._ended or self.transport.is_closing()):
            self.deadline = min(self.deadline, now + CLOSE_SECONDS)
        elif self.transport:
            try:
                self._check_access()
            except ServiceError as error:
                self.refused(error.reason, error.message)
                self.end(error)
            else:
                self.protocol.tick(now)

    def _check_access(self) -> None:
        if self._checked_users is not (users := self._owner.authenticator.users):
            self._check_user()
            self._checked_users = users if self.virtual_host else None
        if self.tls:
            self._check_certificate()

    def _check_user(self) -> None:
        if self.user and self.user.revoked:
            raise UnavailableError(f"the user {self.user.name!r} was changed or removed", reason="USER_CHANGED")
        if self.user and self._password and self._password not in self.user.login.passwords:
            raise UnavailableError(f"its password was removed from the user {self.user.name!r}", reason="USER_CHANGED")
        if (
            self.user
            and self._used_certificate
            and self._owner.authenticator.users.named_by(self._names) != {self.user}
        ):
            raise UnavailableError(
                f"its certificate was removed from the user {self.user.name!r}", reason="USER_CHANGED"
            )
        if self.user and self._device:
            self.user.check_device(self._device)
            entry = self.user.login.fleet.entry(self._device)
            if not entry.includes(self._device_entry):
                raise UnavailableError(f"the device {self._device!r} was changed or removed", reason="USER_CHANGED")
            self._device_entry = entry
        if self.virtual_host and self.virtual_host not in self._owner.authenticator.users.hosts:
            raise UnavailableError(f"the virtual host {self.virtual_host!r} was removed", reason="UNKNOWN_VIRTUAL_HOST")

    def _check_certificate(self) -> None:
        if self.tls and self._certificate:
            self.tls.checker.check(self._certificate)
        elif self.tls and self.tls.requires_certificate:
            raise UnavailableError("the listener requires a client certificate", reason="CERTIFICATE_UNTRUSTED")


def login_refused() -> UnauthenticatedError:
    """Return the error of a failed login, which hides its cause from the client."""
    problem = "the login was refused: check the credentials; `forebay store client-events` shows the cause"
    return UnauthenticatedError(problem, reason="LOGIN_FAILED")


def _page_refused(listener: str) -> UnauthenticatedError:
    advice = (
        "use a StoreUser without loopbackOnly" if listener == "management" else "check the listener's allowedOrigins"
    )
    problem = f"the login was refused: {advice}, and check the credentials"
    return UnauthenticatedError(f"{problem}; `forebay store client-events` shows the cause", reason=ORIGIN_REFUSED)


def _descriptor_budget() -> int:
    limit = connection_limit()
    return max(int(limit * OPEN_FILES), limit - MAX_SPARED_FILES)


class Connections:
    """Tracks all client connections of a Store, including those in their handshake, and enforces their limits."""

    def __init__(self, authenticator: Authenticator, quotas: Quotas, memory: MemoryBudget, clock: Clock) -> None:
        self.authenticator = authenticator
        self.refusals = Refusals(clock, DEGRADATIONS)
        self.events = ClientEvents()
        self.pending: dict[Connection, None] = {}
        """Connections in their handshake, oldest first."""
        self.grpc: dict[Connection, None] = {}
        """The open gRPC connections.

        Those of logged-in users count against the limits of their user and virtual host. Their memory is charged
        separately, as that of the gRPC server.
        """
        self.idle: dict[Connection, float] = {}
        """The gRPC connections without a call in progress, each with the monotonic time since which it is idle.

        The longest idle comes first.
        """
        self._clock = clock
        self.quotas = quotas
        self.memory = memory
        self.memory_quota = MemoryQuota(
            memory, "connections", setting="max_connections", item_cost=PLAIN_BYTES, guaranteed=CONNECTIONS_SHARE
        )
        self.stream_quota = MemoryQuota(memory, "gRPC streams", item_cost=STREAM_BYTES, guaranteed=MARGIN_SHARE)
        descriptors = Quota(quotas.tenants, "connections", _descriptor_budget, enlarge="raise the limit of open files")
        self.max_streams = sys.maxsize
        """The gRPC server's maximum number of streams, which applies however much memory there is."""
        self.stream_slots = Quota(quotas.tenants, "gRPC streams", lambda: self.max_streams, enlarge="use another Store")
        for quota in self.memory_quota, descriptors, self.stream_quota, self.stream_slots:
            quotas.add(quota)
        self.usage = ConnectionUsage(self.memory_quota, descriptors)
        self._requests: set[Connection] = set()
        """The open management API connections that are exempt from the connection limits.

        A few are admitted this way, so that an administrator can still repair a Store that is at its limit.
        """
        self._open: dict[Connection, int] = {}
        """The open connections except those of gRPC, each with the number of file descriptors that it uses."""
        self._files = 0
        self._opened: Counter[str] = Counter()

    def __iter__(self) -> Iterator[Connection]:
        return iter([*self._open, *self.pending])

    @property
    def is_full(self) -> bool:
        """Whether the Store has run out of memory or file descriptors for further connections.

        A login that already has many connections is then refused a new one, unless capacity is still reserved for its
        virtual host.
        """
        quota = self.memory_quota
        has_memory = quota.capacity("", quota.reserves()) > quota.counts[""]
        return self._files + 1 > _descriptor_budget() or not has_memory

    def make_room(self) -> bool:
        """Return whether a new connection may start its handshake, given the limit on concurrent handshakes.

        At the limit, try to make room. Find the client address that occurs most often among the newest handshakes, and
        abort one of its handshakes if that is slow.
        """
        memory = max(self.memory.free, self.memory.size * HANDSHAKE_SHARE)
        limit = max(
            MIN_HANDSHAKES, min(MAX_HANDSHAKES, memory // HANDSHAKE_BYTES, connection_limit() * HANDSHAKE_FILES)
        )
        if len(self.pending) < limit:
            return True
        # The others keep their full time, or a crowd of slow clients would displace each other forever.
        newest = list(self.pending)[-max(MIN_HANDSHAKES, len(self.pending) // 10) :]
        [(host, _)] = Counter(other.address.host for other in newest).most_common(1)
        oldest = next(other for other in newest if other.address.host == host)
        if time.monotonic() - oldest.started < EVICT_SECONDS:
            return False
        oldest.refused("TOO_MANY_HANDSHAKES", f"{limit:.0f} connections have not logged in: check the client at {host}")
        oldest.abort()
        return True

    def admit(self, connection: Connection, files: int = 1, virtual_host: str = "") -> None:
        """Count a connection as open once its handshake is complete. Raises `ServiceError` if a limit is reached."""
        if connection not in self.pending:
            raise UnavailableError("the connection has closed")
        if connection.listener == MANAGEMENT and connection.user and len(self._requests) < SPARE_REQUESTS:
            self._requests.add(connection)
        else:
            self._charge(connection, virtual_host, connection.memory_bytes())
        if self._files + files > _descriptor_budget() and connection not in self._requests:
            self.usage.remove(connection)
            problem = f"the Store is at its limit of {Count(len(self._open), 'connection')}"
            remedy = "close some, or raise its limit of open files"
            raise ResourceExhaustedError(f"{problem}: {remedy}", reason="TOO_MANY_CONNECTIONS")
        del self.pending[connection]
        self._open[connection], connection.deadline = files, math.inf
        self._files += files
        self._opened[connection.listener] += 1

    def admit_grpc(self, connection: Connection) -> None:
        """Count a gRPC connection, which is idle until its first call. Raises `ResourceExhaustedError` at a limit."""
        self.forget_idle()
        if connection.user:
            self._charge(connection, connection.virtual_host, 0)
        self.grpc[connection] = None
        self.mark_idle(connection)
        self._opened[connection.listener] += 1

    def mark_idle(self, connection: Connection) -> None:
        """Note that a gRPC connection has no call left."""
        if connection in self.grpc:
            self.idle[connection] = self._clock.monotonic()

    def forget_idle(self, seconds: float = IDLE_SECONDS) -> None:
        """Stop tracking the gRPC connections that have had no call for `seconds`."""
        until = self._clock.monotonic() - seconds
        for connection in list(takewhile(lambda conn: self.idle[conn] <= until, self.idle)):
            connection.abort()

    def _charge(self, connection: Connection, host: str, size: int) -> None:
        """Count a connection of `size` bytes against the limits of its virtual host and user.

        If a user's connection does not fit, first stop counting the idle gRPC connections, because their sockets may
        have closed already.
        """
        owner, user = connection.owner_in(host), connection.user
        if user and self.idle and not self.usage.has_room(owner, user, size):
            self.forget_idle(0)
        self.usage.add(connection, owner, user, size)

    def remove(self, connection: Connection) -> None:
        """Forget a connection, if it is known."""
        self.pending.pop(connection, None)
        self.grpc.pop(connection, None)
        self.idle.pop(connection, None)
        self.usage.remove(connection)
        self._requests.discard(connection)
        self._files -= self._open.pop(connection, 0)

    def tick(self) -> None:
        """Enforce the deadlines and run the timers of all connections except those of gRPC.

        An error in one connection aborts only that connection.
        """
        now = time.monotonic()
        for connection in self:
            try:
                connection.tick(now)
            except Exception:
                log.exception("connection failed", peer=connection.peer)
                connection.abort()

    def shed(self, allowed: float) -> None:
        """Abort the connections with the largest buffers, until the rest hold at most `allowed` bytes."""
        sizes = Counter({conn: conn.protocol.buffered_bytes for conn in self if conn.transport})
        excess = sizes.total() - allowed
        for connection, size in sizes.most_common():
            if excess <= 0:
                break
            excess -= size
            problem = f"memory ran out, so a connection with {size} buffered bytes was closed: raise spec.memory.limit"
            connection.refused("MEMORY_EXHAUSTED", problem)
            connection.abort()

    def visible_to(self, principal: Principal) -> list[Connection]:
        """Return the connections that a caller may see, oldest first.

        These are the connections of the caller's own user, and those in the virtual hosts that the caller may monitor.
        Connections to the management API are never listed.
        """
        self.forget_idle()
        clients = (conn for conn in self._open if conn.user and conn.transport and conn.listener != MANAGEMENT)
        return [
            conn
            for conn in sorted([*clients, *self.grpc], key=attrgetter("started"))
            if (conn.user and conn.user.name == principal.name) or principal.may_monitor(conn.virtual_host)
        ]

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics of client connections, handshakes in progress, and refusals."""
        name, labels = "forebay_store_connections", ["listener"]
        current = GaugeMetricFamily(name, "Open client connections; on a mirror, those that it relays.", labels=labels)
        opened = CounterMetricFamily(f"{name}_opened", "Client connections that were opened.", labels=labels)
        self.forget_idle()
        counts = Counter(conn.listener for conn in (*self._open, *self.grpc))
        for listener, total in self._opened.items():
            current.add_metric([listener], counts[listener])
            opened.add_metric([listener], total)
        yield from (current, opened)
        yield GaugeMetricFamily("forebay_store_handshakes", "Connections that are not open yet.", len(self.pending))
        yield self.refusals.metric("forebay_store_refusals", "Refused logins, connections and operations of clients.")
