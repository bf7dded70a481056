"""Tracks one MQTT session's unsent QoS 1 and 2 messages.

The session keeps only read positions in the per-filter message lists (feeds), which subscribers share.
"""

from heapq import heappop, heappush, heapreplace
from math import inf
from typing import Any

from forebay.store.mqtt.backlogs.feed import Delivery, Reader
from forebay.store.mqtt.backlogs.message_log import MessageLog


class SessionBacklog:
    """A session's unsent QoS 1 and 2 messages.

    They are kept as read positions in feeds, the per-filter message lists that subscribers share. So the backlog itself
    needs no memory for each message.
    """

    __slots__ = ("_log", "_repeated", "_repeated_bytes", "cursor", "heads")

    def __init__(self, log: MessageLog, cursor: int) -> None:
        self.cursor = cursor
        """The message log position just after the last message that has left this backlog.

        A message leaves when it is taken for sending or dropped.
        """
        self.heads: list[tuple[int, Reader[Any]]] = []
        """A heap of the session's subscription cursors that have unread messages, each with its next log position."""
        self._log = log
        self._repeated = 0
        self._repeated_bytes = 0

    @property
    def count(self) -> int:
        """The number of unsent messages in the session's backlog."""
        return sum(reader.feed.end - reader.index for _, reader in self.heads) - self._repeated

    @property
    def size_bytes(self) -> int:
        """The total size of the unsent messages in bytes."""
        return sum(reader.feed.size(reader.index, reader.feed.end) for _, reader in self.heads) - self._repeated_bytes

    def wake(self, reader: Reader[Any], position: int) -> None:
        """Tell the backlog that a subscription with no unread messages has received a new one.

        `reader` is the subscription's read cursor, and `position` is the message's position in the message log.
        """
        heappush(self.heads, (position, reader))

    def note_repeated(self, size: int, count: int = 1) -> None:
        """Correct the backlog's totals for messages that match more than one of the session's subscriptions.

        Each matching subscription counts such a message, but the session receives it only once. This call subtracts
        `count` duplicates, with `size` bytes in total.
        """
        self._repeated += count
        self._repeated_bytes += size

    def take(self) -> Delivery:
        """Remove and return the session's oldest unsent message.

        The delivery holds a reference that keeps its message in the message log. The caller must release that
        reference.
        """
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
        """Remove and return the session's oldest unsent messages, at least one.

        No more are taken once there are `count` messages or `size` bytes. Only one is taken if several subscriptions
        have unsent messages.
        """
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
        """Drop the oldest messages until at least `count` messages and `size` bytes are gone. Returns their number."""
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
        """Drop expired messages from the front of the session's backlog, and return their number.

        It stops at the first message that has not expired.
        """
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
