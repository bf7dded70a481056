"""Passes the messages of the log to the outboxes of sessions, within their limits, and stores their progress."""

import asyncio
from collections import deque
from collections.abc import Callable, Collection
from math import inf

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.internal_queue import RunningQueue
from forebay.store.mqtt.context import Context, Drop
from forebay.store.mqtt.errors import MqttError, Reason
from forebay.store.mqtt.message_log import Entry, MessageLog
from forebay.store.mqtt.messages import Publication
from forebay.store.mqtt.outbox import Delivery, Outbox, Progress
from forebay.store.mqtt.retained import RetainedMessages
from forebay.store.mqtt.session import ClientSession
from forebay.store.mqtt.subscriptions import Subscriptions
from forebay.store.mqtt.topics import swap_separators
from forebay.util.qualified_names import split

PROGRESS = "progress/"
"""A key continues with the session's ID. Its value is a `Progress` as a JSON array."""
DELIVERIES_PER_TURN, SESSIONS_PER_TURN = 20_000, 200
"""Work after which the event loop gets a turn."""
CUT = 0.9
"""Factor by which each round shortens the longest backlogs, when all together exceed their limit."""


class Dispatcher:
    """Serves one run of the log. `recover` and `run` raise `UnavailableError` when that ends."""

    def __init__(
        self, context: Context, queue: RunningQueue, subscriptions: Subscriptions, sessions: Collection[ClientSession]
    ) -> None:
        self.log = MessageLog(queue, lambda: context.shares().deliveries)
        self.retained = RetainedMessages(self.log, context.quotas)
        self.unsaved: set[ClientSession] = set()
        """Sessions whose outbox has changed."""
        self._context = context
        self._queue = queue
        self._subscriptions = subscriptions
        self._sessions = sessions
        self._woken: dict[ClientSession, None] = {}
        self._work = 0
        self._recovering = True
        self._reading = False
        self._catching_up: deque[tuple[int, asyncio.Event]] = deque()

    async def recover(self) -> None:
        """Rebuild the outboxes and the retained messages by reading the whole log."""
        await self._context.table.flush()
        log = self.log
        end = self._queue.committed_end
        stored = {each: Progress.parse(self._context.table.values.get(PROGRESS + each.id)) for each in self._sessions}
        wanted = {position for progress in stored.values() for _, position, *_ in progress.in_flight}
        for session, progress in stored.items():
            session.outbox = Outbox(log, progress.cursor, progress.last_id)
        entries: dict[int, Entry] = {}
        while self._queue.unread and log.next < end:
            messages = await log.read()
            entries |= {entry.position: log.hold(entry) for entry, _ in messages if entry.position in wanted}
            await self._dispatch(messages)
        log.next = max(log.next, end)
        self._recovering = False
        for session, progress in stored.items():
            self._restore(session, progress, entries)
        for entry in entries.values():
            log.release(entry)

    def _restore(self, session: ClientSession, progress: Progress, entries: dict[int, Entry]) -> None:
        for packet_id, position, qos, retain, identifiers in progress.in_flight:
            if entry := entries.get(position):
                session.outbox.start(packet_id, Delivery(self.log.hold(entry), qos, retain, tuple(identifiers)))
            elif qos == 2:  # A message leaves the log only after its PUBREC.
                session.outbox.in_flight[packet_id] = None
        for name, first, last in progress.snapshots:
            if name in session.subscriptions:
                self.add_retained(session, name, first, last)

    def check_retained(self, message: pb.Message, size: int) -> None:
        """Raise `MqttError` unless there is room to retain a message of this stored size."""
        max_bytes = self._context.settings.max_retained_bytes
        max_memory = self._context.shares().mqtt_messages
        self.retained.reserve(split(message.exchange)[0], swap_separators(message.address), size, max_bytes, max_memory)

    def add_retained(self, session: ClientSession, name: str, first: int = 0, last: float = inf) -> None:
        """Put the retained messages of a subscription in its outbox, optionally only those between two positions."""
        subscription = session.subscriptions[name]
        deliveries = [
            Delivery(each.entry, min(each.qos, subscription.options.qos), True, subscription.identifiers)
            for each in self.retained.matching(session.key.host, name, self._context.now_ms)
            if first <= each.entry.position <= last
        ]
        if deliveries:
            session.outbox.set_snapshot(name, deliveries)
            self.unsaved.add(session)
            self._work += len(deliveries)
            if self._work >= DELIVERIES_PER_TURN and not self._reading:
                self._limit_total()

    async def run(self) -> None:
        """Dispatch new messages, and load those that connections wait for."""
        log = self.log
        while True:
            log.work.clear()
            self._queue.check()
            if self._queue.unread:
                self._reading = True
                await self._dispatch(await log.read())
                self._reading = False
            while self._catching_up and (self._catching_up[0][0] <= log.next or not self._queue.unread):
                self._catching_up.popleft()[1].set()
            await log.load()
            if not self._queue.unread:
                await log.work.wait()

    async def catch_up(self) -> None:
        """Wait until the messages that are stored by now have been dispatched."""
        if self._queue.unread or self._reading:
            self._catching_up.append((self._queue.end, done := asyncio.Event()))
            await done.wait()

    def stop(self) -> None:
        """Store the progress, and release those who wait."""
        self.save_all()
        for _, done in self._catching_up:
            done.set()

    async def _dispatch(self, messages: list[tuple[Entry, Publication]]) -> None:
        for entry, message in messages:
            self.log.next = entry.position + 1
            if message.retain:
                self.retained.add(entry, message)
            for session, delivery in self._subscriptions.deliveries(entry, message).items():
                self._work += 1
                if entry.position < session.outbox.cursor:
                    continue
                if delivery.qos or session.connection:
                    session.outbox.add(delivery)
                    self._woken[session] = None
                elif not self._recovering:
                    self.dropped(session, "offline")
            self.log.release(entry)
            if self._work >= DELIVERIES_PER_TURN:
                await self._send()
        await self._send()

    async def _send(self) -> None:
        """Let the connections send, and only then drop what exceeds a limit."""
        woken = self._woken
        self._woken = {}
        settings = self._context.settings
        for number, session in enumerate(woken, 1):
            if session.connection:
                session.connection.send_messages()
            self._trimmed(
                session, "session-limit", session.outbox.trim(settings.max_session_messages, settings.max_session_bytes)
            )
            if not number % SESSIONS_PER_TURN:
                await asyncio.sleep(0)
        self._limit_total()
        await asyncio.sleep(0)

    def _limit_total(self) -> None:
        log = self.log
        context = self._context
        self._work = 0
        self._shrink(
            lambda: log.size_bytes - self.retained.size_bytes, context.settings.max_backlog_bytes, by_size=True
        )
        self._shrink(
            lambda: log.memory_bytes - self.retained.memory_bytes,
            context.shares().mqtt_messages,
            by_size=False,
        )

    def _shrink(self, used: Callable[[], int], limit: float, *, by_size: bool) -> None:
        """Cut the backlogs that hold the most, until there is some room again."""
        if used() > limit:
            self.log.flush()
        threshold = limit
        while used() > threshold:
            threshold = limit * CUT
            weights = {each: each.outbox.weight(by_size=by_size) for each in self._sessions}
            if not (cap := max(weights.values(), default=0) * CUT):
                return
            for session in [each for each, weight in weights.items() if weight > cap]:
                self._cut(session, weights[session] - cap, by_size=by_size)
            self._queue.check()
            self.log.flush()

    def _cut(self, session: ClientSession, excess: float, *, by_size: bool) -> None:
        if session.outbox.has_unsent:
            self._trimmed(session, "backlog-limit", session.outbox.cut(excess, by_size=by_size))
            return
        # Otherwise a client that never acknowledges would make the others pay for what it holds.
        self._trimmed(session, "backlog-limit", session.outbox.abandon())
        if session.connection:
            problem = "the backlogs are full, and this client had the most unacknowledged messages"
            session.connection.fail(MqttError(Reason.QUOTA_EXCEEDED, problem, "BACKLOG_FULL"))

    def _trimmed(self, session: ClientSession, cause: Drop, count: int) -> None:
        if count:
            self.dropped(session, cause, count)
            self.unsaved.add(session)

    def dropped(self, session: ClientSession, cause: Drop, count: int = 1) -> None:
        """Count messages that a session will not receive."""
        session.dropped += count
        self._context.count_drops(session.key, cause, count)

    def save(self, session: ClientSession) -> None:
        """Pass the progress of a session to the table."""
        if session in self.unsaved:
            self.unsaved.remove(session)
            if session.id:
                self._context.table.put_later(PROGRESS + session.id, session.outbox.record)

    def commit(self, session: ClientSession, done: Callable[[], None]) -> None:
        """Call `done`, possibly at once, when the state of a session is durable."""
        if session.id:
            self.save(session)
            self._context.table.when_durable(done)
        else:
            done()

    def save_all(self) -> None:
        """Store the progress that nobody waits for, and remove the messages that nobody needs."""
        for session in list(self.unsaved):
            self.save(session)
        self.log.flush()
