"""An AMQP connection: splits the input into frames, and handles channels, errors, heartbeats and flow control."""

import asyncio
from collections.abc import Coroutine
from functools import partial
from math import inf
from typing import Any, cast

import structlog

from forebay.common.errors import ServiceError
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.common.turns import READ_TURN, Turn
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp.channel import PUBLISH, Channel, Pending
from forebay.store.amqp.handshake import Handshake
from forebay.store.amqp.link import MAX_UNREAD_REPLY_BYTES, Link
from forebay.store.amqp.routes import Routes
from forebay.store.amqp_codec import frames
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import LONG
from forebay.store.amqp_codec.frames import FRAME, METHOD, Method
from forebay.store.broker.broker import Broker
from forebay.store.listeners.client import CHANNEL_BYTES, CONSUMER_BYTES, ChannelStatus, Client, ClientProtocol

log = structlog.stdlib.get_logger(__name__)

CLOSE_SECONDS = 3.0
"""Time that a client has to read and answer `connection.close`."""
FLUSH_SECONDS = 10.0
"""Seconds that a client has to read its last deliveries and disconnect, after it has sent `connection.close`."""
PROBE_HEARTBEAT = 2
_OPEN, _CLOSE, _CLOSE_OK = map(LONG.pack, (Method.CHANNEL_OPEN, Method.CHANNEL_CLOSE, Method.CHANNEL_CLOSE_OK))
_CONNECTION_CLOSE, _CONNECTION_CLOSE_OK = map(LONG.pack, (Method.CONNECTION_CLOSE, Method.CONNECTION_CLOSE_OK))


