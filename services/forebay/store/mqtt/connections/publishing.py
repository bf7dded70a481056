"""Checks and routes the messages that an MQTT client publishes, and acknowledges them in order once stored."""

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any

from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc.proto_wire import field_header, varint
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.declared_queues import REFUSED_QUEUE
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.budgets.intake import Intake
from forebay.store.mqtt.backlogs.dispatcher import Dispatcher
from forebay.store.mqtt.connections.acknowledger import Acknowledger
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.connections.presence import check_not_reserved
from forebay.store.mqtt.connections.refused import RefusedMessages
from forebay.store.mqtt.connections.routes import Envelope, RecentRoutes, Routes
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.sessions.receipts import RECEIVE_MAXIMUM, Receipt, Receipts, checksum_of
from forebay.store.mqtt.wire.errors import MqttError, Reason, violation
from forebay.store.mqtt.wire.fields import P
from forebay.store.mqtt.wire.messages import stored_message
from forebay.store.mqtt.wire.packets import PUBACK, PUBCOMP, PUBLISH, PUBREC, RETAIN, Publish
from forebay.store.mqtt.wire.topics import is_bridge_state, swap_separators
from forebay.store.queueing.publishing.pending_confirm import Full, TooLarge
from forebay.store.queueing.publishing.resends import InOrder, Wait

TOPIC_ALIAS_MAXIMUM = 16
MAX_CACHED_BYTES = 512
"""Maximum size in bytes of a PUBLISH header that a connection caches to reuse for its next message.

The size is limited because the cached header stays in memory while the connection is idle.
"""
WAITING_BYTES = 1000
"""Estimated bytes of memory for one action that waits for the session's state to be written to disk.

The size of the message being published is counted separately.
"""
MAX_COMPLETIONS_BYTES = 6 << 16
"""Maximum bytes of PUBCOMP packets that may wait to be sent on one connection.

That is enough for one packet per packet identifier. A client that exceeds it is disconnected.
"""
_BODY = pb.Message.BODY_FIELD_NUMBER
_SMALL_SIZES = range(990)
"""The sizes in bytes for which the encoded headers of small PUBLISH packets are precomputed.

Packets this small never exceed the size limit, whatever `spec.messages.maxSize` is set to.
"""
_BODY_HEADERS = [field_header(_BODY, size) for size in _SMALL_SIZES]
_QOS_1_HEADERS = {1 + len(varint(size)) + size: bytes([PUBLISH | 2]) + varint(size) for size in _SMALL_SIZES}
"""The fixed header of each small QoS 1 PUBLISH packet, by the size of the whole packet."""
_REMEDY = "the client may reconnect and repeat it forever, unless spec.mqtt.keepRefusedMessages is true"


