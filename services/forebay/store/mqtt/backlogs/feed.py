"""Defines `Feed`, the list of stored MQTT messages that match one topic filter.

The list refers to each message by its position in the message log. The filter's subscribers share the list.
"""

from array import array
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from operator import sub
from typing import NamedTuple
from zlib import crc32

from forebay.api.narrowing.topic_filters import covers
from forebay.store.access.scope import Scope
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options

MESSAGE_BYTES, FEED_BYTES = 32, 1200
"""Estimated bytes of memory for one message in a topic filter's message list (feed), and for the list itself."""
_POSITION, _TOTAL, _DETAILS, _WIDTH = range(4)
"""Column offsets within the row that a feed keeps for each message, and the width of a row.

`_TOTAL` is the cumulative size up to the message. `_DETAILS` packs its expiry, QoS and retain flag.
"""
_MAX_EXPIRY = (1 << 61) - 1
_HASH_BYTES = 4


def _hash(topic: str) -> bytes:
    return crc32(topic.encode()).to_bytes(_HASH_BYTES)


def pack_details(entry: Entry, qos: int, retain: bool) -> int:
    """Pack a message's expiry time, QoS and retain flag into one integer.

    `FeedRecords` saves the same integer on disk.
    """
    return min(entry.expires_ms, _MAX_EXPIRY) << 3 | qos << 1 | retain


def expiry_of(details: int) -> int:
    """Return the expiry in Unix milliseconds from a result of `pack_details`."""
    return details >> 3


def is_retained(details: int) -> bool:
    """Return the retain flag from a result of `pack_details`."""
    return details & 1 == 1


class Delivery(NamedTuple):
    """One MQTT message to send to one session, with its QoS, retain flag and subscription identifiers."""

    entry: Entry
    qos: int
    retain: bool
    identifiers: tuple[int, ...]

    def merge(self, other: Delivery) -> Delivery:
        """Merge two deliveries of the same message, which matches two subscriptions of one session.

        The result has the higher QoS, and the subscription identifiers of both.
        """
        identifiers = tuple(dict.fromkeys(self.identifiers + other.identifiers))
        return Delivery(self.entry, max(self.qos, other.qos), self.retain or other.retain, identifiers)


@dataclass(slots=True, eq=False)
class Reader[S]:
    """One subscription's read position in a feed, the shared list of stored messages that match its filter."""

    session: S
    options: Options
    feed: Feed[S]
    index: int = 0
    """The index of the reader's next message in the list of messages that match its filter (the feed)."""
    missed: int = 0
    """The value of the counter `Feed.missed` at the time when this subscriber's client went offline.

    That counter counts the QoS 0 messages that match the topic filter. Its growth since then is the number of messages
    that the client has missed.
    """

    def __lt__(self, other: Reader[S]) -> bool:
        return self.options.identifier < other.options.identifier

    def delivery(self, entry: Entry, qos: int, retain: bool) -> Delivery:
        """Build the delivery of a stored message to this subscription.

        The QoS is capped at the subscription's maximum. Its Retain As Published option and subscription identifier are
        applied.
        """
        options = self.options
        identifiers = (options.identifier,) if options.identifier else ()
        fields = entry, min(qos, options.qos), retain and options.retain_as_published, identifiers
        return tuple.__new__(Delivery, fields)  # Twice as fast as the constructor.


class FeedKey(NamedTuple):
    """The properties that subscriptions must have in common to share one list of pending messages (a feed)."""

    host: str
    filter: str
    scope: Scope
    """The part of the topic filter that these subscribers are permitted to read."""
    acknowledged: bool
    """Whether the subscriptions have QoS 1 or 2, so that stored messages are kept until delivery.

    For QoS 0 subscriptions, the list of pending messages stays empty.
    """
    persistent: bool
    excluded: ClientKey | None
    """The subscriber whose own messages are left out (MQTT's No Local option), or None."""


