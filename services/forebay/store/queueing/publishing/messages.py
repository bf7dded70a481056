"""The messages of a Publish request, kept serialized and parsed only when necessary."""

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from itertools import repeat
from typing import TYPE_CHECKING, NamedTuple

from google.protobuf.message import DecodeError

from forebay.common.errors import FieldViolation, InvalidArgumentError
from forebay.common.grpc.map_limit import UNCOUNTED_BYTES, check_maps
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import MigrationOctets, PublishOctets
from forebay.store.queueing.publishing.publishers import GRPC_CLIENT, STORE, PublisherRules

if TYPE_CHECKING:
    from forebay.store.queueing.publishing.numbering import NumberedRun
    from forebay.store.queueing.publishing.pending_confirm import Fault

MAX_COMPARED_BYTES = 64 << 10
"""Maximum message size for the fast path that compares a batch's serialized messages without parsing them.

Larger messages are parsed, because comparing them would need more copies and save no time.
"""


class Messages:
    """An ordered batch of messages. It must not be empty when published."""

    def __init__(
        self, contents: list[bytes], read: Callable[[], Iterable[pb.Message]], origin: pb.Origin | None = None
    ) -> None:
        """Create a batch from the serialized messages in `contents`, which `read` parses.

        `origin` has the publisher name and each message's sequence number, if the request states them.
        """
        self.origin = origin
        self.contents = contents
        self._read = read
        self.publisher = GRPC_CLIENT
        self.targets: list[tuple[str, ...]] | None = None
        """The names of each message's target queues, or None if routing is left to `MessageRouter.shares`.

        If it is set and the Store itself has built the messages, the parsed messages in `read` may lack their bodies.
        """
        self.routes: list[tuple[str, ...]] | None = None
        """The result of routing each message in turns, just before the batch is published; or None."""
        self.plain_exchange: str | None = None
        """The exchange of all messages in the batch, as set by `set_plain_exchange` without parsing them.

        That is possible only for a uniform batch, whose `plain_address` is not None. The value is None otherwise, or if
        the messages name no exchange.
        """
        self.runs: Sequence[NumberedRun] = ()
        """The parts of the batch that named publishers have sent, in order.

        Each publisher name has at most one part.
        """
        self.verified = False
        """Whether a message with a known sequence number is verified by checksum before it counts as a duplicate.

        If the batch combines several publishers, it is True if any of them needs this check. The module `fingerprints`
        describes what happens if no checksum is stored.
        """
        self.forwarding = False
        """Whether the publisher moves these messages from a source that keeps them until they are confirmed.

        A Shovel does that, for example. See `PublishRequest.forwarding`.
        """
        self.faults: dict[int, Fault] = {}
        """The reason for refusing each invalid or forbidden message, by its index in the batch.

        In the batch itself, each such message is replaced by an empty one.
        """
        self.unparsed: dict[int, InvalidArgumentError] = {}
        """The error for each large message that is malformed or has too many headers, by its index in the batch.

        In the batch itself, each such message is replaced by an empty one.
        """
        self.faulty: dict[int, pb.Message] = {}
        """The original invalid or forbidden messages, parsed, by their index in the batch.

        Those that cannot be parsed are left out, and malformed AMQP properties are removed. `faults` has the reasons
        for refusing the messages.
        """

    @classmethod
    def of(cls, messages: Sequence[pb.Message]) -> Messages:
        """Create a batch from parsed messages."""
        return cls([message.SerializeToString() for message in messages], lambda: messages)

    @classmethod
    def of_store(cls, messages: Sequence[pb.Message], targets: list[tuple[str, ...]]) -> Messages:
        """Create a batch that the Store itself publishes to these queues."""
        return cls.routed([message.SerializeToString() for message in messages], list(messages), targets, STORE)

    @classmethod
    def routed(
        cls,
        contents: list[bytes],
        attributes: list[pb.Message],
        targets: list[tuple[str, ...]],
        publisher: PublisherRules,
    ) -> Messages:
        """Create a batch from serialized messages and the names of each message's target queues.

        `attributes` has a parsed version of each message. It needs only the fields that queues use, such as the
        priority and TTL.
        """
        messages = cls(contents, attributes.copy)
        messages.read = attributes
        messages.targets = targets
        messages.publisher = publisher
        return messages

    def __len__(self) -> int:
        return len(self.contents)

    @cached_property
    def read(self) -> list[pb.Message]:
        """The parsed messages. Raises `DecodeError` if one is malformed."""
        # Protobuf creates new wrapper objects on each iteration over a repeated field.
        messages = list(self._read())
        self._read = messages.copy  # Drop the parser, which may hold the whole request.
        return messages

    @cached_property
    def plain_address(self) -> str | None:
        """The address that all messages share if the batch is uniform enough to skip parsing, or else None.

        The messages must all have the same size, and no fields except that address and a body. Raises `DecodeError` if
        the first message is malformed.
        """
        contents = self.contents
        if self.targets or len(contents[0]) > MAX_COMPARED_BYTES:
            return None
        first = pb.Message.FromString(contents[0])
        if pb.Message(address=first.address, body=first.body).SerializeToString() != contents[0]:
            return None
        # A message with the same prefix (up to the body's length) and the same size differs only in its body.
        head = contents[0][: len(contents[0]) - len(first.body)]
        alike = all(map(bytes.startswith, contents, repeat(head)))
        return first.address if alike and len(set(map(len, contents))) == 1 else None

    def set_plain_exchange(self, exchange: str) -> None:
        """Set the exchange of all messages by appending that field to their serialized form, without parsing them.

        Use it only if `plain_address` is not None, which means that the messages have nothing but a common address and
        a body. That property keeps its value afterwards.
        """
        field = pb.Message(exchange=exchange).SerializeToString()
        self.contents = contents = [content + field for content in self.contents]
        self._read = lambda: map(pb.Message.FromString, contents)
        self.plain_exchange = exchange

    def serialize_again(self) -> None:
        """Serialize the parsed messages again, so that `contents` includes the changes made to them."""
        self.contents = [message.SerializeToString() for message in self.read]


