"""Describes where moved or replayed messages are published.

The target is a routing key, an exchange, a single queue, or each message's original route.
"""

from dataclasses import dataclass
from typing import NamedTuple

from forebay.client.store.messages import TOPIC_EXCHANGE
from forebay.common.qualified_names import DEFAULT_HOST, SEPARATOR, qualify, split
from forebay.pb.store.v1 import store_pb2 as pb


class Route(NamedTuple):
    """The exchange and routing key with which a message is published."""

    exchange: str
    """The exchange's name. Outside the default virtual host, it has the form `HOST::NAME`."""
    address: str | None
    """The routing key, or None to keep the message's own."""

    @property
    def fields(self) -> pb.Message:
        """A protobuf `Message` in which only the exchange and the routing key of this route are set.

        The exchange is left unset if it is `amq.topic`, because that is the Store's default.
        """
        return pb.Message(exchange=None if self.exchange == TOPIC_EXCHANGE else self.exchange, address=self.address)


@dataclass(frozen=True)
class PublishTarget:
    """The routing key, exchange or queue to which moved or replayed messages are published.

    If no field is set, each message keeps its own exchange and routing key. Raises `ValueError` for an invalid
    combination, such as `queue` with another field.
    """

    address: str = ""
    """The routing key that replaces each message's own. If `exchange` is empty, the messages go to `amq.topic`."""
    exchange: str = ""
    queue: str = ""
    """Name of the only queue that gets the messages.

    They are published to the default exchange, with this name as their routing key.
    """

    def __post_init__(self) -> None:
        if self.queue and (self.address or self.exchange):
            raise ValueError("a queue cannot be combined with an address or an exchange: specify only the queue")
        if self.queue and not split(self.queue)[1]:
            raise ValueError(f"{self.queue!r} names no queue: specify NAME or HOST::NAME")

    def route(self, virtual_host: str = DEFAULT_HOST) -> Route | None:
        """Return the exchange and routing key for a message that comes from `virtual_host`.

        Returns None if this target is empty, so that the message keeps its own route. The message stays in
        `virtual_host`, unless the target's queue or exchange has the form `HOST::NAME`.
        """
        name = self.queue or self.exchange or TOPIC_EXCHANGE
        host, local = split(name) if SEPARATOR in name else (virtual_host, name)
        if self.queue:
            return Route(qualify(host, ""), local)
        return Route(qualify(host, local), self.address or None) if self.address or self.exchange else None
