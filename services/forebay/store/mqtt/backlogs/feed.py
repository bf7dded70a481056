"""The positions of the stored messages that match one filter. Its subscribers share them, and each has one index."""

from array import array
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from operator import sub
from typing import Generic, NamedTuple, TypeVar
from zlib import crc32

from forebay.store.access.scope import Scope
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options
from forebay.util.topic_filters import covers

S = TypeVar("S")
"""The type of a session."""

MESSAGE_BYTES, FEED_BYTES = 32, 1200
"""Estimated memory of each."""
_POSITION, _TOTAL, _DETAILS, _WIDTH = range(4)
"""The numbers of a message. The total is the size of all so far; the details are its expiry, QoS and retain flag."""
_MAX_EXPIRY = (1 << 61) - 1
_HASH_BYTES = 4


def _hash(topic: str) -> bytes:
    return crc32(topic.encode()).to_bytes(_HASH_BYTES)


def pack_details(entry: Entry, qos: int, retain: bool) -> int:
    """Return the expiry, QoS and retain flag of a message as one number, which `FeedRecords` also store."""
    return min(entry.expires_ms, _MAX_EXPIRY) << 3 | qos << 1 | retain


def expiry_of(details: int) -> int:
    """Return a part of `pack_details`."""
    return details >> 3


def is_retained(details: int) -> bool:
    """Return a part of `pack_details`."""
    return details & 1 == 1


class Delivery(NamedTuple):
    """A message for one session."""

    entry: Entry
    qos: int
    retain: bool
    identifiers: tuple[int, ...]

    def merge(self, other: "Delivery") -> "Delivery":
        """Combine the deliveries of one message for two subscriptions."""
        identifiers = tuple(dict.fromkeys(self.identifiers + other.identifiers))
        return Delivery(self.entry, max(self.qos, other.qos), self.retain or other.retain, identifiers)


@dataclass(slots=True, eq=False)
class Reader(Generic[S]):
    """The place of a subscription in a feed."""

    session: S
    options: Options
    feed: "Feed[S]"
    index: int = 0
    """That of its next message."""
    missed: int = 0
    """The value of `Feed.missed` when its client disconnected."""

    def __lt__(self, other: "Reader[S]") -> bool:
        return self.options.identifier < other.options.identifier

    def delivery(self, entry: Entry, qos: int, retain: bool) -> Delivery:
        """Apply the options of the subscription to a message."""
        options = self.options
        identifiers = (options.identifier,) if options.identifier else ()
        fields = entry, min(qos, options.qos), retain and options.retain_as_published, identifiers
        return tuple.__new__(Delivery, fields)  # Twice as fast as the constructor.


class FeedKey(NamedTuple):
    """What the subscriptions of a feed have in common."""

    host: str
    filter: str
    scope: Scope
    """The part of the filter that they may read."""
    acknowledged: bool
    """Whether they have QoS 1 or 2. Otherwise the feed stays empty."""
    persistent: bool
    excluded: ClientKey | None
    """The subscriber, if it does not want its own messages."""


