"""Moves bytes between one client's socket and its `HttpServerProtocol`."""

import asyncio
import socket
import sys

import structlog

from forebay.announcer.frontends.http_server_protocol import HttpServerProtocol
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.common.clock import Clock

READ_BYTES = 64 * 1024

log = structlog.stdlib.get_logger(__name__)

# Plain integers, because combining enum members costs as much as a system call.
MSG_MORE = int(getattr(socket, "MSG_MORE", 0))
MSG_DONTWAIT = int(socket.MSG_DONTWAIT) if sys.platform == "linux" else 0
"""Flag that makes a single `recv` or `send` non-blocking, which saves a system call for each socket.

It is 0 except on Linux. macOS has the flag too, but ignores it when sending.
"""


class HttpConnection:
    """One client's HTTP connection to the tracker.

    It stops reading while a response is unsent or delayed, so that neither requests nor responses can pile up.

    Most clients send one request and then close the connection. Such a socket is read and answered directly, and is
    registered with the event loop only if it has to wait. Setting up an asyncio transport would cost more than handling
    the announce.
    """

    __slots__ = ("_clock", "_connections", "_protocol", "_socket", "is_reading", "last_active", "unsent")

    def __init__(
        self, sock: socket.socket, protocol: HttpServerProtocol, connections: set[HttpConnection], clock: Clock
    ) -> None:
        """Wrap an accepted socket, and keep it in `connections` while it is open. Call `read` to start it."""
        self.last_active = clock.monotonic()
        """Monotonic time of the last complete request."""
        self.is_reading = False
        """Whether the event loop waits for the socket to become readable."""
        self.unsent = b""
        """Response bytes that are not sent yet.

        While there are any, the event loop waits for the socket to become writable.
        """
        self._socket = sock
        self._protocol = protocol
        self._connections = connections
        self._clock = clock
        # With `socket.setdefaulttimeout`, Python would wait despite the flag.
        if not MSG_DONTWAIT or sock.gettimeout():
            sock.setblocking(False)
        connections.add(self)

    def trust(self, proxies: TrustedProxies) -> None:
        """Set the proxies whose X-Forwarded-For headers this connection trusts."""
        self._protocol.trust(proxies)

    def read(self) -> None:
        """Read the available data from the client's socket, and answer the complete HTTP requests in it."""
        try:
            data = self._socket.recv(READ_BYTES, MSG_DONTWAIT)
        except BlockingIOError:
            self._set_reading(True)
            return
        except OSError:
            data = b""
        if data:
            self._answer(data, None)
        else:
            self.abort()

    def _answer(self, data: bytes, deferred: asyncio.Future[bytes] | None) -> None:
        protocol, now = self._protocol, self._clock.monotonic()
        try:
            responses = protocol.receive(data, now) if deferred is None else protocol.resume(deferred.result(), now)
        except Exception:  # a bug triggered by one request must not stop the server
            log.exception("unexpected error while handling an HTTP request")
            self.abort()
            return
        if responses or protocol.deferred is not None:
            self.last_active = now
        self._send(responses)

    def _send(self, data: bytes) -> None:
        """Send as much of `data` as the socket accepts, without blocking.

        Then wait to send the rest, close the connection, wait for a delayed response, or resume reading.
        """
        protocol = self._protocol
        # MSG_MORE puts the last response and the FIN in one packet.
        flags = MSG_DONTWAIT | MSG_MORE if protocol.should_close else MSG_DONTWAIT
        try:
            sent = self._socket.send(data, flags) if data else 0
        except BlockingIOError:
            sent = 0
        except OSError:
            self.abort()
            return
        if sent < len(data):
            self._set_reading(False)
            self.unsent = data[sent:]
            asyncio.get_running_loop().add_writer(self._socket.fileno(), self._on_writable)
        elif protocol.should_close:
            self.close()
        elif protocol.deferred is not None:
            self._set_reading(False)
            protocol.deferred.add_done_callback(self._on_deferred)
        elif not self.is_reading:
            self._set_reading(True)

    def _on_writable(self) -> None:
        self._send(self._take_unsent())

    def _on_deferred(self, body: asyncio.Future[bytes]) -> None:
        if self in self._connections:
            self._answer(b"", body)

    def _take_unsent(self) -> bytes:
        unsent, self.unsent = self.unsent, b""
        if unsent:
            asyncio.get_running_loop().remove_writer(self._socket.fileno())
        return unsent

    def _set_reading(self, is_reading: bool) -> None:
        if is_reading and not self.is_reading:
            asyncio.get_running_loop().add_reader(self._socket.fileno(), self.read)
        elif self.is_reading and not is_reading:
            asyncio.get_running_loop().remove_reader(self._socket.fileno())
        self.is_reading = is_reading

    def close(self) -> None:
        """Close the connection after flushing it."""
        self._protocol.should_close = True
        if not self.unsent:
            # This pushes the last response out. Closing alone would discard it if the client has sent more.
            try:  # noqa: SIM105 `suppress` would add three calls to every announce
                self._socket.shutdown(socket.SHUT_WR)
            except OSError:
                pass
            self.abort()

    def abort(self) -> None:
        """Close the connection immediately."""
        if self.is_reading or self.unsent:
            self._set_reading(False)
            self._take_unsent()
        self._connections.discard(self)
        self._socket.close()
