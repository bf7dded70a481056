"""Low-level protobuf encoding, for building large messages from parts that are already serialized.

This avoids the parsing and copying that the generated classes would need. Protobuf parsers merge fields in any order,
so the output can be concatenated with that of the generated classes.
"""

from collections.abc import Callable, Iterable
from functools import cache, lru_cache, partial

VARINT, LENGTH_DELIMITED = 0, 2
"""Protobuf wire types."""

_LAST = [bytes((low,)) for low in range(0x80)]
_MORE = [bytes((low | 0x80,)) for low in range(0x80)]


def varint(number: int) -> bytes:
    """Encode a non-negative integer."""
    encoded = bytearray()
    while number > 0x7F:
        encoded.append(number & 0x7F | 0x80)
        number >>= 7
    encoded.append(number)
    return bytes(encoded)


def varints(first: int, count: int, before: bytes = b"") -> list[bytes]:
    """Encode `count` consecutive integers, each prefixed with `before`."""
    found: list[bytes] = []
    number, stop = first, first + count
    while number < stop:
        high, low = divmod(number, 0x80)
        upto = min(0x80, low + stop - number)
        if high:
            end = varint(high)
            found += [before + byte + end for byte in _MORE[low:upto]]
        else:
            found += [before + byte for byte in _LAST[low:upto]]
        number += upto - low
    return found


def tag(field: int, wire_type: int) -> bytes:
    """Encode a field's tag."""
    return varint(field << 3 | wire_type)


@lru_cache(maxsize=8192)
def field_header(field: int, length: int) -> bytes:
    """Encode the tag and length that precede a length-delimited field."""
    return tag(field, LENGTH_DELIMITED) + varint(length)


def repeated(field: int, contents: list[bytes]) -> bytes:
    """Encode a repeated length-delimited field."""
    pieces = [b""] * (2 * len(contents))
    pieces[::2] = field_headers(field, map(len, contents))
    pieces[1::2] = contents
    return b"".join(pieces)


def field_headers(field: int, lengths: Iterable[int]) -> list[bytes]:
    """Encode the tag and length for each element of a repeated field."""
    return list(map(_header_encoder(field), lengths))


@cache
def _header_encoder(field: int) -> Callable[[int], bytes]:
    """Return a caching function that takes a length and returns `field_header` for this protobuf field.

    Each field has its own cache, because a lookup by one integer is twice as fast as one by field and length.
    """
    return lru_cache(maxsize=8192)(partial(field_header, field))
