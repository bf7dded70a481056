"""Carries MQTT over WebSocket.

A frame's data is passed on as it arrives, without buffering the whole frame. Memory use is therefore bounded by MQTT's
own limits.
"""

import asyncio
from collections.abc import Callable, Sequence
from http import HTTPStatus
from itertools import islice
from typing import Any, cast

from wsproto import ConnectionType, events
from wsproto.connection import Connection as Framing
from wsproto.frame_protocol import CloseReason
from wsproto.handshake import H11Handshake
from wsproto.utilities import RemoteProtocolError

from forebay.common.errors import ServiceError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.listeners.client import ORIGIN_REFUSED, ClientProtocol
from forebay.store.listeners.connections import Connection
from forebay.store.listeners.origins import trust_of

SUBPROTOCOLS = ("mqtt", "mqttv3.1")
MAX_REQUEST_BYTES = 32 << 10
FRAMES_PER_TURN = 500
"""Number of frames handled before other connections get a turn on the event loop."""
_EXPECTED = "this port serves MQTT over WebSocket: connect to a ws:// or wss:// URL, with the subprotocol mqtt"


class FramedTransport(asyncio.Transport):
    """An asyncio transport that carries the bytes of a protocol, such as MQTT, in WebSocket binary frames."""

    def __init__(self, socket: asyncio.Transport, protocol: asyncio.Protocol, refuse: Callable[[str], None]) -> None:
        self.writable = True
        self.unparsed_bytes = 0
        """Bytes that were read from the socket and are still being split into frames; 0 once all are handled."""
        self._socket = socket
        self._protocol = protocol
        self._refuse = refuse
        self._decoder = Framing(ConnectionType.SERVER)
        self._encoder = Framing(ConnectionType.SERVER)
        """The WebSocket framing state for outgoing frames.

        It is separate from the state for input, so that packets which arrived before a client's close frame can still
        be answered.
        """
        self._paused = False
        self._reading = True
        self._close_sent = False
        self._close_code: int | None = None
        """The WebSocket close code, which is set once no more input will be read."""

    def receive(self, data: bytes) -> None:
        """Handle input from the socket."""
        if self._close_code is None:
            self._decoder.receive_data(data)
            self.unparsed_bytes += len(data)
            self._advance()

    def _advance(self) -> None:
        if self._socket.is_closing():
            return
        if self.unparsed_bytes and not self._paused and (data := self._read_frames()):
            self._protocol.data_received(data)
        if not self._paused and self._close_code is not None:
            self.close()
        elif not self._paused and self.unparsed_bytes:
            asyncio.get_running_loop().call_soon(self._advance)
        self._regulate()

    def _read_frames(self) -> bytes:
        frames = list(islice(self._decoder.events(), FRAMES_PER_TURN))
        parts = []
        for frame in frames:
            if isinstance(frame, events.BytesMessage):
                parts.append(frame.data)
            elif isinstance(frame, events.Ping) and self.writable:
                self._send(frame.response())
            elif isinstance(frame, events.TextMessage):
                self._refuse("the client sent a text frame: send MQTT in binary frames")
                self._close_code = CloseReason.UNSUPPORTED_DATA
                break
            elif isinstance(frame, events.CloseConnection):
                if frame.code == CloseReason.PROTOCOL_ERROR:
                    self._refuse(f"a WebSocket frame is invalid: {frame.reason!r}")
                self._close_code = frame.code
                break
        if len(frames) < FRAMES_PER_TURN or self._close_code is not None:
            self.unparsed_bytes = 0
        return b"".join(parts)

    def _regulate(self) -> None:
        reading = not (self._paused or self.unparsed_bytes)
        if reading != self._reading and not self._socket.is_closing():
            self._reading = reading
            (self._socket.resume_reading if reading else self._socket.pause_reading)()

    def _send(self, frame: events.Event) -> None:
        if not (self._close_sent or self._socket.is_closing()):
            self._socket.write(self._encoder.send(frame))

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Send a binary frame."""
        if data:
            self._send(events.BytesMessage(bytes(data)))

    def pause_reading(self) -> None:
        """Stop passing received data to the protocol."""
        self._paused = True
        self._regulate()

    def resume_reading(self) -> None:
        """Pass received data to the protocol again."""
        self._paused = False
        asyncio.get_running_loop().call_soon(self._advance)

    def can_write_eof(self) -> bool:
        """Return True, because a WebSocket can be half-closed: after sending a close frame, it can still receive."""
        return True

    def write_eof(self) -> None:
        """Send the close frame. The client's answer closes the socket."""
        self._send(events.CloseConnection(self._close_code or CloseReason.NORMAL_CLOSURE))
        self._close_sent = True

    def close(self) -> None:
        """Send the close frame and close the socket."""
        self.write_eof()
        self._socket.close()

    def abort(self) -> None:
        """Close the socket at once, without a close frame."""
        self._socket.abort()

    def is_closing(self) -> bool:
        """Return whether the socket is closing or closed."""
        return self._socket.is_closing()

    def get_write_buffer_size(self) -> int:
        """Return the number of bytes in the socket's write buffer."""
        return self._socket.get_write_buffer_size()

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Return a property of the underlying socket's transport, such as `peername`."""
        return self._socket.get_extra_info(name, default)


