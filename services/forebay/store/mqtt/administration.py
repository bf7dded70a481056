"""Lists and deletes MQTT sessions and retained messages, and reports the metrics."""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from fnmatch import fnmatchcase
from itertools import islice
from typing import get_args

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.common.errors import FailedPreconditionError, FieldViolation, InvalidArgumentError, NotFoundError
from forebay.common.qualified_names import qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.principal import Principal
from forebay.store.broker.arguments import invalid
from forebay.store.broker.listing import Listing
from forebay.store.broker.session import Session
from forebay.store.mqtt.backlogs.feeds import missed_by
from forebay.store.mqtt.backlogs.trimmer import SESSIONS_PER_TURN
from forebay.store.mqtt.context import Drop
from forebay.store.mqtt.loading.loader import StateLoader
from forebay.store.mqtt.retained.retained import RetainedTopic
from forebay.store.mqtt.retained.retained_deletion import delete_topics
from forebay.store.mqtt.server import MqttServer
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.packets import MAX_CLIENT_ID_BYTES
from forebay.store.mqtt.wire.topics import Filter, swap_separators
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE

LISTED_FILTERS = 20


class MqttAdministration:
    """Handles the API calls that list, delete and import MQTT sessions and retained messages.

    `hosts` returns the names of the Store's virtual hosts.
    """

    def __init__(self, server: MqttServer, hosts: Callable[[], Iterable[str]], loader: StateLoader) -> None:
        self._loader = loader
        self._server = server
        self._sessions = server.sessions
        self._context = server.context
        self._hosts = hosts

    async def _visible(self, caller: Principal, client_id: str) -> list[ClientSession]:
        if self._server.in_use.is_set():
            await self._server.open()
        visible = (
            item for item in self._sessions.by_key.values() if not caller.restricted or item.key.user == caller.name
        )
        return [session for session in visible if client_id in ("", session.key.client_id)]

    async def list_sessions(
        self, caller: Principal, request: pb.ListSessionsRequest
    ) -> Listing[ClientSession, pb.SessionStatus]:
        """Return the MQTT sessions, oldest first. If the request has a client ID, return only those with that ID.

        A caller with restricted permissions sees only its own user's sessions.
        """
        visible = await self._visible(caller, request.client_id)
        return Listing(
            visible, lambda session: (session.serial,), self._trimmed_status, portable=False, exists=self._exists
        )

    def _exists(self, session: ClientSession) -> bool:
        return self._sessions.by_key.get(session.key) is session

    def _trimmed_status(self, session: ClientSession) -> pb.SessionStatus:
        self._sessions.dispatcher.trimmer.trim(session)
        return _status(session)

    async def delete_sessions(self, caller: Principal, request: pb.DeleteSessionRequest) -> pb.DeleteSessionResponse:
        """Delete MQTT sessions, and wait until the deletion is durable.

        The request gives either a client ID or criteria for selecting offline sessions.
        """
        if request.HasField("offline"):
            return await self._delete_offline(caller, request)
        found = await self._visible(caller, request.client_id) if request.client_id else []
        found = [session for session in found if request.user in ("", session.key.user)]
        if not found:
            raise NotFoundError(f"no session has the client ID {request.client_id!r:.260}: list the sessions")
        if len(found) > 1 and not request.user:
            raise FailedPreconditionError(
                f"{len(found)} sessions have that client ID: name the user", reason="AMBIGUOUS"
            )
        messages = sum(map(_pending, found))
        for session in found:
            session.expiry = 0
            if session.connection:
                session.connection.fail(
                    MqttError(Reason.ADMINISTRATIVE_ACTION, "an administrator has deleted the session")
                )
            else:
                self._sessions.end(session)
        await self._context.table.flush()
        return pb.DeleteSessionResponse(sessions=len(found), messages=messages)

    async def _delete_offline(self, caller: Principal, request: pb.DeleteSessionRequest) -> pb.DeleteSessionResponse:
        _check_selection(request)
        selection = request.offline
        left_by_ms = self._context.now_ms - selection.offline_for.ToMilliseconds()
        deleted = pb.DeleteSessionResponse()
        for number, session in enumerate(await self._visible(caller, ""), 1):
            if not number % SESSIONS_PER_TURN:
                await asyncio.sleep(0)
                await self._server.open()
            key = session.key
            if (
                self._exists(session)
                and session.ends_ms
                and session.left_ms <= left_by_ms
                and request.user in ("", key.user)
                and fnmatchcase(key.client_id, selection.client_id_pattern)
            ):
                deleted.sessions += 1
                deleted.messages += _pending(session)
                if not selection.dry_run:
                    self._sessions.end(session)
        await self._context.table.flush()
        return deleted

    async def delete_retained(self, session: Session, request: pb.DeleteRetainedRequest) -> int:
        """Delete the retained messages that match the request's topic filter, and return their number.

        Messages that the caller may not read are kept.
        """
        found = await self._readable(session.principal, request.filter)
        if topics := sorted(item.topic for item in found if item.host == request.virtual_host):
            await delete_topics(session, request, topics)
            await self._sessions.dispatcher.catch_up()
        return len(topics)

    async def load_state(self, session: Session, request: pb.LoadMqttStateRequest) -> pb.LoadMqttStateResponse:
        """Load the MQTT sessions or messages of another broker; see `StateLoader`."""
        return await self._loader.load(session, request)

    async def list_retained(
        self, caller: Principal, request: pb.ListRetainedRequest
    ) -> Listing[RetainedTopic, pb.RetainedMessage]:
        """Return the retained messages that the caller may read, by virtual host and topic."""
        return Listing(await self._readable(caller, request.filter), lambda entry: (entry.host, entry.topic), _describe)

    async def _readable(self, caller: Principal, topic_filter: str) -> Iterable[RetainedTopic]:
        try:
            pattern = topic_filter and Filter.parse(topic_filter).pattern
        except MqttError as error:
            raise InvalidArgumentError(str(error), violations=[FieldViolation("filter", str(error))]) from None
        if not self._server.in_use.is_set():
            return ()
        await self._server.open()
        retained = self._sessions.dispatcher.retained
        now_ms = self._context.now_ms
        if pattern:
            found = [item for host in self._hosts() for item in retained.matching(host, pattern, now_ms)]
        else:
            found = retained.all(now_ms)
        if caller.restricted:
            found = [
                item
                for item in found
                if caller.may_receive(qualify(item.host, TOPIC_EXCHANGE), swap_separators(item.topic))
            ]
        return found


