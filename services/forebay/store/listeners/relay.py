"""Relays client connections from a mirror pod to the primary pod, byte for byte, so TLS stays end to end.

A relayed connection starts with a handshake. The primary sends a nonce. The mirror answers with the listener's name and
the client's address, and signs them with a key. The primary gives that key only to the Store's own pods, over gRPC. The
primary then sends one byte to accept the connection.
"""

import asyncio
import hmac
import secrets
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from typing import cast

from forebay.common.cancellation import shielded
from forebay.common.errors import PermissionDeniedError, ServiceError
from forebay.common.network.address import Address, parse_address
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.listeners.client import Client, ClientProtocol
from forebay.store.listeners.relay_probe import RUN_BYTES, UNKNOWN_RUN, RelayProbe, run_of
from forebay.store.replication.cluster import Cluster

NONCE_BYTES = KEY_BYTES = SIGNATURE_BYTES = 32
CLAIM = struct.Struct(f"!16p56p{RUN_BYTES}sH")
"""Binary layout of the header that a mirror pod sends when it relays a client connection to the primary.

The fields are the listener name, the client's host, the mirror's run ID and the client's port. The run ID identifies
one start of the mirror; see `run_of`.
"""
OFFER = struct.Struct(f"!H{KEY_BYTES}s")
"""Binary layout of a pod's relay port and key, which mirror pods need to relay client connections to it."""
ACCEPTED = b"\x01"
CONNECT_SECONDS = 3.0
MAX_SLEEP_MS = 65_535 * 1500
"""The longest time in milliseconds for which MQTT lets a client with a keep-alive stay silent.

It is 1.5 times the maximum keep-alive interval.
"""


class Relay:
    """Sets up connections that relay a client from a mirror pod to the primary pod.

    It implements the handshake for both the mirror and the primary. The callback `primary` returns the name of the
    primary pod, or "" during an election.
    """

    def __init__(self, cluster: Cluster, primary: Callable[[], str]) -> None:
        self.port = 0
        """The port on which this pod accepts relayed connections; 0 for none."""
        self.primary = primary
        self.probe = RelayProbe(lambda pod: cluster.relay_offer(pod, CONNECT_SECONDS))
        self._cluster = cluster
        self._key = secrets.token_bytes(KEY_BYTES)
        self._offers: dict[str, asyncio.Task[bytes]] = {}

    @property
    def target(self) -> str:
        """The name of the primary pod, or empty if it is this pod or there is none."""
        return "" if (name := self.primary()) == self._cluster.name else name

    def set_mirrors(self, count: int) -> None:
        """Set the Store's number of mirrors, which determines the pods that may relay connections here."""
        self.probe.pods = self._cluster.peers(count)

    def offer(self) -> bytes:
        """Return this pod's encoded relay port and key, or b"" if it accepts no relayed connections."""
        return OFFER.pack(self.port, self._key) if self.port else b""

    async def accept(self, mirror: socket.socket) -> tuple[str, Address, bytes]:
        """Authenticate a relaying mirror, and return the listener name, the client address and the mirror's run ID.

        Raises `OSError` or `PermissionDeniedError`.
        """
        loop, nonce = asyncio.get_running_loop(), secrets.token_bytes(NONCE_BYTES)
        await loop.sock_sendall(mirror, nonce)
        claim, signature = await _receive(mirror, CLAIM.size), await _receive(mirror, SIGNATURE_BYTES)
        if not hmac.compare_digest(signature, hmac.digest(self._key, nonce + claim, "sha256")):
            raise PermissionDeniedError("only the Store's pods may use the relay port", reason="RELAY_DENIED")
        await loop.sock_sendall(mirror, ACCEPTED)
        listener, host, run, port = CLAIM.unpack(claim)
        return listener.decode(), Address(host.decode(), port), run

    async def connect(self, pod: str, listener: str, client: Address) -> socket.socket:
        """Open a socket to another pod of the Store, through which to relay a client's connection. Raises `OSError`."""
        if pod not in self._offers:
            self._offers[pod] = asyncio.create_task(self._cluster.relay_offer(pod, CONNECT_SECONDS))
        try:
            offer = await shielded(self._offers[pod])
            if len(offer) != OFFER.size:
                raise ConnectionError("it does not answer, or has no relay listener")
            port, key = OFFER.unpack(offer)
            host = parse_address(self._cluster.address(pod).rpartition("@")[2]).host
            run = run_of(self.offer()) if self.port else UNKNOWN_RUN
            async with asyncio.timeout(CONNECT_SECONDS):
                return await _dial(
                    host, port, key, CLAIM.pack(listener.encode(), client.host.encode(), run, client.port)
                )
        except OSError:
            self._offers.pop(pod, None)  # A restarted pod has a new key.
            raise