class WebSocket(ClientProtocol):
    """Answers the WebSocket opening request, at any path, and then passes the framed data to `protocol`."""

    def __init__(self, client: Connection, protocol: ClientProtocol, origins: Callable[[], Sequence[str]]) -> None:
        """Wrap `protocol` in a WebSocket. `origins` returns the listener's current `allowedOrigins`."""
        self._client = client
        self._protocol = protocol
        self._origins = origins
        self._checked_origins: Sequence[str] = ()
        self._request = bytearray()
        self._origin: str | None = None
        self._host = ""
        self._socket: asyncio.Transport
        self._framed: FramedTransport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Handle a new connection."""
        self._socket = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        """Handle bytes that have arrived."""
        if self._framed:
            self._framed.receive(data)
        elif not self._socket.is_closing():
            self._read_request(data)

    def _read_request(self, data: bytes) -> None:
        self._request += data
        head, end, rest = self._request.partition(b"\r\n\r\n")
        if not b"GET ".startswith(head[:4]):
            self._reject(HTTPStatus.BAD_REQUEST, _EXPECTED)
        elif len(head) > MAX_REQUEST_BYTES:
            problem = f"the request exceeds {MAX_REQUEST_BYTES} bytes: send fewer headers or cookies"
            self._reject(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, problem)
        elif end:
            self._request = bytearray()
            self._upgrade(bytes(head + end))
            if rest:
                self.data_received(bytes(rest))

    def _upgrade(self, head: bytes) -> None:
        handshake = H11Handshake(ConnectionType.SERVER)
        try:
            handshake.receive_data(head)
            [request] = (event for event in handshake.events() if isinstance(event, events.Request))
        except RemoteProtocolError, ValueError:
            self._reject(HTTPStatus.BAD_REQUEST, _EXPECTED)
            return
        subprotocol = next((name for name in request.subprotocols if name in SUBPROTOCOLS), None)
        origin = dict(request.extra_headers).get(b"origin")
        self._origin = None if origin is None else origin.decode(errors="replace")
        self._host = request.host
        self._checked_origins = self._origins()
        trust = trust_of(self._origin, self._host, self._checked_origins)
        if request.subprotocols and not subprotocol:
            self._reject(HTTPStatus.BAD_REQUEST, _EXPECTED)
        elif not trust.connect:
            self._reject(HTTPStatus.FORBIDDEN, self._origin_problem(), ORIGIN_REFUSED)
        else:
            if not trust.address:
                self._client.distrust_address(self._origin_problem())
            self._client.has_certificate &= trust.certificate
            self._socket.write(handshake.send(events.AcceptConnection(subprotocol)))
            self._framed = FramedTransport(self._socket, self._protocol, self._refuse_frame)
            self._protocol.connection_made(self._framed)

    def _origin_problem(self) -> str:
        setting = f"spec.listeners.{self._client.listener}.allowedOrigins"
        return f"the origin {self._origin!r:.300} is not allowed: add it to {setting}"

    def _refuse_frame(self, problem: str) -> None:
        self._client.refused("WRONG_PROTOCOL", problem)

    def _reject(self, status: HTTPStatus, problem: str, reason: str = "WRONG_PROTOCOL") -> None:
        self._client.refused(reason, problem)
        lines = (
            f"HTTP/1.1 {status.value} {status.phrase}",
            "Connection: close",
            "Content-Type: text/plain; charset=utf-8",
            "Sec-WebSocket-Version: 13",
            "",
            f"{problem}\n",
        )
        self._socket.write("\r\n".join(lines).encode())
        self._socket.close()

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the end of the connection."""
        if self._framed:
            self._protocol.connection_lost(exc)
        else:
            self._client.closed()

    def pause_writing(self) -> None:
        """Handle a full write buffer."""
        if self._framed:
            self._framed.writable = False
            self._protocol.pause_writing()

    def resume_writing(self) -> None:
        """Handle a write buffer that has drained."""
        if self._framed:
            self._framed.writable = True
            self._protocol.resume_writing()

    def tick(self, now: float) -> None:
        """Run the timers of the inner protocol, and check the client's `Origin` again if `allowedOrigins` has changed.

        The connection is closed if its origin is now trusted less than before.
        """
        if not self._framed:
            return
        if (origins := self._origins()) != self._checked_origins:
            before = trust_of(self._origin, self._host, self._checked_origins)
            after = trust_of(self._origin, self._host, origins)
            self._checked_origins = origins
            if any(had and not has for had, has in zip(before, after, strict=True)):
                error = UnavailableError(self._origin_problem(), reason=ORIGIN_REFUSED)
                self._client.refused(error.reason, error.message)
                self._client.end(error)
        self._protocol.tick(now)

    def end(self, error: ServiceError) -> None:
        """Close the connection. If the WebSocket is open, the inner protocol first tries to send `error`."""
        if self._framed:
            self._protocol.end(error)
        else:
            self._socket.close()

    def describe(self, status: pb.ConnectionStatus) -> None:
        """Let the wrapped protocol fill in the connection's status, and append " over WebSocket" to its `protocol`."""
        self._protocol.describe(status)
        status.protocol += " over WebSocket"

    @property
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
        return self._framed.unparsed_bytes + self._protocol.buffered_bytes if self._framed else len(self._request)
