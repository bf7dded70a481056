"""Converts AMQP message properties to the serialized protobuf fields of a stored message, in one pass.

It writes the protobuf bytes directly. Both formats encode short ASCII text as a length byte and the text, so such a
value only needs a protobuf tag in front.
"""

import re
import struct
from collections.abc import Iterable
from functools import lru_cache

from forebay.common.grpc.proto_wire import LENGTH_DELIMITED, field_header, tag, varint
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import COPIES_HEADER
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import LONG, VALUE_SIZES, Reader, header_text
from forebay.store.amqp_codec.properties import FLAGS, PERSISTENT, SIZES, milliseconds

DELAY_HEADER = "x-forebay-delay"
RETAIN_HEADER = "x-forebay-retain"
ROUTING_HEADERS = frozenset({b"CC", b"BCC", DELAY_HEADER.encode(), RETAIN_HEADER.encode(), COPIES_HEADER.encode()})
SHORT_NAME_BYTES = 32
SHORT_VALUE_BYTES = 89
"""Maximum size in bytes of a header's value for the header to count as short.

Its name must also be at most `SHORT_NAME_BYTES` long. Each length in a short header's protobuf encoding fits in one
byte. That encoding is cached, because most headers repeat in the next message.
"""
_TAGS = {
    name: tag(pb.Message.DESCRIPTOR.fields_by_name[name].number, LENGTH_DELIMITED)
    for name in ("content_type", "content_encoding", "correlation_id", "reply_to", "message_id")
}
_SHORT_ENTRY = b"%b%%c%b%%b%b%%b" % tuple(
    tag(number, LENGTH_DELIMITED) for number in (pb.Message.HEADERS_FIELD_NUMBER, 1, 2)
)
"""Template for a serialized entry of `Message.headers`. It takes the entry's size, name and value."""
_PROPERTIES = pb.Message.AMQP_PROPERTIES_FIELD_NUMBER
_TEXT = ord("S")


def _sized(sizes: Iterable[tuple[int, int]]) -> bytes:
    """Return a regex that matches a prefix byte followed by a fixed number of arbitrary bytes.

    `sizes` lists the alternatives as (prefix byte, number of bytes) pairs.
    """
    return b"(?:%b)" % b"|".join(rb"\x%02x.{%d}" % pair for pair in sizes)


_SHORT_NAME = _sized(enumerate(range(SHORT_NAME_BYTES + 1)))
_SHORT_VALUE = rb"[SxAF]\x00\x00\x00" + _sized(enumerate(range(SHORT_VALUE_BYTES + 1)))
_SHORT_ENTRIES = re.compile(b"(%b(?:%b|%b))|.+" % (_SHORT_NAME, _SHORT_VALUE, _sized(VALUE_SIZES.items())), re.DOTALL)
"""Regex that matches the consecutive short entries at the start of an AMQP field table.

It is much faster than a Python loop. At the first entry that is not short, `findall` returns one empty string for the
whole rest of the table.
"""


def translate(data: bytes) -> tuple[bytes, pb.Message, dict[str, bytes], bool]:
    """Validate encoded AMQP properties, and convert them to protobuf fields. Raises `AmqpError`.

    The result is a tuple of:

    - The serialized protobuf fields.
    - A `Message` in which only `transient`, `priority` and `ttl_ms` are set. Other calls may return the same object.
    - The AMQP encoding of each property, by name.
    - Whether any of the `ROUTING_HEADERS` is present.
    """
    parts = [field_header(_PROPERTIES, len(data)), data]
    found: dict[str, bytes] = {}
    headers: dict[bytes, bytes] = {}
    at = 2
    try:
        for name, size, field_tag in _layout(data[0] << 8 | data[1]):
            if name == "headers":
                end = at + LONG.size + LONG.unpack_from(data, at)[0]
                headers = _header_entries(data, at + LONG.size, end)
            else:
                end = at + (size or 1 + data[at])
            found[name] = value = data[at:end]
            if field_tag and value[0]:
                parts.append(field_tag + value if value.isascii() else _text_field(name, value[1:]))
            at = end
    except IndexError, struct.error:
        raise _truncated() from None
    if at != len(data):
        raise AmqpError(Code.FRAME_ERROR, f"the properties take {at} bytes, but their frame has {len(data)} for them")
    attributes, serialized = _attributes(found.get("delivery_mode"), found.get("priority"), found.get("expiration"))
    parts += headers.values()
    parts.append(serialized)
    return b"".join(parts), attributes, found, not ROUTING_HEADERS.isdisjoint(headers)


@lru_cache(maxsize=128)
def _layout(flags: int) -> list[tuple[str, int | None, bytes | None]]:
    """Return the AMQP properties that a content header's `flags` announce, as (name, size, protobuf tag).

    The size is None if it varies. The tag is None unless the property is a short string with a protobuf field of the
    same name.
    """
    if flags & 3:
        raise AmqpError(Code.FRAME_ERROR, f"the property flags {flags:#06x} name an unknown property")
    return [(name, SIZES.get(name), _TAGS.get(name)) for name, flag in FLAGS.items() if flags & flag]


def _header_entries(data: bytes, at: int, stop: int) -> dict[bytes, bytes]:
    """Convert the AMQP field table in `data[at:stop]` to serialized protobuf header entries, by header name.

    If a name occurs more than once, its last value is used.
    """
    entries: dict[bytes, bytes] = {}
    while at < stop:
        if short := _SHORT_ENTRIES.findall(data, at, stop):
            if not short[-1]:
                short.pop()
            entries.update(map(_short_entry, short))
            at += sum(map(len, short))
        if at < stop:
            end = at + data[at] + 2
            size = VALUE_SIZES.get(data[end - 1])
            end += LONG.unpack_from(data, end)[0] + LONG.size if size is None else size
            name, serialized = _entry(data[at:end])
            entries[name] = serialized
            at = end
    if at > stop:
        raise _truncated()
    return entries


@lru_cache(maxsize=1024)
def _short_entry(entry: bytes) -> tuple[bytes, bytes]:
    kind_at = entry[0] + 1
    if entry[kind_at] != _TEXT or not entry.isascii():
        return _entry(entry)
    # The type and three of the four bytes of the length give way to two tags.
    return entry[1:kind_at], _SHORT_ENTRY % (len(entry) - 2, entry[:kind_at], entry[kind_at + 4 :])


def _entry(entry: bytes) -> tuple[bytes, bytes]:
    kind_at = entry[0] + 1
    name = entry[1:kind_at].decode(errors="replace").encode()
    text = header_text(Reader(entry, kind_at).value(1)).encode()
    pair = field_header(1, len(name)) + name + field_header(2, len(text)) + text
    return name, field_header(pb.Message.HEADERS_FIELD_NUMBER, len(pair)) + pair


def _text_field(name: str, value: bytes) -> bytes:
    if name != "correlation_id":
        value = value.decode(errors="replace").encode()
    return _TAGS[name] + varint(len(value)) + value


@lru_cache(maxsize=256)
def _attributes(mode: bytes | None, priority: bytes | None, expiration: bytes | None) -> tuple[pb.Message, bytes]:
    message = pb.Message(transient=mode != PERSISTENT, priority=priority[0] if priority else 0)
    if expiration is not None:
        message.ttl_ms = milliseconds("expiration", expiration[1:].decode(errors="replace"))
    return message, message.SerializeToString()


def _truncated() -> AmqpError:
    return AmqpError(Code.FRAME_ERROR, "a field extends past the end of its frame or table")
