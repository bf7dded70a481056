"""Opens and closes a Store's listeners, and hands each connection to its protocol or to the relay."""

import asyncio
import socket
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any, NamedTuple

import structlog

from forebay.api.access.series import ClientSeries
from forebay.api.v1alpha1 import Store, WsListener
from forebay.api.v1alpha1.store import MQTT_LISTENERS
from forebay.common.errors import FieldError, FieldViolation, ServiceError, UnavailableError
from forebay.common.network.address import Address, parse_address
from forebay.protocols.store.referrals import NO_PRIMARY
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.grpc.server import GrpcSettings
from forebay.runtime.grpc.stream_monitor import MIN_UNREAD
from forebay.runtime.memory import PROCESS, headroom
from forebay.runtime.network.acceptor import BACKLOG, Acceptor, attach, bind, peer_address
from forebay.runtime.network.dual_stack import EVERYWHERE, localhost_socket
from forebay.runtime.service import Degradation
from forebay.runtime.tasks import Supervisor
from forebay.store.listeners.client import Client, ClientProtocol
from forebay.store.listeners.connections import HANDSHAKE_SECONDS, MANAGEMENT, Connection, Connections
from forebay.store.listeners.relay import Relay, RelayedConnection, allow_sleep, prepare
from forebay.store.listeners.relay_probe import Relaying
from forebay.store.listeners.tls import ListenerTls
from forebay.store.listeners.websocket import WebSocket

RELAY = "relay"
POLL_SECONDS, POLLS_PER_TICK = 0.1, 5
HOLD_SECONDS = 15.0
"""Maximum seconds that a new client connection waits for some pod to become the primary and serve it."""
FAREWELL_SECONDS = 1.0
"""Seconds that connections get at shutdown to send clients the reason for closing, before they are aborted."""

log = structlog.stdlib.get_logger(__name__)


class OpenListener(NamedTuple):
    """A listener that accepts connections."""

    name: str
    address: Address
    expires: datetime | None
    """The expiry of the listener's certificate, or None without TLS."""


