"""Checks the batches of Publish and Send calls against the broker's exchanges and the caller's permissions."""

from collections.abc import AsyncIterator, Callable
from contextlib import suppress

from google.protobuf.message import DecodeError

from forebay.api.queue_settings import MAX_DELAY_MS
from forebay.common.errors import InvalidArgumentError, NotFoundError, PermissionDeniedError, invalid_field
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import MigrationOctets
from forebay.protocols.store.copy_keys import copies_of
from forebay.store.amqp_codec.edited_fields import apply_edits
from forebay.store.amqp_codec.errors import AmqpError
from forebay.store.amqp_codec.frames import CONTENT, FRAME_MAX
from forebay.store.amqp_codec.properties import Properties
from forebay.store.broker.arguments import invalid
from forebay.store.broker.session import Session
from forebay.store.grpc.migrated_messages import prepare_migrated
from forebay.store.listeners.traffic import Traffic
from forebay.store.queueing.publishing.messages import Messages, PublishBatch, malformed_messages
from forebay.store.queueing.publishing.pending_confirm import Fault
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE

MAX_REASON_LENGTH = 1000
MESSAGE_FAULTS = InvalidArgumentError, NotFoundError, PermissionDeniedError


class CheckedBatches:
    """Iterator that validates and authorizes the message batches of one publish call.

    It is a class because a generator would keep the last batch in memory while it is suspended.
    """

    def __init__(
        self,
        batches: AsyncIterator[PublishBatch],
        session: Session,
        refused: Callable[[str], None] = lambda _: None,
        traffic: Traffic | None = None,
        *,
        isolates_faults: bool | None = None,
    ) -> None:
        """Wrap the batches of one publish call, to check them with the permissions of `session`.

        If `isolates_faults` is true, an invalid message is refused without failing the call, and `refused` is called
        with the reason. If it is None, the first batch chooses the behavior.
        """
        self.may_have_waited = False
        """Whether `check` may have paused to wait for an internal queue to open.

        If so, other tasks may have run meanwhile, and the caller should check its permissions again.
        """
        self._batches = batches
        self._session = session
        self._refused = refused
        self._traffic = traffic or Traffic()
        self._isolates_faults = isolates_faults
        self._is_forwarding: bool | None = None

    def __aiter__(self) -> CheckedBatches:
        return self

    async def check(self, batch: PublishBatch | None = None) -> PublishBatch:
        """Validate and authorize a batch, and return it ready to publish. The default is the call's next batch.

        An invalid message raises `ServiceError`, unless the call has chosen to have such messages refused individually.
        Invalid migrated messages are refused individually in either case.
        """
        if batch is None:
            batch = await anext(self._batches)
        if self._isolates_faults is None:
            self._isolates_faults = batch.isolate_faults
        if self._is_forwarding is None:
            self._is_forwarding = batch.messages.forwarding
        try:
            must_prepare = bool(batch.messages.contents) and self._check(batch.messages)
        except (DecodeError, *MESSAGE_FAULTS) as error:
            if not self._isolates_faults:
                raise malformed_messages() if isinstance(error, DecodeError) else error from None
            batch = batch._replace(messages=self._without_faults(batch.messages))
            must_prepare = True
        if must_prepare:
            self.may_have_waited = True
            await self._prepare(batch.messages)
        if batch.migration is not None:
            batch = batch._replace(messages=self._migrated(batch.migration, batch.messages), migration=None)
        batch.messages.forwarding = self._is_forwarding
        self._traffic.published += len(batch.messages)
        if origin := batch.messages.origin:
            origin.publisher = self._session.publisher_name(origin.publisher)
        return batch._replace(publisher=self._session.publisher_name(batch.publisher)) if batch.publisher else batch

    __anext__ = check

    def _migrated(self, migration: MigrationOctets, others: Messages) -> Messages:
        if others.contents:
            raise invalid_field("migration", "is set together with messages: send them in separate requests")
        self._session.check_migration(migration.queue)
        queue = self._session.broker.queue(migration.queue)
        if queue.state == pb.QUEUE_STATE_RUNNING:
            queue.use()  # The TTL of the messages starts again, so `x-expires` must too.
        messages = prepare_migrated(migration.messages, migration.queue, self._dead_letter_target)
        messages.origin = others.origin
        for fault in messages.faults.values():
            self._refused(fault)
        return messages

    def _dead_letter_target(self, queue: str) -> tuple[str | None, str | None]:
        broker = self._session.broker
        return broker.queue(queue).spec.dead_letter_target if broker.has_queue(queue) else (None, None)

    def _without_faults(self, messages: Messages) -> Messages:
        """Validate the messages one by one, and return a batch that records why any were refused.

        An empty message replaces each refused one, so that the sequence numbers stay the same.
        """
        checked: list[pb.Message] = []
        faults: dict[int, Fault] = {}
        faulty: dict[int, pb.Message] = {}
        for position, content in enumerate(messages.contents):
            try:
                checked.append(self._check_one(content, messages.unparsed.get(position)))
            except MESSAGE_FAULTS as error:
                checked.append(pb.Message())
                faults[position] = Fault(error.message[:MAX_REASON_LENGTH])
                faults[position].code = error.code.value[0]
                self._refused(faults[position])
                if position not in messages.unparsed:
                    with suppress(DecodeError):
                        faulty[position] = _routable(content)
        rest = Messages.of(checked)
        rest.origin = messages.origin
        rest.faults = faults
        rest.faulty = faulty
        return rest

    def _check_one(self, content: bytes, known_error: InvalidArgumentError | None) -> pb.Message:
        if known_error:
            raise known_error
        try:
            message = pb.Message.FromString(content)
        except DecodeError:
            raise malformed_messages() from None
        self._check(Messages([content], lambda: [message]))
        return message

    async def _prepare(self, messages: Messages) -> None:
        if any(message.delay_ms for message in messages.read):
            await self._session.prepare_delay()
        if any(message.retain for message in messages.read):
            await self._session.broker.mqtt.open()

    def _check(self, messages: Messages) -> bool:
        """Check that the client may publish each of these messages, and raise `ServiceError` if not.

        Return whether any of them has a delay or is a retained MQTT message.
        """
        if messages.unparsed:
            raise next(iter(messages.unparsed.values()))
        session = self._session
        restricted = self._session.principal.restricted
        if len(messages.contents) > 1 and messages.plain_address is not None:
            if restricted or messages.plain_exchange:
                session.check_publish(messages.plain_exchange or TOPIC_EXCHANGE, messages.plain_address)
            return False
        allowed: set[tuple[str, str]] = set()
        must_prepare = False
        for at, message in enumerate(messages.read):
            has_exchange = message.HasField("exchange")
            if has_exchange or restricted:
                route = message.exchange if has_exchange else TOPIC_EXCHANGE, message.address
                if route not in allowed:
                    session.check_publish(*route)
                    allowed.add(route)
            for key in copies_of(message) if restricted else ():
                session.check_publish(message.exchange, key)
            if message.amqp_properties and self._check_properties(message):
                messages.contents[at] = message.SerializeToString()
            if message.delay_ms or message.retain or message.HasField("mqtt"):
                self._check_delay(message)
                self._check_mqtt(message)
                must_prepare |= message.retain or message.delay_ms > 0
        return must_prepare

    def _check_delay(self, message: pb.Message) -> None:
        if message.only_queue and (message.delay_ms or message.retain):
            raise invalid("messages.only_queue", message.only_queue, "no value in a delayed or retained message")
        if message.delay_ms > MAX_DELAY_MS:
            raise invalid("messages.delay_ms", message.delay_ms, f"at most {MAX_DELAY_MS}")

    def _check_mqtt(self, message: pb.Message) -> None:
        """Validate a message's MQTT retain flag, and the details of its original MQTT sender if it is forwarded.

        The sender's user, device and client ID are cleared unless the caller may impersonate others. These edits take
        effect because a message with sender details is serialized again for storage.
        """
        gateway = self._session.broker.mqtt
        if message.retain:
            gateway.check_retained(message)
        if (origin := message.mqtt).forwarded:
            gateway.check_origin(origin)
            origin.retain = False
            if not self._session.principal.may_impersonate:
                origin.user = origin.device = origin.client_id = ""

    def _check_properties(self, message: pb.Message) -> bool:
        """Validate a message's `amqp_properties`, and reconcile them with its protobuf fields.

        Raise an error if they are malformed or too large, which would break an AMQP consumer's connection. Also raise
        an error if their `user_id` names another user, unless the caller may impersonate others. Return whether the
        message was changed.
        """
        start = message.amqp_properties[:20]
        limit = FRAME_MAX - CONTENT.size
        try:
            is_changed = len(message.amqp_properties) <= limit and apply_edits(message)
            if len(message.amqp_properties) > limit:
                raise invalid("messages.amqp_properties", start, f"at most {limit} bytes, including edited headers")
            properties = Properties.decode(message.amqp_properties)
            properties.headers()
        except AmqpError as error:
            raise invalid("messages.amqp_properties", start, f"those of a delivered message ({error})") from None
        self._session.check_user_id(properties.text("user_id"))
        return is_changed


def _routable(content: bytes) -> pb.Message:
    """Parse a refused message so that its target queues can still be determined.

    Its AMQP properties are removed if they are malformed. Raises `DecodeError`.
    """
    message = pb.Message.FromString(content)
    try:
        Properties.decode(message.amqp_properties).headers()
    except AmqpError:
        message.ClearField("amqp_properties")
    return message
