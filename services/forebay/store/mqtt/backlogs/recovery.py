"""Rebuilds the sessions' pending messages and the retained messages when the MQTT message log starts.

It does not read the messages that it can restore from saved records.
"""

import asyncio
from array import array
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, chain

from forebay.store.access.topic_access import is_in_scope
from forebay.store.mqtt.backlogs.addressed import pass_to_recipients
from forebay.store.mqtt.backlogs.feed import Delivery, Feed, FeedKey, Reader, expiry_of, pack_details
from forebay.store.mqtt.backlogs.feed_records import MAX_ROWS, RECORD_EFFORT, FeedRecords, scope_label, sender_label
from forebay.store.mqtt.backlogs.feeds import Feeds, feed_key
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.backlogs.outbox import Outbox
from forebay.store.mqtt.records import Progress, Row
from forebay.store.mqtt.retained.retained import RetainedMessages
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.messages import ClientKey, Publication
from forebay.store.mqtt.wire.topics import TopicTree

_NEVER = 1 << 64


@dataclass(slots=True, eq=False)
class _Target:
    """The recovery state of one topic filter's message list (feed).

    After a restart, the list is refilled with the matching messages between the log positions `start` and `stop`.
    """

    feed: Feed[ClientSession]
    stop: int
    excluded: str
    """The label of the client whose own messages are left out, for MQTT's No Local option; empty for none."""
    start: int = _NEVER
    readers: dict[ClientSession, tuple[Reader[ClientSession], int]] = field(default_factory=dict)
    """The sessions that subscribe to the topic filter whose pending messages are being recovered.

    Each value has the subscription's read cursor, and the first message log position that the session still needs.
    """
    messages: array[int] = field(default_factory=lambda: array("Q"))
    """The messages recovered so far for this topic filter, as a flat array for `Feed.restore`.

    Each has three numbers: its log position, its size, and its packed expiry, QoS and retain flag.
    """
    unsorted: int = 0
    """The offset in the array `messages` at which recovery began to add messages out of log order.

    It is 0 if the array is sorted, and `sort_from` resets it to 0.
    """

    def add_read(self, position: int, size: int, details: int) -> None:
        """Add a message that recovery has read from disk to this topic filter's pending messages.

        Newer messages may already have been restored from saved records. If so, note that the list needs sorting.
        """
        if self.messages and position < self.messages[-3]:
            self.unsorted = len(self.messages)
        self.messages.fromlist([position, size, details])

    def has_between(self, start: int, stop: int) -> bool:
        """Return whether this topic filter has a recovered message with a log position in `range(start, stop)`."""
        key = self.messages.__getitem__
        parts = range(0, self.unsorted, 3), range(self.unsorted, len(self.messages), 3)
        return any(bisect_left(part, start, key=key) < bisect_left(part, stop, key=key) for part in parts)

    def sort_from(self, position: int) -> None:
        """Sort the recovered messages at or after a log position, which may have been added out of order."""
        messages = self.messages
        at = 3 * bisect_left(range(0, len(messages), 3), position, key=messages.__getitem__)
        rows = zip(messages[at::3], messages[at + 1 :: 3], messages[at + 2 :: 3], strict=True)
        messages[at:] = array("Q", chain.from_iterable(sorted(rows)))
        self.unsorted = 0