class Listeners:
    """Manages a Store's network listeners, such as those for AMQP and MQTT, by name in `spec.listeners`.

    The gRPC and health check listeners are not included.
    """

    def __init__(self, connections: Connections, relay: Relay | None) -> None:
        self.grpc = GrpcSettings()
        self.client_series: Callable[[], ClientSeries] = dict
        self.protocols: Mapping[str, Callable[[Client], ClientProtocol]] = {}
        """The factory for each listener's protocol handler, by listener name. WebSocket listeners use that of `mqtt`.

        It is empty until this pod serves clients.
        """
        self._connections = connections
        self._relay = relay
        self._acceptors: dict[str, tuple[Address, Acceptor]] = {}
        self._tls: dict[str, ListenerTls] = {}
        self._origins: dict[str, tuple[str, ...]] = {}
        """The `allowedOrigins` of each WebSocket listener."""
        self._violations: list[FieldViolation] = []
        self._monitor: asyncio.Task[None] | None = None
        self._ended = False

    def configure(self, store: Store, document: ConfigDocument, tasks: Supervisor) -> list[FieldViolation]:
        """Open, rebind and close network listeners to match the Store's spec, and return their errors.

        Existing connections stay open unless their listener is removed.
        """
        if self._ended:
            return []
        self._violations = []
        wanted: dict[str, Address] = {}
        default = EVERYWHERE if document.from_kubernetes else "127.0.0.1"
        for name, listener in store.spec.listeners.user_listeners.items():
            if isinstance(listener, WsListener):
                self._origins[name] = listener.allowed_origins
            if not hasattr(listener, "tls") or (name == MANAGEMENT and listener.tls is None):
                self._tls.pop(name, None)
            elif not self._load_tls(name, listener.tls, store.metadata.namespace, document):
                continue
            wanted[name] = Address(listener.address or default, listener.port)
        if wanted and self._relay and store.spec.mirrors:
            self._relay.set_mirrors(store.spec.mirrors)
            wanted[RELAY] = Address(parse_address(self.grpc.listen).host, store.spec.listeners.relay.port)
        self._listen(wanted, UnavailableError("the listener was removed", reason="LISTENER_REMOVED"))
        if wanted and not self._monitor:
            self._monitor = tasks.spawn("connection monitor", self._watch)
        return self._violations

    def _load_tls(self, name: str, spec: Any, namespace: str, document: ConfigDocument) -> bool:
        """Load a listener's TLS certificate, and return whether the listener now has a certificate.

        If loading fails, the listener keeps its previous certificate.
        """
        tls = self._tls.setdefault(name, ListenerTls(f"spec.listeners.{name}.tls", self.client_series))
        tls.requires_certificate = getattr(spec, "require_client_certificate", False)
        if name in MQTT_LISTENERS:
            tls.fleets = frozenset(self._connections.authenticator.users.by_authority)
        try:
            if spec and spec.secret_ref:
                tls.use_secret(document, namespace, spec.secret_ref.name, trust_clients=spec.trust_clients is not False)
            else:
                tls.use_files(self.grpc.tls)
        except FieldError as error:
            self._violations.append(error.violation)
        return tls.context is not None

    def _listen(self, wanted: Mapping[str, Address], reason: ServiceError) -> None:
        for name, (address, _) in list(self._acceptors.items()):
            if wanted.get(name) != address:
                self._acceptors.pop(name)[1].close()
        for connection in self._connections:
            if connection.listener not in wanted:
                connection.end(reason)
        for name, address in wanted.items():
            try:
                if name not in self._acceptors:
                    self._acceptors[name] = address, self._open(name, address)
                    log.info("listening", listener=name, address=str(address))
            except OSError as error:
                problem = f"cannot listen on {address}: {error.strerror}; choose another port or address"
                self._violations.append(FieldViolation(f"spec.listeners.{name}", problem))
        if self._relay:
            self._relay.port = wanted[RELAY].port if RELAY in self._acceptors else 0

    def open_listeners(self) -> list[OpenListener]:
        """Return the listeners that accept connections."""
        return [
            OpenListener(name, address, self._tls[name].expires if name in self._tls else None)
            for name, (address, _) in self._acceptors.items()
        ]

    def degradations(self) -> list[Degradation]:
        """Return warnings about listeners that do not work as configured, and about limits that clients reached."""
        failed = [Degradation("ListenerFailed", ": ".join(violation)) for violation in self._violations]
        return [*failed, *self._connections.refusals.degradations()]

    def end(self) -> None:
        """Stop listening, and end all connections."""
        self._ended = True
        self._listen({}, UnavailableError("the Store is shutting down", reason="SHUTTING_DOWN"))

    async def close(self) -> None:
        """End all connections, and abort those that do not close in time."""
        self.end()
        deadline = time.monotonic() + FAREWELL_SECONDS
        while any(self._connections) and time.monotonic() < deadline:  # noqa: ASYNC110 - once, and short
            await asyncio.sleep(0.01)
        for connection in self._connections:
            connection.abort()

    async def _watch(self) -> None:
        while True:
            for _ in range(POLLS_PER_TICK):
                await asyncio.sleep(POLL_SECONDS)
                if pressure := PROCESS.pressure():
                    self._connections.shed(MIN_UNREAD[pressure] * headroom(PROCESS.limit))
            for tls in self._tls.values():
                tls.refresh()
            self._connections.tick()

    def _open(self, name: str, address: Address) -> Acceptor:
        refused = self._connections.refusals.record
        listeners = bind(address)
        if other := localhost_socket(address.host, listeners[0].getsockname()[1], BACKLOG):
            listeners.append(other)
        return Acceptor(listeners, partial(self._accept, name), refused, self._connections.make_room)

    def _accept(self, name: str, accepted: socket.socket, peer: Any) -> None:
        connection = Connection(self._connections, name, peer_address(peer))
        self._connections.pending[connection] = None
        connection.task = asyncio.create_task(self._start(connection, accepted))
        connection.task.add_done_callback(partial(_started, connection, accepted))

    async def _start(self, connection: Connection, accepted: socket.socket) -> None:
        try:
            prepare(accepted)
            if connection.listener in MQTT_LISTENERS:
                allow_sleep(accepted)
            relay = self._relay
            if relay and connection.listener == RELAY:
                connection.listener, connection.address, run = await relay.accept(accepted)
                connection.relayed_by = Relaying(relay.probe, run)
                connection.peer, relay = str(connection.address), None  # It is never relayed a second time.
            if not await self._find_primary(connection, accepted, relay):
                await self._serve(connection, accepted)
        except ServiceError as error:
            connection.refused(error.reason, error.message)
        except OSError as error:
            connection.refused("HANDSHAKE_FAILED", f"the handshake failed: {error!r}")

    async def _find_primary(self, connection: Connection, accepted: socket.socket, relay: Relay | None) -> bool:
        """Wait until some pod serves clients, or raise `UnavailableError` after `HOLD_SECONDS`.

        Return True if it is another pod, to which the connection is then relayed.
        """
        deadline, delay = time.monotonic() + HOLD_SECONDS, POLL_SECONDS
        connection.deadline = deadline + HANDSHAKE_SECONDS
        failure = UnavailableError("no pod serves the queues: see the Store's status", reason=NO_PRIMARY)
        while not self.protocols:
            if relay and (pod := relay.target):
                try:
                    upstream = await relay.connect(pod, connection.listener, connection.address)
                except OSError as error:
                    problem = f"cannot relay to {pod}: {error!r}; check that spec.listeners.relay.port is reachable"
                    failure = UnavailableError(problem, reason="RELAY_FAILED")
                else:
                    await self._join(connection, RelayedConnection(connection, relay, pod), accepted, upstream)
                    return True
            if time.monotonic() > deadline:
                raise failure
            await asyncio.sleep(delay)
            delay = min(2 * delay, POLL_SECONDS * POLLS_PER_TICK)
        return False

    async def _join(
        self, connection: Connection, relayed: RelayedConnection, accepted: socket.socket, upstream: socket.socket
    ) -> None:
        connection.protocol = relayed
        try:
            with upstream:
                self._connections.admit(connection, files=2)
                await attach(relayed.other, upstream)
            await attach(connection, accepted)
        except BaseException:
            relayed.abort()
            raise

    async def _serve(self, connection: Connection, accepted: socket.socket) -> None:
        name = connection.listener
        if name not in self._acceptors:
            raise UnavailableError(f"spec.listeners.{name} is not open on the primary", reason="LISTENER_REMOVED")
        connection.deadline = time.monotonic() + HANDSHAKE_SECONDS
        connection.is_local = connection.address.is_loopback
        connection.tls = self._tls.get(name)
        if name in self._origins:
            connection.protocol = WebSocket(connection, self.protocols["mqtt"](connection), lambda: self._origins[name])
        else:
            connection.protocol = self.protocols[name](connection)
        await attach(connection, accepted, ssl=connection.tls.context if connection.tls else None)


def _started(connection: Connection, accepted: socket.socket, task: asyncio.Task[None]) -> None:
    """Close the accepted socket object after the task that sets up its connection has ended.

    If the task created no transport, report the connection as closed. This works even if the task was cancelled before
    it began to run.
    """
    connection.task = None
    with suppress(OSError):
        accepted.close()
    if connection.transport is None:
        connection.closed()