def _check_selection(request: pb.DeleteSessionRequest) -> None:
    pattern = request.offline.client_id_pattern
    if request.client_id:
        raise invalid("client_id", request.client_id, "none together with offline")
    if not 0 < len(pattern) <= MAX_CLIENT_ID_BYTES:
        raise invalid("offline.client_id_pattern", pattern[:20], f"1 to {MAX_CLIENT_ID_BYTES} characters, such as *")
    if (milliseconds := request.offline.offline_for.ToMilliseconds()) < 0:
        raise invalid("offline.offline_for", f"{milliseconds}ms", "0 or more")


def _pending(session: ClientSession) -> int:
    return session.outbox.unsent + len(session.outbox.in_flight)


def _status(session: ClientSession) -> pb.SessionStatus:
    status = pb.SessionStatus(
        connected=session.connection is not None,
        persistent=bool(session.expiry),
        subscriptions=len(session.subscriptions),
        filters=islice(session.subscriptions, LISTED_FILTERS),
        pending=session.outbox.unsent,
        pending_bytes=session.outbox.size_bytes,
        in_flight=len(session.outbox.in_flight),
        dropped=session.dropped + missed_by(session),
    )
    status.virtual_host, status.user, status.device, status.client_id = session.key
    if session.ends_ms:
        status.expires.FromMilliseconds(session.ends_ms)
    return status


def _describe(retained: RetainedTopic) -> pb.RetainedMessage:
    message = pb.RetainedMessage(virtual_host=retained.host, topic=retained.topic, qos=retained.qos, size=retained.size)
    message.time.FromMilliseconds(retained.taken_ms)
    if retained.expires_ms:
        message.expires.FromMilliseconds(retained.expires_ms)
    return message


def collect(server: MqttServer) -> Iterator[Metric]:
    """Yield the Prometheus metrics of MQTT sessions, subscriptions, and stored and dropped messages."""
    sessions = server.sessions
    prefix = "forebay_store_mqtt"
    retained = retained_bytes = backlog_bytes = 0
    if server.ready.is_set():
        retained = sessions.dispatcher.retained.count
        retained_bytes = sessions.dispatcher.retained.size_bytes
        backlog_bytes = sessions.dispatcher.log.size_bytes - retained_bytes
    yield GaugeMetricFamily(f"{prefix}_sessions", "MQTT sessions, connected or not.", len(sessions.by_key))
    yield GaugeMetricFamily(
        f"{prefix}_subscriptions", "Subscriptions of all MQTT sessions.", sessions.subscriptions.count
    )
    yield GaugeMetricFamily(
        f"{prefix}_backlog_bytes", "Size of the messages that MQTT sessions wait for.", backlog_bytes
    )
    yield GaugeMetricFamily(f"{prefix}_retained_messages", "Retained MQTT messages.", retained)
    yield GaugeMetricFamily(f"{prefix}_retained_bytes", "Size of the retained MQTT messages.", retained_bytes)
    drops = CounterMetricFamily(f"{prefix}_dropped_messages", "Dropped messages of MQTT clients.", labels=["reason"])
    for cause in get_args(Drop):
        drops.add_metric([cause], server.context.drops[cause])
    yield drops
