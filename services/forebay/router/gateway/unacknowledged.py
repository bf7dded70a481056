"""The unacknowledged deliveries of one `Subscribe` stream."""

import math

from forebay.protocols.router.message import Message


class UnacknowledgedDeliveries:
    """Numbers the deliveries of a stream, and holds their messages until they are acknowledged."""

    def __init__(self) -> None:
        self.last_id = 0
        self.nbytes = 0
        self.by_id: dict[int, tuple[Message, int]] = {}
        """Each message with its size, oldest first."""

    @property
    def oldest_id(self) -> float:
        """Infinite if all deliveries are acknowledged."""
        return next(iter(self.by_id), math.inf)

    def add(self, message: Message, size: int) -> None:
        """Record a delivery, whose ID becomes `last_id`."""
        self.last_id += 1
        self.by_id[self.last_id] = message, size
        self.nbytes += size

    def acknowledge(self, delivery_id: int) -> Message | None:
        """Remove a delivery and return its message, or None if the ID is unknown."""
        if (delivery := self.by_id.pop(delivery_id, None)) is None:
            return None
        message, size = delivery
        self.nbytes -= size
        return message