class Feed(Generic[S]):
    """Lists the messages with QoS 1 or 2 from index `first` to `end`, and pins them until all readers are past."""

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
        """Its subscriptions, including those that a recovery has not reached. 0 for the rest that `close` leaves."""
        self.missed = 0
        """Messages with QoS 0 that have passed, and which offline readers have therefore missed."""
        self.reset()

    def reset(self) -> None:
        """Forget the readers and messages of the previous run of the log."""
        self.readers: dict[S, Reader[S]] = {}
        self.online: dict[S, Reader[S]] = {}
        self.idle: dict[Reader[S], None] = {}
        """The readers at `end`."""
        self.first = 0
        self.end = 0
        self._base = -1
        """The index of the first row. One before `first` is kept for its total."""
        self._rows = array("Q", [0] * _WIDTH)
        self._topics = bytearray()
        """A hash of the topic of each message from `first_named` on."""
        self._rest: Feed[S] | None = None
        """The copy that readers have taken with them since the last message."""
        self._places: dict[int, int] = {}
        """The number of readers at each index before `end`."""

    def open(self, reader: Reader[S], *, online: bool = False) -> None:
        """Start a reader at the end."""
        reader.index = self.end
        reader.missed = self.missed
        self.readers[reader.session] = reader
        self.idle[reader] = None
        if online:
            self.online[reader.session] = reader

    def compact(self) -> None:
        """Free the memory that its emptied dictionaries keep."""
        for emptied in self.online, self._places:
            if not emptied:
                emptied.clear()

    def restore(self, log: MessageLog, messages: "array[int]") -> None:
        """Fill an empty feed with pinned messages, given as the position, size and details of each in turn."""
        rows = self._rows
        rows.extend(messages)
        rows[_TOTAL::_WIDTH] = array("Q", accumulate(rows[_TOTAL::_WIDTH]))
        self.end = len(messages) // _WIDTH
        log.feed_bytes[self.key.host] += MESSAGE_BYTES * self.end + (0 if self.members else FEED_BYTES)

    def reopen(self, reader: Reader[S], position: int) -> bool:
        """Start a reader at a position of a restored feed, and return whether it has messages."""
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
        """Return the position, size and details of each message from a position on."""
        rows = self._rows
        at = (self._index_at(position) - self._base) * _WIDTH
        sizes = map(sub, rows[at + _TOTAL :: _WIDTH], rows[at + _TOTAL - _WIDTH :: _WIDTH])
        return zip(rows[at::_WIDTH], sizes, rows[at + _DETAILS :: _WIDTH], strict=True)

    def close(self, log: MessageLog, reader: Reader[S]) -> None:
        """Remove a reader. It takes its unread messages with it, in a feed that no longer grows."""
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

    def _split(self, log: MessageLog, index: int) -> "Feed[S]":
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
        """Add a message, and return the readers that were idle. The topic is empty if it is unknown."""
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
        """Return the next messages of a reader, each with a reference, until either limit is reached."""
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
        """Advance a reader that is not idle."""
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
        """The index from which the topics are known. Those of restored messages are not, until `name`."""
        return self.end - len(self._topics) // _HASH_BYTES

    def unnamed(self, log: MessageLog, reader: Reader[S], count: int) -> dict[int, Entry]:
        """Return a reader's last messages of unknown topics by index, newest first, and each with a reference."""
        indexes = range(self.first_named - 1, reader.index - 1, -1)[:count]
        host = self.key.host
        return {at: log.entry_at(self.position(at), self.size(at, at + 1), self.expires_ms(at), host) for at in indexes}

    def name(self, index: int, topic: str) -> None:
        """Record the topic of a message, if it is the last one of `unnamed`."""
        if self.first <= index == self.first_named - 1:
            self._topics[:0] = _hash(topic)

    def last_of(self, reader: Reader[S], topic: str, position: int) -> int | None:
        """Return the position of a reader's last message of a topic, up to a position; -1 if there is none.

        Returns None if that depends on topics that are unknown.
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
        """Return the position of a message in the log."""
        return self._rows[(index - self._base) * _WIDTH + _POSITION]

    def expires_ms(self, index: int) -> int:
        """Return the expiry of a message; 0 for none."""
        return self._rows[(index - self._base) * _WIDTH + _DETAILS] >> 3

    def size(self, start: int, stop: int) -> int:
        """Return the size of the messages between two indexes."""
        rows = self._rows
        return rows[(stop - 1 - self._base) * _WIDTH + _TOTAL] - rows[(start - 1 - self._base) * _WIDTH + _TOTAL]

    def index_after(self, start: int, count: int, size: int, before: float) -> int:
        """Return the index that is `count` messages and `size` bytes further, but not past the position `before`."""

        def is_enough(stop: int) -> bool:
            return self.position(stop) >= before or (stop - start >= count and self.size(start, stop) >= size)

        return bisect_left(range(self.end), True, lo=start, key=is_enough)
