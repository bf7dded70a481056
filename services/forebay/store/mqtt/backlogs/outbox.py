"""The messages of one session that are unsent or unacknowledged, and the record from which they are restored."""

from collections import deque
from collections.abc import Container
from math import inf
from typing import TYPE_CHECKING

from forebay.store.mqtt.backlogs.backlog import Backlog
from forebay.store.mqtt.backlogs.feed import Delivery
from forebay.store.mqtt.backlogs.message_log import CACHED_BYTES, MessageLog
from forebay.store.mqtt.records import Progress
from forebay.store.mqtt.retained.snapshot import Snapshot

if TYPE_CHECKING:
    from forebay.store.mqtt.backlogs.held_back import HeldBack

MAX_PACKET_ID = 65_535
_NO_MESSAGES: deque[Delivery] = deque(maxlen=0)
"""Shared by the outboxes that need no queue, since even an empty one is larger than the rest of an outbox."""


class Outbox:
    """Each delivery has a reference to its entry. Those of `take` pass to the caller."""

    __slots__ = (
        "_log",
        "_transient_bytes",
        "backlog",
        "held_back",
        "in_flight",
        "in_flight_bytes",
        "last_id",
        "snapshots",
        "transient",
    )

    def __init__(self, log: MessageLog, cursor: int = 0, last_id: int = 0) -> None:
        self.backlog = Backlog(log, cursor)
        self.last_id = last_id
        self.in_flight: dict[int, Delivery | None] = {}
        """By packet identifier, oldest first. None while PUBCOMP is awaited."""
        self.in_flight_bytes = 0
        self.held_back: HeldBack | None = None
        """The first messages of `transient`, as far as they have been found to wait for others."""
        self._log = log
        self.transient = _NO_MESSAGES
        """The messages with QoS 0, which only a connected client has."""
        self._transient_bytes = 0
        self.snapshots: dict[str, Snapshot] = {}
        """By filter. They are sent in turn."""

    @property
    def unsent(self) -> int:
        """Number of unsent messages, including retained ones."""
        return self.backlog.count + len(self.transient) + self._unsent_retained

    @property
    def _unsent_retained(self) -> int:
        return sum(each.count for each in self.snapshots.values())

    @property
    def size_bytes(self) -> int:
        """Size of the unsent messages, without retained ones, which have their own limit."""
        return self.backlog.size_bytes + self._transient_bytes

    @property
    def has_unsent(self) -> bool:
        """Whether `take` may be called."""
        return bool(self.backlog.heads or self.transient or self.snapshots)

    def add_transient(self, delivery: Delivery) -> None:
        """Append a message with QoS 0, once for each matching subscription."""
        transient = self.transient
        if transient and transient[-1].entry is delivery.entry:
            transient[-1] = transient[-1].merge(delivery)
        else:
            if transient is _NO_MESSAGES:
                transient = self.transient = deque()
            transient.append(delivery)
            self._transient_bytes += self._log.hold(delivery.entry).size

    def set_snapshot(self, name: str, snapshot: Snapshot | None) -> None:
        """Replace the unsent retained messages of a filter."""
        self.snapshots.pop(name, None)
        self.held_back = None
        if snapshot and snapshot.peek() is not None:
            if self.snapshots:
                snapshot.pause()
            self.snapshots[name] = snapshot

    def pause(self) -> None:
        """Free the memory that only a connected client needs."""
        for snapshot in self.snapshots.values():
            snapshot.pause()

    def resume(self) -> None:
        """Prepare for a client that has been offline."""
        for snapshot in self.snapshots.values():
            snapshot.include_missed()

    def take(self, count: int, size: int) -> list[Delivery]:
        """Remove the next messages to send, and no more once either limit is reached."""
        if self.snapshots and (retained := self._take_retained()):
            return [retained]
        if self.transient or (self.snapshots and self.backlog.heads):
            return [self._take_oldest()]
        return self.backlog.take_many(count, size) if self.backlog.heads else []

    def _take_retained(self) -> Delivery | None:
        """Return the next retained message, unless an older one waits, which must not follow its topic's value."""
        heads = self.backlog.heads
        oldest = min(heads[0][0] if heads else inf, self.transient[0].entry.position if self.transient else inf)
        while self.snapshots:
            name, snapshot = next(iter(self.snapshots.items()))
            delivery = snapshot.take(oldest)
            is_finished = snapshot.peek() is None
            if is_finished:
                del self.snapshots[name]
            if delivery or not is_finished:
                return delivery
        return None

    def _take_oldest(self) -> Delivery:
        heads = self.backlog.heads
        transient = self.transient
        next_stored = heads[0][0] if heads else inf
        next_transient = transient[0].entry.position if transient else inf
        if next_transient < next_stored:
            self.backlog.cursor = transient[0].entry.position + 1
            return self._take_transient()
        delivery = self.backlog.take()
        if transient and transient[0].entry is delivery.entry:
            delivery = delivery.merge(self._take_transient())
            self._log.release(delivery.entry)
        return delivery

    def _take_transient(self) -> Delivery:
        return self.take_transient_at(0)

    def take_transient_at(self, index: int) -> Delivery:
        """Remove a message with QoS 0, possibly out of turn, and return it with its reference."""
        delivery = self.transient[index]
        del self.transient[index]
        self._transient_bytes -= delivery.entry.size
        if self.held_back:
            self.held_back.discard(delivery)
        return delivery

    def trim(self, max_count: int, max_bytes: int) -> int:
        """Drop the oldest messages beyond these limits, first those with QoS 0. Returns their number."""
        count = self.backlog.count + len(self.transient) - max_count
        size = self.size_bytes - max_bytes
        dropped = 0
        while self.transient and (dropped < count or size > 0):
            self._log.release(entry := self._take_transient().entry)
            size -= entry.size
            dropped += 1
        return dropped + self.backlog.drop(count - dropped, size)

    @property
    def weight(self) -> int:
        """An upper bound on the memory that `shed` can free."""
        return self._transient_bytes + CACHED_BYTES * len(self.transient)

    def shed(self, weight: float) -> int:
        """Drop old messages with QoS 0 of this weight. Returns their number."""
        dropped = 0
        while weight > 0 and self.transient:
            entry = self._take_transient().entry
            weight -= entry.size + CACHED_BYTES
            self._log.release(entry)
            dropped += 1
        return dropped

    def drop_transient(self, *, only_stored: bool = False) -> int:
        """Drop the messages with QoS 0, or those of them that take space in the log. Returns their number."""
        before = len(self.transient)
        for delivery in [self._take_transient() for _ in range(before)]:
            if only_stored and delivery.entry.unstored:
                self.add_transient(delivery)
            self._log.release(delivery.entry)
        self.transient = self.transient or _NO_MESSAGES
        self.held_back = None
        return before - len(self.transient)

    def next_id(self, taken: Container[int]) -> int:
        """Return an unused packet identifier."""
        while True:
            self.last_id = self.last_id % MAX_PACKET_ID + 1
            if self.last_id not in self.in_flight and self.last_id not in taken:
                return self.last_id

    def start(self, packet_id: int, delivery: Delivery) -> None:
        """Keep a message and its reference until `settle`."""
        self.in_flight[packet_id] = delivery
        self.in_flight_bytes += delivery.entry.size
        self._log.in_flight += 1

    def settle(self, packet_id: int, *, awaits_completion: bool = False) -> None:
        """Release a message in flight, and its identifier too unless PUBCOMP is still to come."""
        if delivery := self.in_flight[packet_id]:
            self.in_flight_bytes -= delivery.entry.size
            self._log.in_flight -= 1
            self._log.release(delivery.entry)
        if awaits_completion:
            self.in_flight[packet_id] = None
        else:
            del self.in_flight[packet_id]
            if not self.in_flight:
                self.in_flight.clear()  # A dictionary otherwise keeps the memory of its largest size.

    def clear(self) -> int:
        """Release every message, and return their number."""
        held = [packet_id for packet_id, each in self.in_flight.items() if each]
        for packet_id in held:
            self.settle(packet_id)
        retained = self._unsent_retained
        self.snapshots.clear()
        return len(held) + retained + self.shed(inf) + self.backlog.clear()

    def progress(self) -> Progress:
        """Return its stored form."""
        in_flight = [
            (number, each.entry.position, *each[1:]) if each else (number, -1, 2, False, ())
            for number, each in self.in_flight.items()
        ]
        snapshots = [(name, each.first, each.last) for name, each in self.snapshots.items()]
        return Progress(self.backlog.cursor, self.last_id, in_flight, snapshots)