class AmqpConnection(ClientProtocol):
    """One AMQP connection, whose frames are handled in order.

    While a frame waits for a commit or for an alarm to clear, nothing more is read.
    """

    def __init__(self, broker: Broker, routes: Routes, client: Client) -> None:
        self._broker = broker
        self._gate = broker.gates[DEFAULT_HOST]
        """The publish gate (flow control) of the connection's virtual host. It is set when a channel opens."""
        self._routes = routes
        self._client = client
        self._link: Link
        self._handshake: Handshake
        self._channels: dict[int, Channel] = {}
        self._closing_channels: set[int] = set()
        self._input = b""
        self._started = self._paused = self._congested = self._closing = self._lost = self._has_read = False
        self._lingering = False
        """Whether the server has answered the client's `connection.close`, and waits for it to disconnect."""
        self._pending: asyncio.Task[None] | None = None
        self._next_turn: asyncio.Handle | None = None
        self._blocked = ""
        self._read_at = self._written_at = self._abort_at = inf

    # Transport
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Handle a new connection."""
        self._link = Link(
            cast("asyncio.Transport", transport), self._client, self._broker.payloads, self._broker.loop_pass
        )
        self._handshake = Handshake(self._link, self._broker)

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the end of the connection."""
        self._lost = True
        if self._next_turn:  # A client may close right after its last messages.
            self._next_turn.cancel()
            self._next_turn = None
            self._handle_frames(self._input)
        self._input = b""
        self._link.output.discard()
        self._release()
        self._client.closed()

    def pause_writing(self) -> None:
        """Stop sending messages, because the transport's write buffer is full."""
        self._link.output.writable = False

    def resume_writing(self) -> None:
        """Handle a write buffer that has drained."""
        self._link.output.writable = True
        asyncio.get_running_loop().call_soon(self._write_more)

    def _write_more(self) -> None:
        self._link.output.flush()
        if self._link.output.ready:
            self._link.unread_replies = 0
            for channel in self._channels.values():
                channel.consuming.wake()
            if self._paused:
                self._process()

    def data_received(self, data: bytes) -> None:
        """Handle bytes that have arrived."""
        self._has_read = True
        self._input = self._input + data if self._input else data
        if self._started or self._read_protocol_header():
            self._process()

    def _read_protocol_header(self) -> bool:
        header = frames.PROTOCOL_HEADER
        if self._input.startswith(header):
            self._started = True
            self._input = self._input[len(header) :]
            self._handshake.start()
        elif not header.startswith(self._input):
            self._client.refused(
                "WRONG_PROTOCOL", "the client does not speak AMQP 0-9-1: check its port and TLS setting"
            )
            self._link.write([header])
            self._hang_up()
        return self._started

    # Frames
    @property
    def _waiting(self) -> bool:
        unread = self._link.unread_replies > MAX_UNREAD_REPLY_BYTES
        return not self._closing and bool(self._pending or self._next_turn or self._congested or unread)

    def _process(self) -> None:
        """Handle the complete frames in the input, and pause reading while one of them has to wait."""
        if not (self._waiting or self._closing):
            self._input = self._input[self._handle_frames(self._input) :]
        if self._lingering:
            self._input = b""
        elif self._closing:
            self._look_for_close()
        self._link.flush()
        transport = self._link.transport
        if self._paused != self._waiting and not transport.is_closing():
            self._paused = not self._paused
            (transport.pause_reading if self._paused else transport.resume_reading)()

    def _handle_frames(self, data: bytes) -> int:
        """Handle the complete frames at the start of `data`, and return the number of bytes consumed.

        Handling stops early if a frame has to wait, if it has taken long, or if the connection is closing.
        """
        at = 0
        available = len(data)
        limit = self._link.frame_max
        may_publish = False
        turn = Turn(READ_TURN)
        while available - at > FRAME.size and not (self._closing or self._pending or self._pause_after(turn)):
            kind, number, size = FRAME.unpack_from(data, at)
            start = at + FRAME.size
            end = start + size
            if size > limit or (end < available and data[end] != 0xCE):
                problem = f"exceeds frame_max {limit}" if size > limit else "lacks its end marker"
                self._fail(0, 0, AmqpError(Code.FRAME_ERROR, f"a frame of {size} bytes {problem}"))
            if end >= available or self._closing:
                break
            payload = data[start:end]
            method = payload[:4] if kind == METHOD else b""
            channel = self._channels.get(number)
            if channel and method == PUBLISH and not (may_publish := may_publish or self._check_capacity()):
                break
            try:
                if not channel or method in (_OPEN, _CLOSE):
                    pending = self._handle_connection_frame(kind, number, payload)
                elif (
                    method == PUBLISH
                    and not channel.transaction
                    and (after := channel.publishing.publish_complete(data, at, end))
                ):
                    at = after
                    continue
                else:
                    pending = channel.frame(kind, payload)
                if pending:
                    self._pending = asyncio.ensure_future(self._finish(number, _method_of(kind, payload), pending))
            except Exception as error:  # noqa: BLE001 - it ends only this channel or connection
                self._fail(number, _method_of(kind, payload), error)
            at = end + 1
        return at

    def _pause_after(self, turn: Turn) -> bool:
        """Let other connections and tasks run before the next frame if `turn` is over, and return whether it is."""
        if turn.is_over() and not self._lost:
            self._next_turn = asyncio.get_running_loop().call_soon(self._take_turn)
        return self._next_turn is not None

    def _take_turn(self) -> None:
        self._next_turn = None
        self._process()

    async def _finish(self, number: int, method: int, work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except Exception as error:  # noqa: BLE001 - it ends only this channel or connection
            self._fail(number, method, error)
        self._pending = None
        if self._closing:  # The method may have created an exclusive queue since.
            self._release()
        self._process()

    def _handle_connection_frame(self, kind: int, number: int, payload: bytes) -> Pending:
        """Handle a frame that concerns the connection, or opens or closes a channel."""
        if kind not in (METHOD, frames.HEADER, frames.BODY, frames.HEARTBEAT):
            raise AmqpError(Code.FRAME_ERROR, f"{kind} is not a frame type")
        if number:
            return self._channel_frame(number, payload if kind == METHOD else b"")
        if kind == frames.HEARTBEAT:
            return None
        if kind != METHOD:
            raise AmqpError(Code.UNEXPECTED_FRAME, "content cannot be sent on channel 0")
        method, values = frames.decode_method(payload)
        if method is Method.CONNECTION_CLOSE:
            return self._close_by_client()
        if method is Method.CONNECTION_UPDATE_SECRET and not self._handshake.expected:
            # A login lasts until its StoreUser changes, so there is nothing to renew.
            self._link.send(0, Method.CONNECTION_UPDATE_SECRET_OK)
            return None
        return self._handshake.handle(method, values)

    def _channel_frame(self, number: int, method: bytes) -> Pending:
        if method.startswith(_CLOSE) and number in self._channels:
            return self._close_channel(number)
        if method.startswith(_CLOSE) and number in self._closing_channels:
            self._link.send(number, Method.CHANNEL_CLOSE_OK)
        elif method.startswith(_CLOSE_OK):
            self._closing_channels.discard(number)
        elif method.startswith(_OPEN) and not self._handshake.expected and number not in self._channels:
            self._open_channel(number)
        elif number not in self._closing_channels:
            raise AmqpError(
                Code.CHANNEL_ERROR, f"channel {number} is {'already' if number in self._channels else 'not'} open"
            )
        return None

    def _open_channel(self, number: int) -> None:
        if number > (limit := self._handshake.channel_max):
            raise AmqpError(Code.NOT_ALLOWED, f"channel {number} exceeds channel_max {limit}: close unused ones")
        try:
            self._client.count_channels(len(self._channels) + 1)
        except ServiceError as error:
            raise AmqpError(Code.NOT_ALLOWED, error.message, error.reason) from None
        self._gate = self._broker.gates[self._link.virtual_host]
        self._closing_channels.discard(number)
        self._channels[number] = Channel(self._link, self._broker, self._routes, number, partial(self._fail, number, 0))
        self._link.send(number, Method.CHANNEL_OPEN_OK, b"")

    # Flow control
    def _check_capacity(self) -> bool:
        """Return whether flow control lets the client publish now.

        If not, arrange for this connection to resume when its virtual host is no longer congested.
        """
        if not self._gate.congested:
            return True
        self._congested = True
        self._gate.wait(self._resume)
        self._report_blocked(self._gate.blocked)
        return False

    def _resume(self) -> None:
        self._congested = False
        self._report_blocked("")
        self._process()

    def _report_blocked(self, reason: str) -> None:
        if bool(reason) != bool(self._blocked) and "connection.blocked" in self._link.capabilities:
            self._link.send(0, Method.CONNECTION_BLOCKED if reason else Method.CONNECTION_UNBLOCKED, reason)
        self._blocked = reason

    def tick(self, now: float) -> None:
        """Send a heartbeat if one is due, and drop the connection if the client has timed out. See `ClientProtocol`."""
        link = self._link
        interval = self._handshake.heartbeat
        if self._closing:
            timeout = FLUSH_SECONDS if self._lingering or link.output.closing else CLOSE_SECONDS
            self._abort_at = min(self._abort_at, now + timeout)
            if now >= self._abort_at:
                link.transport.abort()
            return
        if self._congested:
            self._report_blocked(self._gate.blocked)
            self._gate.resume()
            if self._gate.full and self._congested:
                # Only a write reveals that a blocked client has gone, and frees its place in the limits.
                interval = min(interval or PROBE_HEARTBEAT, PROBE_HEARTBEAT)
        if self._has_read or self._pending or self._next_turn or self._congested:
            self._has_read = False
            self._read_at = now
        if interval and now - self._read_at > 2 * interval:
            self._client.refused("HEARTBEAT_TIMEOUT", f"nothing was received for two heartbeats of {interval} s")
            link.transport.abort()
        elif link.has_written or (interval and now - self._written_at >= interval / 2 - 0.25):
            if not link.has_written and link.output.ready:
                link.write([frames.HEARTBEAT_FRAME])
            link.has_written = False
            self._written_at = now

    # Closing
    def _fail(self, number: int, method: int, error: Exception) -> None:
        """Close the channel `number` or the whole connection, depending on the error's AMQP reply code."""
        if isinstance(error, ServiceError):
            error = AmqpError.of(error)
        elif not isinstance(error, AmqpError):
            log.error("an AMQP method failed unexpectedly", peer=self._client.peer, exc_info=error)
            error = AmqpError(Code.INTERNAL_ERROR, "see the Store's log")
        if self._closing:
            return
        if method not in (Method.CONNECTION_START_OK, Method.CONNECTION_OPEN):  # The listener has counted those.
            self._client.refused(error.reason, str(error))
        if not (number and 400 <= error.code < 500):
            self._close(error, method)
        elif channel := self._channels.pop(number, None):
            channel.close()
            self._client.count_channels(len(self._channels))
            self._closing_channels.add(number)
            self._link.send(number, Method.CHANNEL_CLOSE, error.code, str(error), method)

    def end(self, error: ServiceError) -> None:
        """End the client's session at once and start closing the connection, sending `error` if that is possible."""
        if self._lingering or not self._started:
            self._hang_up()
        elif not self._closing:
            self._close(AmqpError(Code.CONNECTION_FORCED, error.message), 0)

    def _close(self, error: AmqpError, method: int) -> None:
        self._release()
        self._link.write([frames.method_frame(0, Method.CONNECTION_CLOSE, error.code, str(error), method)])
        asyncio.get_running_loop().call_soon(self._process)

    def _look_for_close(self) -> None:
        """After a connection error, discard the input until the client sends `connection.close` or `close-ok`.

        The connection is then closed. The bytes are searched directly, because the frame boundaries may have been lost.
        """
        data = self._input
        self._input = self._input[-frames.OVERHEAD :]
        if _CONNECTION_CLOSE in data:
            self._link.send(0, Method.CONNECTION_CLOSE_OK)
        if _CONNECTION_CLOSE in data or _CONNECTION_CLOSE_OK + frames.END in data:
            self._hang_up()

    async def _close_channel(self, number: int) -> None:
        """Close a channel, and reply once its messages have been stored or refused.

        The reply tells a client without confirms that none of its messages is still in flight.
        """
        if channel := self._channels.get(number):
            await channel.finish()
            self._channels.pop(number, None)
            self._client.count_channels(len(self._channels))
        if not self._closing:
            self._link.send(number, Method.CHANNEL_CLOSE_OK)

    async def _close_by_client(self) -> None:
        for channel in self._channels.values():
            channel.consuming.stop()
        for channel in list(self._channels.values()):
            await channel.finish()
        self._link.send(0, Method.CONNECTION_CLOSE_OK)
        self._release()
        # amqplib's close overtakes the frames of its channels. Writing those to a closed socket ends its process.
        self._lingering = True

    def _hang_up(self) -> None:
        self._release()
        self._link.flush()
        self._link.output.close()

    def _release(self) -> None:
        """Close all channels and the session. Calling this more than once is safe."""
        self._closing = True
        self._gate.cancel_wait(self._resume)
        channels = self._channels.values()
        self._channels = {}
        self._client.count_channels(0)
        for channel in channels:
            channel.consuming.stop()
        self._broker.publisher.flush()
        for channel in channels:
            channel.close()
        if not self._handshake.expected:
            self._link.session.close()

    # Inspection
    def describe(self, status: pb.ConnectionStatus) -> None:
        """Fill in the AMQP details of a connection's status, such as its name and message counts.

        The caller sets `peer`, `user`, `virtual_host`, `tls` and `since`.
        """
        status.protocol = "AMQP 0-9-1"
        status.name = self._handshake.name
        status.client = self._handshake.client
        status.platform = self._handshake.platform
        status.published = self._link.published
        status.delivered = self._link.delivered
        status.blocked = self._blocked
        status.channels = len(self._channels)
        status.consumers = sum(len(channel.consuming.consumers) for channel in self._channels.values())
        status.unacked = sum(len(channel.consuming.unacked) for channel in self._channels.values())

    def channels(self) -> list[ChannelStatus]:
        """Return the status of each open channel of the connection."""
        return [
            ChannelStatus(
                number,
                [(sub.queue.spec.name, tag) for tag, sub in channel.consuming.consumers.items()],
                channel.consuming.prefetch,
                channel.publishing.confirming,
                channel.transaction is not None,
                len(channel.consuming.unacked),
                channel.publishing.unconfirmed,
            )
            for number, channel in self._channels.items()
        ]

    @property
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
        channels = sum(
            CHANNEL_BYTES + channel.buffered_bytes + CONSUMER_BYTES * len(channel.consuming.consumers)
            for channel in self._channels.values()
        )
        return 0 if self._lost else len(self._input) + self._link.output.buffered_bytes + channels


def _method_of(kind: int, payload: bytes) -> int:
    """Return the combined class and method ID of a frame.

    Frames other than method frames count as part of `basic.publish`.
    """
    return int.from_bytes(payload[:4]) if kind == METHOD else Method.BASIC_PUBLISH