class Feed[S]:
    """The list of stored QoS 1 and 2 messages that match one topic filter, shared by its subscribers.

    Its messages have the indexes from `first` up to `end`. Each subscription has its own cursor (`Reader`) into the
    list. A message stays on disk until every cursor has moved past it.
    """

    __slots__ = (
        "_base",
        "_places",
        "_rest",
        "_rows",
        "_topics",
        "end",
        "first",
        "idle",
        "key",
        "members",
        "missed",
        "online",
        "readers",
    )

    def __init__(self, key: FeedKey) -> None:
        self.key = key
        self.members = 0
        """Number of subscriptions that share this message list, even if their cursors are not open yet.

        It is 0 if this list is a copy that only holds the unread messages of removed subscriptions.
        """
        self.missed = 0
        """Running total of the messages that this feed has passed on with QoS 0, which offline subscribers miss."""
        self.reset()

    def reset(self) -> None:
        """Remove all messages and subscriber cursors from this topic filter's message list.

        This is done when the MQTT message log starts.
        """
        self.readers: dict[S, Reader[S]] = {}
        self.online: dict[S, Reader[S]] = {}
        self.idle: dict[Reader[S], None] = {}
        """The subscribers' cursors that have reached the end of this topic filter's message list."""
        self.first = 0
        self.end = 0
        self._base = -1
        """The index, in this message list, of the message that the first row of `_rows` describes.

        `_rows` keeps one row before the first pending message, because sizes are computed from the running total in the
        previous row.
        """
        self._rows = array("Q", [0] * _WIDTH)
        self._topics = bytearray()
        """A hash of the topic of each message in this list, starting at the index `first_named`.

        Earlier messages were recovered after a restart, and their topics are not known yet.
        """
        self._rest: Feed[S] | None = None
        """A cached copy of this list's unread messages, made when a subscription was removed, or None.

        Other subscriptions that are removed can reuse the copy, until a new message is added to this list.
        """
        self._places: dict[int, int] = {}
        """The number of subscribers' cursors at each index of this message list, omitting those at its end."""

    def open(self, reader: Reader[S], *, online: bool = False) -> None:
        """Add a subscriber's cursor at the end of this message list, so that it gets only later messages."""
        reader.index = self.end
        reader.missed = self.missed
        self.readers[reader.session] = reader
        self.idle[reader] = None
        if online:
            self.online[reader.session] = reader

    def compact(self) -> None:
        """Free the memory that this message list's emptied dictionaries still occupy."""
        for emptied in self.online, self._places:
            if not emptied:
                emptied.clear()

    def restore(self, log: MessageLog, messages: array[int]) -> None:
        """Fill this empty list with the pending messages that recovery has found for its topic filter.

        The caller must already have added the references that keep these messages on disk. `messages` is a flat array
        with three numbers for each message: its log position, its size, and its expiry, QoS and retain flag packed into
        one.
        """
        rows = self._rows
        rows.extend(messages)
        rows[_TOTAL::_WIDTH] = array("Q", accumulate(rows[_TOTAL::_WIDTH]))
        self.end = len(messages) // _WIDTH
        log.feed_bytes[self.key.host] += MESSAGE_BYTES * self.end + (0 if self.members else FEED_BYTES)

    def reopen(self, reader: Reader[S], position: int) -> bool:
        """Place a subscriber's cursor at a log position, after recovery has refilled this message list.

        Return whether the cursor has unread messages.
        """
        if self.members:
            self.open(reader)
        reader.index = index = self._index_at(position)
        if index < self.end:
            self.idle.pop(reader, None)
            self._places[index] = self._places.get(index, 0) + 1
        return index < self.end

    def _index_at(self, position: int) -> int:
        if self.first == self.end or position <= self.position(self.first):
            return self.first
        return bisect_left(range(self.end), position, lo=self.first, key=self.position)

    def messages_from(self, position: int) -> Iterator[tuple[int, int, int]]:
        """Return each message from a log position on, as its position, size, and packed expiry, QoS and retain flag."""
        rows = self._rows
        at = (self._index_at(position) - self._base) * _WIDTH
        sizes = map(sub, rows[at + _TOTAL :: _WIDTH], rows[at + _TOTAL - _WIDTH :: _WIDTH], strict=False)
        return zip(rows[at::_WIDTH], sizes, rows[at + _DETAILS :: _WIDTH], strict=True)

    def close(self, log: MessageLog, reader: Reader[S]) -> None:
        """Remove a subscription's cursor (`reader`) from this list of pending messages.

        The session must still receive the messages that it has not read. The cursor therefore moves to a copy of the
        list, to which no new messages are added.
        """
        if (index := reader.index) < self.end:
            if not self._rest or self._rest.first > index:
                self._rest = self._split(log, index)
            rest = self._rest
            rest._places[index] = rest._places.get(index, 0) + 1
            self.move(log, reader, self.end)
            reader.feed = rest
            reader.index = index
        del self.readers[reader.session]
        del self.idle[reader]
        self.online.pop(reader.session, None)

    def _split(self, log: MessageLog, index: int) -> Feed[S]:
        rest: Feed[S] = Feed(self.key)
        rest.first = index
        rest.end = self.end
        rest._base = index - 1
        rest._rows = self._rows[(index - 1 - self._base) * _WIDTH :]
        rest._topics = self._topics[(index - self.end) * _HASH_BYTES :]
        for position in rest._rows[_WIDTH::_WIDTH]:
            log.pin(position)
        log.feed_bytes[self.key.host] += FEED_BYTES + MESSAGE_BYTES * (self.end - index)
        return rest

    def append(self, log: MessageLog, entry: Entry, qos: int, retain: bool, topic: str = "") -> list[Reader[S]]:
        """Add a message to this list, and return the subscribers' cursors that had no unread messages.

        Pass an empty `topic` if the message's topic is not known.
        """
        if topic:
            self._topics += _hash(topic)
        else:
            self._topics.clear()
        rows = self._rows
        rows.fromlist([entry.position, rows[_TOTAL - _WIDTH] + entry.size, pack_details(entry, qos, retain)])
        log.pin(entry.position)
        log.feed_bytes[entry.host] += MESSAGE_BYTES
        woken = [*self.idle]
        if woken:
            self._places[self.end] = len(woken)
            self.idle.clear()
        self.end += 1
        self._rest = None
        return woken

    def read(self, log: MessageLog, reader: Reader[S], count: int = 1, size: int = 0) -> list[Delivery]:
        """Return a subscriber's next unread messages, without advancing its cursor `reader`.

        Reading stops after `count` messages, or once they reach `size` bytes. Each returned delivery holds a reference
        that keeps its message in the message log.
        """
        rows = self._rows
        host = self.key.host
        start = (reader.index - self._base) * _WIDTH
        found = []
        for at in range(start, min(len(rows), start + count * _WIDTH), _WIDTH):
            details = rows[at + _DETAILS]
            entry = log.entry_at(rows[at], rows[at + _TOTAL] - rows[at + _TOTAL - _WIDTH], details >> 3, host)
            found.append(reader.delivery(entry, details >> 1 & 3, details & 1 == 1))
            size -= entry.size
            if size <= 0:
                break
        return found

    def move(self, log: MessageLog, reader: Reader[S], index: int) -> None:
        """Advance a subscriber's cursor, which must have unread messages, to `index` in this message list.

        Messages that all cursors have passed are released.
        """
        places = self._places
        previous = reader.index
        reader.index = index
        if index == self.end:
            self.idle[reader] = None
        else:
            places[index] = places.get(index, 0) + 1
        if (others := places.pop(previous) - 1) > 0:
            places[previous] = others
        elif previous == self.first:
            self._unpin_read(log)

    def _unpin_read(self, log: MessageLog) -> None:
        rows = self._rows
        host = self.key.host
        index = self.first
        at = (index - self._base) * _WIDTH
        while index < self.end and index not in self._places:
            log.unpin(rows[at], rows[at + _TOTAL] - rows[at + _TOTAL - _WIDTH], host)
            index += 1
            at += _WIDTH
        log.feed_bytes[host] -= MESSAGE_BYTES * (index - self.first)
        self.first = index
        del self._topics[: max(0, index - self.first_named) * _HASH_BYTES]
        if 4 * at > len(rows):
            self._rows = rows[at - _WIDTH :]
            self._base = index - 1
        if index == self.end and not self.members:
            log.feed_bytes[host] -= FEED_BYTES

    @property
    def first_named(self) -> int:
        """The index in this message list at which the messages with known topics begin.

        After a restart, the topics of recovered messages are unknown until they are filled in with `name`.
        """
        return self.end - len(self._topics) // _HASH_BYTES

    def unnamed(self, log: MessageLog, reader: Reader[S], count: int) -> dict[int, Entry]:
        """Return up to `count` of a subscriber's unread messages whose topics are not known yet, newest first.

        The keys are indexes in this message list. Each value is a handle that keeps its message in the message log
        until it is released.
        """
        indexes = range(self.first_named - 1, reader.index - 1, -1)[:count]
        host = self.key.host
        return {at: log.entry_at(self.position(at), self.size(at, at + 1), self.expires_ms(at), host) for at in indexes}

    def name(self, index: int, topic: str) -> None:
        """Record the topic of the message at `index`, which was recovered after a restart without its topic.

        Topics must be supplied from the newest message to the oldest. A call that is out of this order is ignored.
        """
        if self.first <= index == self.first_named - 1:
            self._topics[:0] = _hash(topic)

    def last_of(self, reader: Reader[S], topic: str, position: int) -> int | None:
        """Return the log position of the last message on `topic` that `reader` has not read, or -1.

        Messages after the log position `position` are ignored. Topics are compared by hash, so in rare cases the
        message has another topic. Return None if the answer is unknown, because the topics of some recovered messages
        have not been loaded.
        """
        pattern = self.key.scope.pattern
        if pattern and not covers(pattern.split("/"), topic.split("/")):
            return -1
        stop = self._index_at(position + 1)
        if stop <= reader.index:
            return -1
        if pattern == topic:
            return self.position(stop - 1)
        named = self.first_named
        start = max(0, reader.index - named) * _HASH_BYTES
        end = max(0, stop - named) * _HASH_BYTES
        while (at := self._topics.rfind(_hash(topic), start, end)) >= 0:
            if not at % _HASH_BYTES:
                return self.position(named + at // _HASH_BYTES)
            end = at + _HASH_BYTES - 1
        return -1 if named <= reader.index else None

    def position(self, index: int) -> int:
        """Return the position in the MQTT message log of the message at `index` in this list."""
        return self._rows[(index - self._base) * _WIDTH + _POSITION]

    def expires_ms(self, index: int) -> int:
        """Return when the message at `index` in this list expires, in Unix milliseconds; 0 for never."""
        return self._rows[(index - self._base) * _WIDTH + _DETAILS] >> 3

    def size(self, start: int, stop: int) -> int:
        """Return the total bytes of the messages from index `start` up to but excluding `stop`."""
        rows = self._rows
        return rows[(stop - 1 - self._base) * _WIDTH + _TOTAL] - rows[(start - 1 - self._base) * _WIDTH + _TOTAL]

    def index_after(self, start: int, count: int, size: int, before: float) -> int:
        """Return the index just after the fewest messages from `start` that total `count` messages and `size` bytes.

        The result is lower if this list ends first, or if a message whose log position is `before` or higher comes
        first.
        """

        def is_enough(stop: int) -> bool:
            return self.position(stop) >= before or (stop - start >= count and self.size(start, stop) >= size)

        return bisect_left(range(self.end), True, lo=start, key=is_enough)
