"""The `Message` class, and its encoding in batches (parcels)."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from operator import add
from typing import Any, NamedTuple

from google.protobuf.message import DecodeError

from forebay.common.errors import InvalidArgumentError
from forebay.common.grpc.map_limit import MAX_MAP_ENTRIES, UNCOUNTED_BYTES, check_maps
from forebay.common.grpc.proto_wire import VARINT, field_header, field_headers, tag, varint
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.errors import FieldTypeError, MessageTooLargeError
from forebay.protocols.router.flags import MAY_DECLINE, PROMPT_RECEIPT, RETRANSMITTED, Flag

FieldValue = int | float | str | bytes | bool
"""The types of a message field. Integers are signed and 64 bits wide."""
Fields = Mapping[str, FieldValue]

ENVELOPE_BYTES = 2048
"""Upper bound in bytes on the metadata that is sent with a message, such as addresses and sequence numbers."""
MAX_MESSAGE_BYTES = (16 << 20) - 8192
"""Maximum encoded size of a message. The rest of gRPC's 16 MiB limit is left for its addresses and headers."""
MAX_PARCEL_MESSAGES = 16_384
"""Maximum number of messages in a received batch. Millions of empty ones would take gigabytes and many seconds."""

_MESSAGE_FLAGS = ~(RETRANSMITTED | PROMPT_RECEIPT | MAY_DECLINE)
"""A bit mask that selects the flags which a recipient sees on a message.

It removes the flags that describe a single transmission, such as `RETRANSMITTED`.
"""
_MAX_UINT32 = 2**32 - 1
_MIN_INT, _MAX_INT = -(2**63), 2**63 - 1
_NAME, _BODY, _CORRELATION, _MESSAGES = 1, 2, 4, 1
"""The protobuf field numbers of a message's name, body and correlation number, and of a batch's messages."""
_CORRELATION_TAG = tag(_CORRELATION, VARINT)


class Marker(NamedTuple):
    """The globally unique ID of a message."""

    sender: str
    """The sending thread, as `name@domain`."""
    incarnation: int
    """The ID of the message stream from this sender to one recipient. The sender chooses it."""
    sequence: int
    """The message's sequence number within the message stream that `incarnation` identifies."""

    def __str__(self) -> str:
        return f"{self.sender}#{self.incarnation:x}.{self.sequence}"


class Header(NamedTuple):
    """The metadata that all messages of one batch have in common, such as their sender and recipient."""

    sender: str
    recipient: str
    incarnation: int
    ttl: int
    flags: int
    deadline: float = 0.0
    """Monotonic time at which the sender of a request stops waiting for the reply; 0 for never."""
    is_in_doubt: bool = False
    """Whether these messages may be redeliveries.

    An earlier `Subscribe` stream that used the same endpoint name may already have received them.
    """


class Message:
    """A message that a thread has received."""

    __slots__ = ("_fields", "body", "correlation", "head", "name", "sequence")

    def __init__(
        self,
        head: Header,
        sequence: int,
        name: str,
        body: bytes,
        fields: Fields | pb.Message | None = None,
        correlation: int = 0,
    ) -> None:
        """Create a message.

        `fields` is either the typed values themselves, or a protobuf message from which they are read on first access.
        """
        self.head = head
        self.sequence = sequence
        self.name = name
        """The message name, which identifies its type."""
        self.body = body
        """The payload."""
        self._fields = fields
        self.correlation = correlation
        """Number that matches a reply to its request."""

    @property
    def sender(self) -> str:
        """The sending thread, as `name@domain`."""
        return self.head.sender

    @property
    def recipient(self) -> str:
        """The thread or group that the message was sent to, as `name@domain`."""
        return self.head.recipient

    @property
    def ttl(self) -> int:
        """The remaining hop limit: how many more routers the message was allowed to pass when it arrived."""
        return self.head.ttl

    @property
    def flags(self) -> Flag:
        """The delivery flags."""
        return Flag(self.head.flags)

    @property
    def marker(self) -> Marker:
        """The unique ID of the message."""
        return Marker(self.head.sender, self.head.incarnation, self.sequence)

    @property
    def fields(self) -> Fields:
        """The typed values, by name."""
        fields = self._fields
        if isinstance(fields, pb.Message):
            fields = self._fields = read_fields(fields.fields)
        return fields or {}

    def __repr__(self) -> str:
        return f"<Message {self.name} from {self.sender} to {self.recipient}, {len(self.body)} bytes>"


def read_fields(fields: Mapping[str, Any]) -> dict[str, FieldValue]:
    """Convert fields from their protobuf form."""
    return {name: _read_value(value) for name, value in fields.items()} if fields else {}


def _read_value(value: Any) -> FieldValue:
    kind = value.WhichOneof("kind")
    # A type added by a newer sender is read as an empty string.
    read: FieldValue = getattr(value, kind) if kind else ""
    return read


def check_fields(fields: Fields) -> dict[str, FieldValue]:
    """Validate a message's named values, and return a copy of them.

    Raises `FieldTypeError` for an unsupported value.
    """
    for name, value in fields.items():
        fits = _MIN_INT <= value <= _MAX_INT if isinstance(value, int) else isinstance(value, float | str | bytes)
        if not fits:
            raise FieldTypeError(name, value)
    return dict(fields)