async def _dial(host: str, port: int, key: bytes, claim: bytes) -> socket.socket:
    loop = asyncio.get_running_loop()
    family, *_, address = (await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM))[0]
    primary = socket.socket(family)
    try:
        prepare(primary)
        await loop.sock_connect(primary, address)
        nonce = await _receive(primary, NONCE_BYTES)
        await loop.sock_sendall(primary, claim + hmac.digest(key, nonce + claim, "sha256"))
        await _receive(primary, len(ACCEPTED))
    except BaseException:
        primary.close()
        raise
    return primary


def prepare(connection: socket.socket) -> None:
    """Configure a socket with TCP_NODELAY and TCP keep-alive, and make it non-blocking.

    A vanished peer is then detected within two minutes, even without heartbeats.
    """
    connection.setblocking(False)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in ("TCP_NODELAY", 1), ("TCP_KEEPIDLE", 60), ("TCP_KEEPINTVL", 10), ("TCP_KEEPCNT", 6):
        with suppress(AttributeError):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), value)


def allow_sleep(connection: socket.socket) -> None:
    """Turn off TCP keep-alive and extend the TCP timeout, so that MQTT's keep-alive decides when a client is gone."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 0)
    with suppress(AttributeError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, MAX_SLEEP_MS)


async def _receive(connection: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        if not (part := await asyncio.get_running_loop().sock_recv(connection, size - len(data))):
            raise ConnectionError("the connection closed during the relay's handshake")
        data += part
    return data


class Pipe(asyncio.Protocol):
    """One side of a relayed connection. It reads only while the other side can write."""

    other: Pipe
    transport: asyncio.Transport | None = None
    lost = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport, and close it if the other side is already lost."""
        self.transport = cast("asyncio.Transport", transport)
        if self.other.lost:
            transport.close()

    def data_received(self, data: bytes) -> None:
        """Forward received bytes to the opposite socket of the relay.

        They are discarded if that socket is not connected. No bytes from the primary are lost while the client's socket
        is being set up, because the primary sends nothing until the client has sent something.
        """
        if other := self._other():
            other.write(data)

    def pause_writing(self) -> None:
        """Stop reading from the opposite socket of the relay, because this socket's write buffer is full."""
        if other := self._other():
            other.pause_reading()

    def resume_writing(self) -> None:
        """Resume reading from the opposite socket of the relay, because this socket's write buffer has drained."""
        if other := self._other():
            other.resume_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the loss of this socket: close the opposite socket of the relay once its output is sent."""
        self.lost = True
        if other := self._other():
            other.close()

    def _other(self) -> asyncio.Transport | None:
        transport = self.other.transport
        return None if transport is None or transport.is_closing() else transport


class RelayedConnection(Pipe, ClientProtocol):
    """A mirror pod's protocol handler for a client connection that it relays to the primary, named `pod`."""

    def __init__(self, client: Client, relay: Relay, pod: str) -> None:
        self.other = Pipe()
        self.other.other = self
        self._client, self._relay, self._pod = client, relay, pod

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Start relaying, and turn off write buffering toward the primary.

        The primary then gets the client's last bytes before it learns that the client has disconnected.
        """
        super().connection_made(transport)
        if other := self._other():
            other.set_write_buffer_limits(0)

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the loss of the client's connection by aborting the relay's connection to the primary."""
        self.abort()
        self._client.closed()

    def abort(self) -> None:
        """Close both sides at once."""
        for side in (self, self.other):
            if side.transport:
                side.transport.abort()

    def tick(self, now: float) -> None:
        """Abort the relayed connection if another pod has become the primary. The former primary may never answer."""
        if self._relay.primary() not in ("", self._pod):
            self.abort()

    def end(self, error: ServiceError) -> None:
        """Abort the relayed connection. The client is not told why, since a mirror only passes bytes on."""
        self.abort()

    def describe(self, status: pb.ConnectionStatus) -> None:
        """Do nothing, because the primary describes a relayed connection."""

    @property
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
        return sum(side.transport.get_write_buffer_size() for side in (self, self.other) if side.transport)
