"""Encodes and decodes the data types and properties of MQTT. No I/O."""

import re
from collections.abc import Collection, Mapping
from enum import IntEnum
from typing import Any

from forebay.common.grpc.proto_wire import varint
from forebay.store.mqtt.wire.errors import MqttError, Reason, malformed, violation

MAX_STRING_BYTES = MAX_PROPERTIES_BYTES = 65_535
_NONCHARACTERS = "".join(chr(plane << 16 | low) for plane in range(17) for low in (0xFFFE, 0xFFFF))
_FORBIDDEN = re.compile(f"[\0-\x1f\x7f-\x9f\ufdd0-\ufdef{_NONCHARACTERS}]")
"""Matches the control characters and noncharacters that an MQTT string should not contain.

A client may close its connection when it receives one, and would do so again at every redelivery.
"""


class Property(IntEnum):
    """The properties of MQTT 5 that clients or the Store send."""

    PAYLOAD_FORMAT = 1
    MESSAGE_EXPIRY = 2
    CONTENT_TYPE = 3
    RESPONSE_TOPIC = 8
    CORRELATION_DATA = 9
    SUBSCRIPTION_ID = 11
    SESSION_EXPIRY = 17
    ASSIGNED_CLIENT_ID = 18
    AUTHENTICATION_METHOD = 21
    AUTHENTICATION_DATA = 22
    REQUEST_PROBLEM_INFORMATION = 23
    WILL_DELAY = 24
    REQUEST_RESPONSE_INFORMATION = 25
    SERVER_REFERENCE = 28
    REASON_STRING = 31
    RECEIVE_MAXIMUM = 33
    TOPIC_ALIAS_MAXIMUM = 34
    TOPIC_ALIAS = 35
    USER = 38
    MAXIMUM_PACKET_SIZE = 39


P = Property
_SIZES = {
    **dict.fromkeys((P.PAYLOAD_FORMAT, P.REQUEST_PROBLEM_INFORMATION, P.REQUEST_RESPONSE_INFORMATION), 1),
    **dict.fromkeys((P.RECEIVE_MAXIMUM, P.TOPIC_ALIAS_MAXIMUM, P.TOPIC_ALIAS), 2),
    **dict.fromkeys((P.MESSAGE_EXPIRY, P.SESSION_EXPIRY, P.WILL_DELAY, P.MAXIMUM_PACKET_SIZE), 4),
}
_BINARY = (P.CORRELATION_DATA, P.AUTHENTICATION_DATA)
_POSITIVE = (P.SUBSCRIPTION_ID, P.RECEIVE_MAXIMUM, P.MAXIMUM_PACKET_SIZE)

Properties = dict[Property, Any]
"""MQTT 5 properties by identifier. The value of `USER` is a list of pairs."""


def is_valid_text(text: str) -> bool:
    """Return whether a string is safe to send to any MQTT client.

    It must not be too long, and must have no control characters or Unicode noncharacters.
    """
    return (text.isprintable() or not _FORBIDDEN.search(text)) and len(text.encode()) <= MAX_STRING_BYTES


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Decode the variable byte integer at offset `at`, and return its value and the offset after it.

    If `data` ends before the integer does, the returned offset is greater than `len(data)`.
    """
    value = 0
    for index, byte in enumerate(data[at : at + 4]):
        value |= (byte & 0x7F) << 7 * index
        if byte < 0x80:
            return value, at + index + 1
    if len(data) >= at + 4:
        raise malformed("a length has more than four bytes")
    return 0, len(data) + 1


class Reader:
    """Reads the fields of a packet in order. Methods raise `MqttError`."""

    __slots__ = ("at", "data")

    def __init__(self, data: bytes, at: int = 0) -> None:
        self.data = data
        self.at = at

    @property
    def remaining(self) -> int:
        """Number of unread bytes."""
        return len(self.data) - self.at

    def take(self, size: int) -> bytes:
        """Read the next `size` bytes of the packet."""
        start, self.at = self.at, self.at + size
        if self.at > len(self.data):
            raise malformed("a field extends beyond the end of its packet")
        return self.data[start : self.at]

    def integer(self, size: int) -> int:
        """Read an unsigned big-endian integer of `size` bytes."""
        return int.from_bytes(self.take(size))

    def packet_id(self) -> int:
        """Read a packet identifier."""
        if not (number := self.integer(2)):
            raise violation("the packet identifier is 0: use 1 to 65535")
        return number

    def varint(self) -> int:
        """Read a variable byte integer."""
        value, end = read_varint(self.data, self.at)
        self.take(end - self.at)
        return value

    def binary(self) -> bytes:
        """Read an MQTT binary field: a two-byte length, followed by that many bytes."""
        return self.take(self.integer(2))

    def text(self) -> str:
        """Read a UTF-8 string. If it is invalid, the error does not quote it, because it may be a credential."""
        try:
            if is_valid_text(text := self.binary().decode()):
                return text
        except UnicodeDecodeError:
            pass
        raise malformed(f"the string that ends at byte {self.at} is invalid: use UTF-8 without control characters")

    def properties(self, allowed: Collection[Property] = ()) -> Properties:
        """Read properties. User properties are always allowed."""
        if (size := self.varint()) > MAX_PROPERTIES_BYTES:
            problem = f"the properties have {size} bytes: use at most {MAX_PROPERTIES_BYTES}"
            raise MqttError(Reason.PACKET_TOO_LARGE, problem)
        reader, found = Reader(self.take(size)), Properties()
        while reader.remaining:
            if (number := reader.integer(1)) == P.USER:
                found.setdefault(P.USER, []).append((reader.text(), reader.text()))
            elif number not in allowed:
                raise malformed(f"property {number} is not allowed in this packet")
            elif (name := Property(number)) in found:
                raise violation(f"the property {name.name} occurs twice")
            else:
                found[name] = value = reader.value(name)
                if (name in _POSITIVE and not value) or (_SIZES.get(name) == 1 and value > 1):
                    raise violation(f"the property {name.name} cannot be {value}")
        return found

    def value(self, name: Property) -> Any:
        """Read the value of a property other than `USER`."""
        if name in _SIZES:
            return self.integer(_SIZES[name])
        if name is P.SUBSCRIPTION_ID:
            return self.varint()
        return self.binary() if name in _BINARY else self.text()

    def finish(self) -> None:
        """Raise `MqttError` if the packet has unread bytes after its last field."""
        if self.remaining:
            raise malformed(f"{self.remaining} bytes follow the last field")


def string(value: str | bytes) -> bytes:
    """Encode a string or binary data."""
    data = value.encode() if isinstance(value, str) else value
    return len(data).to_bytes(2) + data


def encode_properties(properties: Mapping[Property, Any]) -> bytes:
    """Encode properties, without their total length."""
    parts: list[bytes] = []
    for name, value in properties.items():
        if name is P.USER:
            parts += (name.to_bytes() + string(key) + string(text) for key, text in value)
        elif name is P.SUBSCRIPTION_ID:
            parts += name.to_bytes(), varint(value)
        else:
            parts += name.to_bytes(), value.to_bytes(_SIZES[name]) if name in _SIZES else string(value)
    return b"".join(parts)


def with_length(data: bytes) -> bytes:
    """Prefix data with its length as a variable byte integer."""
    return varint(len(data)) + data
