"""Serves `LoadMqttState` requests, which import another broker's MQTT sessions and messages.

It checks the caller and the request, and serves one request at a time.
"""

import asyncio
from collections.abc import Iterable

from forebay.common.cancellation import shielded
from forebay.common.errors import PermissionDeniedError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.authenticator import Authenticator
from forebay.store.broker.arguments import invalid
from forebay.store.broker.broker import Broker
from forebay.store.broker.session import Session
from forebay.store.mqtt.backlogs.outbox import MAX_PACKET_ID
from forebay.store.mqtt.loading.backlog_room import Gaps
from forebay.store.mqtt.loading.ledger import Ledger
from forebay.store.mqtt.loading.logins import Logins
from forebay.store.mqtt.loading.message_loader import MessageLoader
from forebay.store.mqtt.loading.session_loader import SessionLoader
from forebay.store.mqtt.server import MqttServer

MAX_ENTRIES = 1000
"""Maximum number of sessions or messages in one request."""
MAX_PARTS = 100_000
"""Maximum total number of subscriptions and message recipients in one import request."""
MAX_IDENTIFIER = (1 << 28) - 1


class StateLoader:
    """Imports the MQTT sessions and messages of another broker, as sent in `LoadMqttState` requests."""

    def __init__(self, broker: Broker, server: MqttServer, authenticator: Authenticator) -> None:
        self._broker = broker
        self._server = server
        self._logins = Logins(server.context, authenticator)
        self._ledger = Ledger(server.context)
        self._gaps = Gaps()
        self._turn = asyncio.Lock()
        broker.memory.other_uses.append(lambda: self._ledger.memory_bytes if server.ready.is_set() else 0)

    async def load(self, caller: Session, request: pb.LoadMqttStateRequest) -> pb.LoadMqttStateResponse:
        """Import the sessions or messages of another broker from one `LoadMqttState` request.

        It returns once they are on the in-sync replicas. Raises `ServiceError`.
        """
        _check_access(caller, request.virtual_host)
        _check_request(request)
        await self._turn.acquire()
        # A caller that gives up must not leave stored messages without their record.
        work = asyncio.ensure_future(self._load(caller, request))
        work.add_done_callback(self._end_turn)
        return await shielded(work)

    def _end_turn(self, work: asyncio.Future[pb.LoadMqttStateResponse]) -> None:
        self._turn.release()
        if not work.cancelled():
            work.exception()  # Nobody else may be left to retrieve it.

    async def _load(self, caller: Session, request: pb.LoadMqttStateRequest) -> pb.LoadMqttStateResponse:
        server = self._server
        host = request.virtual_host
        await server.open()
        _check_access(caller, host)
        if not (request.sessions or request.messages):
            await server.sessions.dispatcher.trimmer.run()
            await server.open()
            return pb.LoadMqttStateResponse(totals=self._totals(host))
        if (gate := self._broker.gates[host]).congested:
            problem = gate.blocked or "too many messages are unconfirmed"
            raise UnavailableError(f"nothing can be loaded now: {problem}", retry_after=1.0)
        if request.sessions:
            self._gaps.clear()
            loader = SessionLoader(server.context, server.sessions, self._logins, self._ledger)
            outcomes = loader.load(host, request.sessions)
        else:
            messages = MessageLoader(self._broker, server, self._logins, self._ledger, self._gaps, host)
            outcomes = await messages.load(request.messages)
        await server.context.table.flush()
        if count := len(outcomes.final):
            caller.record("MQTT state loaded", virtual_host=host, items=count)
        return outcomes.response()

    def _totals(self, host: str) -> pb.MqttTotals:
        sessions = [s for s in self._server.sessions.by_key.values() if s.id and s.key.host == host]
        retained = self._server.sessions.dispatcher.retained.all(self._server.context.now_ms)
        return pb.MqttTotals(
            retained=sum(topic.host == host for topic in retained),
            sessions=len(sessions),
            subscriptions=sum(len(session.subscriptions) for session in sessions),
            queued=sum(s.outbox.unsent + sum(map(bool, s.outbox.in_flight.values())) for s in sessions),
            dropped=self._server.context.limit_drops[host],
        )


def _check_access(caller: Session, host: str) -> None:
    """Raise `PermissionDeniedError` unless the caller has full access to the virtual host.

    An import needs that, because it creates sessions and messages on behalf of any client of the host.
    """
    if not caller.principal.has_full_access(host):
        problem = f"user '{caller.principal.name}' may not load MQTT state into the virtual host {host!r}"
        remedy = "give it the tag administrator, and read and write on everything in that vhost"
        raise PermissionDeniedError(f"{problem}: {remedy}", reason="ACCESS_DENIED")


def _check_request(request: pb.LoadMqttStateRequest) -> None:
    if request.sessions and request.messages:
        raise invalid("messages", len(request.messages), "none in a request with sessions")
    _check_range("sessions or messages", [len(request.sessions) + len(request.messages)], 0, MAX_ENTRIES)
    subscriptions = [sub for session in request.sessions for sub in session.subscriptions]
    recipients = [recipient for message in request.messages for recipient in message.recipients]
    _check_range("subscriptions or recipients", [len(subscriptions) + len(recipients)], 0, MAX_PARTS)
    for parts in subscriptions, recipients, request.messages:
        _check_range("qos", (part.qos for part in parts), 0, 2)
    _check_range("identifier", (sub.identifier for sub in subscriptions), 0, MAX_IDENTIFIER)
    _check_range(
        "uncompleted",
        (packet_id for session in request.sessions for packet_id in session.uncompleted),
        1,
        MAX_PACKET_ID,
    )
    for recipient in recipients:
        _check_range("packet_id", [recipient.packet_id], 0, MAX_PACKET_ID if recipient.qos else 0)
        _check_range("identifiers", recipient.identifiers, 1, MAX_IDENTIFIER)
        if len(set(recipient.identifiers)) < len(recipient.identifiers):
            raise invalid("identifiers", recipient.identifiers[:10], "each only once")
    for message in request.messages:
        _check_range("packet_id", [message.packet_id], 0, 0 if message.recipients else MAX_PACKET_ID)


def _check_range(field: str, values: Iterable[int], low: int, high: int) -> None:
    for value in values:
        if not low <= value <= high:
            raise invalid(field, value, f"{low} to {high}")
