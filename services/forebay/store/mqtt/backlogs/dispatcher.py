"""Passes the stored MQTT messages to the send queues of sessions, within their limits, and saves their progress."""

import asyncio
from collections import deque
from collections.abc import Callable, Collection

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.internal_queue import RunningQueue
from forebay.store.budgets.intake import Intake
from forebay.store.mqtt.backlogs.backlog_space import BacklogSpace
from forebay.store.mqtt.backlogs.feed_records import FeedRecords
from forebay.store.mqtt.backlogs.feeds import Feeds
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.backlogs.recovery import Recovery
from forebay.store.mqtt.backlogs.trimmer import SESSIONS_PER_TURN, Trimmer
from forebay.store.mqtt.context import Context, Drop
from forebay.store.mqtt.records import PROGRESS, Progress
from forebay.store.mqtt.retained.retained import RetainedMessages
from forebay.store.mqtt.retained.retained_lists import RetainedLists, Selection
from forebay.store.mqtt.retained.snapshot import Snapshot
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.messages import Publication, sender_of
from forebay.store.mqtt.wire.topics import swap_separators

DELIVERIES_PER_TURN, MESSAGE_WORK = 20_000, 20
"""Two values that control how often the dispatcher yields to the event loop.

It yields after `DELIVERIES_PER_TURN` units of work. One delivery is one unit, and dispatching a message costs a further
`MESSAGE_WORK` units.
"""
UNSTORED_BYTES = 150
"""Estimated bytes of memory for a QoS 0 message that waits to be dispatched, without its content."""