def check_header(ttl: int, flags: int) -> None:
    """Raise `ValueError` unless the hop limit and the flags fit into their protobuf fields."""
    for field, value in (("ttl", ttl), ("flags", flags)):
        if not (isinstance(value, int) and 0 <= value <= _MAX_UINT32):
            raise ValueError(f"{field} is {value!r}: use an integer from 0 to {_MAX_UINT32}")


def _put_value(field: pb.Value, value: FieldValue) -> None:
    if isinstance(value, bool):
        field.truth = value
    elif isinstance(value, int):
        field.integer = value
    elif isinstance(value, float):
        field.real = value
    elif isinstance(value, str):
        field.text = value
    else:
        field.octets = value


@lru_cache(maxsize=16_384)
def plain_prefix(name: str, length: int, trailing: int = 0) -> bytes:
    """Return the protobuf bytes that precede a message's body when the message is encoded in a batch.

    This is for messages without typed fields. `length` is the size of the body in bytes, and `trailing` is the size of
    the message's encoded data after the body.
    """
    text = name.encode()
    head = field_header(_NAME, len(text)) + text + field_header(_BODY, length)
    return field_header(_MESSAGES, len(head) + length + trailing) + head


_CORRELATION_STARTS = [_CORRELATION_TAG + bytes([0x80 | low]) for low in range(0x80)]
_shared_varint = lru_cache(maxsize=1024)(varint)
"""A version of `varint` with a cache, used to encode the upper bits of correlation numbers.

Consecutive numbers differ mostly in their first byte, so the encoding of the rest can be reused.
"""


def encode_correlated(name: str, body: bytes, correlation: int) -> tuple[bytes, bytes, bytes]:
    """Encode a request or reply as a protobuf `Messages` value.

    The message must have no `fields`. The result has three parts to concatenate: a prefix, the body and the correlation
    number.
    """
    high, low = divmod(correlation, 0x80)
    end = _CORRELATION_STARTS[low] + _shared_varint(high) if high else _CORRELATION_TAG + varint(low)
    return plain_prefix(name, len(body), len(end)), body, end


def to_protobuf(name: str, body: bytes, fields: Fields, correlation: int = 0) -> pb.Message:
    """Return the protobuf form of a message."""
    message = pb.Message(name=name, body=body, correlation=correlation)
    for key, value in fields.items():
        _put_value(message.fields[key], value)
    return message


def content_of(message: Message) -> pb.Message:
    """Return a message's name, body and fields as a protobuf message, without the correlation number.

    If possible, the protobuf object that was received is returned, to avoid a copy.
    """
    if isinstance(message._fields, pb.Message) and not message.correlation:
        return message._fields
    return to_protobuf(message.name, message.body, message.fields)


def encode(name: str, body: bytes, fields: Fields, correlation: int = 0) -> bytes:
    """Serialize one message, including its typed `fields`, as a protobuf `Messages` value."""
    data = to_protobuf(name, body, fields, correlation).SerializeToString()
    return field_header(_MESSAGES, len(data)) + data


def encode_checked(name: str, body: bytes, fields: Fields | None, correlation: int) -> bytes:
    """Serialize one message like `encode`. Raises `MessageTooLargeError` if routers cannot carry it."""
    if fields or correlation or not (name and body):
        if fields and len(fields) > MAX_MAP_ENTRIES:
            raise MessageTooLargeError(len(fields), MAX_MAP_ENTRIES, "fields")
        encoded = encode(name, body, fields or {}, correlation)
    else:
        encoded = plain_prefix(name, len(body)) + body
    if len(encoded) > MAX_MESSAGE_BYTES:
        raise MessageTooLargeError(len(encoded), MAX_MESSAGE_BYTES)
    return encoded


def wrap_each(contents: list[bytes]) -> list[bytes]:
    """Turn each serialized protobuf `Message` into a `Messages` value of its own."""
    return list(map(add, field_headers(_MESSAGES, map(len, contents)), contents, strict=True))


def parse_contents(data: bytes) -> Sequence[pb.Message]:
    """Parse the `messages` of a parcel. Raises `DecodeError` if one is malformed or has too many fields."""
    if len(data) > UNCOUNTED_BYTES:
        try:
            check_maps(pb.Messages, data)
        except InvalidArgumentError as error:
            raise DecodeError(error.message) from None
    return pb.Messages.FromString(data).messages


def decode(parcel: pb.Parcel, deadline: float = 0.0) -> list[Message]:
    """Parse the messages in a received batch.

    Raises `DecodeError` if they are malformed or too many, or if their number differs from `parcel.count`.
    """
    flags = parcel.flags & _MESSAGE_FLAGS
    head = Header(parcel.sender, parcel.recipient, parcel.incarnation, parcel.ttl, flags, deadline)
    first = parcel.first
    if parcel.count > MAX_PARCEL_MESSAGES:
        raise DecodeError(f"count is {parcel.count}: send at most {MAX_PARCEL_MESSAGES} messages in one parcel")
    # A broadcast that a router has stored was accepted under the limits of its time, and its sender cannot repeat it.
    contents = pb.Messages.FromString(parcel.messages).messages if parcel.held_for else parse_contents(parcel.messages)
    if len(contents) != parcel.count:
        raise DecodeError(f"count is {parcel.count}, but it holds {len(contents)} messages")
    if max(first, parcel.floor) > _MAX_INT:
        raise DecodeError(f"its sequence numbers exceed {_MAX_INT}")
    return [
        Message(head, sequence, content.name, content.body, content, content.correlation)
        for sequence, content in enumerate(contents, first)
    ]
