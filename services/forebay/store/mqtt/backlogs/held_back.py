"""Delays a session's QoS 0 messages until the earlier messages on their topics have been sent. No I/O."""

from heapq import heappop, heappush

from forebay.store.mqtt.backlogs.feed import Delivery
from forebay.store.mqtt.backlogs.message_log import Entry


class HeldBack:
    """A session's QoS 0 messages that must wait because an earlier message on their topic is unsent.

    They are indexed by the log position of that earlier message, so they need not all be checked again after every
    acknowledgement.
    """

    __slots__ = ("_awaited", "_newest", "_positions", "_waiting")

    def __init__(self) -> None:
        self._awaited: dict[Entry, tuple[str, int]] = {}
        """For each delayed QoS 0 message: its topic, and the log position of the message to be sent before it."""
        self._newest: dict[str, Entry] = {}
        self._waiting: dict[int, dict[Entry, Delivery]] = {}
        """The delayed QoS 0 messages, oldest first.

        They are grouped by the message log position of the earlier message that must be sent before them.
        """
        self._positions: list[int] = []
        """The keys of `_waiting` as a heap. Each is the log position of a message that delays QoS 0 messages."""

    def __len__(self) -> int:
        return len(self._awaited)

    def add(self, delivery: Delivery, topic: str, position: int) -> bool:
        """Make a QoS 0 message wait for the earlier unsent messages on its topic, if there are any.

        `position` is the log position of the last such message, or -1 if there is none. The message also waits behind
        any QoS 0 message on its topic that is already waiting here. Return whether it has to wait.
        """
        if newest := self._newest.get(topic):
            position = max(position, self._awaited[newest][1])
        if position < 0:
            return False
        if position not in self._waiting:
            self._waiting[position] = {}
            heappush(self._positions, position)
        self._waiting[position][delivery.entry] = delivery
        self._awaited[delivery.entry] = topic, position
        self._newest[topic] = delivery.entry
        return True

    def discard(self, delivery: Delivery) -> None:
        """Forget a message that has left the session's send queue."""
        if delivery.entry in self._awaited:
            topic, position = self._awaited.pop(delivery.entry)
            del self._waiting[position][delivery.entry]
            if self._newest[topic] is delivery.entry:
                del self._newest[topic]

    def next_free(self, oldest: float) -> Delivery | None:
        """Return a waiting QoS 0 message that may now be sent, or None.

        `oldest` is the log position of the session's oldest unsent stored message. A QoS 0 message may be sent once the
        message that it waits for has a lower position.
        """
        while self._positions and self._positions[0] < oldest:
            if waiting := self._waiting[self._positions[0]]:
                return next(iter(waiting.values()))
            del self._waiting[heappop(self._positions)]
        return None
