"""Finds the MQTT subscriptions that match a message, and passes the message to them.

Equivalent subscriptions to one topic filter share one list of pending messages, called a feed; see `FeedKey`. A message
is added to the feed only if both the message and the subscriptions have QoS 1 or 2. It is then added once for all of
them, however many of their sessions are offline. If either has QoS 0, only connected sessions get the message.

A message that names its recipients bypasses the feeds, and goes directly to those sessions.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from forebay.store.access.scope import Scope
from forebay.store.access.topic_access import is_in_scope
from forebay.store.budgets.quotas import Quota
from forebay.store.mqtt.backlogs.addressed import FindSession, pass_to_recipients
from forebay.store.mqtt.backlogs.feed import Feed, FeedKey, Reader
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.quotas import FILTER_BYTES, LEVEL_BYTES
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.messages import ClientKey, Publication
from forebay.store.mqtt.wire.packets import Options
from forebay.store.mqtt.wire.topics import TopicTree

BYTES_PER_READ = 4096
"""Message size in bytes that is estimated to take as long to read from disk as one extra small message."""


@dataclass(slots=True)
class Unrecorded:
    """The changes to the per-filter message lists (feeds) that have not been saved in `FeedRecords` yet."""

    feeds: set[Feed[ClientSession]] = field(default_factory=set)
    """The per-filter message lists (feeds) that may have gained messages since they were last saved."""
    own: list[tuple[int, ClientKey]] = field(default_factory=list)
    """The messages that were not delivered to their own sender, because of MQTT's No Local option.

    Each item is the message's log position and its sender.
    """
    effort: int = 0
    """The estimated work to rebuild the unsaved message lists after a restart.

    The unit is the work of reading one small message from disk.
    """


def feed_key(session: ClientSession, name: str, scope: Scope, options: Options) -> FeedKey:
    """Return the key that selects the shared message list (feed) for a session's subscription.

    `scope` is the readable part of the topic filter `name`.
    """
    excluded = session.key if options.no_local else None
    return FeedKey(session.key.host, name, scope, options.qos > 0, bool(session.id), excluded)


class Feeds:
    """The lists of pending messages (feeds) of all subscriptions, indexed by topic filter.

    Topics can be matched against the filters at once. Messages can be added only after `reset` has supplied the MQTT
    message log.
    """

    def __init__(self, routes_changed: Callable[[], None], find_session: FindSession, memory: Quota) -> None:
        self.woken: dict[ClientSession, None] = {}
        """The connected sessions that have something new to send."""
        self.grown: set[Feed[ClientSession]] = set()
        """The per-filter message lists whose subscribers have new messages, and so may have exceeded their limits."""
        self.unrecorded = Unrecorded()
        self._log: MessageLog
        self._routes_changed = routes_changed
        self._find_session = find_session
        self._memory = memory
        self._by_key: dict[FeedKey, Feed[ClientSession]] = {}
        self._tree: TopicTree[list[Feed[ClientSession]]] = TopicTree()

    @property
    def position(self) -> int:
        """The position in the MQTT message log of the next message to be passed to the subscribers."""
        return self._log.next

    def reset(self, log: MessageLog) -> None:
        """Clear the pending messages of every topic filter, and switch to `log` as the MQTT message log.

        This also removes the read cursors of all subscriptions, so the caller must open them again.
        """
        self._log = log
        self.woken = {}
        self.grown = set()
        self.unrecorded = Unrecorded()
        for feed in self._by_key.values():
            feed.reset()

    def join(self, session: ClientSession, name: str, scope: Scope, options: Options) -> Reader[ClientSession]:
        """Register a session's subscription to the topic filter `name`, and return a cursor to read it.

        `scope` is the part of the filter that the client is permitted to read. The cursor receives nothing until it has
        been opened.
        """
        key = feed_key(session, name, scope, options)
        if (feed := self._by_key.get(key)) is None:
            feed = self._by_key[key] = Feed(key)
            self._memory.add(key.host, 0, self._filter_bytes(key))
            if not (siblings := self._tree.setdefault(key.host, scope.pattern, [])):
                self._routes_changed()
            siblings.append(feed)
        feed.members += 1
        return Reader(session, options, feed)

    def leave(self, reader: Reader[ClientSession]) -> None:
        """Remove a subscription's cursor from its topic filter's list of pending messages.

        The session still receives the messages that were already listed for it.
        """
        feed = reader.feed
        key = feed.key
        feed.close(self._log, reader)
        if reader.feed is not feed:
            self.unrecorded.feeds.add(reader.feed)
            self.unrecorded.effort += 1
        feed.members -= 1
        if not feed.members:
            del self._by_key[key]
            siblings = self._tree.setdefault(key.host, key.scope.pattern, [])
            siblings.remove(feed)
            if not siblings:
                self._tree.remove(key.host, key.scope.pattern)
                self._routes_changed()
            self._memory.add(key.host, 0, -self._filter_bytes(key))

    def _filter_bytes(self, key: FeedKey) -> int:
        """Return the bytes of memory that adding a message list (feed) for this key's topic filter would take."""
        return FILTER_BYTES + LEVEL_BYTES * self._tree.missing_levels(key.host, key.scope.pattern)

    def matching(self, host: str, topic: str) -> list[Feed[ClientSession]]:
        """Return the lists of pending messages (feeds) of the subscriptions that match and may read a topic."""
        return [
            feed
            for siblings in self._tree.filters_matching(host, topic)
            for feed in siblings
            if is_in_scope(feed.key.scope, topic)
        ]

    def distribute(self, entry: Entry, message: Publication) -> tuple[int, int]:
        """Pass a message to the MQTT sessions that subscribe to its topic.

        Returns a measure of the work done, and the number of offline subscribers that miss the message.
        """
        if message.recipients is not None:
            reached = pass_to_recipients(self._log, entry, message.recipients, self._find_session)
            self.woken |= {session: None for session in reached if session.connection}
            return len(message.recipients), 0
        storing = []
        passing = []
        is_own = False
        for siblings in self._tree.filters_matching(entry.host, message.topic) if message.topic else ():
            for feed in siblings:
                if feed.key.excluded == message.sender:
                    is_own = True
                elif feed.readers and is_in_scope(feed.key.scope, message.topic):
                    self.grown.add(feed)
                    if message.qos and feed.key.acknowledged:
                        storing.append(feed)
                    else:
                        passing.append(feed)
        work = self._store(storing, entry, message) if storing else 0
        if is_own and storing:
            self.unrecorded.own.append((entry.position, message.sender))
        missed = 0
        for feed in passing:
            self._pass_on(feed, entry, message, storing)
            work += len(feed.online)
            missed += len(feed.readers) - len(feed.online)
        return work, missed

    def _store(self, feeds: list[Feed[ClientSession]], entry: Entry, message: Publication) -> int:
        work = len(feeds)
        self.unrecorded.feeds.update(feeds)
        self.unrecorded.effort += work + entry.size // BYTES_PER_READ
        for feed in feeds:
            for reader in feed.append(self._log, entry, message.qos, message.retain, message.topic):
                reader.session.outbox.backlog.wake(reader, entry.position)
                work += 1
                if reader.session.connection:
                    self.woken[reader.session] = None
        if len(feeds) > 1:
            *smaller, largest = sorted(feeds, key=lambda feed: len(feed.readers))
            seen = set[ClientSession]()
            for feed in smaller:
                sessions = feed.readers.keys()
                for session in (sessions & seen) | (sessions & largest.readers.keys()):
                    session.outbox.backlog.note_repeated(entry.size)
                seen.update(sessions)
            work += len(seen)
        return work

    def _pass_on(
        self, feed: Feed[ClientSession], entry: Entry, message: Publication, storing: list[Feed[ClientSession]]
    ) -> None:
        feed.missed += 1
        for session, reader in feed.online.items():
            delivery = reader.delivery(entry, 0, message.retain)
            is_stored = storing and any(session in other.readers for other in storing)
            if not is_stored or delivery.identifiers or delivery.retain:
                session.outbox.add_transient(delivery)
                self.woken[session] = None


