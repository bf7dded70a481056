"""Creates, stores, resumes and expires the sessions of MQTT clients."""

import asyncio
import secrets
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from forebay.store.mqtt.backlogs.feed_records import recorded_spans
from forebay.store.mqtt.backlogs.feeds import set_offline, set_online
from forebay.store.mqtt.backlogs.outbox import Outbox
from forebay.store.mqtt.connections.presence import Presence
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.quotas import session_bytes
from forebay.store.mqtt.records import PROGRESS, SESSION, StoredSession
from forebay.store.mqtt.sessions.receipts import Receipts
from forebay.store.mqtt.sessions.session import ClientSession, SessionConnection
from forebay.store.mqtt.sessions.subscriptions import Subscriptions
from forebay.store.mqtt.sessions.wills import Wills
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.messages import ClientKey

if TYPE_CHECKING:
    from forebay.store.mqtt.backlogs.dispatcher import Dispatcher

INTERRUPTIONS = ("RELAY_LOST", "USER_CHANGED", "QUEUE_CRASHED")
"""Disconnect reasons for which the MQTT client is not at fault, and so is given time to reconnect."""

TIMER_SECONDS = 7200
"""A session gets an expiry timer only when it is due to expire within this many seconds.

This saves the memory for the timers of all other sessions. The value is longer than any grace period for reconnecting.
"""


class Ending(NamedTuple):
    """Why a connection has ended."""

    reason: str
    detail: str
    position: int
    """The position that the MQTT message log had reached when the client last sent data.

    It shows which messages were stored after that.
    """


