"""The interfaces of sources and destinations, and the messages that pass between them."""

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Protocol, runtime_checkable

from forebay.client.router import FieldValue
from forebay.client.shovel import HOPS_HEADER
from forebay.common.errors import ForebayError
from forebay.pb.store.v1.store_pb2 import Message

BATCH_MESSAGES = 1024
"""Maximum number of messages in a batch.

Up to two batches can be confirmed by the destination but not yet acknowledged at the source, and so may be sent again.
To deduplicate them, a destination Store must be able to remember that many separate sequence numbers.
"""
BATCH_BYTES = 1 << 20
"""Size in bytes at which no more messages are added to a batch. The last message may take the batch over it."""
FIRST_HOP = Message(headers={HOPS_HEADER: "1"}).SerializeToString()
"""A serialized message fragment that sets the hop-count header to 1.

The hop count is the number of Shovels that a message has passed. The fragment is appended to a serialized message that
has not passed a Shovel before.
"""


class EndpointError(ForebayError):
    """A source or destination is unusable for now."""


class ReconnectingError(EndpointError):
    """A shovel's source has lost its connection, and is reconnecting by itself.

    The shovel must keep the source open, so that it can resume without redelivering messages.
    """


class Location(NamedTuple):
    """The address of a service, and the directory with the TLS certificates for connecting to it."""

    address: str
    tls: Path | None


class Stream(NamedTuple):
    """A named sequence of numbered messages from a shovel's source.

    A destination Store uses the name and the numbers to recognize duplicates.
    """

    name: str
    """The name of this message sequence. The name and a sequence number together identify exactly one message."""
    ordered: bool
    """Whether new messages always have increasing sequence numbers.

    If so, a message with a lower number than an earlier one must be a redelivery.
    """


class Expiry(NamedTuple):
    """The times at which a message expires, on the shovel's monotonic clock."""

    at: float
    """Time at which the message expires, by the shortest TTL that applies to it: its own or its queue's.

    A TTL of 0 counts as one second.
    """
    deadline: float | None
    """The time at which the message's own TTL runs out, ignoring the queue's TTL.

    The shovel passes the remaining time on to the destination. The value is minus infinity for a TTL of 0, and None for
    a message without a TTL.
    """


class Envelope(NamedTuple):
    """A message on its way through the shovel."""

    content: bytes
    """The serialized protobuf `Message`, without its routing key and TTL.

    A Store destination forwards these bytes without parsing them.
    """
    address: str
    """The routing key that the message has at the source."""
    stream: Stream
    number: int
    receipt: Any
    """Source-specific handle that is needed to acknowledge the message."""
    publisher: str = ""
    """The name of the publisher that originally sent the message. It is set only if the shovel's source is a Store."""
    fields: dict[str, FieldValue] | None = None
    """For a message from a Router, its header fields with their original types.

    `message.headers` has the same fields, converted to text.
    """
    hops: int = 0
    """Number of Shovels that the message had passed before it reached this Shovel.

    The message's hop-count header is one higher, because it already includes this Shovel. When a message becomes a dead
    letter for the first time, this field is reset to 0, but the header is not.
    """
    expiry: Expiry | None = None

    @property
    def message(self) -> Message:
        """The body and properties, parsed on each access."""
        return Message.FromString(self.content)


def size_of(batch: Sequence[Envelope]) -> int:
    """Return the total size of the messages in bytes."""
    return sum([len(envelope.content) for envelope in batch])


def parse_hops(header: str) -> int:
    """Parse the header that counts how many Shovels a message has passed. Return 0 if it is not a valid count."""
    return int(header) if len(header) < 10 and header.isascii() and header.isdigit() else 0


@dataclass
class Outcome:
    """The result of one attempt to deliver a message batch to a shovel's destination.

    A message counts as confirmed unless it is listed in `retry`, `undeliverable` or `raised`.
    """

    retry: list[Envelope] = field(default_factory=list)
    """The messages that the destination did not confirm and that must be sent again, in order."""
    problem: str = ""
    """The reason why the messages in `retry` were not delivered. If it is empty, they can be resent without a delay."""
    undeliverable: list[tuple[Envelope, str]] = field(default_factory=list)
    """The messages that the destination refuses to accept, each with the reason."""
    raised: list[tuple[Envelope, str]] = field(default_factory=list)
    """The messages at which the recipient's handler has raised an exception, each with the reason."""
    duplicates: int = 0
    """Number of confirmed messages that the destination already had."""


class Source(Protocol):
    """The interface of a connection from which a shovel reads messages.

    After an error other than `ReconnectingError`, the shovel closes the connection and opens a new one. A Store or a
    conduit subscription then redelivers the unacknowledged messages.
    """

    cumulative: bool = False
    """Whether acknowledging a message also acknowledges all earlier messages from this source."""
    redelivers: bool = False
    """Whether the shovel may safely reconnect to this source in order to get its unacknowledged messages again."""

    async def read(self) -> list[Envelope]:
        """Wait for messages, and return them in order."""
        ...

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """Acknowledge messages."""
        ...

    def expire(self, batch: Sequence[Envelope]) -> None:
        """Tell the source that the messages in `batch` expired in the shovel, and will not be delivered.

        A source that has no TTLs does nothing.
        """
        return

    def hold(self, count: int) -> None:
        """Let the source send `count` extra messages, because the shovel is keeping that many unacknowledged.

        This raises the source's prefetch limit. A negative `count` lowers it again.
        """
        return

    async def backlog(self) -> int:
        """Return the number of unacknowledged messages at the source, including those that the shovel has read.

        May raise `ReconnectingError`.
        """
        ...


class Destination(Protocol):
    """The interface of a connection to which a shovel sends messages.

    After a `ForebayError`, the shovel closes the connection, and sends the whole batch again on a new one.
    """

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """Try to deliver messages in order. `on_blocked` reports why the attempt is waiting, if that is known."""
        ...


@runtime_checkable
class GradualDestination(Protocol):
    """A shovel destination that confirms the messages of a batch one by one, and cannot deduplicate resent ones."""

    def withdraw(self) -> None:
        """Cancel those messages of the current `send` call that have not reached a receiver yet.

        `send` then returns them as messages to retry.
        """
        ...

    def abandon(self) -> Sequence[Envelope]:
        """After a `send` call was cancelled, return the messages of its batch that the destination has confirmed.

        The remaining messages are no longer waited for.
        """
        ...


OpenSource = Callable[[], AbstractAsyncContextManager[Source]]
OpenDestination = Callable[[], AbstractAsyncContextManager[Destination]]
