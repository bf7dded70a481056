"""Passes the messages of the log to the outboxes of sessions, within their limits, and stores their progress."""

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
"""Work after which the event loop gets a turn, and the number of deliveries that a message itself counts for."""
UNSTORED_BYTES = 150
"""Estimated memory of a message that waits for its turn, without its content."""


class Dispatcher:
    """Serves one run of the log. `recover` and `run` raise `UnavailableError` when that ends."""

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
        """Returns whether this pod is certain to be the primary. If not, it calls its argument once it is."""
        self.assigned = 0
        """The number of deliveries that connections have taken from their outboxes."""
        self.unsaved: set[ClientSession] = set()
        """Sessions whose outbox has changed."""
        self._context = context
        self._queue = queue
        self._feeds = feeds
        self._intake = intake
        self._sessions = sessions
        self._records = FeedRecords(context, self.log)
        self._unstored: deque[tuple[int, bytes]] = deque()
        """Messages with QoS 0, each with the position of the stored message that follows it."""
        self._work = 0
        self._reading = False
        self._catching_up: deque[tuple[int, asyncio.Event]] = deque()

    @property
    def end(self) -> int:
        """The position of the next message to be published."""
        return self._queue.end

    async def recover(self) -> None:
        """Rebuild the outboxes and the retained messages."""
        table = self._context.table
        await table.flush()
        stored = {each: PROGRESS.get(table, each.id) or Progress() for each in self._sessions}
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
        """Raise `MqttError` unless there is room to retain a message of this stored size."""
        self.retained.reserve(sender_of(message).owner, swap_separators(message.address), size)

    def add_retained(self, session: ClientSession, name: str) -> None:
        """Put the retained messages of a subscription in its outbox."""
        if self.retained.count:
            session.outbox.set_snapshot(name, self._snapshot(session, name, 0, self.retained.newest))
            if session.outbox.has_unsent:
                self.unsaved.add(session)

    def _snapshot(self, session: ClientSession, name: str, first: int, last: int) -> Snapshot:
        subscription = session.subscriptions[name]
        scopes = tuple(each.scope for each in subscription.grants if each.until is None)
        return Snapshot(self.retained_lists, Selection(session.key.host, scopes), subscription.options, first, last)

    def pass_on(self, content: bytes) -> None:
        """Dispatch a message with QoS 0 without storing it, after those that have been published to the log."""
        self._unstored.append((self._queue.end, content))
        self._intake.pin(len(content) + UNSTORED_BYTES)
        self.log.work.set()

    async def run(self) -> None:
        """Dispatch new messages, and load those that connections wait for."""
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
        """Wait until the messages that are stored by now have been dispatched."""
        if self._queue.unread or self._unstored or self._reading:
            self._catching_up.append((self._queue.end, done := asyncio.Event()))
            await done.wait()

    def stop(self) -> None:
        """Store the progress, and release those who wait."""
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
        """Dispatch the waiting messages that precede a position, but none that arrive meanwhile."""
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
        """Let the connections send, and only then release these entries and drop what exceeds the memory."""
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
        """Count messages that a session will not receive."""
        if count:
            session.dropped += count
            self.unsaved.add(session)
            self._context.count_drops(session.key, cause, count)

    def save(self, session: ClientSession) -> None:
        """Pass the progress of a session to the table."""
        if session in self.unsaved:
            self.unsaved.remove(session)
            if session.id:
                PROGRESS.put_later(self._context.table, session.id, session.outbox.progress)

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
        self.retained_lists.give_way()
        if not self._queue.ended:
            self._records.save(self._feeds.unrecorded)