class Sessions:
    """The registry of all MQTT sessions, which creates, resumes, expires and removes them.

    All methods except `load` require `dispatcher` to be set and recovered.
    """

    def __init__(
        self, context: Context, subscriptions: Subscriptions, receipts: Receipts, wills: Wills, presence: Presence
    ) -> None:
        self.by_key: dict[ClientKey, ClientSession] = {}
        self.subscriptions = subscriptions
        self.receipts = receipts
        self.wills = wills
        self.presence = presence
        self.dispatcher: Dispatcher
        self._context = context
        self._review_timer: asyncio.TimerHandle | None = None
        self._in_doubt: dict[ClientKey, tuple[Ending, asyncio.Future[bool]]] = {}
        """The clients whose connection through a mirror pod has closed, while the cause is still unknown.

        Either the client or the mirror may have failed. Each value has the details of the close, and a future for
        whether the mirror is still running.
        """

    def load(self) -> int:
        """Restore the persistent sessions from their stored records.

        Return a position in the MQTT message log that is beyond every message that those records refer to.
        """
        context = self._context
        by_id = dict[str, ClientSession]()
        names = dict[str, str]()  # The sessions of a login share its strings.
        for key, stored in SESSION.items(context.table):
            client = ClientKey(*(names.setdefault(name, name) for name in key))
            session = self._add(ClientSession(client, *stored))
            by_id[session.id] = session
        self._expect_recent()
        self.subscriptions.load(by_id)
        self.receipts.load(by_id)
        subscriptions = [sub for session in by_id.values() for sub in session.subscriptions.values()]
        positions = [sub.since for sub in subscriptions]
        positions += (grant.until or grant.since for sub in subscriptions for grant in sub.grants)
        for session_id, progress in PROGRESS.items(context.table):
            positions += progress.cursor, *(position + 1 for _, position, *_ in progress.in_flight)
            if session_id not in by_id:
                PROGRESS.delete(context.table, session_id)
        positions += (span.stop for span in recorded_spans(context))
        return max(positions, default=0)

    def start_timers(self) -> None:
        """Start the expiry timers of the recovered sessions.

        No session expires before its client has had the grace period to reconnect.
        """
        self._expect_recent()
        for session in self.by_key.values():
            if not session.ends_ms:
                self._store(session, self._context.now_ms + session.expiry * 1000)
            self._expire_in(session, max((session.ends_ms - self._context.now_ms) / 1000, self._context.grace_seconds))
        self._review_timers()

    def _expect_recent(self) -> None:
        """Give recently connected clients a grace period in which to reconnect.

        This applies to a client that was still connected, was already in a grace period, or disconnected less than one
        grace period ago.
        """
        until_ms = self._grace_end_ms()
        since_ms = self._context.now_ms - 1000 * self._context.grace_seconds
        for session in self.by_key.values():
            if not session.ends_ms or session.expected_until_ms or session.left_ms > since_ms:
                session.expected_until_ms = until_ms

    def _grace_end_ms(self) -> int:
        return self._context.now_ms + int(1000 * self._context.grace_seconds)

    def _review_timers(self) -> None:
        self._start_timers()
        self._review_timer = asyncio.get_running_loop().call_later(TIMER_SECONDS / 2, self._review_timers)

    def _start_timers(self) -> None:
        now_ms = self._context.now_ms
        for session in self.by_key.values():
            if session.ends_ms and not session.timer:
                self._expire_in(session, (session.ends_ms - now_ms) / 1000)

    def suspend(self, error: MqttError) -> None:
        """Disconnect all MQTT clients with `error`, and stop the sessions' timers and the message dispatcher."""
        self.subscriptions.groups.hold()
        if self._review_timer:
            self._review_timer.cancel()
        for session in list(self.by_key.values()):
            if session.connection:
                session.connection.fail(error)
            self._resolve(session.key)
            if session.timer:
                session.timer.cancel()
        self.dispatcher.stop()

    async def take_over(self, key: ClientKey, peer: str) -> None:
        """Disconnect any existing connection with this client ID, so that a new one can use the session.

        If the old connection came through a mirror pod, wait for the check of whether that pod is still running. The
        result decides whether the old connection's will message is published.
        """
        while session := self.by_key.get(key):
            if session.connection:
                problem = (
                    f"{peer} has connected with the same client ID: if that is another client, give each its own ID"
                )
                session.connection.fail(MqttError(Reason.SESSION_TAKEN_OVER, problem))
            if key not in self._in_doubt:
                return
            await asyncio.wait([self._in_doubt[key][1]])

    def prepare(self, key: ClientKey, *, clean: bool) -> bool:
        """Return whether a connecting client has an existing session to resume.

        With `clean` (MQTT's Clean Start), delete any existing session and return False. Call this right after
        `take_over`. Raises `MqttError` if there is no memory for a new session.
        """
        if key not in self.by_key:
            self._context.check_memory(key, session_bytes(key), sessions=1)
        if clean and key in self.by_key:
            self.end(self.by_key[key])
        return key in self.by_key

    def attach(self, key: ClientKey, connection: SessionConnection, expiry: int) -> ClientSession:
        """Attach a client's connection to its existing session or to a new one, and return that session.

        Call it after `prepare`.
        """
        if (session := self.by_key.get(key)) is None:
            session = self._add(ClientSession(key, secrets.token_hex(8) if expiry else "", expiry))
            session.outbox = Outbox(self.dispatcher.log)
        elif session.timer:
            session.timer.cancel()
        session.connection = connection
        session.expiry = expiry
        session.timer = None
        session.expected_until_ms = 0
        set_online(session)
        session.outbox.resume()
        self.subscriptions.review(session)
        self.dispatcher.trimmer.trim(session)
        self._store(session, 0)
        self.dispatcher.save(session)
        return session

    def create_offline(self, key: ClientKey, expiry: int, ends_ms: int) -> ClientSession:
        """Create a persistent, offline session for an MQTT client that has no session yet.

        Raises `MqttError` if there is no memory for a new session.
        """
        self.prepare(key, clean=False)
        session = self._add(ClientSession(key, secrets.token_hex(8), expiry))
        session.outbox = Outbox(self.dispatcher.log)
        self._store(session, ends_ms)
        self._expire_in(session, (ends_ms - self._context.now_ms) / 1000)
        return session

    def detach(self, session: ClientSession, ending: Ending, relay_works: asyncio.Future[bool] | None) -> None:
        """Take a session offline, because its connection has ended.

        If the failure of a mirror pod that relayed the connection may be the cause, `relay_works` is a future for
        whether that mirror still runs. Otherwise it is None.
        """
        session.connection = None
        set_offline(session)
        session.outbox.pause()
        self.dispatcher.dropped(session, "offline", session.outbox.drop_transient())
        self.dispatcher.save(session)
        if relay_works:
            self._in_doubt[session.key] = ending, relay_works
            relay_works.add_done_callback(partial(self._resolve, session.key))
        else:
            self._disconnected(session, ending)

    def _resolve(self, key: ClientKey, answer: asyncio.Future[bool] | None = None) -> None:
        """Finish handling a lost client connection that reached this pod through a mirror pod.

        `answer` says whether that mirror is still running. If it is not, or if there is no answer, the mirror is taken
        to be the cause, and the client is expected to reconnect.
        """
        if key in self._in_doubt and answer in (None, self._in_doubt[key][1]):
            ending, _ = self._in_doubt.pop(key)
            if not (answer and answer.result()):
                ending = Ending("RELAY_LOST", "the mirror that relayed the connection has stopped", ending.position)
            self._disconnected(self.by_key[key], ending)

    def _disconnected(self, session: ClientSession, ending: Ending) -> None:
        if self._context.stopping:
            return
        seconds: float = session.expiry
        self.presence.disconnected(session.key, ending.reason, ending.detail)
        if ending.reason in INTERRUPTIONS:
            seconds = max(seconds, self._context.grace_seconds)
            session.expected_until_ms = self._grace_end_ms()
            self.wills.connection_interrupted(session.key, ending.position)
        else:
            self.wills.connection_ended(session.key)
        if session.expiry:
            self._store(session, self._context.now_ms + session.expiry * 1000)
            self._expire_in(session, seconds)
        else:
            self.end(session)

    def end(self, session: ClientSession) -> None:
        """Remove a session that has no connection."""
        context = self._context
        if doubt := self._in_doubt.pop(session.key, None):
            session.expiry = 0
            self._disconnected(session, doubt[0])
            return
        del self.by_key[session.key]
        if session.timer:
            session.timer.cancel()
        context.charge(session.key, -session_bytes(session.key), sessions=-1)
        SESSION.delete(context.table, session.key)
        PROGRESS.delete(context.table, session.id)
        context.count_drops(session.key, "session-ended", session.outbox.clear())
        self.dispatcher.unsaved.discard(session)
        self.receipts.clear(session)
        for name, subscription in list(session.subscriptions.items()):
            if subscription.filter.group:
                self.subscriptions.groups.keep(session.key.host, subscription.filter)
            self.subscriptions.remove(session, name)
        self.wills.session_ended(session.key)

    def _add(self, session: ClientSession) -> ClientSession:
        self.by_key[session.key] = session
        self._context.charge(session.key, session_bytes(session.key), sessions=1)
        return session

    def _store(self, session: ClientSession, ends_ms: int) -> None:
        session.ends_ms = ends_ms
        if session.id:
            SESSION.put(self._context.table, session.key, StoredSession(session.id, session.expiry, ends_ms))

    def _expire_in(self, session: ClientSession, seconds: float) -> None:
        is_near = seconds <= TIMER_SECONDS
        session.timer = asyncio.get_running_loop().call_later(seconds, self._expire, session) if is_near else None

    def _expire(self, session: ClientSession) -> None:
        session.timer = None
        # The client may have resumed its session on a primary that has replaced this pod.
        if self.dispatcher.may_deliver(self._resume_expiry):
            self.end(session)

    def _resume_expiry(self) -> None:
        is_suspended = self._review_timer is None or self._review_timer.cancelled()
        if not is_suspended:
            self._start_timers()
