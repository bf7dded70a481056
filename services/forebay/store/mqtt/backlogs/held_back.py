"""The messages with QoS 0 of one outbox that may not overtake an earlier message of their topic. No I/O."""

from heapq import heappop, heappush
from typing import TYPE_CHECKING

from forebay.store.mqtt.backlogs.feed import Delivery

if TYPE_CHECKING:
    from forebay.store.mqtt.backlogs.message_log import Entry


class HeldBack:
    """Each waits for one position of the log, so that it is not examined again after every acknowledgement."""

    __slots__ = ("_awaited", "_newest", "_positions", "_waiting")

    def __init__(self) -> None:
        self._awaited: dict[Entry, tuple[str, int]] = {}
        """The topic of each message, and the position that it waits for."""
        self._newest: dict[str, Entry] = {}
        self._waiting: dict[int, dict[Entry, Delivery]] = {}
        """By the position that they wait for, oldest first."""
        self._positions: list[int] = []
        """A heap of those positions."""

    def __len__(self) -> int:
        return len(self._awaited)

    def add(self, delivery: Delivery, topic: str, position: int) -> bool:
        """Let a message wait for a position (-1 for none) and for those of its topic. Returns whether it waits."""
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
        """Forget a message that has left the outbox."""
        if delivery.entry in self._awaited:
            topic, position = self._awaited.pop(delivery.entry)
            del self._waiting[position][delivery.entry]
            if self._newest[topic] is delivery.entry:
                del self._newest[topic]

    def next_free(self, oldest: float) -> Delivery | None:
        """Return a message that waits only for a position before `oldest`."""
        while self._positions and self._positions[0] < oldest:
            if waiting := self._waiting[self._positions[0]]:
                return next(iter(waiting.values()))
            del self._waiting[heappop(self._positions)]
        return None
