"""An MQTT connection: splits the input into packets, and handles their order, flow control, keep-alive and errors."""

import asyncio
from collections.abc import Callable, Coroutine
from math import inf
from typing import Any, cast

import structlog

from forebay.common.errors import ServiceError, UnauthenticatedError
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.common.turns import READ_TURN, Turn
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.broker import Broker
from forebay.store.budgets.intake import SMALL_BYTES
from forebay.store.listeners.client import ORIGIN_REFUSED, Client, ClientProtocol
from forebay.store.listeners.output import Output
from forebay.store.mqtt.connections import handshake
from forebay.store.mqtt.connections.delivering import Delivering
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.connections.publishing import Publishing, with_remedy
from forebay.store.mqtt.connections.subscribing import Subscribing
from forebay.store.mqtt.server import MqttServer
from forebay.store.mqtt.sessions.sessions import Ending
from forebay.store.mqtt.wire import packets
from forebay.store.mqtt.wire.errors import MqttError, Reason, malformed, violation
from forebay.store.mqtt.wire.fields import P, read_varint
from forebay.store.mqtt.wire.oversized import OVERSIZED, SUMMARY, OversizedPacket
from forebay.store.mqtt.wire.packets import (
    CONNECT,
    DISCONNECT,
    MAX_CONTROL_BYTES,
    PINGREQ,
    PUBACK,
    PUBCOMP,
    PUBLISH,
    PUBREC,
    PUBREL,
)

log = structlog.stdlib.get_logger(__name__)

MAX_HELD_BYTES, HELD_OVERHEAD = 64 << 10, 100
"""The connection stops reading when `MAX_HELD_BYTES` of received packets wait to be handled.

Each packet counts as its own size plus `HELD_OVERHEAD` bytes. A client whose messages wait for room may exceed this,
because the acknowledgements that make room can be behind them. All such clients share a limit.
"""
FIRST_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.02, 2.0
"""The shortest and longest time before a message that a full queue has refused is offered to the queues again."""
ALARM_POLL_SECONDS = 0.5
LINGER_SECONDS = 3.0
"""Time that a client has to read the reason for its disconnection."""
_URGENT = (PUBACK, PUBREC, PUBCOMP, PINGREQ)
"""MQTT packet types that are handled at once, even if earlier packets are still waiting.

A client whose publishing is blocked can thus keep its connection alive. It can also acknowledge deliveries, which frees
the space that they use.
"""
_SILENT_ENDINGS = ("CONNECTION_LOST", "KEEP_ALIVE_TIMEOUT", "SESSION_TAKEN_OVER")
"""The disconnect reasons that can mean either that the client has failed or that a mirror pod has.

A connection can reach the primary through a mirror pod. If it ends for one of these reasons, the Store checks whether
that mirror is still running.
"""
_PINGRESP = bytes((packets.PINGRESP, 0))


