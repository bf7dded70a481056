"""Works out how many messages still fit into a queue of RabbitMQ. No I/O.

A full queue with `drop-head` confirms a new message and drops an old one, so a migration must stop at its limit.
"""

import math
from dataclasses import dataclass

from forebay.migration.rabbitmq.management import SourceQueue
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.properties import Properties

HEADER_BYTES = 100
"""The size that a quorum queue may assume for each header of a message."""


@dataclass
class Room:
    """The ready messages of a queue in RabbitMQ, as its length limits count them."""

    queue: SourceQueue
    messages: int = 0
    size_bytes: int = 0

    def could_hold(self, message: pb.Message) -> bool:
        """Return whether a message is within the queue's size limit by itself."""
        return self._size(message) <= self._limit("max-length-bytes")

    def take(self, message: pb.Message) -> bool:
        """Count a message if it fits, and return whether it does."""
        size_bytes = self.size_bytes + self._size(message)
        fits = self.messages < self._limit("max-length") and size_bytes <= self._limit("max-length-bytes")
        if fits:
            self.messages += 1
            self.size_bytes = size_bytes
        return fits

    def _limit(self, key: str) -> float:
        limit = self.queue.setting(key)
        return math.inf if limit is None else float(limit)

    def _size(self, message: pb.Message) -> int:
        """Return an upper bound on a message's size. A quorum queue of RabbitMQ 4 also counts the properties."""
        if self.queue.type != "quorum":
            return len(message.body)
        headers = Properties.decode(message.amqp_properties).headers()
        return len(message.body) + max(len(message.amqp_properties), HEADER_BYTES * len(headers))
