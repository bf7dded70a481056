"""The interfaces of sources and destinations, and the messages that pass between them."""

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Protocol, runtime_checkable

from forebay.client.router import FieldValue
from forebay.client.shovel import HOPS_HEADER
from forebay.pb.store.v1.store_pb2 import Message
from forebay.runtime.errors import ForebayError

BATCH_MESSAGES = 1024
"""At most two batches are confirmed and not acknowledged. A Store must remember that many unrelated numbers."""
BATCH_BYTES = 1 << 20
"""Size at which a batch is complete. Its last message may exceed it."""
FIRST_HOP = Message(headers={HOPS_HEADER: "1"}).SerializeToString()
"""Appended to a serialized message that has not passed a Shovel before."""


class EndpointError(ForebayError):
    """A source or destination is unusable for now."""


class ReconnectingError(EndpointError):
    """A source has lost its connection, and must stay open because it restores that without redeliveries."""


class Location(NamedTuple):
    """How to connect to a service."""

    address: str
    tls: Path | None


class Stream(NamedTuple):
    """A sequence of numbered messages, within which a Store can deduplicate."""

    name: str
    """Never the same for two messages that have the same number."""
    ordered: bool
    """Whether a message with a lower number than an earlier one is always a redelivery."""


class Expiry(NamedTuple):
    """The end of a message's life, on the shovel's monotonic clock."""

    at: float
    """When the shorter of its own TTL and that of its queue ends."""
    deadline: float | None
    """When its own TTL ends, which travels with it: minus infinity for a TTL of 0, and None if it has none."""


class Envelope(NamedTuple):
    """A message on its way through the shovel."""

    content: bytes
    """A serialized `Message` without an address and TTL, which a Store destination forwards without parsing it."""
    address: str
    """The message's own address."""
    stream: Stream
    number: int
    receipt: Any
    """What the source needs to acknowledge it."""
    publisher: str = ""
    """The name under which it was published to the source, if that is a Store."""
    fields: dict[str, FieldValue] | None = None
    """The typed fields of a router message, which `message.headers` has as text."""
    hops: int = 0
    """Number of Shovels that it has passed before. Its header includes this one."""
    expiry: Expiry | None = None

    @property
    def message(self) -> Message:
        """The body and properties, parsed on each access."""
        return Message.FromString(self.content)


def size_of(batch: Sequence[Envelope]) -> int:
    """Return the bytes of some messages."""
    return sum([len(envelope.content) for envelope in batch])


def parse_hops(header: str) -> int:
    """Return the count in a hops header; 0 for anything that a Shovel has not written."""
    return int(header) if len(header) < 10 and header.isascii() and header.isdigit() else 0


@dataclass
class Outcome:
    """The result of one attempt to deliver a batch. Messages that are in neither list are confirmed."""

    retry: list[Envelope] = field(default_factory=list)
    """Messages to send again, in order."""
    problem: str = ""
    """Why they were not delivered; empty if they can be sent at once."""
    undeliverable: list[tuple[Envelope, str]] = field(default_factory=list)
    """Messages that the destination will not take, with the reasons."""
    duplicates: int = 0
    """Number of confirmed messages that the destination already had."""


class Source(Protocol):
    """A connection to a source. After a `ForebayError` it is closed, and unacknowledged messages are redelivered."""

    cumulative: bool = False
    """Whether an acknowledgement includes all earlier messages."""
    redelivers: bool = False
    """Whether closing the connection only makes it deliver the unacknowledged messages again, unnoticed by others."""

    async def read(self) -> list[Envelope]:
        """Wait for messages, and return them in order."""
        ...

    async def ack(self, batch: Sequence[Envelope]) -> None:
        """Acknowledge messages."""
        ...

    def expire(self, batch: Sequence[Envelope]) -> None:
        """Give up messages whose `expiry` has passed. A source without TTLs has none."""
        return

    def hold(self, count: int) -> None:
        """Keep delivering although `count` more messages stay unacknowledged; negative when they no longer do."""
        return

    async def backlog(self) -> int:
        """Count the unacknowledged messages, including those that were read. May raise `ReconnectingError`."""
        ...


class Destination(Protocol):
    """A connection to a destination. After a `ForebayError` it is closed, and the whole batch is sent again."""

    async def send(self, batch: Sequence[Envelope], on_blocked: Callable[[str], None]) -> Outcome:
        """Try to deliver messages in order. `on_blocked` reports why the attempt is waiting, if that is known."""
        ...


@runtime_checkable
class GradualDestination(Protocol):
    """A destination that confirms the messages of one `send` one by one, and would not recognize their repeats."""

    def withdraw(self) -> None:
        """Take back the messages of the current `send` that no receiver has yet. It then returns them for a retry."""
        ...

    def abandon(self) -> Sequence[Envelope]:
        """Stop waiting for the messages of a cancelled `send`, and return those that are confirmed."""
        ...


OpenSource = Callable[[], AbstractAsyncContextManager[Source]]
OpenDestination = Callable[[], AbstractAsyncContextManager[Destination]]
