"""The publishing side of a connection: checks and routes messages, and acknowledges them in order once stored."""

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import NamedTuple
from zlib import crc32

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import PermissionDeniedError
from forebay.runtime.grpc.proto_wire import field_header
from forebay.store.broker.shared_publisher import OnConfirm, SharedPublisher
from forebay.store.intake import Intake
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.dispatcher import Dispatcher
from forebay.store.mqtt.errors import MqttError, Reason, violation
from forebay.store.mqtt.fields import P
from forebay.store.mqtt.link import Link
from forebay.store.mqtt.messages import stored_message
from forebay.store.mqtt.packets import PUBACK, PUBCOMP, PUBREC, RETAIN, Publish
from forebay.store.mqtt.receipts import RECEIVE_MAXIMUM, Receipt, Receipts

TOPIC_ALIAS_MAXIMUM = 16
MAX_CACHED_BYTES = 512
"""A larger header is not kept for the next message, since an idle connection would hold it."""
WAITING_BYTES = 1000
"""Estimated memory of a step that waits for the table, without its message."""
MAX_COMPLETIONS_BYTES = 6 << 16
"""One PUBCOMP for every packet identifier."""
_BODY = pb.Message.BODY_FIELD_NUMBER


class Envelope(NamedTuple):
    """A PUBLISH packet without its identifier and payload. Consecutive messages often share one."""

    head: int
    before_id: bytes
    place_of_id: slice
    after_id: bytes
    size: int
    qos: int
    retain: bool
    message: pb.Message
    serialized: bytes
    denial: MqttError | None


class Publishing:
    """A `Sender`. Methods raise `MqttError` to end the connection."""

    independent = False
    """A session's messages, receipts and will keep their order across its connections."""

    def __init__(
        self,
        link: Link,
        context: Context,
        publisher: SharedPublisher,
        receipts: Receipts,
        dispatcher: Dispatcher,
        intake: Intake,
    ) -> None:
        self.published = 0
        self._link = link
        self._context = context
        self._publisher = publisher
        self._receipts = receipts
        self._dispatcher = dispatcher
        self._intake = intake
        self._key = link.session.key
        self._envelope: Envelope | None = None
        self._aliases: dict[int, str] = {}
        self._unconfirmed: deque[tuple[int, int]] = deque()
        """The packet identifier and reason code of each message with QoS 0 or 1."""
        self._unreleased: set[int] = set()
        """The identifiers of this connection's messages with QoS 2."""
        self._completions = bytearray()
        self._completing = False
        self._waiting = self._waiting_replies = 0
        """Messages and replies that wait for the table, and so make the later ones wait."""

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
            self._envelope = envelope if envelope.size <= MAX_CACHED_BYTES else None
        packet_id = int.from_bytes(body[envelope.place_of_id])
        payload = body[envelope.size :]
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

    def deletes_retained(self, head: int, body: bytes) -> bool:
        """Return whether a PUBLISH deletes an existing retained message."""
        if not head & RETAIN or len(body) > MAX_CACHED_BYTES:
            return False
        publish, _, size = self._link.codec.publish(head, body)
        return size == len(body) and self._dispatcher.retained.has(self._key.host, publish.topic)

    def _read_envelope(self, head: int, body: bytes) -> Envelope:
        link = self._link
        denial = None
        publish, place, size = link.codec.publish(head, body)
        message = stored_message(self._with_topic(publish), link.session.key)
        try:
            link.access.check_publish(link.session.key.exchange, message.address)
        except PermissionDeniedError as error:
            denial = MqttError.of(error)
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

    def _admit(self, envelope: Envelope, packet_id: int, content: bytes, payload: bytes) -> bool:
        """Return True, or refuse a message that is forbidden or cannot be retained."""
        refusal = envelope.denial
        try:
            if envelope.retain and payload and not refusal:
                self._dispatcher.check_retained(envelope.message, len(content))
        except MqttError as error:
            refusal = error
        if refusal and not (packet_id and self._link.codec.version == 5):
            raise refusal
        if refusal:
            self._after_earlier(partial(self._refuse, PUBREC if envelope.qos == 2 else PUBACK, packet_id, refusal))
        return refusal is None

    def _submit(self, envelope: Envelope, packet_id: int, content: bytes) -> None:
        targets = self._context.route(envelope.message, envelope.retain)
        self._unconfirmed.append((packet_id, 0 if targets else Reason.NO_MATCHING_SUBSCRIBERS))
        self._publisher.publish(self, envelope.message, content, targets)

    def confirm(self, count: int, refusal: str | None) -> None:
        """See `Sender`."""
        link = self._link
        replies = []
        for _ in range(count):
            packet_id, code = self._unconfirmed.popleft()
            if refusal is not None:
                self._refuse(PUBACK, packet_id, _refused(refusal))
            elif packet_id:
                replies.append(link.codec.ack(PUBACK, packet_id, code))
        if replies:
            link.reply(b"".join(replies))

    def _refuse(self, head: int, packet_id: int, error: MqttError) -> None:
        link = self._link
        if packet_id and link.codec.version < 5:
            link.fail(error)
            return
        link.client.refused(error.reason, str(error))
        reply = link.codec.ack(head, packet_id, error.code, str(error))
        if not packet_id:
            self._context.count_drops(link.session.key, "refused")
        elif head == PUBREC:
            self._unreleased.discard(packet_id)
            self._reply_when_durable(reply)
        else:
            link.reply(reply)

    # QoS 2
    def _publish_once(self, envelope: Envelope, packet_id: int, content: bytes, payload: bytes) -> None:
        session = self._link.session
        receipts = self._receipts
        self._unreleased.add(packet_id)
        if len(self._unreleased) > RECEIVE_MAXIMUM and self._link.codec.version == 5:
            problem = f"more than {RECEIVE_MAXIMUM} messages await their PUBREL: obey the Receive Maximum"
            raise MqttError(Reason.RECEIVE_MAXIMUM_EXCEEDED, problem)
        checksum = crc32(payload, crc32(envelope.message.address.encode()))
        receipt = receipts.find(session, packet_id, checksum)
        if receipt and receipt.refusal is None:
            self._after_earlier(partial(self._answer, receipt))
        elif self._admit(envelope, packet_id, content, payload):
            # After a refusal it keeps its number, for the queues that did take it.
            receipts.store(receipt := receipt or receipts.create(session, packet_id, checksum), content)
            step = partial(receipts.publish, receipt, envelope.message, content, partial(self._answer, receipt))
            self._in_order(step, 3 * len(content), durable=bool(session.id))

    def _answer(self, receipt: Receipt) -> None:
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
        self._refuse(PUBREC, receipt.packet_id, _refused(receipt.refusal))

    def release(self, packet_id: int) -> None:
        """Handle PUBREL. The client may reuse the identifier after PUBCOMP, so that waits for the table."""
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
        """Send the PUBCOMPs that are durable, and wait for the next ones together."""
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
        """Pass a message to the publisher after the earlier ones and, if `durable`, after the table's changes."""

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
        """Call `action` when all earlier messages, of previous connections too, have their outcomes."""
        self._in_order(partial(self._publisher.publish, OnConfirm(lambda _: action()), pb.Message(), b"", ()), 0)

    async def drain(self) -> None:
        """Wait for the outcomes of the messages so far."""
        if self._unconfirmed or self._unreleased or self._waiting:
            self._after_earlier((done := asyncio.Event()).set)
            await done.wait()


def _refused(refusal: str) -> MqttError:
    return MqttError(Reason.QUOTA_EXCEEDED, f"the message was refused: {refusal}", "MESSAGE_REFUSED")
