"""Encodes and decodes AMQP's strings and field tables, with the value types that RabbitMQ uses."""

import json
from base64 import b64encode
from collections.abc import Iterator, Mapping
from struct import Struct
from typing import Any

from forebay.store.amqp_codec.errors import AmqpError, Code

MAX_DEPTH = 64
"""Maximum nesting of tables and arrays."""
BYTE, SHORT, LONG, LONG_LONG = (Struct(f">{kind}") for kind in "BHIQ")
_NUMBERS = {ord(kind): Struct(f">{form}") for kind, form in zip("tbBsuIilLfdT", "?bBhHiIqqfdQ", strict=True)}
VALUE_SIZES = {kind: form.size for kind, form in _NUMBERS.items()} | {ord("V"): 0, ord("D"): 5}
"""Size in bytes of each fixed-size value, by type code. The values of the other types start with their length."""
_COMPACT_JSON = json.JSONEncoder(separators=(",", ":"))


class Timestamp(int):
    """Unix seconds, to be encoded as a timestamp."""


class Reader:
    """Reads values in sequence. Raises `AmqpError` if they are malformed."""

    __slots__ = ("at", "data")

    def __init__(self, data: bytes, at: int = 0) -> None:
        self.data = data
        self.at = at

    def take(self, size: int) -> bytes:
        """Return the next bytes."""
        start = self.at
        self.at = end = start + size
        if end > len(self.data):
            raise AmqpError(Code.FRAME_ERROR, f"a field of {size} bytes extends past the end of its frame or table")
        return self.data[start:end]

    def finish(self) -> None:
        """Raise `AmqpError` if any bytes remain after the last field that was read."""
        if self.at != len(self.data):
            raise AmqpError(Code.FRAME_ERROR, f"{len(self.data) - self.at} bytes follow the last field")

    def number(self, form: Struct) -> Any:
        """Read a number."""
        return form.unpack(self.take(form.size))[0]

    def short_bytes(self) -> bytes:
        """Read an AMQP short string (a length byte, followed by the data) without decoding it."""
        return self.take(self.take(1)[0])

    def long_bytes(self) -> bytes:
        """Read a long string."""
        return self.take(int.from_bytes(self.take(4)))

    def text(self) -> str:
        """Read a short string that must be UTF-8."""
        data = self.short_bytes()
        try:
            return data.decode()
        except UnicodeDecodeError:
            raise AmqpError(Code.SYNTAX_ERROR, f"{data!r:.60} is not UTF-8") from None

    def table(self, depth: int = 0) -> dict[str, Any]:
        """Read an AMQP field table into a dict of JSON-compatible values.

        A decimal becomes a float, and a byte array becomes Base64 text.
        """
        inner, table = self._nested(depth), {}
        while inner.at < len(inner.data):
            name = inner.short_bytes().decode(errors="replace")
            table[name] = inner.value(depth + 1)
        return table

    def entries(self) -> Iterator[tuple[bytes, bytes]]:
        """Read an AMQP field table, and yield each field's name and raw bytes.

        The bytes include the encoded name, type and value.
        """
        inner = self._nested(0)
        while (start := inner.at) < len(inner.data):
            name = inner.short_bytes()
            inner.value(1)
            yield name, inner.data[start : inner.at]

    def _nested(self, depth: int) -> Reader:
        if depth >= MAX_DEPTH:
            raise AmqpError(Code.FRAME_ERROR, f"tables and arrays are nested more than {MAX_DEPTH} levels deep")
        return Reader(self.long_bytes())

    def value(self, depth: int) -> Any:
        """Read one field value, which begins with its type code.

        `depth` is the number of tables and arrays that enclose the value.
        """
        kind = self.take(1)
        if kind == b"S":
            return self.long_bytes().decode(errors="replace")
        if kind == b"V":
            return None
        if form := _NUMBERS.get(kind[0]):
            return self.number(form)
        if kind == b"F":
            return self.table(depth)
        if kind == b"A":
            inner, items = self._nested(depth), []
            while inner.at < len(inner.data):
                items.append(inner.value(depth + 1))
            return items
        if kind == b"x":
            return b64encode(self.long_bytes()).decode()
        if kind == b"D":
            scale = self.number(BYTE)
            return int.from_bytes(self.take(4), signed=True) / 10**scale
        raise AmqpError(Code.FRAME_ERROR, f"{kind!r} is not a field type")


def short_string(value: str | bytes) -> bytes:
    """Encode a short string, truncated to 255 bytes."""
    data = value.encode() if isinstance(value, str) else value
    if len(data) > 255:
        data = data[:255].decode(errors="ignore").encode() if isinstance(value, str) else data[:255]
    return BYTE.pack(len(data)) + data


def long_string(data: bytes) -> bytes:
    """Encode a long string."""
    return LONG.pack(len(data)) + data


def table(values: Mapping[str, Any], encoded: bytes = b"") -> bytes:
    """Encode `values` as an AMQP field table. `encoded` has already encoded entries to put before them."""
    return long_string(encoded + b"".join(short_string(name) + _encode(value) for name, value in values.items()))


def _encode(value: Any) -> bytes:
    if isinstance(value, str):
        return b"S" + long_string(value.encode())
    if isinstance(value, int):
        kind = b"t" if isinstance(value, bool) else b"T" if isinstance(value, Timestamp) else b"l"
        return kind + _NUMBERS[kind[0]].pack(value)
    if isinstance(value, list):
        return b"A" + long_string(b"".join(map(_encode, value)))
    return b"F" + table(value)


def as_json(arguments: Mapping[str, Any]) -> str:
    """Serialize the arguments of a queue, exchange or binding as JSON, or return "" if there are none."""
    return json.dumps(arguments) if arguments else ""


def header_text(value: Any) -> str:
    """Return a JSON value as it appears in `Message.headers`."""
    return str(value) if type(value) in (str, int) else _COMPACT_JSON.encode(value)