class MqttConnection(ClientProtocol):
    """One MQTT connection, which parses packets and handles them in order. It is also a `SessionConnection`."""

    __slots__ = (
        "_accepted",
        "_acknowledged",
        "_attached",
        "_broker",
        "_congested",
        "_context",
        "_delivering",
        "_ending",
        "_failing",
        "_gate",
        "_has_read",
        "_heard_at",
        "_held",
        "_held_bytes",
        "_input",
        "_is_plain",
        "_keep_alive",
        "_link",
        "_needed",
        "_oversized",
        "_paused",
        "_pending",
        "_publishing",
        "_put_back_count",
        "_read_ahead",
        "_read_at",
        "_reservation",
        "_retry_seconds",
        "_server",
        "_sessions",
        "_space",
        "_started",
        "_subscribing",
        "_yielding",
    )

    def __init__(self, broker: Broker, server: MqttServer, client: Client) -> None:
        self._link = Link(client, self.fail, self._finish_soon)
        self._gate = broker.gates[DEFAULT_HOST]
        self._space = server.space
        self._broker = broker
        self._server = server
        self._context = server.context
        self._sessions = server.sessions
        self._subscribing: Subscribing
        self._publishing: Publishing
        self._delivering: Delivering
        self._input = bytearray()
        self._needed = 0
        """The size of the incomplete packet in `_input`, as far as it is known."""
        self._held: list[tuple[int, bytes]] = []
        self._held_bytes = self._keep_alive = 0
        self._put_back_count = 0
        """The number of packets at the front of `_held` that have been put back since the last attempt."""
        self._retry_seconds = 0.0
        """The latest delay between attempts to store a message that waits for room; 0 once it is stored."""
        self._read_ahead = 0
        """This connection's part of `MqttServer.read_ahead`."""
        self._pending: asyncio.Task[None] | None = None
        self._started = self._attached = self._accepted = False
        self._failing: asyncio.Task[None] | None = None
        self._congested = self._paused = self._has_read = self._acknowledged = False
        self._yielding = False
        """Whether the connection lets others run, after a series of packets that took long to handle."""
        self._read_at = inf
        self._is_plain = False
        """Whether a repeated PUBLISH may skip the general packet parser (the fast path).

        This requires that the client's CONNECT has been accepted, and that no earlier packet or task is waiting.
        """
        self._heard_at = 0
        """The position that the MQTT message log had reached when the client last sent data."""
        self._ending = "CONNECTION_LOST", "the connection closed without DISCONNECT"
        self._oversized: OversizedPacket | None = None
        self._reservation: asyncio.Future[None] | None = None
        """Future that is done when the Store has memory for the rest of a large packet; None if none is needed."""

    # Transport
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Handle a new connection."""
        self._link.transport = cast("asyncio.Transport", transport)
        self._link.output = Output(self._link.transport, self._broker.payloads)

    def connection_lost(self, exc: Exception | None) -> None:
        """Handle the loss of the connection.

        A DISCONNECT that was already received is still processed, and so are small PUBLISH packets if there is room for
        them. A client may close right after its last messages.
        """
        link = self._link
        if self._accepted and not link.closed:
            self._guarded(self._handle_last_packets)
            if not (link.closed or self._failing):
                link.client.note(
                    "CONNECTION_LOST", f"the connection closed without DISCONNECT{f': {exc}' if exc else ''}"
                )
        self._close()
        link.client.closed()

    def _handle_last_packets(self) -> None:
        if self._yielding and self._pending:  # The input has only waited for its turn. It gets no further pause.
            self._pending.cancel()
            self._pending = None
            self._handle_held()
        at = 0
        while at < len(self._held) and not self._link.closed:
            head, body = self._held[at]
            fits = (
                head & 0xF0 == PUBLISH and len(body) < SMALL_BYTES and not (self._gate.blocked or self._retry_seconds)
            )
            if head == DISCONNECT or (fits and not self._backlog_problem(head, body)):
                del self._held[at]
                self._handle(head, body)
            else:
                at += 1

    def pause_writing(self) -> None:
        """Handle a full write buffer."""
        self._link.output.writable = False

    def resume_writing(self) -> None:
        """Handle a write buffer that has drained."""
        self._link.output.writable = True
        if self._accepted:
            self._delivering.resume()

    def data_received(self, data: bytes) -> None:
        """Handle bytes that have arrived."""
        if self._link.closed or self._failing:
            return
        self._has_read = True
        if self._input:
            self._input += data
            if len(self._input) < self._needed:
                return
        elif self._is_plain and not (self._gate.congested or self._space.full) and self._publishing.repeat(data):
            return
        try:
            self._read_packets(self._take_input() if self._input else data)
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail_on(error)

    # Packets
    def _take_input(self) -> bytes:
        data = bytes(self._input)
        self._input = bytearray()
        return data

    def _read_packets(self, data: bytes) -> None:
        if self._oversized:
            data = self._skip(self._oversized, data)
        at = 0
        available = len(data)
        link = self._link
        congested = self._gate.congested or self._space.full
        self._needed = 0
        turn = Turn(READ_TURN)
        while at + 1 < available and not link.closed and (self._accepted or not self._pending):
            head = data[at]
            size = data[at + 1]
            start = at + 2
            if size > 127 or not self._accepted:
                size, start = self._read_length(data, at)
                if self._oversized:
                    data = self._skip(self._oversized, data[start:])
                    available = len(data)
                    at = 0
                    continue
            if (end := start + size) > available:
                self._needed = end - at
                break
            body = data[start:end]
            at = end
            if size >= SMALL_BYTES:  # Free the input before the packet is copied again.
                data = data[end:]
                available = len(data)
                at = 0
                self._end_reservation()
            is_publish = head & 0xF0 == PUBLISH
            if (
                self._held or self._pending or (congested and is_publish and self._must_wait(head, body))
            ) and head not in _URGENT:
                self._held.append((head, body))
                self._held_bytes += size + HELD_OVERHEAD
                if self._holds_too_much:
                    break
            elif is_publish:
                self._publishing.publish(head, body)
                self._yield_after(turn)
            else:
                self._handle(head, body)
        self._keep_rest(data, at)

    def _keep_rest(self, data: bytes, at: int) -> None:
        if at < len(data) and not self._link.closed:
            self._input += data[at:]
        self._is_plain = self._accepted and not (self._held or self._pending or self._oversized)
        if self._reservation and at:
            self._end_reservation()
        is_regulated = self._held or self._pending or self._paused or self._read_ahead
        if is_regulated or self._acknowledged or self._needed >= SMALL_BYTES:
            self._regulate()

    def _skip(self, packet: OversizedPacket, data: bytes) -> bytes:
        rest = packet.consume(data)
        if not packet.missing:
            self._oversized = None
            if self._held or self._pending:
                self._held.append((OVERSIZED, packet.summary()))
                self._held_bytes += SUMMARY.size + HELD_OVERHEAD
            else:
                self._handle(OVERSIZED, packet.summary())
        return rest

    def _must_wait(self, head: int, body: bytes) -> bool:
        if self._gate.congested:
            return self._broker.intake.exhausted or not self._publishing.deletes_retained(head, body)
        return bool(self._backlog_problem(head, body))

    def _backlog_problem(self, head: int, body: bytes) -> str:
        return self._publishing.backlog_problem(head, body) if self._link.session.key.host in self._space.full else ""

    def _read_length(self, data: bytes, at: int) -> tuple[int, int]:
        if not self._started and data[at] != CONNECT:
            problem = (
                "the first packet is not CONNECT: check the client's port and TLS setting; WebSocket needs ws or wss"
            )
            raise MqttError(Reason.PROTOCOL_ERROR, problem, "WRONG_PROTOCOL")
        size, start = read_varint(data, at + 1)
        if data[at] & 0xF0 != PUBLISH:
            if size > MAX_CONTROL_BYTES:
                raise MqttError(Reason.PACKET_TOO_LARGE, f"a packet has {size} bytes: send at most {MAX_CONTROL_BYTES}")
        elif problem := self._broker.size_problem(size + start - at):
            if not self._context.settings.acknowledges_refused(self._link.codec.version):
                raise with_remedy(MqttError(Reason.PACKET_TOO_LARGE, f"a message is refused: {problem}"))
            if start <= len(data):
                self._oversized = OversizedPacket(data[at], size + start - at, size)
        return size, start

    def _handle(self, head: int, body: bytes) -> None:
        codec = self._link.codec
        if head & 0xF0 == PUBLISH:
            self._publishing.publish(head, body)
        elif head in (PUBACK, PUBREC, PUBCOMP):
            self._delivering.acknowledge(head, *codec.acknowledgement(body))
            self._acknowledged = True
        elif (head := head & ~packets.DUP if codec.version == 3 else head) == PUBREL:  # Version 3.1 marks repeats.
            self._publishing.release(codec.acknowledgement(body)[0])
        elif head == PINGREQ and not body:
            self._link.reply(_PINGRESP)
        elif head in (packets.SUBSCRIBE, packets.UNSUBSCRIBE):
            self._begin(self._change_subscriptions(head, body))
        elif head == OVERSIZED:
            qos, packet_id, size = SUMMARY.unpack(body)
            problem = f"a message is refused: {self._broker.size_problem(size)}"
            self._publishing.reject(qos, packet_id, MqttError(Reason.QUOTA_EXCEEDED, problem, "PACKET_TOO_LARGE"))
        elif head == DISCONNECT:
            self._disconnect(body)
        elif head == CONNECT and not self._started:
            self._started = True
            self._begin(self._connect(body))
        else:
            raise (violation if head in (CONNECT, 0xF0) else malformed)(
                f"a packet of type {head:#04x} is not allowed now"
            )

    async def _connect(self, body: bytes) -> None:
        link = self._link
        connect = link.codec.connect(body)
        key = await handshake.log_in(link, self._broker, self._context.settings, connect)
        await self._server.open()
        if link.closed:
            return
        try:
            link.client.opened(key.host)
        except ServiceError as error:  # The listener has counted it.
            self._close(MqttError.of(error))
            return
        await self._sessions.take_over(key, link.client.peer)
        if link.closed or not self._server.ready.is_set():
            self._close(MqttError(Reason.SERVER_UNAVAILABLE, "the MQTT sessions are restarting: connect again"))
            return
        self._gate = self._broker.gates[key.host]
        connack = handshake.open_session(link, self._broker, self._sessions, self._context.settings, connect, key, self)
        self._attach(connect.properties.get(P.RECEIVE_MAXIMUM, self._context.settings.max_inflight_messages))
        await self._subscribing.resume_shared()
        await self._context.table.flush()
        link.reply(connack)
        self._accepted = True
        self._keep_alive = connect.keep_alive
        self._delivering.paused = False

    def _attach(self, receive_maximum: int) -> None:
        link = self._link
        broker = self._broker
        dispatcher = self._sessions.dispatcher
        receipts = self._sessions.receipts
        self._publishing = Publishing(
            link,
            self._context,
            broker.publisher,
            receipts,
            dispatcher,
            broker.intake,
            self._server.routes,
            self._server.acknowledger,
            self._server.refused,
            self._begin,
            self._put_back,
        )
        self._delivering = Delivering(link, self._context, dispatcher, broker.deliveries, receive_maximum)
        self._subscribing = Subscribing(link, broker, self._sessions.subscriptions, dispatcher, self._delivering)
        self._attached = True
        self._heard_at = dispatcher.end

    async def _change_subscriptions(self, head: int, body: bytes) -> None:
        bodies = [body]
        while self._link.session.id and self._held and self._held[0][0] == head:  # They share a sync.
            bodies.append(self._take_held()[1])
        await self._publishing.drain()
        await self._sessions.dispatcher.catch_up()
        if not self._link.closed:
            change = self._subscribing.subscribe if head == packets.SUBSCRIBE else self._subscribing.unsubscribe
            await change(bodies)

    def _disconnect(self, body: bytes) -> None:
        link = self._link
        code, properties = link.codec.disconnect(body)
        if (expiry := properties.get(P.SESSION_EXPIRY)) is not None:
            if expiry and not link.session.expiry:
                raise violation("DISCONNECT cannot make a session persistent: set the expiry in CONNECT")
            link.session.expiry = handshake.limit_expiry(self._context.settings, expiry)
        reason = "CLIENT_ERROR" if code >= Reason.UNSPECIFIED_ERROR else "DISCONNECTED"
        self._ending = reason, f"the client disconnected with the reason code {code:#04x}"
        if code == Reason.SUCCESS:
            self._sessions.wills.cancel(link.session.key)
        elif code >= Reason.UNSPECIFIED_ERROR:
            link.client.note(*self._ending)
        self._close()

    # Flow control
    def _begin(self, work: Coroutine[Any, Any, None]) -> None:
        def finish(task: asyncio.Task[None]) -> None:
            if self._pending is task:  # A retried message may have begun other work.
                self._pending = None
            self._yielding = False
            self._acknowledged = self._accepted
            if not task.cancelled() and (error := task.exception()):
                self._fail_on(error)
            self._resume()

        self._pending = asyncio.ensure_future(work)
        self._pending.add_done_callback(finish)

    def _yield_after(self, turn: Turn) -> None:
        """If `turn` is over, hold further packets back until other connections and tasks have run.

        Reading pauses too, because a connection that has closed must handle all its remaining packets at once.
        """
        if turn.is_over() and not (self._pending or self._yielding):
            self._yielding = True
            self._begin(asyncio.sleep(0))

    def _put_back(self, head: int, body: bytes) -> None:
        """Hold a PUBLISH packet again, ahead of the later packets, because it must wait for room in a queue."""
        if self._link.closed or self._failing:
            return
        if not self._retry_seconds:
            self._retry_seconds = FIRST_RETRY_SECONDS
            self._link.client.refused("MESSAGE_REFUSED", f"its messages wait for room: {self._publishing.wait.reason}")
        self._held.insert(self._put_back_count, (head, body))
        self._put_back_count += 1
        self._held_bytes += len(body) + HELD_OVERHEAD
        self._is_plain = False
        if not self._pending:
            self._begin(self._retry())

    async def _retry(self) -> None:
        """Offer the first waiting message to the queues again, after a delay. The others follow once it is stored."""
        publishing = self._publishing
        await publishing.drain()
        await self._context.clock.sleep(self._retry_seconds)
        self._retry_seconds = min(2 * self._retry_seconds, MAX_RETRY_SECONDS)
        if not self._held or self._must_wait(*self._held[0]):
            return
        publishing.wait.reason = None
        self._put_back_count = 0
        self._handle(*self._take_held())
        await publishing.drain()
        if not publishing.wait.reason:
            self._retry_seconds = 0.0

    def _take_held(self) -> tuple[int, bytes]:
        self._held_bytes -= len(self._held[0][1]) + HELD_OVERHEAD
        return self._held.pop(0)

    @property
    def _waits_for_room(self) -> bool:
        """Whether the client's next message waits for room in a queue or in the MQTT backlogs."""
        return bool(self._retry_seconds) or (self._congested and not self._gate.congested)

    @property
    def _holds_too_much(self) -> bool:
        if self._held_bytes <= MAX_HELD_BYTES:
            return False
        # Each connection leaves as much as it takes, so that one cannot use up the memory of all.
        others = self._server.read_ahead - self._read_ahead
        return not self._waits_for_room or 2 * self._held_bytes + others > self._context.shares().deliveries

    def _count_read_ahead(self) -> None:
        size = self._held_bytes if self._held_bytes > MAX_HELD_BYTES and self._waits_for_room else 0
        self._server.read_ahead += size - self._read_ahead
        self._read_ahead = size

    def _resume(self) -> None:
        self._congested = False
        self._guarded(self._handle_held)

    def _handle_held(self) -> None:
        turn = Turn(READ_TURN)
        while self._held and not self._pending:
            if self._retry_seconds:
                self._begin(self._retry())
            elif self._held[0][0] & 0xF0 == PUBLISH and self._must_wait(*self._held[0]):
                self._note_congestion()
                break
            else:
                self._handle(*self._take_held())
                self._yield_after(turn)
        self._read_packets(self._take_input())

    def _regulate(self) -> None:
        """Apply flow control: pause or resume reading, depending on how much input waits to be handled.

        Also send more messages if the client has acknowledged any.
        """
        link = self._link
        if link.closed or link.transport.is_closing():
            return
        if self._held and not (self._pending or self._congested):
            self._note_congestion()
        self._count_read_ahead()
        if self._needed >= SMALL_BYTES and self._accepted and not self._reservation:
            self._reservation = self._reserve()
        reserving = bool(self._reservation and not self._reservation.done())
        is_full = self._holds_too_much
        if self._paused != (reserving or is_full or self._yielding or (self._started and not self._accepted)):
            self._paused = not self._paused
            self._has_read = True
            (link.transport.pause_reading if self._paused else link.transport.resume_reading)()
        if self._acknowledged:
            self._acknowledged = False
            self._delivering.send()

    def _note_congestion(self) -> None:
        self._congested = True
        if self._gate.congested:  # Otherwise it waits for space in the backlogs, which `tick` checks.
            self._gate.wait(self._resume)

    def _reserve(self) -> asyncio.Future[None]:
        if not self._gate.blocked and self._broker.intake.try_reserve(self, self._needed):
            (granted := asyncio.get_running_loop().create_future()).set_result(None)
            return granted
        waiting = asyncio.ensure_future(self._wait_for_memory())
        waiting.add_done_callback(lambda _: self._guarded(self._regulate))
        return waiting

    async def _wait_for_memory(self) -> None:
        while True:
            await self._broker.intake.reserve(self, self._needed)
            if not self._gate.blocked:
                return
            self._broker.intake.end_read(self, 0)
            await asyncio.sleep(ALARM_POLL_SECONDS)

    def _end_reservation(self) -> None:
        if self._reservation:
            self._reservation.cancel()
            self._reservation = None
            self._broker.intake.end_read(self, 0)

    def send_messages(self) -> None:
        """Send as many of the session's unsent messages as the client accepts."""
        self._guarded(self._delivering.send)

    def tick(self, now: float) -> None:
        """Run the periodic checks, and close the connection if the client's keep-alive has expired.

        See `ClientProtocol`.
        """
        if handshake.has_lost_anonymous_access(self._link, self._context.settings):
            problem = "spec.mqtt no longer admits this client without credentials: log in as a StoreUser"
            self.fail(MqttError(Reason.NOT_AUTHORIZED, problem, "USER_CHANGED"))
        if self._congested:
            self._gate.resume()
            if self._congested and not self._gate.congested:
                self._resume()
        if self._has_read or (self._paused and not self._accepted and not self._link.closed):
            self._has_read = False
            self._read_at = now
            self._note_position()
        elif self._link.closed:
            if now - self._read_at > LINGER_SECONDS:
                self._link.transport.abort()
        elif self._keep_alive and self._paused and self._waits_for_room:
            # The client's pings are unread, and it must not give up. If it has gone, this write ends the connection.
            if now - self._read_at > self._keep_alive / 2:
                self._read_at = now
                self._link.reply(_PINGRESP)
        elif self._keep_alive and now - self._read_at > (4 if self._paused else 1.5) * self._keep_alive:
            # A client whose pings have gone unread for so long has given up, but its close is unread too.
            cause = "publishing was blocked for 4" if self._paused else "nothing was received for 1.5"
            problem = f"{cause} times the keep-alive of {self._keep_alive} s"
            self.fail(MqttError(Reason.KEEP_ALIVE_TIMEOUT, problem))

    def _note_position(self) -> None:
        if self._attached:
            self._broker.publisher.flush()
            self._heard_at = self._sessions.dispatcher.end

    # Closing
    def _finish_soon(self, error: MqttError) -> None:
        def finish() -> None:
            if not (self._failing or self._link.closed):
                self._fail_on(error)

        asyncio.get_running_loop().call_soon(finish)

    def _guarded(self, work: Callable[[], None]) -> None:
        try:
            work()
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail_on(error)

    def _fail_on(self, error: BaseException) -> None:
        if isinstance(error, UnauthenticatedError):  # The listener has counted it, with its cause.
            code = Reason.NOT_AUTHORIZED if error.reason == ORIGIN_REFUSED else Reason.BAD_CREDENTIALS
            self._close(MqttError(code, error.message, error.reason))
        elif isinstance(error, MqttError) and self._accepted and not self._failing:
            # The earlier messages get their acknowledgements first, or the client would send them again each time.
            self._link.client.refused(error.reason, str(error))
            self._discard_input()
            self._ending = error.reason, str(error)
            self._failing = asyncio.ensure_future(self._publishing.drain())
            self._failing.add_done_callback(lambda _: self._close(error))
        elif isinstance(error, MqttError | ServiceError):
            self.fail(MqttError.of(error))
        else:
            log.error("an MQTT packet failed unexpectedly", peer=self._link.client.peer, exc_info=error)
            self.fail(MqttError(Reason.UNSPECIFIED_ERROR, "internal error: see the Store's log"))

    def fail(self, error: MqttError) -> None:
        """Close the connection with an MQTT error, and detach it from its session at once."""
        if not self._link.closed and error.code != Reason.SHUTTING_DOWN:
            self._link.client.refused(error.reason, str(error))
        self._close(error)

    def end(self, error: ServiceError) -> None:
        """Close the connection at once, and tell the client about `error` if that is possible."""
        self._close(MqttError(Reason.ADMINISTRATIVE_ACTION, error.message, error.reason))

    def _close(self, error: MqttError | None = None) -> None:
        link = self._link
        if link.closed:
            return
        if error and self._started:
            link.output.write(link.codec.farewell(error) if self._accepted else link.codec.refusal(error))
        link.closed = True
        link.output.discard()
        self._end_reservation()
        self._gate.cancel_wait(self._resume)
        if self._attached:
            self._delivering.close()
            self._detach(*((error.reason, str(error)) if error else self._ending))
        self._discard_input()
        if error and not link.transport.is_closing() and link.transport.can_write_eof():
            # Closing with unread input resets the connection, and the client could then miss the reason.
            self._has_read = True
            link.transport.resume_reading()
            link.transport.write_eof()
        else:
            link.transport.close()

    def _detach(self, reason: str, detail: str) -> None:
        if self._has_read:
            self._note_position()
        relay_works = self._link.client.check_relay() if reason in _SILENT_ENDINGS else None
        self._sessions.detach(self._link.session, Ending(reason, detail, self._heard_at), relay_works)

    def _discard_input(self) -> None:
        heads = [*(head for head, _ in self._held), *self._input[:1]] if self._attached else []
        if with_qos_0 := sum(head & ~packets.RETAIN == PUBLISH for head in heads):
            self._context.count_drops(self._link.session.key, "refused", with_qos_0)
        self._held.clear()
        self._input = bytearray()
        self._held_bytes = 0
        self._needed = 0
        self._count_read_ahead()

    # Inspection
    def describe(self, status: pb.ConnectionStatus) -> None:
        """Fill in the MQTT details of a connection's status, such as its client ID and message counts.

        The caller sets `peer`, `user`, `virtual_host`, `tls` and `since`.
        """
        status.protocol = f"MQTT {packets.VERSIONS[self._link.codec.version]}"
        if self._attached:
            session = self._link.session
            delivering = self._delivering
            status.name = session.key.client_id
            status.device = session.key.device
            status.consumers = len(session.subscriptions)
            status.published = self._publishing.published
            status.delivered = delivering.delivered
            status.unacked = len(delivering.unacknowledged)
            blocked = (self._gate.blocked or self._space.full.get(session.key.host, "")) * self._congested
            status.blocked = self._publishing.wait.reason or blocked

    @property
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
        shared = self._delivering.shared if self._attached else None
        unsent = sum(len(message.payload) for _, message in shared.unsent) if shared else 0
        return len(self._input) + self._held_bytes + unsent + self._link.output.buffered_bytes
