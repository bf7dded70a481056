"""The unacknowledged deliveries of one `Subscribe` stream, and how long its acknowledgements take."""

import math

from forebay.protocols.router.message import Message

MAX_TIMED_NAMES = 1000
"""Message names for which a stream remembers the time of their slowest acknowledgement."""


class UnacknowledgedDeliveries:
    """Numbers the deliveries of a stream, and holds their messages until they are acknowledged."""

    def __init__(self) -> None:
        self.last_id = 0
        self.nbytes = 0
        self.by_id: dict[int, tuple[Message, int, float]] = {}
        """Each message with its size and the time of its delivery, oldest first."""
        self._longest: dict[int, float] = {}
        """By the hash of a message name, because names can be large."""

    @property
    def oldest_id(self) -> float:
        """Infinite if all deliveries are acknowledged."""
        return next(iter(self.by_id), math.inf)

    def add(self, message: Message, size: int, now: float) -> None:
        """Record a delivery, whose ID becomes `last_id`."""
        self.last_id += 1
        self.by_id[self.last_id] = message, size, now
        self.nbytes += size

    def acknowledge(self, delivery_id: int, now: float) -> Message | None:
        """Remove a delivery and return its message, or None if the ID is unknown."""
        if (delivery := self.by_id.pop(delivery_id, None)) is None:
            return None
        message, size, delivered_at = delivery
        self.nbytes -= size
        key, longest = hash(message.name), self._longest
        if now - delivered_at > longest.get(key, -1.0) and (key in longest or len(longest) < MAX_TIMED_NAMES):
            longest[key] = now - delivered_at
        return message

    def longest_seconds(self, name: str) -> float:
        """Return the longest time that a message of this name has taken, or infinity if that is not known yet."""
        oldest = next(iter(self.by_id.values()), None)
        if oldest and oldest[0].name == name:
            return math.inf
        return self._longest.get(hash(name), math.inf)
