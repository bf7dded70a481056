"""Where a program that moves messages publishes them: as before, to an address, to an exchange or to one queue."""

from dataclasses import dataclass
from typing import NamedTuple

from forebay.client.store.messages import TOPIC_EXCHANGE
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.util.qualified_names import DEFAULT_HOST, SEPARATOR, qualify, split


class Route(NamedTuple):
    """The fields that route a message."""

    exchange: str
    """A qualified name."""
    address: str | None
    """None to keep the message's own."""

    @property
    def fields(self) -> pb.Message:
        """A message with only these fields. `amq.topic` is left out, since that is the default."""
        return pb.Message(exchange=None if self.exchange == TOPIC_EXCHANGE else self.exchange, address=self.address)


@dataclass(frozen=True)
class PublishTarget:
    """A destination. Without any field, each message keeps its route. Raises `ValueError` for a contradiction."""

    address: str = ""
    """Replaces each message's address. Without `exchange`, it is published to `amq.topic`."""
    exchange: str = ""
    queue: str = ""
    """The only queue that gets the messages. They pass the default exchange, so its name becomes their address."""

    def __post_init__(self) -> None:
        if self.queue and (self.address or self.exchange):
            raise ValueError("a queue cannot be combined with an address or an exchange: specify only the queue")
        if self.queue and not split(self.queue)[1]:
            raise ValueError(f"{self.queue!r} names no queue: specify NAME or HOST::NAME")

    def route(self, virtual_host: str = DEFAULT_HOST) -> Route | None:
        """Return the route of a message from a virtual host, or None if it keeps its own.

        The message leaves that host only if the target's name has the form `HOST::NAME`.
        """
        name = self.queue or self.exchange or TOPIC_EXCHANGE
        host, local = split(name) if SEPARATOR in name else (virtual_host, name)
        if self.queue:
            return Route(qualify(host, ""), local)
        return Route(qualify(host, local), self.address or None) if self.address or self.exchange else None