class Publishing:
    """Handles the messages that a client publishes on one MQTT connection.

    It implements `Sender`. Methods raise `MqttError` to end the connection.
    """

    independent = False
    """False, because this connection's publishes must be confirmed in order with those of other connections.

    A client that reconnects has a new connection. Its messages, its QoS 2 state and its will message must stay in order
    across the two connections.
    """

    def __init__(
        self,
        link: Link,
        context: Context,
        publisher: SharedPublisher,
        receipts: Receipts,
        dispatcher: Dispatcher,
        intake: Intake,
        routes: Routes,
        acknowledger: Acknowledger,
        refused: RefusedMessages,
        begin: Callable[[Coroutine[Any, Any, None]], None],
        put_back: Callable[[int, bytes], None],
    ) -> None:
        """Set up the handling of one connection's PUBLISH packets.

        The callback `begin` runs a coroutine, and makes the connection's later packets wait until it has finished.
        `put_back` receives each PUBLISH packet that must wait for room in a queue, in the client's order.
        """
        self.published = 0
        self.wait = Wait()
        self._put_back = put_back
        self._link = link
        self._context = context
        self._publisher = publisher
        self._receipts = receipts
        self._dispatcher = dispatcher
        self._intake = intake
        self._routes = routes
        self._acknowledger = acknowledger
        self._refused = refused
        self._begin = begin
        self._last_fast_path_number = 0
        """The number of this connection's latest message whose PUBACK the shared `Acknowledger` sends.

        The `Acknowledger` numbers the messages of all connections. Comparing this with its `finished` count shows
        whether that message is still unanswered.
        """
        self._topology = routes.topology
        self._has_logged = False
        """Whether a message of this connection may still be buffered on its way to the MQTT message log.

        If so, the buffer must be flushed before a QoS 0 message is passed directly to subscribers, or that message
        would overtake it.
        """
        self._key = link.session.key
        self._envelope: Envelope | None = None
        self._recent = RecentRoutes()
        self._aliases: dict[int, str] = {}
        self._unconfirmed: deque[tuple[Envelope, int, bytes, int]] = deque()
        """The client's published QoS 0 and 1 messages that are not yet stored or refused, oldest first.

        Each item has the envelope, the packet identifier (0 for QoS 0), the content if the message may have to wait for
        room, and the reason code for the PUBACK. Messages that took the fast path are tracked by the `Acknowledger`.
        """
        self._unreleased: set[int] = set()
        """The packet identifiers of the QoS 2 messages received on this connection that await PUBREL."""
        self._completions = bytearray()
        self._completing = False
        self._waiting = self._waiting_replies = 0
        """The number of published messages, and of replies, that wait for session state to be saved.

        While any are waiting, later ones wait too, so that they stay in order.
        """

    def publish(self, head: int, body: bytes) -> None:
        """Handle PUBLISH."""
        envelope = self._envelope
        if not (
            envelope
            and envelope.head == head
            and body.startswith(envelope.before_id)
            and body.startswith(envelope.after_id, envelope.place_of_id.stop)
        ):
            envelope = self._read_envelope(head, body)
            # A denial is not kept, because the user may gain the permission.
            self._envelope = envelope if envelope.size <= MAX_CACHED_BYTES and not envelope.denial else None
        packet_id = int.from_bytes(body[envelope.place_of_id])
        payload = memoryview(body)[envelope.size :]
        if envelope.qos and not packet_id:
            raise violation("the packet identifier is 0: use 1 to 65535")
        content = envelope.serialized + field_header(_BODY, len(payload)) + payload
        self.published += 1
        if envelope.qos == 2:
            self._publish_once(envelope, packet_id, content, payload)
        elif (envelope.denial or envelope.retain) and not self._admit(envelope, packet_id, content, payload):
            return
        elif self._waiting:
            self._in_order(partial(self._submit, envelope, packet_id, content), len(content))
        else:
            self._submit(envelope, packet_id, content)

    def repeat(self, data: bytes) -> bool:
        """Publish a received packet on a fast path, and return whether that was possible.

        `data` must be exactly one small QoS 1 PUBLISH packet, with the same topic and options as the previous one.
        """
        envelope = self._envelope
        if not envelope or not envelope.is_plain or envelope.version != self._topology.version or self._waiting:
            return False
        if not (header := _QOS_1_HEADERS.get(len(data))):
            return False
        at = len(header) + envelope.place_of_id.start
        start = len(header) + envelope.size
        packet_id = data[at : at + 2]
        if start > len(data) or data[:start] != header + envelope.before_id + packet_id + envelope.after_id:
            return False
        if packet_id == b"\0\0":
            return False
        self.published += 1
        self._has_logged = True
        sender = self._acknowledger
        content = envelope.serialized + _BODY_HEADERS[len(data) - start] + data[start:]
        sender.waiting.append((self._link, packet_id, self._refuse, envelope, content))
        self._last_fast_path_number = sender.finished + len(sender.waiting)
        self._publisher.publish(sender, envelope.message, content, envelope.targets)
        return True

    def deletes_retained(self, head: int, body: bytes) -> bool:
        """Return whether a PUBLISH deletes an existing retained message."""
        if not head & RETAIN or len(body) > MAX_CACHED_BYTES:
            return False
        publish, _, size = self._link.codec.publish(head, body)
        return size == len(body) and self._dispatcher.retained.has(self._key.host, publish.topic)

    def backlog_problem(self, head: int, body: bytes) -> str:
        """Return why a PUBLISH packet must wait until there is space for undelivered messages.

        Return "" if it can be handled now.
        """
        envelope = self._read_envelope(head, body)
        return self._dispatcher.space.problem(envelope.message) if envelope.qos and not envelope.denial else ""

    def _read_envelope(self, head: int, body: bytes) -> Envelope:
        link = self._link
        denial = None
        publish, place, size = link.codec.publish(head, body)
        publish = self._with_topic(publish)
        message = pb.Message()
        try:
            message = stored_message(publish, self._key)
            link.access.check_publish(self._key.exchange, message.address)
            check_not_reserved(self._context, message)
        except PermissionDeniedError as error:
            subject = f"{self._key.device or self._key.user!r} cannot publish to {publish.topic!r:.255}"
            denial = MqttError(Reason.NOT_AUTHORIZED, f"{subject}: {error.message}", error.reason)
        except MqttError as error:
            denial = error
        layout = head, body[: place.start], place, body[place.stop : size], size
        return Envelope(*layout, publish.qos, publish.retain, message, message.SerializeToString(), denial)

    def _with_topic(self, publish: Publish) -> Publish:
        if (alias := publish.properties.get(P.TOPIC_ALIAS)) is None:
            return publish
        if not 0 < alias <= TOPIC_ALIAS_MAXIMUM:
            raise MqttError(Reason.INVALID_TOPIC_ALIAS, f"the topic alias is {alias}: use 1 to {TOPIC_ALIAS_MAXIMUM}")
        if publish.topic:
            self._aliases[alias] = publish.topic
        elif alias not in self._aliases:
            raise violation(f"the topic alias {alias} is unknown: send it with a topic first")
        return publish._replace(topic=self._aliases[alias])

    def _admit(self, envelope: Envelope, packet_id: int, content: bytes, payload: memoryview) -> bool:
        """Check a published message's topic and retain quota, and return whether the caller may publish it as it is.

        If not, this method handles the message. It is refused if its topic is invalid or not permitted, or if there is
        no room to retain it. In the last case, a QoS 0 message is published without its retain flag instead.
        """
        if envelope.denial:
            if not self._link.client.is_current:  # Its new permissions may well allow the message.
                raise MqttError(Reason.ADMINISTRATIVE_ACTION, "the user has changed: connect again", "USER_CHANGED")
            is_state = is_bridge_state(swap_separators(envelope.message.address))
            is_misled = packet_id and self._link.codec.version < 5
            if is_misled and self._context.settings.keeps_refused and not is_state:
                self._begin(self._keep(envelope, packet_id, bytes(payload), envelope.denial))
            else:
                self.reject(envelope.qos, packet_id, envelope.denial, drop=is_state)
            return False
        try:
            if envelope.retain and payload:
                self._dispatcher.check_retained(envelope.message, len(content))
        except MqttError as error:
            if packet_id:
                is_final = len(content) > self._context.settings.max_retained_bytes
                self.reject(envelope.qos, packet_id, error, is_final=is_final)
            else:
                self._pass_on_unretained(envelope, payload, error)
            return False
        return True

    def _pass_on_unretained(self, envelope: Envelope, payload: memoryview, error: MqttError) -> None:
        """Publish a QoS 0 message without its retain flag, because it cannot be retained.

        Refusing it would lose it, since the client does not resend QoS 0 messages.
        """
        self._send_refusal(PUBACK, 0, error)
        plain = self._read_envelope(envelope.head & ~RETAIN, envelope.before_id + envelope.after_id)
        content = plain.serialized + field_header(_BODY, len(payload)) + payload
        self._in_order(partial(self._submit, plain, 0, content), len(content))

    async def _keep(self, envelope: Envelope, packet_id: int, payload: bytes, error: MqttError) -> None:
        """Save a refused message in the queue `amq.mqtt.refused`, and then acknowledge it to the client.

        This is for messages that the client was not allowed to publish. A message that is too large to save is dropped
        and acknowledged. Any other failure to save it raises `MqttError`.
        """
        self._intake.pin(len(payload))
        try:
            await self.drain()
            if self._link.closed:
                return
            failure = await self._refused.keep(self._key, envelope, payload)
        finally:
            self._intake.pin(-len(payload))
        if failure is None:
            error = MqttError(error.code, f"{error}; the message is in the queue {REFUSED_QUEUE}", error.reason)
        elif not isinstance(failure, TooLarge):
            raise MqttError(error.code, f"{error}; it cannot be kept in {REFUSED_QUEUE}: {failure}", error.reason)
        self._send_refusal(PUBREC if envelope.qos == 2 else PUBACK, packet_id, error, is_kept=failure is None)

    def reject(self, qos: int, packet_id: int, error: MqttError, *, is_final: bool = True, drop: bool = False) -> None:
        """Refuse a published message. The reply is sent after the replies to the client's earlier messages.

        A refusal cannot always be reported, for example to an MQTT 3 client. In that case, raise an error that closes
        the connection, unless `drop` or the Store's settings allow the message to be discarded. `is_final` means that
        resending the message can never succeed.
        """
        drop |= is_final and self._context.settings.acknowledges_refused(self._link.codec.version)
        if not (drop or (packet_id and self._link.codec.version == 5 and error.code != Reason.INVALID_TOPIC)):
            raise with_remedy(error) if is_final else error
        self._after_earlier(partial(self._send_refusal, PUBREC if qos == 2 else PUBACK, packet_id, error))

    def _submit(self, envelope: Envelope, packet_id: int, content: bytes) -> None:
        if envelope.version != self._topology.version:
            self._routes.update(envelope, self._link.codec.version, self._recent, self.wait)
        if envelope.skips_log or envelope.groups:
            self._submit_transient(envelope, content)
            return
        self._has_logged = True
        if not (targets := envelope.targets):
            self._context.count_unrouted(envelope.message)
        code = 0 if targets else Reason.NO_MATCHING_SUBSCRIBERS
        self._unconfirmed.append((envelope, packet_id, content if isinstance(targets, InOrder) else b"", code))
        self._publisher.publish(self, envelope.message, content, targets)

    def _submit_transient(self, envelope: Envelope, content: bytes) -> None:
        """Publish a QoS 0 message that has MQTT subscribers.

        Where possible, they get it directly from memory, without it being stored in the MQTT message log.
        """
        if envelope.skips_log:
            if self._has_logged:
                self._publisher.flush()
            self._dispatcher.pass_on(content)
            self._has_logged = False
        elif envelope.retain:
            self._has_logged = True
        targets = envelope.targets
        if envelope.groups:
            targets += tuple(filter(self._routes.groups.limits.admits_qos_0, envelope.groups))
        if targets:
            self._unconfirmed.append((envelope, 0, b"", 0))
            self._publisher.publish(self, envelope.message, content, targets)

    def confirm(self, count: int, refusal: str | None) -> None:
        """Answer the client's next `count` published messages, now that they are stored or refused.

        `refusal` is the reason why they were refused, or None if they were not refused.
        """
        link = self._link
        replies = []
        for _ in range(count):
            envelope, packet_id, content, code = self._unconfirmed.popleft()
            if refusal is not None:
                self._refuse(envelope, packet_id, content, refusal)
            elif packet_id:
                replies.append(link.codec.ack(PUBACK, packet_id, code))
        if replies:
            link.reply(b"".join(replies))

    def _refuse(self, envelope: Envelope, packet_id: int, content: bytes, refusal: str) -> None:
        """Handle a queue's refusal of a message that the client published.

        An MQTT 5 client gets a reason code. The message of an MQTT 3 client waits if only room is lacking. Otherwise
        that client is disconnected, unless the message is too large and the Store's settings allow it to be discarded.
        The refusal of a QoS 0 message is only recorded.
        """
        if packet_id and self.wait.reason and isinstance(refusal, Full):
            payload = pb.Message.FromString(content).body
            self.published -= 1
            self._put_back(envelope.head, envelope.before_id + packet_id.to_bytes(2) + envelope.after_id + payload)
            return
        error = MqttError(Reason.QUOTA_EXCEEDED, f"the message was refused: {refusal}", "MESSAGE_REFUSED")
        is_final = isinstance(refusal, TooLarge)
        version = self._link.codec.version
        if not packet_id or version == 5 or (is_final and self._context.settings.acknowledges_refused(version)):
            self._send_refusal(PUBREC if envelope.qos == 2 else PUBACK, packet_id, error)
        else:
            self._link.finish(with_remedy(error) if is_final else error)

    def _send_refusal(self, head: int, packet_id: int, error: MqttError, *, is_kept: bool = False) -> None:
        """Record that a published message is refused, and tell the client by the reason code in the acknowledgement.

        MQTT 3 has no reason codes, so its clients see an ordinary acknowledgement. Nothing is sent for a QoS 0 message.
        """
        link = self._link
        link.client.refused(error.reason, str(error))
        reply = link.codec.ack(head, packet_id, error.code, str(error))
        if not is_kept and (not packet_id or link.codec.version < 5):
            self._context.count_drops(self._key, "refused")
        if head == PUBREC:
            self._unreleased.discard(packet_id)
            self._reply_when_durable(reply)
        elif packet_id:
            link.reply(reply)

    # QoS 2
    def _publish_once(self, envelope: Envelope, packet_id: int, content: bytes, payload: memoryview) -> None:
        session = self._link.session
        receipts = self._receipts
        self._unreleased.add(packet_id)
        if len(self._unreleased) > RECEIVE_MAXIMUM and self._link.codec.version == 5:
            problem = f"more than {RECEIVE_MAXIMUM} messages await their PUBREL: obey the Receive Maximum"
            raise MqttError(Reason.RECEIVE_MAXIMUM_EXCEEDED, problem)
        checksum = checksum_of(envelope.message.address, payload)
        receipt = receipts.find(session, packet_id, checksum)
        if receipt and receipt.refusal is None:
            self._after_earlier(partial(self._answer, envelope, receipt, content))
        elif self._admit(envelope, packet_id, content, payload):
            # After a refusal it keeps its number, for the queues that did take it.
            receipts.store(receipt := receipt or receipts.create(session, packet_id, checksum), content)
            step = partial(self._submit_once, envelope, receipt, content)
            self._in_order(step, 3 * len(content), durable=bool(session.id))

    def _submit_once(self, envelope: Envelope, receipt: Receipt, content: bytes) -> None:
        self._has_logged = True
        self._routes.update(envelope, self._link.codec.version, self._recent, self.wait)
        if not (targets := envelope.targets):
            self._context.count_unrouted(envelope.message)
        if receipt.session.id and isinstance(targets, InOrder):  # The queues recognize a repetition by its number.
            targets = InOrder(targets).of(self.wait)
        done = partial(self._answer, envelope, receipt, content)
        self._receipts.publish(receipt, envelope.message, content, done, targets)

    def _answer(self, envelope: Envelope, receipt: Receipt, content: bytes) -> None:
        link = self._link
        if link.closed:
            return
        if receipt.refusal is None:
            (self._reply_when_durable if self._waiting_replies else link.reply)(
                link.codec.ack(PUBREC, receipt.packet_id)
            )
            return
        if link.codec.version == 5 and self._receipts.is_current(receipt):
            self._receipts.remove(link.session, receipt.packet_id)
        self._refuse(envelope, receipt.packet_id, content, receipt.refusal)

    def release(self, packet_id: int) -> None:
        """Handle PUBREL.

        In a persistent session, PUBCOMP waits until the change is durable, because the client may then reuse the
        identifier.
        """
        link = self._link
        self._unreleased.discard(packet_id)
        code = 0 if self._receipts.remove(link.session, packet_id) else Reason.PACKET_ID_NOT_FOUND
        if not link.session.id:
            link.reply(link.codec.ack(PUBCOMP, packet_id, code))
            return
        self._completions += link.codec.ack(PUBCOMP, packet_id, code)
        if len(self._completions) > MAX_COMPLETIONS_BYTES:
            raise violation("the client repeats PUBREL without waiting for PUBCOMP")
        if not self._completing:
            self._complete(b"")

    def _complete(self, replies: bytes) -> None:
        """Send the PUBCOMP packets in `replies`, now that the session changes that they confirm are on disk.

        If more PUBCOMPs have accumulated meanwhile, schedule them to be sent after the next write of the session state.
        """
        if replies:
            self._link.reply(replies)
        waiting = bytes(self._completions)
        self._completions = bytearray()
        self._completing = bool(waiting)
        if waiting:
            self._context.table.when_durable(partial(self._complete, waiting))

    # Ordering
    def _when_durable(self, step: Callable[[], None], size: int) -> None:
        def run() -> None:
            self._intake.pin(-size - WAITING_BYTES)
            step()

        self._intake.pin(size + WAITING_BYTES)
        self._context.table.when_durable(run)

    def _in_order(self, step: Callable[[], None], size: int, *, durable: bool = False) -> None:
        """Call `step`, a function that publishes one message, after the connection's earlier messages.

        If `durable` is set, the call also waits until the pending changes to session state are on disk.
        """

        def run() -> None:
            self._waiting -= 1
            step()

        if durable or self._waiting:
            self._waiting += 1
            self._when_durable(run, size)
        else:
            step()

    def _reply_when_durable(self, reply: bytes) -> None:
        def run() -> None:
            self._waiting_replies -= 1
            self._link.reply(reply)

        self._waiting_replies += 1
        self._when_durable(run, 0)

    def _after_earlier(self, action: Callable[[], None]) -> None:
        """Call `action` once every message that the client published earlier has been stored or refused.

        This includes the messages from its previous connections.
        """
        self._in_order(partial(self._publisher.publish, OnConfirm(lambda _: action()), pb.Message(), b"", ()), 0)

    async def drain(self) -> None:
        """Wait until every message that this connection has published so far is stored or refused."""
        if (
            self._unconfirmed
            or self._unreleased
            or self._waiting
            or self._last_fast_path_number > self._acknowledger.finished
        ):
            self._after_earlier((done := asyncio.Event()).set)
            await done.wait()


def with_remedy(error: MqttError) -> MqttError:
    """Return `error` with advice added, for a connection that is closed because of a refused message.

    The text warns that the client may resend the message forever, and names the setting that prevents this.
    """
    return MqttError(error.code, f"{error}; {_REMEDY}", error.reason)
