"""Handles MQTT SUBSCRIBE and UNSUBSCRIBE packets.

The connection may close during any `await`. The code must not change the session after that.
"""

import asyncio
from collections.abc import Sequence

from forebay.common.errors import PermissionDeniedError, ServiceError
from forebay.store.access.principal import Permission
from forebay.store.broker.broker import Broker
from forebay.store.mqtt.backlogs.dispatcher import Dispatcher
from forebay.store.mqtt.connections.delivering import Delivering
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.connections.shared_consumer import SharedConsumer
from forebay.store.mqtt.sessions.session import TopicSubscription
from forebay.store.mqtt.sessions.shared_groups import queue_name
from forebay.store.mqtt.sessions.subscriptions import Subscriptions
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.packets import SUBACK, UNSUBACK, Options
from forebay.store.mqtt.wire.topics import Filter


class Subscribing:
    """Changes the subscriptions of one connection's session."""

    __slots__ = ("_broker", "_delivering", "_dispatcher", "_link", "_session", "_subscriptions")

    def __init__(
        self, link: Link, broker: Broker, subscriptions: Subscriptions, dispatcher: Dispatcher, delivering: Delivering
    ) -> None:
        self._link = link
        self._session = link.session
        self._broker = broker
        self._subscriptions = subscriptions
        self._dispatcher = dispatcher
        self._delivering = delivering

    async def subscribe(self, bodies: Sequence[bytes]) -> None:
        """Add the subscriptions from several consecutive SUBSCRIBE packets, whose bodies are `bodies`.

        The SUBACKs are sent once the subscriptions have been stored.
        """
        replies: list[bytes] = []
        try:
            for body in bodies:
                packet_id, filters = self._link.codec.subscribe(body)
                if replies and any(name in self._session.outbox.snapshots for name, _ in filters):
                    await self._answer_and_send(replies)  # Each of the two packets gets the retained messages.
                if self._link.closed:
                    return
                self._delivering.paused = True
                replies.append(await self._subscribe_all(packet_id, filters))
        except MqttError:
            await self._answer(replies)
            raise
        await self._answer(replies)
        self._delivering.paused = False

    async def _answer_and_send(self, replies: list[bytes]) -> None:
        await self._answer(replies)
        replies.clear()
        self._delivering.paused = False
        self._delivering.send()

    async def _subscribe_all(self, packet_id: int, filters: Sequence[tuple[str, Options]]) -> bytes:
        """Subscribe to the topic filters of one SUBSCRIBE packet, and return the encoded SUBACK."""
        codes = list[int]()
        problem = ""
        for name, options in filters:
            try:
                codes.append(await self._subscribe(name, options))
            except (MqttError, ServiceError) as cause:
                error = MqttError.of(cause)
                if self._link.codec.version == 3:  # It has no code for a refusal.
                    raise error from None
                self._link.client.refused(error.reason, problem := str(error))
                codes.append(error.code)
            await asyncio.sleep(0)  # A filter can match all retained messages.
            if self._link.closed:
                break
        return self._link.codec.suback(SUBACK, packet_id, codes, problem)

    async def _subscribe(self, name: str, options: Options) -> int:
        session = self._session
        parsed = Filter.parse(name)
        self._check_access(parsed)
        is_new = name not in session.subscriptions
        if parsed.group:  # A message that one member leaves unacknowledged goes to another, which rules out QoS 2.
            options = options._replace(qos=min(options.qos, 1))
        elif self._link.codec.is_bridge:
            options = options._replace(no_local=True, retain_as_published=True)
        self._subscriptions.add(session, name, TopicSubscription(parsed, options, self._dispatcher.log.next))
        if parsed.group:
            try:
                await self._consume(name, parsed)
            except ServiceError:
                if is_new and not self._link.closed:
                    self._subscriptions.remove(session, name)
                raise
        elif options.retain_handling == 0 or (options.retain_handling == 1 and is_new):
            self._dispatcher.add_retained(session, name)
        return options.qos

    def _check_access(self, parsed: Filter) -> None:
        access = self._link.access
        key = self._session.key
        access.check(Permission.READ, "exchange", key.exchange)
        has_filters = access.principal.has_filters(key.exchange)
        # A wide subscription is filtered by message. That of a group cannot be, because its members share one queue.
        if parsed.group and has_filters:
            if not access.principal.may_use_topic(Permission.READ, key.exchange, parsed.binding_key):
                problem = (
                    f"{key.device or key.user!r} may not read all of {parsed.pattern!r}, as a shared subscription must"
                )
                remedy = "narrow it to lie within one subscribe filter of the StoreUser, and outside its deny filters"
                raise PermissionDeniedError(f"{problem}: {remedy}", reason="ACCESS_DENIED")
        elif parsed.group or not (has_filters or self._link.codec.is_bridge):
            access.check_topic(Permission.READ, self._broker.exchanges.get(key.exchange), parsed.binding_key)
        # A team must not take messages from the groups of other teams.
        needs_queue = parsed.group and (access.principal.team or not has_filters)
        for permission in (Permission.CONFIGURE, Permission.READ) if needs_queue else ():
            access.check(permission, "queue", queue_name(key.host, parsed))

    async def _consume(self, name: str, parsed: Filter) -> None:
        queue = await self._subscriptions.groups.open(self._session.key.host, parsed)
        if not self._link.closed:
            self._delivering.shared = self._delivering.shared or SharedConsumer(
                self._link,
                self._broker.subscription,
                self._subscriptions.groups.limits,
                self._delivering.window,
                self._delivering.send,
            )
            self._delivering.shared.start(name, queue)

    async def resume_shared(self) -> None:
        """Start consuming from the queues of a session's shared subscriptions after its client reconnects.

        Subscriptions that the client's permissions no longer allow are skipped.
        """
        for name, subscription in list(self._session.subscriptions.items()):
            if subscription.filter.group and not self._link.closed:
                try:
                    self._check_access(subscription.filter)
                except PermissionDeniedError as error:
                    self._link.client.refused(error.reason, error.message)
                else:
                    await self._consume(name, subscription.filter)

    async def unsubscribe(self, bodies: Sequence[bytes]) -> None:
        """Remove the subscriptions named in several consecutive UNSUBSCRIBE packets, whose bodies are `bodies`.

        The UNSUBACKs are sent once the removals have been stored.
        """
        replies = []
        try:
            for body in bodies:
                replies.append(self._unsubscribe_all(body))  # noqa: PERF401 - an error keeps the earlier replies
        except MqttError:
            await self._answer(replies)
            raise
        await self._answer(replies)

    def _unsubscribe_all(self, body: bytes) -> bytes:
        packet_id, names = self._link.codec.unsubscribe(body)
        codes = []
        for name in names:
            if self._delivering.shared:
                self._delivering.shared.stop(name)
            self._session.outbox.set_snapshot(name, None)
            removed = self._subscriptions.remove(self._session, name)
            codes.append(Reason.SUCCESS if removed else Reason.NO_SUBSCRIPTION_EXISTED)
        return self._link.codec.suback(UNSUBACK, packet_id, codes)

    async def _answer(self, replies: Sequence[bytes]) -> None:
        if replies and not self._link.closed:
            self._dispatcher.commit(self._session, (durable := asyncio.Event()).set)
            await durable.wait()
            self._link.reply(b"".join(replies))
