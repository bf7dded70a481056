"""Tracks one MQTT session's unsent and unacknowledged messages.

It also builds the progress record from which they are restored after a restart.
"""

from collections import deque
from collections.abc import Container
from math import inf
from typing import TYPE_CHECKING

from forebay.store.mqtt.backlogs.backlog import SessionBacklog
from forebay.store.mqtt.backlogs.feed import Delivery
from forebay.store.mqtt.backlogs.message_log import CACHED_BYTES, MessageLog
from forebay.store.mqtt.records import Progress
from forebay.store.mqtt.retained.snapshot import Snapshot

if TYPE_CHECKING:
    from forebay.store.mqtt.backlogs.held_back import HeldBack

MAX_PACKET_ID = 65_535
_NO_MESSAGES: deque[Delivery] = deque(maxlen=0)
"""An empty deque that all sessions without QoS 0 messages share, because even an empty deque is large."""


class Outbox:
    """An MQTT session's unsent and unacknowledged messages.

    Each delivery holds a reference that keeps its message in the message log. The caller of `take` becomes responsible
    for releasing that reference.
    """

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
        self.backlog = SessionBacklog(log, cursor)
        self.last_id = last_id
        self.in_flight: dict[int, Delivery | None] = {}
        """The unacknowledged deliveries by packet identifier, oldest first.

        A value is None while PUBCOMP is awaited.
        """
        self.in_flight_bytes = 0
        self.held_back: HeldBack | None = None
        """The index of the session's QoS 0 messages that must wait for an earlier message on their topic, or None.

        It covers only the oldest unsent QoS 0 messages.
        """
        self._log = log
        self.transient = _NO_MESSAGES
        """The session's unsent QoS 0 messages. They are kept only while the client is connected."""
        self._transient_bytes = 0
        self.snapshots: dict[str, Snapshot] = {}
        """The unsent retained messages of each subscription, by filter. They are sent one filter after another."""

    @property
    def unsent(self) -> int:
        """Number of unsent messages, including retained ones."""
        return self.backlog.count + len(self.transient) + self._unsent_retained

    @property
    def _unsent_retained(self) -> int:
        return sum(snapshot.count for snapshot in self.snapshots.values())

    @property
    def size_bytes(self) -> int:
        """Size of the session's unsent messages in bytes.

        Retained messages are not counted, because they have their own limit.
        """
        return self.backlog.size_bytes + self._transient_bytes

    @property
    def has_unsent(self) -> bool:
        """Whether the outbox has unsent messages, so that `take` may be called."""
        return bool(self.backlog.heads or self.transient or self.snapshots)

    def add_transient(self, delivery: Delivery) -> None:
        """Add a QoS 0 message to the session's unsent ones.

        Call it once for each matching subscription: repeated calls for the same message are merged into one delivery.
        """
        transient = self.transient
        if transient and transient[-1].entry is delivery.entry:
            transient[-1] = transient[-1].merge(delivery)
        else:
            if transient is _NO_MESSAGES:
                transient = self.transient = deque()
            transient.append(delivery)
            self._transient_bytes += self._log.hold(delivery.entry).size

    def set_snapshot(self, name: str, snapshot: Snapshot | None) -> None:
        """Set the retained messages that the subscription with the topic filter `name` has yet to receive.

        `snapshot` replaces any earlier set. With None, the subscription has no retained messages left to receive.
        """
        self.snapshots.pop(name, None)
        self.held_back = None
        if snapshot and snapshot.peek() is not None:
            if self.snapshots:
                snapshot.pause()
            self.snapshots[name] = snapshot

    def pause(self) -> None:
        """Free the cached pages of the session's unsent retained messages, because its client is offline."""
        for snapshot in self.snapshots.values():
            snapshot.pause()

    def resume(self) -> None:
        """Handle a client's reconnection, for the subscriptions that still have unsent retained messages.

        They will also get the retained QoS 0 messages that were published while the client was offline.
        """
        for snapshot in self.snapshots.values():
            snapshot.include_missed()

    def take(self, count: int, size: int) -> list[Delivery]:
        """Remove and return the session's next messages to send.

        It takes no more messages once it has `count` of them, or `size` bytes.
        """
        if self.snapshots and (retained := self._take_retained()):
            return [retained]
        if self.transient or (self.snapshots and self.backlog.heads):
            return [self._take_oldest()]
        return self.backlog.take_many(count, size) if self.backlog.heads else []

    def _take_retained(self) -> Delivery | None:
        """Remove and return the session's next unsent retained message.

        Return None if there is none, or if the session has an older ordinary message that must be sent first.
        """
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
        """Remove and return the QoS 0 message at `index` among the unsent ones, even if it is not the first.

        The caller takes over its reference in the message log.
        """
        delivery = self.transient[index]
        del self.transient[index]
        self._transient_bytes -= delivery.entry.size
        if self.held_back:
            self.held_back.discard(delivery)
        return delivery

    def trim(self, limits: tuple[int, int], qos_0_limits: tuple[int, int]) -> int:
        """Drop the session's oldest unsent messages beyond a count and a size, and return their number.

        Messages with QoS 0 are dropped first, and have their own limits, which may be lower.
        """
        max_count, max_bytes = qos_0_limits
        count = self.backlog.count + len(self.transient) - max_count
        size = self.size_bytes - max_bytes
        dropped = 0
        while self.transient and (dropped < count or size > 0):
            self._log.release(entry := self._take_transient().entry)
            size -= entry.size
            dropped += 1
        max_count, max_bytes = limits
        return dropped + self.backlog.drop(self.backlog.count - max_count, self.backlog.size_bytes - max_bytes)

    @property
    def weight(self) -> int:
        """An upper bound on the bytes of memory that the session's unsent QoS 0 messages use.

        The method `shed` frees this memory by dropping messages.
        """
        return self._transient_bytes + CACHED_BYTES * len(self.transient)

    def shed(self, weight: float) -> int:
        """Drop the session's oldest unsent QoS 0 messages until about `weight` bytes of memory are freed.

        Return the number of dropped messages.
        """
        dropped = 0
        while weight > 0 and self.transient:
            entry = self._take_transient().entry
            weight -= entry.size + CACHED_BYTES
            self._log.release(entry)
            dropped += 1
        return dropped

    def drop_transient(self, *, only_stored: bool = False) -> int:
        """Drop the session's unsent QoS 0 messages, and return how many were dropped.

        With `only_stored`, keep those that are only in memory, and so use no disk space.
        """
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
        """Record a delivery as unacknowledged under a packet identifier.

        Its message stays referenced until `settle`.
        """
        self.in_flight[packet_id] = delivery
        self.in_flight_bytes += delivery.entry.size
        self._log.in_flight += 1

    def settle(self, packet_id: int, *, awaits_completion: bool = False) -> None:
        """Remove the message that was sent with `packet_id` from the session's unacknowledged messages.

        With `awaits_completion`, the packet identifier stays in use until the client completes the QoS 2 exchange with
        PUBCOMP.
        """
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
        """Drop all of the session's unsent and unacknowledged messages, and return their number."""
        held = [packet_id for packet_id, delivery in self.in_flight.items() if delivery]
        for packet_id in held:
            self.settle(packet_id)
        retained = self._unsent_retained
        self.snapshots.clear()
        return len(held) + retained + self.shed(inf) + self.backlog.clear()

    def progress(self) -> Progress:
        """Return the record from which the session's unsent and unacknowledged messages are restored."""
        in_flight = [
            (number, item.entry.position, *item[1:]) if item else (number, -1, 2, False, ())
            for number, item in self.in_flight.items()
        ]
        snapshots = [(name, snapshot.first, snapshot.last) for name, snapshot in self.snapshots.items()]
        return Progress(self.backlog.cursor, self.last_id, in_flight, snapshots)
