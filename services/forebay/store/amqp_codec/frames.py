"""Encodes and decodes AMQP's frames and methods. No I/O."""

from collections.abc import Callable
from enum import IntEnum
from functools import partial
from struct import Struct
from typing import Any

from forebay.store.amqp_codec import fields
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import BYTE, LONG, LONG_LONG, SHORT, Reader

PROTOCOL_HEADER = b"AMQP\x00\x00\x09\x01"
METHOD, HEADER, BODY, HEARTBEAT = 1, 2, 3, 8
"""Frame types."""
FRAME = Struct(">BHI")
"""The start of a frame: type, channel and size of the payload."""
FRAME_MAX = 131_072
MIN_FRAME_MAX = 4096
END = b"\xce"
OVERHEAD = FRAME.size + len(END)
HEARTBEAT_FRAME = FRAME.pack(HEARTBEAT, 0, 0) + END
BASIC = 60
CONTENT = Struct(">HHQ")
"""Binary layout of the start of an AMQP content header: class ID, the unused weight field, and body size."""
_CONTENT_FRAME = Struct(">BHIHHQ")
HEADER_START = Struct(">cBHIH2xQ")
"""Binary layout of the bytes from a method frame's end to the properties in the next header frame.

Its fields are the frame end marker, frame type, channel, payload size, class and body size.
"""
BODY_START = Struct(">cBHI")
"""Binary layout of the bytes between a header frame's payload and the data in the next body frame.

Its fields are the frame end marker, frame type, channel and payload size.
"""


class Method(IntEnum):
    """An AMQP method, such as `queue.declare`. The enum value combines its class ID and method ID.

    `layout` describes the method's fields, with one character for each:

    - `B`, `H`, `I` and `Q` are integers, as in `struct`.
    - `s` is a short string, and `S` is a long string.
    - `F` is a field table.
    - A digit is that many Boolean flags, packed into one byte.
    - `_` is AMQP's obsolete `ticket` field, which is unused.
    """

    layout: str

    def __new__(cls, class_id: int, method_id: int, layout: str = "") -> Method:
        """Create the enum member for an AMQP method. `layout` describes the types of its fields."""
        member = int.__new__(cls, class_id << 16 | method_id)
        member._value_ = int(member)
        member.layout = layout
        return member

    CONNECTION_START = 10, 10, "BBFSS"
    CONNECTION_START_OK = 10, 11, "FsSs"
    CONNECTION_TUNE = 10, 30, "HIH"
    CONNECTION_TUNE_OK = 10, 31, "HIH"
    CONNECTION_OPEN = 10, 40, "ss1"
    CONNECTION_OPEN_OK = 10, 41, "s"
    CONNECTION_CLOSE = 10, 50, "HsI"
    CONNECTION_CLOSE_OK = 10, 51
    CONNECTION_BLOCKED = 10, 60, "s"
    CONNECTION_UNBLOCKED = 10, 61
    CONNECTION_UPDATE_SECRET = 10, 70, "Ss"
    CONNECTION_UPDATE_SECRET_OK = 10, 71
    CHANNEL_OPEN = 20, 10, "s"
    CHANNEL_OPEN_OK = 20, 11, "S"
    CHANNEL_FLOW = 20, 20, "1"
    CHANNEL_FLOW_OK = 20, 21, "1"
    CHANNEL_CLOSE = 20, 40, "HsI"
    CHANNEL_CLOSE_OK = 20, 41
    ACCESS_REQUEST = 30, 10, "s5"
    ACCESS_REQUEST_OK = 30, 11, "H"
    EXCHANGE_DECLARE = 40, 10, "_ss5F"
    EXCHANGE_DECLARE_OK = 40, 11
    EXCHANGE_DELETE = 40, 20, "_s2"
    EXCHANGE_DELETE_OK = 40, 21
    EXCHANGE_BIND = 40, 30, "_sss1F"
    EXCHANGE_BIND_OK = 40, 31
    EXCHANGE_UNBIND = 40, 40, "_sss1F"
    EXCHANGE_UNBIND_OK = 40, 51
    QUEUE_DECLARE = 50, 10, "_s5F"
    QUEUE_DECLARE_OK = 50, 11, "sII"
    QUEUE_BIND = 50, 20, "_sss1F"
    QUEUE_BIND_OK = 50, 21
    QUEUE_PURGE = 50, 30, "_s1"
    QUEUE_PURGE_OK = 50, 31, "I"
    QUEUE_DELETE = 50, 40, "_s3"
    QUEUE_DELETE_OK = 50, 41, "I"
    QUEUE_UNBIND = 50, 50, "_sssF"
    QUEUE_UNBIND_OK = 50, 51
    BASIC_QOS = 60, 10, "IH1"
    BASIC_QOS_OK = 60, 11
    BASIC_CONSUME = 60, 20, "_ss4F"
    BASIC_CONSUME_OK = 60, 21, "s"
    BASIC_CANCEL = 60, 30, "s1"
    BASIC_CANCEL_OK = 60, 31, "s"
    BASIC_PUBLISH = 60, 40, "_ss2"
    BASIC_RETURN = 60, 50, "Hsss"
    BASIC_DELIVER = 60, 60, "sQ1ss"
    BASIC_GET = 60, 70, "_s1"
    BASIC_GET_OK = 60, 71, "Q1ssI"
    BASIC_GET_EMPTY = 60, 72, "s"
    BASIC_ACK = 60, 80, "Q1"
    BASIC_REJECT = 60, 90, "Q1"
    BASIC_RECOVER_ASYNC = 60, 100, "1"
    BASIC_RECOVER = 60, 110, "1"
    BASIC_RECOVER_OK = 60, 111
    BASIC_NACK = 60, 120, "Q2"
    CONFIRM_SELECT = 85, 10, "1"
    CONFIRM_SELECT_OK = 85, 11
    TX_SELECT = 90, 10
    TX_SELECT_OK = 90, 11
    TX_COMMIT = 90, 20
    TX_COMMIT_OK = 90, 21
    TX_ROLLBACK = 90, 30
    TX_ROLLBACK_OK = 90, 31

    @property
    def label(self) -> str:
        """The name in the specification, such as `queue.declare-ok`."""
        return self.name.lower().replace("_", ".", 1).replace("_", "-")


