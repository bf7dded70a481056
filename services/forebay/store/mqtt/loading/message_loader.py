"""Imports another broker's retained messages, queued messages, and QoS 2 messages that await PUBREL."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from operator import attrgetter
from typing import NamedTuple

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.broker import Broker
from forebay.store.broker.mqtt_log import MQTT_LOG
from forebay.store.broker.shared_publisher import OnConfirm, Origin
from forebay.store.mqtt.loading.backlog_room import BacklogRoom, Gaps
from forebay.store.mqtt.loading.ledger import Ledger, digest
from forebay.store.mqtt.loading.logins import Logins
from forebay.store.mqtt.loading.outcomes import Outcomes
from forebay.store.mqtt.server import MqttServer
from forebay.store.mqtt.sessions.receipts import checksum_of
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.fields import P, Reader, with_length
from forebay.store.mqtt.wire.messages import ClientKey, stored_message
from forebay.store.mqtt.wire.packets import FORWARDED, Publish

_BEYOND_THE_LOG = 1 << 63
_REFUSED_BEFORE = "there was no room before the Store was interrupted: try again"


class _Ready(NamedTuple):
    """An imported message that is ready to publish, with the indexes of the request items that it covers."""

    number: int
    message: pb.Message
    targets: tuple[str, ...]
    items: Sequence[int]


class MessageLoader:
    """Imports the messages in one `LoadMqttState` request, which come from another MQTT broker.

    A retained message is only retained, and a queued message goes only to the sessions that were waiting for it. A
    received QoS 2 message that awaits PUBREL is routed like a published one.
    """

    def __init__(
        self, broker: Broker, server: MqttServer, logins: Logins, ledger: Ledger, gaps: Gaps, host: str
    ) -> None:
        self._broker = broker
        self._server = server
        self._context = server.context
        self._sessions = server.sessions
        self._logins = logins
        self._ledger = ledger
        self._gaps = gaps
        self._host = host
        self._outcomes: Outcomes
        self._room: BacklogRoom
        self._refused_before: set[int] | None = None
        """The indexes of the items that an earlier, interrupted attempt at this import request refused.

        It is None on the first attempt. A retry must refuse exactly the same items, because the other messages may
        already be stored.
        """

    async def load(self, messages: Sequence[pb.LoadedMessage]) -> Outcomes:
        """Import the messages that have not been imported before, and return the outcome of each item.

        The record that they were imported becomes durable at the next flush of the session table.
        """
        digests = [value for message in messages for value in self._digests(message)]
        ids = [message.id for message in messages]
        self._outcomes = outcomes = Outcomes(digests, self._ledger.known(digests, ids))
        if not any(map(outcomes.is_open, range(len(digests)))):
            return outcomes
        request = digest(*digests)
        self._refused_before = self._ledger.refused(request)
        await self._catch_up()
        self._room = BacklogRoom(self._server, self._host)
        ready = list(self._prepare_all(messages, queued=True))
        origin = self._ledger.begin(request, outcomes.refused)
        await self._context.table.flush()
        await self._catch_up()
        # Nothing may be published between the comparison with the present values and the publishing.
        ready += self._prepare_all(messages, queued=False)
        ready.sort(key=attrgetter("number"))
        positions, refusals = self._publish(ready, origin)
        for entry, refusal in zip(ready, await asyncio.gather(*refusals), strict=True):
            outcomes.set(entry.items, pb.LOAD_OUTCOME_REFUSED if refusal else pb.LOAD_OUTCOME_LOADED, refusal or "")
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
        heeded = self._logins.heeded
        return [digest(str(own), heeded(to.user), to.client_id) for to in loaded.recipients] or [own]

    def _prepare_all(self, messages: Sequence[pb.LoadedMessage], *, queued: bool) -> Iterator[_Ready]:
        first = 0
        for number, loaded in enumerate(messages):
            items = range(first, first := first + max(1, len(loaded.recipients)))
            if bool(loaded.recipients) != queued:
                continue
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
            if accepted := self._add_recipients(loaded, message, items):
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
        """Reserve quota for a retained message that is imported from another broker.

        Return False if the topic already has a newer retained message. A message that was published directly to this
        Store always counts as newer. Raises `MqttError`.
        """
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
        """Record the packet ID of an imported QoS 2 message in its publisher's session, if that is offline.

        If the publisher never got PUBREC and resends the message, it is then recognized as a duplicate. A packet ID
        that the session already tracks is left alone.
        """
        session = self._sessions.by_key.get(self._logins.key_of(self._host, loaded.user, loaded.client_id))
        receipts = self._sessions.receipts
        if session and not session.connection and not receipts.has(session, loaded.packet_id):
            receipts.store(receipts.create(session, loaded.packet_id, checksum_of(message.address, message.body)))

    def _add_recipients(self, loaded: pb.LoadedMessage, message: pb.Message, items: range) -> list[int]:
        """Address an imported message to those of its recipient sessions that can accept it.

        `items` has the index of each recipient in the import request. Return the indexes of the accepted recipients.
        """
        candidates = list(self._find_recipients(loaded, items))
        # The names are part of the size that counts toward the limits.
        size = message.ByteSize() + pb.MqttOrigin(recipients=(to for _, _, to in candidates)).ByteSize()
        accepted: list[int] = []
        for item, session, recipient in candidates:
            if self._refused_before is None:
                problem = self._gaps.problem(session, loaded.id) or self._room.reserve(
                    session,
                    size,
                    feeds=max(1, len(recipient.identifiers)),
                    is_unsent=not recipient.packet_id,
                    is_first=not accepted,
                )
            else:
                problem = _REFUSED_BEFORE if item in self._refused_before else ""
            if problem:
                self._gaps.add(session, loaded.id, problem)
                self._outcomes.refuse([item], problem)
            else:
                message.mqtt.recipients.append(recipient)
                accepted.append(item)
                if not self._logins.may_receive(session.key, message.address):
                    client = f"the client {session.key.client_id!r} of the user {session.key.user!r}"
                    self._outcomes.warn(item, f"{client} may not read their topics: allow that before it connects")
        return accepted

    def _find_recipients(
        self, loaded: pb.LoadedMessage, items: range
    ) -> Iterator[tuple[int, ClientSession, pb.MqttRecipient]]:
        for item, recipient in zip(items, loaded.recipients, strict=True):
            if not self._outcomes.is_open(item):
                continue
            try:
                key = self._logins.key_of(self._host, recipient.user, recipient.client_id)
            except (MqttError, ServiceError) as error:
                self._outcomes.refuse([item], error)
                continue
            session = self._sessions.by_key.get(key)
            if session and session.id:
                yield item, session, _resolved(recipient, session)
            else:
                self._outcomes.set([item], pb.LOAD_OUTCOME_SUPERSEDED)

    def _publish(self, ready: Sequence[_Ready], first: Origin) -> tuple[range, list[asyncio.Future[str | None]]]:
        """Publish imported messages.

        Return their range of positions in the MQTT message log, and a future for each. A future's result is the reason
        for a refusal, or None.
        """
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