def has_addressee(feed: Feed[ClientSession], topic: str) -> bool:
    """Return whether a message on `topic` is meant specifically for a connected subscriber in `feed`.

    If the feed's topic filter has no wildcard, any connected subscriber counts. With a wildcard, a subscriber counts
    only if its client ID or device name is one of the topic's levels. Other wildcard subscribers are assumed to be only
    monitoring the topic.
    """
    if "+" not in feed.key.filter and "#" not in feed.key.filter:
        return bool(feed.online)
    names = set(topic.split("/")) - {""}
    return any(session.key.client_id in names or session.key.device in names for session in feed.online)


def readers_of(session: ClientSession) -> Iterator[Reader[ClientSession]]:
    """Yield the read cursors of all of a session's subscriptions."""
    for subscription in session.subscriptions.values():
        yield from subscription.readers


def missed_by(session: ClientSession) -> int:
    """Return the number of messages with QoS 0 that a session has missed since it went offline."""
    return sum(
        reader.feed.missed - reader.missed for reader in readers_of(session) if session not in reader.feed.online
    )


def set_online(session: ClientSession) -> None:
    """Start passing QoS 0 messages to a session whose client has connected.

    The messages that it missed while offline are counted as dropped.
    """
    session.dropped += missed_by(session)
    for reader in readers_of(session):
        reader.feed.online[session] = reader


def set_offline(session: ClientSession) -> None:
    """Stop passing QoS 0 messages to a session, and start counting those that it misses."""
    for reader in readers_of(session):
        reader.feed.online.pop(session, None)
        reader.feed.compact()
        reader.missed = reader.feed.missed