_METHODS = {int(method): method for method in Method}
_NUMBERS = {"B": BYTE, "H": SHORT, "I": LONG, "Q": LONG_LONG}
_READERS: dict[str, Callable[[Reader], Any]] = {"s": Reader.text, "S": Reader.long_bytes, "F": Reader.table}
_READERS |= {letter: partial(Reader.number, form=form) for letter, form in _NUMBERS.items()}
_WRITERS: dict[str, Callable[[Any], bytes]] = {"s": fields.short_string, "S": fields.long_string, "F": fields.table}
_WRITERS |= {letter: form.pack for letter, form in _NUMBERS.items()}


def decode_method(payload: bytes) -> tuple[Method, list[Any]]:
    """Return the method of a frame and its fields. Raises `AmqpError`."""
    reader = Reader(payload)
    values = list[Any]()
    if (method := _METHODS.get(number := reader.number(LONG))) is None:
        raise AmqpError(Code.FRAME_ERROR, f"class {number >> 16} has no method {number & 0xFFFF}")
    for letter in method.layout:
        if letter == "_":
            reader.take(2)
        elif letter.isdigit():
            flags = reader.number(BYTE)
            values += [bool(flags >> bit & 1) for bit in range(int(letter))]
        else:
            values.append(_READERS[letter](reader))
    reader.finish()
    return method, values


def method_frame(channel: int, method: Method, *values: Any) -> bytes:
    """Encode a method."""
    payload = LONG.pack(method)
    remaining = iter(values)
    for letter in method.layout:
        if letter == "_":
            payload += b"\0\0"
        elif letter.isdigit():
            payload += BYTE.pack(sum(next(remaining) << bit for bit in range(int(letter))))
        else:
            payload += _WRITERS[letter](next(remaining))
    return FRAME.pack(METHOD, channel, len(payload)) + payload + END


def content_header(channel: int, properties: bytes, size: int) -> bytes:
    """Encode the header frame for a body of this size."""
    return _CONTENT_FRAME.pack(HEADER, channel, CONTENT.size + len(properties), BASIC, 0, size) + properties + END


def content_frames(channel: int, properties: bytes, body: bytes, frame_max: int) -> list[bytes]:
    """Encode a content header and its body."""
    return [content_header(channel, properties, len(body)), *body_frames(channel, body, frame_max)]


def body_frames(channel: int, body: bytes, frame_max: int) -> list[bytes]:
    """Encode a whole body."""
    step = frame_max - OVERHEAD
    return [body_frame(channel, body[start : start + step]) for start in range(0, len(body), step)]


def body_frame(channel: int, part: bytes) -> bytes:
    """Encode a part of a body."""
    return b"".join((FRAME.pack(BODY, channel, len(part)), part, END))
