"""Loads the retained, queued and unreleased messages of another broker."""

import asyncio
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError
from forebay.store.broker.broker import Broker
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.broker.shared_publisher import OnConfirm, Origin
from forebay.store.mqtt.errors import MqttError, Reason
from forebay.store.mqtt.fields import P, Reader, with_length
from forebay.store.mqtt.loading.ledger import Ledger, digest
from forebay.store.mqtt.loading.logins import Logins
from forebay.store.mqtt.loading.outcomes import Outcomes
from forebay.store.mqtt.messages import ClientKey, stored_message
from forebay.store.mqtt.packets import FORWARDED, Publish
from forebay.store.mqtt.receipts import checksum_of
from forebay.store.mqtt.server import MqttServer
from forebay.store.mqtt.session import ClientSession

_BEYOND_THE_LOG = 1 << 63


class _Ready(NamedTuple):
    """A message to publish, and the items that it stands for."""

    number: int
    message: pb.Message
    targets: tuple[str, ...]
    items: Sequence[int]


class MessageLoader:
    """Serves one request. Retained and queued messages reach no queue and no other subscriber."""

    def __init__(self, broker: Broker, server: MqttServer, logins: Logins, ledger: Ledger, host: str) -> None:
        self._broker = broker
        self._server = server
        self._context = server.context
        self._sessions = server.sessions
        self._logins = logins
        self._ledger = ledger
        self._host = host
        self._outcomes: Outcomes
        self._added_messages: Counter[ClientSession] = Counter()
        self._added_bytes: Counter[ClientSession] = Counter()

    async def load(self, messages: Sequence[pb.LoadedMessage]) -> Outcomes:
        """Store what the Store has never had. The next flush of the table records that."""
        digests = [each for message in messages for each in self._digests(message)]
        ids = [each.id for each in messages]
        self._outcomes = outcomes = Outcomes(digests, self._ledger.known(digests, ids))
        if not any(map(outcomes.is_open, range(len(digests)))):
            return outcomes
        origin = self._ledger.begin(request := digest(*digests))
        await self._context.table.flush()
        await self._catch_up()
        # Nothing may be published between the comparison with the present values and the publishing.
        positions, refusals = self._publish(ready := list(self._prepare_all(messages)), origin)
        for each, refusal in zip(ready, await asyncio.gather(*refusals), strict=True):
            outcomes.set(each.items, pb.LOAD_OUTCOME_REFUSED if refusal else pb.LOAD_OUTCOME_LOADED, refusal or "")
        self._ledger.add(outcomes.final, ids, positions)
        self._ledger.finish(request)
        await self._catch_up()
        return outcomes

    async def _catch_up(self) -> None:
        self._broker.publisher.flush()
        await self._sessions.dispatcher.catch_up()
        await self._server.open()

    def _digests(self, loaded: pb.LoadedMessage) -> list[int]:
        own = digest(self._host, loaded.id, loaded.topic, bool(loaded.packet_id), content=loaded.payload)
        return [digest(str(own), each.user, each.client_id) for each in loaded.recipients] or [own]

    def _prepare_all(self, messages: Sequence[pb.LoadedMessage]) -> Iterator[_Ready]:
        first = 0
        for number, loaded in enumerate(messages):
            items = range(first, first := first + max(1, len(loaded.recipients)))
            if 0 < loaded.expires_ms <= self._context.now_ms:
                self._outcomes.set(items, pb.LOAD_OUTCOME_EXPIRED)
            if any(map(self._outcomes.is_open, items)):
                try:
                    yield from self._prepare(number, loaded, items)
                except (MqttError, ServiceError) as error:
                    self._outcomes.refuse(items, error)

    def _prepare(self, number: int, loaded: pb.LoadedMessage, items: range) -> Iterator[_Ready]:
        message = self._stored_form(loaded)
        if loaded.packet_id:
            message.mqtt.retain = loaded.retain and self._reserve_retained(loaded, message)
            self._remember_receipt(loaded, message)
            yield _Ready(number, message, self._context.route(message, message.mqtt.retain), items)
            return
        message.mqtt.loaded = True
        message.mqtt.retain = not loaded.recipients
        if loaded.recipients:
            if problem := self._server.space.full.get(self._host):
                raise MqttError(Reason.QUOTA_EXCEEDED, problem)
            if accepted := list(self._add_recipients(loaded, message, items)):
                yield _Ready(number, message, (MQTT_LOG,), accepted)
        elif self._reserve_retained(loaded, message):
            yield _Ready(number, message, (MQTT_LOG,), items)
        else:
            self._outcomes.set(items, pb.LOAD_OUTCOME_SUPERSEDED)

    def _stored_form(self, loaded: pb.LoadedMessage) -> pb.Message:
        properties = Reader(with_length(loaded.properties)).properties(FORWARDED)
        sender = ClientKey(self._host, "", "", "")
        with suppress(MqttError, ServiceError):  # A message outlasts the login of its publisher.
            sender = self._logins.key_of(self._host, loaded.user, loaded.client_id)
        if loaded.expires_ms:
            properties[P.MESSAGE_EXPIRY] = min(-((self._context.now_ms - loaded.expires_ms) // 1000), 0xFFFFFFFF)
        message = stored_message(Publish(loaded.topic, loaded.qos, False, properties), sender)
        message.body = loaded.payload
        if problem := self._broker.size_problem(message.ByteSize()):
            raise MqttError(Reason.PACKET_TOO_LARGE, f"a message to {loaded.topic!r} is refused: {problem}")
        return message

    def _reserve_retained(self, loaded: pb.LoadedMessage, message: pb.Message) -> bool:
        """Return False if the Store's value is newer, which any is that was not loaded. Raises `MqttError`."""
        dispatcher = self._sessions.dispatcher
        changed_since = partial(dispatcher.retained.changed_since, self._host, loaded.topic)
        if changed_since(_BEYOND_THE_LOG):  # That message may still be refused.
            raise MqttError(Reason.SERVER_UNAVAILABLE, f"{loaded.topic!r} is being changed: try again in a minute")
        if changed_since(0) and not self._ledger.precedes(loaded.id, changed_since):
            return False
        if message.body:
            dispatcher.check_retained(message, message.ByteSize())
        return True

    def _remember_receipt(self, loaded: pb.LoadedMessage, message: pb.Message) -> None:
        """Recognize the message if its publisher sends it again, for want of PUBREC."""
        session = self._sessions.by_key.get(self._logins.key_of(self._host, loaded.user, loaded.client_id))
        receipts = self._sessions.receipts
        if session and not session.connection and not receipts.has(session, loaded.packet_id):
            receipts.store(receipts.create(session, loaded.packet_id, checksum_of(message.address, message.body)))

    def _add_recipients(self, loaded: pb.LoadedMessage, message: pb.Message, items: range) -> Iterator[int]:
        """Name the sessions that take a message in it, and yield their items."""
        size = message.ByteSize()
        for item, recipient in zip(items, loaded.recipients, strict=True):
            if not self._outcomes.is_open(item):
                continue
            try:
                session = self._sessions.by_key.get(
                    self._logins.key_of(self._host, recipient.user, recipient.client_id)
                )
                if session and session.id:
                    self._reserve_backlog(session, size, is_unsent=not recipient.packet_id)
                    message.mqtt.recipients.append(_resolved(recipient, session))
                    yield item
                else:
                    self._outcomes.set([item], pb.LOAD_OUTCOME_SUPERSEDED)
            except (MqttError, ServiceError) as error:
                self._outcomes.refuse([item], error)

    def _reserve_backlog(self, session: ClientSession, size: int, *, is_unsent: bool) -> None:
        """Refuse a message for which the session would drop another."""
        settings = self._context.settings
        count = session.outbox.unsent + self._added_messages[session] + is_unsent
        size_bytes = session.outbox.size_bytes + self._added_bytes[session] + size
        if count > settings.max_session_messages or size_bytes > settings.max_session_bytes:
            problem = f"the backlog of the client {session.key.client_id!r} is full"
            raise MqttError(Reason.QUOTA_EXCEEDED, f"{problem}: raise spec.mqtt.maxSessionMessages or maxSessionBytes")
        self._added_messages[session] += is_unsent
        self._added_bytes[session] += size

    def _publish(self, ready: Sequence[_Ready], first: Origin) -> tuple[range, list[asyncio.Future[str | None]]]:
        """Return the positions that the messages take in the log, and the future refusal of each."""
        publisher = self._broker.publisher
        publisher.flush()
        start = self._sessions.dispatcher.end
        refusals: list[asyncio.Future[str | None]] = []
        for number, message, targets, _ in ready:
            refusals.append(refusal := asyncio.get_running_loop().create_future())
            origin = first._replace(number=first.number + number)
            publisher.publish(OnConfirm(refusal.set_result), message, message.SerializeToString(), targets, origin)
        publisher.flush()
        return range(start, self._sessions.dispatcher.end), refusals


def _resolved(recipient: pb.MqttRecipient, session: ClientSession) -> pb.MqttRecipient:
    resolved = pb.MqttRecipient()
    resolved.CopyFrom(recipient)
    _, resolved.user, resolved.device, _ = session.key
    resolved.session = session.id
    return resolved
