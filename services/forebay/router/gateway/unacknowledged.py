"""The unacknowledged deliveries of one `Subscribe` stream."""

import math

from forebay.protocols.router.message import Message


class UnacknowledgedDeliveries:
    """Numbers each message delivered on a `Subscribe` stream, and keeps it until it is acknowledged."""

    def __init__(self) -> None:
        self.last_id = 0
        self.nbytes = 0
        self.by_id: dict[int, tuple[Message, int]] = {}
        """Each unacknowledged message and its size in bytes, by delivery ID, oldest first."""

    @property
    def oldest_id(self) -> float:
        """The ID of the oldest unacknowledged delivery, or infinity if there is none."""
        return next(iter(self.by_id), math.inf)

    def add(self, messages: list[Message], sizes: list[int]) -> None:
        """Record messages that are being delivered to the subscriber.

        They get the next delivery IDs, the last of which is stored in `last_id`.
        """
        self.by_id.update(enumerate(zip(messages, sizes, strict=True), self.last_id + 1))
        self.last_id += len(messages)
        self.nbytes += sum(sizes)

    def acknowledge(self, delivery_id: int) -> Message | None:
        """Remove and return the message that the subscriber has acknowledged.

        Return None for an unknown delivery ID.
        """
        if (delivery := self.by_id.pop(delivery_id, None)) is None:
            return None
        message, size = delivery
        self.nbytes -= size
        return message
