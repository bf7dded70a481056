"""The unsent messages of one session with QoS 1 or 2: its places in the feeds, merged in the order of the log."""

from heapq import heappop, heappush, heapreplace
from math import inf
from typing import Any

from forebay.store.mqtt.backlogs.feed import Delivery, Reader
from forebay.store.mqtt.backlogs.message_log import MessageLog


class Backlog:
    """Its memory does not depend on the number of messages."""

    __slots__ = ("_log", "_repeated", "_repeated_bytes", "cursor", "heads")

    def __init__(self, log: MessageLog, cursor: int) -> None:
        self.cursor = cursor
        """The position after the last message that was taken or dropped."""
        self.heads: list[tuple[int, Reader[Any]]] = []
        """A heap of the readers that have messages, each with the position of its next one."""
        self._log = log
        self._repeated = 0
        self._repeated_bytes = 0

    @property
    def count(self) -> int:
        """The number of messages."""
        return sum(each.feed.end - each.index for _, each in self.heads) - self._repeated

    @property
    def size_bytes(self) -> int:
        """Their size."""
        return sum(each.feed.size(each.index, each.feed.end) for _, each in self.heads) - self._repeated_bytes

    def wake(self, reader: Reader[Any], position: int) -> None:
        """Include a reader that was idle."""
        heappush(self.heads, (position, reader))

    def note_repeated(self, size: int, count: int = 1) -> None:
        """Count messages of this total size only once that one more of their feeds lists."""
        self._repeated += count
        self._repeated_bytes += size

    def take(self) -> Delivery:
        """Remove the oldest message, and return it with a reference."""
        heads = self.heads
        position, reader = heads[0]
        (delivery,) = reader.feed.read(self._log, reader)
        self._move(reader, reader.index + 1)
        while self._repeated and heads and heads[0][0] == position:
            reader = heads[0][1]
            delivery = delivery.merge(*reader.feed.read(self._log, reader))
            self._move(reader, reader.index + 1)
            self._log.release(delivery.entry)
            self._repeated -= 1
            self._repeated_bytes -= delivery.entry.size
        self.cursor = position + 1
        return delivery

    def take_many(self, count: int, size: int) -> list[Delivery]:
        """Like `take`, for one message or more, until either limit is reached."""
        if len(self.heads) > 1:
            return [self.take()]
        reader = self.heads[0][1]
        found = reader.feed.read(self._log, reader, count, size)
        self._move(reader, reader.index + len(found))
        self.cursor = found[-1].entry.position + 1
        return found

    def _move(self, reader: Reader[Any], index: int) -> None:
        feed = reader.feed
        feed.move(self._log, reader, index)
        if index < feed.end:
            heapreplace(self.heads, (feed.position(index), reader))
        else:
            heappop(self.heads)

    def drop(self, count: int, size: int) -> int:
        """Drop the fewest old messages that reach both this number and this size. Returns their number."""
        dropped = 0
        while self.heads and (dropped < count or size > 0):
            reader = self.heads[0][1]
            others = min((position for position, _ in self.heads[1:3]), default=inf)
            stop = reader.feed.index_after(reader.index, count - dropped, size, others)
            if stop > reader.index:
                dropped += stop - reader.index
                size -= reader.feed.size(reader.index, stop)
                self.cursor = reader.feed.position(stop - 1) + 1
                self._move(reader, stop)
            else:
                self._log.release(entry := self.take().entry)
                dropped += 1
                size -= entry.size
        return dropped

    def drop_expired(self, now_ms: int) -> int:
        """Drop the oldest messages for as long as they have expired. Returns their number."""
        dropped = 0
        while self.heads and 0 < (reader := self.heads[0][1]).feed.expires_ms(reader.index) <= now_ms:
            self._log.release(self.take().entry)
            dropped += 1
        return dropped

    def clear(self) -> int:
        """Drop all messages, and return their number."""
        count = self.count
        while self.heads:
            reader = self.heads[0][1]
            self._move(reader, reader.feed.end)
        self._repeated = 0
        self._repeated_bytes = 0
        return count