class Recovery:
    """Rebuilds the sessions' pending messages and the retained messages from the MQTT message log.

    Call `run` once. It raises `UnavailableError` if the log's queue stops during the recovery.
    """

    def __init__(self, log: MessageLog, feeds: Feeds, records: FeedRecords, retained: RetainedMessages) -> None:
        self._log = log
        self._feeds = feeds
        self._records = records
        self._retained = retained
        self._targets: dict[Feed[ClientSession], _Target] = {}
        self._sessions: dict[ClientKey, ClientSession] = {}
        self._of_session = defaultdict[ClientSession, list[_Target]](list)
        self._by_label = defaultdict[str, list[_Target]](list)
        self._ended: dict[tuple[FeedKey, int], Feed[ClientSession]] = {}
        """Lists of pending messages for topics that a client has since lost the permission to read.

        Each list has only the messages from before that loss. The dictionary's key is the list's `FeedKey`, and the log
        position at which the permission ended.
        """
        self._ended_tree: TopicTree[list[Feed[ClientSession]]] = TopicTree()
        self._in_flight: dict[int, Entry | None] = {}
        self._overlaps = defaultdict[tuple[_Target, ...], "array[int]"](lambda: array("Q"))
        """The recovered messages that match several topic filters, grouped by the filters that they match.

        Each value is a flat array with the log position and size of each message. It is used to count such a message
        only once in a session's backlog.
        """
        self._new_rows: list[Row] = []
        self._new_own: list[tuple[int, ClientKey]] = []

    async def run(self, stored: Mapping[ClientSession, Progress]) -> None:
        """Rebuild each session's unsent and unacknowledged messages, except for its unsent retained messages."""
        log = self._log
        self._feeds.reset(log)
        for session, progress in stored.items():
            self._sessions[session.key] = session
            session.outbox = Outbox(log, progress.cursor, progress.last_id)
            self._plan(session, progress.cursor)
            self._in_flight.update((position, None) for _, position, *_ in progress.in_flight)
        await self._fill(await log.skip_stored())
        self._open_readers()
        for targets, messages in self._overlaps.items():
            _count_repeated(targets, messages)
        for session, progress in stored.items():
            self._restore_in_flight(session, progress)
        for entry in filter(None, self._in_flight.values()):
            log.release(entry)

    def _plan(self, session: ClientSession, cursor: int) -> None:
        for name, subscription in session.subscriptions.items():
            lasting = iter(subscription.readers)
            for scope, since, until in subscription.grants:
                start = max(since, cursor)
                if until is None:
                    self._add_reader(next(lasting), start, _NEVER)
                elif start < until:
                    feed = self._ended_feed(feed_key(session, name, scope, subscription.options), until)
                    self._add_reader(Reader(session, subscription.options, feed), start, until)

    def _ended_feed(self, key: FeedKey, until: int) -> Feed[ClientSession]:
        if (feed := self._ended.get((key, until))) is None:
            feed = self._ended[key, until] = Feed(key)
            self._ended_tree.setdefault(key.host, key.scope.pattern, []).append(feed)
        return feed

    def _add_reader(self, reader: Reader[ClientSession], start: int, stop: int) -> None:
        feed = reader.feed
        if (target := self._targets.get(feed)) is None:
            excluded = sender_label(feed.key.excluded) if feed.key.excluded else ""
            target = self._targets[feed] = _Target(feed, stop, excluded)
            if feed.key.acknowledged:
                self._by_label[scope_label(feed.key)].append(target)
        target.start = min(target.start, start)
        target.readers[reader.session] = reader, start
        self._of_session[reader.session].append(target)

    def _is_behind(self, session: ClientSession, position: int) -> bool:
        return any(target.has_between(target.readers[session][1], position) for target in self._of_session[session])

    async def _fill(self, stored: range) -> None:
        position = stored.start
        for span in self._records.spans:
            if within := range(max(span.start, position), min(span.stop, stored.stop)):
                await self._read(self._stored(range(position, within.start)))
                unlisted = self._apply_record(span, within)
                for target in await self._read(sorted(unlisted)):
                    target.sort_from(within.start)
                position = within.stop
                await asyncio.sleep(0)
        await self._read(self._stored(range(position, stored.stop)))
        self._feeds.unrecorded.own = self._new_own
        self._feeds.unrecorded.effort = RECORD_EFFORT if self._new_rows else 0

    def _stored(self, within: range) -> Iterable[int]:
        return chain.from_iterable(self._log.stored(within))

    def _apply_record(self, span: range, within: range) -> set[int]:
        """Restore pending messages from the saved record for the log positions `span`, without reading them.

        The record says which topic filters each message matches, and the message is added to those filters' lists.
        Return the positions in `within` that have a stored message which was not added to any list.
        """
        log = self._log
        record = self._records.read(span)
        labels = record.labels
        targets = [self._by_label.get(label, ()) for label in labels]
        stored = set(self._stored(within))
        taken: dict[int, _Target] = {}
        """Maps each recovered message's log position to the first per-filter message list that received it."""
        overlaps: dict[tuple[int, int], list[_Target]] = {}
        sizes = defaultdict[str, int](int)
        own = None
        for position, number, size, details in record.rows():
            if position not in stored:
                continue
            if not size:  # The row of a sender precedes the others of its message.
                own = position, labels[number]
            for target in targets[number]:
                if not target.start <= position < target.stop or (own and own == (position, target.excluded)):
                    continue
                target.messages.fromlist([position, size, details])
                if position in taken:
                    log.pin(position)
                    overlaps.setdefault((position, size), [taken[position]]).append(target)
                else:
                    taken[position] = target
                    sizes[host := target.feed.key.host] += size
                    if position in self._in_flight:
                        self._in_flight[position] = log.entry_at(position, size, expiry_of(details), host)
        log.adopt(within, len(taken), Counter(sizes))
        for message, sharing in overlaps.items():
            self._overlaps[tuple(sharing)].extend(message)
        return stored.difference(taken)

    async def _read(self, positions: Iterable[int]) -> set[_Target]:
        """Read messages, and add them to the message lists (feeds) of matching filters.

        Returns the lists that changed.
        """
        log = self._log
        changed = set[_Target]()
        async for messages in log.read_skipped(positions):
            for entry, message in messages:
                if message.recipients is not None:
                    list(pass_to_recipients(log, entry, message.recipients, self._sessions.get, self._is_behind))
                elif message.qos and message.topic:
                    changed.update(self._match(entry, message))
                if message.retain:
                    self._retained.add(entry, message)
                if entry.position in self._in_flight:
                    self._in_flight[entry.position] = entry
                else:
                    log.release(entry)
            if len(self._new_rows) >= MAX_ROWS:
                self._records.append(self._new_rows)
                self._new_rows = []
                self._new_own = []
        return changed

    def _match(self, entry: Entry, message: Publication) -> list[_Target]:
        feeds = self._feeds.matching(entry.host, message.topic)
        if self._ended:
            ended = chain.from_iterable(self._ended_tree.filters_matching(entry.host, message.topic))
            feeds += (feed for feed in ended if is_in_scope(feed.key.scope, message.topic))
        position = entry.position
        details = pack_details(entry, message.qos, message.retain)
        targets = []
        is_own = False
        for feed in feeds:
            target = self._targets[feed]
            if feed.key.excluded == message.sender:
                is_own = True
            elif feed.key.acknowledged and target.start <= position < target.stop:
                target.add_read(position, entry.size, details)
                self._log.pin(position)
                targets.append(target)
        if len(targets) > 1:
            self._overlaps[tuple(targets)].extend((position, entry.size))
        if targets and position >= self._records.end and not message.retain:
            if is_own:
                self._new_own.append((position, message.sender))
                self._new_rows.append((position, sender_label(message.sender), 0, 0))
            labels = {scope_label(target.feed.key) for target in targets}
            self._new_rows += ((position, label, entry.size, details) for label in labels)
        return targets

    def _open_readers(self) -> None:
        for feed, target in self._targets.items():
            if target.messages:
                feed.restore(self._log, target.messages)
                self._feeds.grown.add(feed)
                if feed.position(feed.end - 1) >= self._records.end:
                    self._feeds.unrecorded.feeds.add(feed)
                del target.messages[:]
            for session, (reader, start) in target.readers.items():
                if feed.reopen(reader, start):
                    session.outbox.backlog.wake(reader, feed.position(reader.index))

    def _restore_in_flight(self, session: ClientSession, progress: Progress) -> None:
        for packet_id, position, qos, retain, identifiers in progress.in_flight:
            if entry := self._in_flight[position]:
                session.outbox.start(packet_id, Delivery(self._log.hold(entry), qos, retain, tuple(identifiers)))
            elif qos == 2:  # A message leaves the log only after its PUBREC.
                session.outbox.in_flight[packet_id] = None


def _count_repeated(targets: Sequence[_Target], messages: array[int]) -> None:
    """Correct the backlog totals of sessions that subscribe to several of the filters in `targets`.

    `messages` match all of these filters, but each session must count them only once.
    """
    *smaller, largest = sorted(targets, key=lambda target: len(target.readers))
    starts = defaultdict[ClientSession, list[int]](list)
    for target in smaller:
        for session, (_, start) in target.readers.items():
            starts[session].append(start)
    for session in starts.keys() & largest.readers.keys():
        starts[session].append(largest.readers[session][1])
    if repeats := [(session, start) for session, own in starts.items() for start in sorted(own)[1:]]:
        positions, sizes = zip(*sorted(zip(messages[::2], messages[1::2], strict=True)), strict=True)
        totals = [0, *accumulate(sizes)]
        for session, start in repeats:
            at = bisect_left(positions, start)
            session.outbox.backlog.note_repeated(totals[-1] - totals[at], len(positions) - at)