class Dispatcher:
    """Reads MQTT messages from the internal queue that stores them, and passes them to subscribers.

    If that queue stops or restarts, `recover` and `run` raise `UnavailableError`.
    """

    def __init__(
        self,
        context: Context,
        queue: RunningQueue,
        feeds: Feeds,
        space: BacklogSpace,
        intake: Intake,
        sessions: Collection[ClientSession],
    ) -> None:
        self.log = MessageLog(queue, lambda: context.shares().deliveries)
        self.retained = RetainedMessages(self.log, context.quotas)
        self.retained_lists = RetainedLists(context, self.retained)
        self.space = space
        self.trimmer = Trimmer(context, self.log, feeds, space, sessions, self.dropped)
        self.may_deliver = queue.may_deliver
        """A function that returns whether this pod is certainly still the primary, and so may deliver.

        It takes a callback. If it returns False, it calls that callback as soon as deliveries may resume.
        """
        self.assigned = 0
        """Running total of the messages that connections have taken from their sessions in order to send them."""
        self.unsaved: set[ClientSession] = set()
        """The sessions whose unsent or unacknowledged messages have changed since their progress was last stored."""
        self._context = context
        self._queue = queue
        self._feeds = feeds
        self._intake = intake
        self._sessions = sessions
        self._records = FeedRecords(context, self.log)
        self._unstored: deque[tuple[int, bytes]] = deque()
        """QoS 0 messages that wait in memory to be dispatched, without being stored.

        Each is paired with the position that the next stored message had, which keeps the two kinds in order.
        """
        self._work = 0
        self._reading = False
        self._catching_up: deque[tuple[int, asyncio.Event]] = deque()

    @property
    def end(self) -> int:
        """The position in the MQTT message log that the next published message will get."""
        return self._queue.end

    async def recover(self) -> None:
        """Rebuild the in-memory MQTT state from the stored message log.

        This restores each session's unsent and unacknowledged messages, and each topic's retained message.
        """
        table = self._context.table
        await table.flush()
        stored = {client: PROGRESS.get(table, client.id) or Progress() for client in self._sessions}
        await Recovery(self.log, self._feeds, self._records, self.retained).run(stored)
        for session, progress in stored.items():
            for name, first, last in progress.snapshots:
                if name in session.subscriptions:
                    snapshot = self._snapshot(session, name, first, last)
                    snapshot.include_missed()
                    session.outbox.set_snapshot(name, snapshot)
                    snapshot.pause()
        await self.trimmer.run()

    def check_retained(self, message: pb.Message, size: int) -> None:
        """Reserve quota for retaining a message that takes `size` bytes when stored.

        Raises `MqttError` if there is no room.
        """
        self.retained.reserve(sender_of(message).owner, swap_separators(message.address), size)

    def add_retained(self, session: ClientSession, name: str) -> None:
        """Queue the retained messages that match the subscription `name` for delivery to a session."""
        if self.retained.count:
            session.outbox.set_snapshot(name, self._snapshot(session, name, 0, self.retained.newest))
            if session.outbox.has_unsent:
                self.unsaved.add(session)

    def _snapshot(self, session: ClientSession, name: str, first: int, last: int) -> Snapshot:
        subscription = session.subscriptions[name]
        scopes = tuple(grant.scope for grant in subscription.grants if grant.until is None)
        return Snapshot(self.retained_lists, Selection(session.key.host, scopes), subscription.options, first, last)

    def pass_on(self, content: bytes) -> None:
        """Queue a QoS 0 message for its subscribers without storing it.

        It is dispatched after the messages that have already been published to the MQTT message log.
        """
        self._unstored.append((self._queue.end, content))
        self._intake.pin(len(content) + UNSTORED_BYTES)
        self.log.work.set()

    async def run(self) -> None:
        """Pass new MQTT messages to the sessions, and load from disk those that connections wait for.

        It runs until the internal queue of MQTT messages stops.
        """
        log = self.log
        while True:
            log.work.clear()
            self._queue.check()
            if self._queue.unread or self._unstored:
                self._reading = True
                await self._dispatch(await log.read() if self._queue.unread else [])
                self._reading = False
            while self._catching_up and (self._catching_up[0][0] <= log.next or not self._queue.unread):
                self._catching_up.popleft()[1].set()
            await log.load()
            if not self._queue.unread:
                await log.work.wait()

    async def catch_up(self) -> None:
        """Wait until all MQTT messages that are stored by now have been passed to their sessions."""
        if self._queue.unread or self._unstored or self._reading:
            self._catching_up.append((self._queue.end, done := asyncio.Event()))
            await done.wait()

    def stop(self) -> None:
        """Stop dispatching: save each session's delivery progress, and wake the tasks waiting in `catch_up`."""
        self.save_all()
        while self._unstored:
            self._intake.pin(-len(self._unstored.pop()[1]) - UNSTORED_BYTES)
        for _, done in self._catching_up:
            done.set()

    async def _dispatch(self, messages: list[tuple[Entry, Publication]]) -> None:
        for entry, message in messages:
            if self._unstored:
                await self._dispatch_unstored(entry.position)
            self.log.next = entry.position + 1
            if message.retain:
                self.retained.add(entry, message)
            self._distribute(entry, message)
            if self._work >= DELIVERIES_PER_TURN:
                await self._send()
        if self._unstored and not self._queue.unread:
            await self._dispatch_unstored(self._queue.committed_end)
        await self._send([entry for entry, _ in messages])
        if messages and self.space.measure(self.log).keys() - self.space.full.keys():
            await self.trimmer.run()

    async def _dispatch_unstored(self, position: int) -> None:
        """Pass waiting QoS 0 messages from memory to their subscribers.

        Only the messages that were published before the stored message at the log position `position` are passed on.
        Messages that arrive during this call wait for the next call.
        """
        for _ in range(len(self._unstored)):
            if not self._unstored or self._unstored[0][0] > position:
                break
            content = self._unstored.popleft()[1]
            self._intake.pin(-len(content) - UNSTORED_BYTES)
            message = Publication(content)
            if message.expires_ms:  # No queue has added the time of its arrival.
                message.expires_ms += self._context.now_ms
            entry = self.log.unstored_entry(message, len(content))
            self._distribute(entry, message)
            self.log.release(entry)
            if self._work >= DELIVERIES_PER_TURN:
                await self._send()

    def _distribute(self, entry: Entry, message: Publication) -> None:
        work, missed = self._feeds.distribute(entry, message)
        self._work += MESSAGE_WORK + work
        if missed:
            self._context.drops["offline"] += missed

    async def _send(self, entries: Collection[Entry] = ()) -> None:
        """Make each connection that has new messages send them to its client.

        Then release the dispatcher's references to the messages in `entries`, and drop unsent messages if they use too
        much memory.
        """
        woken = self._feeds.woken
        self._feeds.woken = {}
        delivered = self.assigned
        for number, session in enumerate(woken, 1):
            if session.connection:
                session.connection.send_messages()
            if not number % SESSIONS_PER_TURN or self.assigned - delivered >= DELIVERIES_PER_TURN:
                await asyncio.sleep(0)
                delivered = self.assigned
        for entry in entries:
            self.log.release(entry)
        self._work = 0
        self.trimmer.limit_memory()
        await asyncio.sleep(0)

    def dropped(self, session: ClientSession, cause: Drop, count: int = 1) -> None:
        """Record that `count` messages for a session were dropped, and why."""
        if count:
            session.dropped += count
            self.unsaved.add(session)
            self._context.count_drops(session.key, cause, count)

    def save(self, session: ClientSession) -> None:
        """Write a session's delivery progress to the session table, which stores it at its next flush.

        Nothing is written if the progress is unchanged, or if the session is not persistent.
        """
        if session in self.unsaved:
            self.unsaved.remove(session)
            if session.id:
                PROGRESS.put_later(self._context.table, session.id, session.outbox.progress)

    def commit(self, session: ClientSession, done: Callable[[], None]) -> None:
        """Save a session's delivery progress, and call `done` once it is on disk.

        For a session that is not persistent, `done` is called at once.
        """
        if session.id:
            self.save(session)
            self._context.table.when_durable(done)
        else:
            done()

    def save_all(self) -> None:
        """Save the delivery progress of every session that has changed.

        Then delete the stored messages that no session needs any more.
        """
        for session in list(self.unsaved):
            self.save(session)
        self.log.flush()
        self.retained_lists.give_way()
        if not self._queue.ended:
            self._records.save(self._feeds.unrecorded)
