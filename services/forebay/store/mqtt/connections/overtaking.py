"""Lets QoS 0 messages be sent while a client is at its limit of unacknowledged messages.

A QoS 0 message needs no acknowledgement, so it may overtake the unsent messages of other topics. It never overtakes a
message on its own topic.
"""

from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import chain
from math import inf
from typing import Any

from forebay.store.mqtt.backlogs.feed import Delivery, Feed
from forebay.store.mqtt.backlogs.held_back import HeldBack
from forebay.store.mqtt.backlogs.message_log import Entry, MessageLog
from forebay.store.mqtt.backlogs.outbox import Outbox

NAMING_BATCH = 256
"""Number of messages whose topics are read from disk in one batch.

This is needed for messages that were restored after a restart without their topics.
"""

Assigned = deque[tuple[int, Delivery | None, int]]
"""Packets that were taken from a session's send queue, but are not sent yet.

Each is a packet identifier, a message (None for PUBREL), and flags.
"""


class Overtaking:
    """Finds the QoS 0 messages that a client can be sent although its in-flight limit is reached.

    This depends on the topics of the earlier unsent messages. If those must first be read from disk, the search finds
    nothing, and the `retry` callback is called once they have been read.
    """

    def __init__(self, log: MessageLog, outbox: Outbox, assigned: Assigned, retry: Callable[[], None]) -> None:
        self._log = log
        self._outbox = outbox
        self._assigned = assigned
        self._retry = retry
        self._is_naming = False
        self._topics: dict[Entry, str] = {}
        """The topic of each message that has left the session's send queue, but has not been sent yet.

        The topics are kept here because the message cache may be too small to hold all of these messages at once.
        """
        self._waiting: dict[str, int] = {}
        """For each topic, the log position of the last message that is prepared for sending but blocked.

        A QoS 0 message on that topic must not be sent before it.
        """

    def advance(self, count: int, size: int) -> bool:
        """Move QoS 0 messages that need not wait to the front of the connection's outgoing packets.

        No more are taken from the session once `count` messages or `size` bytes are reached. Return whether any were
        moved.
        """
        if self._is_naming or not self._name_assigned():
            return False
        found = self._take_assigned()
        while len(found) < count and size > 0 and (delivery := self._take_next()):
            found.append(delivery)
            size -= delivery.entry.size
        self._assigned.extendleft((0, delivery, 0) for delivery in reversed(found))
        return bool(found)

    def _name_assigned(self) -> bool:
        entries = [delivery.entry for _, delivery, _ in self._assigned if delivery]
        topics = {entry: self._topics.get(entry) or self._topic_of(entry) for entry in entries}
        self._topics = {entry: topic for entry, topic in topics.items() if topic is not None}
        if unknown := [entry for entry in entries if entry not in self._topics]:
            self._log.request(unknown, self._retry)
        return not unknown

    def _topic_of(self, entry: Entry) -> str | None:
        if message := self._log.cached(entry):
            return message.topic
        return "" if entry.damaged else None

    def _take_assigned(self) -> list[Delivery]:
        """Remove the QoS 0 messages that may be sent now from the connection's outgoing packets, and return them.

        A message may be sent if no packet that stays ahead of it has the same topic. The topics of the packets that
        stay are recorded in `_waiting`.
        """
        self._waiting = {}
        found = []
        for _ in range(len(self._assigned)):
            packet_id, delivery, _ = packet = self._assigned.popleft()
            if delivery:
                topic = self._topics[delivery.entry]
                if not packet_id and topic not in self._waiting:
                    found.append(delivery)
                    continue
                self._waiting[topic] = delivery.entry.position
            self._assigned.append(packet)
        return found

    def _take_next(self) -> Delivery | None:
        outbox = self._outbox
        if outbox.held_back is None:
            outbox.held_back = HeldBack()
        held_back = outbox.held_back
        if held_back and (free := held_back.next_free(self._oldest_unsent())):
            return outbox.take_transient_at(outbox.transient.index(free))
        while (index := len(held_back)) < len(outbox.transient):
            delivery = outbox.transient[index]
            if (topic := self._topic_of(delivery.entry)) is None:
                self._log.request([delivery.entry], self._retry)
                return None
            if (stored := self._last_stored(topic, delivery.entry.position)) is None:
                return None
            retained = (snap.position_of(topic) for snap in outbox.snapshots.values())
            awaited = max(chain([stored], (at for at in retained if at <= delivery.entry.position)))
            if not held_back.add(delivery, topic, awaited):
                return outbox.take_transient_at(index)
        return self._take_retained()

    def _take_retained(self) -> Delivery | None:
        for snapshot in self._outbox.snapshots.values():
            retained = snapshot.next_with_qos_0()
            if retained and self._last_stored(retained.topic, retained.position) == -1:
                self._outbox.held_back = None  # Some may have waited for this one.
                return snapshot.take(inf)
        return None

    def _oldest_unsent(self) -> float:
        stored = (position for position, _ in self._outbox.backlog.heads[:1])
        retained = (position for snap in self._outbox.snapshots.values() if (position := snap.peek()) is not None)
        return min(chain(stored, retained, self._waiting.values()), default=inf)

    def _last_stored(self, topic: str, position: int) -> int | None:
        """Return the log position of the session's last unsent stored message on `topic`, or -1 if none.

        The session's backlog is searched only up to the log position `position`. Return None if the topics of some
        messages must first be read from disk.
        """
        last = self._waiting.get(topic, -1)
        for _, reader in self._outbox.backlog.heads:
            found = reader.feed.last_of(reader, topic, position)
            if found is None:
                if not self._is_naming:
                    self._is_naming = True
                    entries = reader.feed.unnamed(self._log, reader, NAMING_BATCH)
                    self._log.request(entries.values(), partial(self._name, reader.feed, entries))
                return None
            last = max(last, found)
        return last

    def _name(self, feed: Feed[Any], entries: dict[int, Entry]) -> None:
        for index, entry in entries.items():
            if (topic := self._topic_of(entry)) is not None:
                feed.name(index, topic)
            self._log.release(entry)
        self._is_naming = False
        self._retry()