class PublishBatch(NamedTuple):
    """A PublishRequest whose messages are parsed lazily."""

    publisher: str
    first: int
    messages: Messages
    size_bytes: int = 0
    """Size of the request."""
    owner: str = ""
    acquire: bool = False
    isolate_faults: bool = False
    migration: MigrationOctets | None = None
    held_keys: Sequence[int] | None = None
    """Digests of the ordering keys that are blocked for this publisher; None unless it sets `keep_key_order`."""


def read_batch(request: bytes) -> PublishBatch:
    """Deserialize a PublishRequest without parsing its messages.

    Raises `DecodeError`, and `InvalidArgumentError` if a migrated message has too many headers.
    """
    raw = PublishOctets.FromString(request)
    origin = pb.Origin.FromString(raw.origin) if raw.HasField("origin") else None
    messages = Messages(list(raw.messages), lambda: pb.PublishRequest.FromString(request).messages, origin)
    migration = raw.migration if raw.HasField("migration") else None
    if migration is not None:
        check_maps(pb.PublishRequest, request)
    elif len(request) > UNCOUNTED_BYTES and max(map(len, messages.contents), default=0) > UNCOUNTED_BYTES:
        messages = _within_header_limit(messages)
    messages.forwarding = raw.forwarding
    held = raw.held_keys if raw.keep_key_order else None
    return PublishBatch(
        raw.publisher, raw.first, messages, len(request), raw.owner, raw.acquire, raw.isolate_faults, migration, held
    )


def _within_header_limit(messages: Messages) -> Messages:
    """Return a batch without the messages that have too many headers. See `Messages.unparsed`."""
    errors = {}
    for position, content in enumerate(messages.contents):
        try:
            check_maps(pb.Message, content, "messages.")
        except InvalidArgumentError as error:
            errors[position] = error.with_traceback(None)  # The traceback would keep the request in memory.
        except DecodeError:
            errors[position] = malformed_messages()
    if not errors:
        return messages
    contents = [b"" if position in errors else content for position, content in enumerate(messages.contents)]
    rest = Messages(contents, lambda: map(pb.Message.FromString, contents), messages.origin)
    rest.unparsed = errors
    return rest


def malformed_messages() -> InvalidArgumentError:
    """Return the error for a message that cannot be parsed."""
    problem = "contains bytes that are not a valid Message: serialize with the generated classes"
    return InvalidArgumentError(f"messages {problem}", violations=[FieldViolation("messages", problem)])
