"""Bencoding (BEP 3): integers, byte strings, lists and dictionaries.

This is implemented here instead of with a library because responses come from untrusted and often sloppy trackers. The
decoder must limit nesting depth, yet accept trailing bytes and unsorted keys.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import count

from forebay.announcer.errors import BencodeError

type Value = int | bytes | list[Value] | dict[bytes, Value]
"""A decoded value."""
type Encodable = int | bytes | Sequence[Encodable] | Mapping[bytes, Encodable]

MAX_DEPTH = 32
"""Maximum nesting of lists and dictionaries. Tracker responses need four levels."""
MAX_VALUES = 50_000
"""Maximum number of bencoded values in one response from a tracker.

It limits how long decoding blocks the event loop. A peer that is listed as a dictionary typically counts as four
values.
"""

_INTEGER = re.compile(rb"i(-?[0-9]{1,20})e")
_LENGTH = re.compile(rb"([0-9]{1,10}):")


def decode(data: bytes) -> Value:
    """Decode the first value, ignoring trailing bytes, which some trackers append. Raises `BencodeError`.

    Time and memory are linear in the input. Keys may be in any order, and the last duplicate wins.
    """
    value, _ = _decode(data, 0, 0, count())
    return value


def _decode(data: bytes, at: int, depth: int, counter: Iterator[int]) -> tuple[Value, int]:
    """Decode the value at an offset, and return it with the offset that follows it."""
    if next(counter) == MAX_VALUES:
        raise BencodeError(f"more than {MAX_VALUES} values at byte {at}")
    kind = data[at : at + 1]
    if kind == b"i":
        return _decode_integer(data, at)
    if kind not in (b"l", b"d"):
        return _decode_string(data, at)
    if depth == MAX_DEPTH:
        raise BencodeError(f"nesting deeper than {MAX_DEPTH} levels at byte {at}")
    if kind == b"l":
        return _decode_list(data, at + 1, depth + 1, counter)
    return _decode_dictionary(data, at + 1, depth + 1, counter)


def _decode_integer(data: bytes, at: int) -> tuple[int, int]:
    found = _INTEGER.match(data, at)
    if found is None:
        raise BencodeError(f"invalid integer at byte {at}")
    return int(found[1]), found.end()


def _decode_string(data: bytes, at: int) -> tuple[bytes, int]:
    found = _LENGTH.match(data, at)
    if found is None:
        raise BencodeError(f"expected a value at byte {at}")
    end = found.end() + int(found[1])
    if end > len(data):
        raise BencodeError(f"truncated string at byte {at}")
    return data[found.end() : end], end


def _decode_list(data: bytes, at: int, depth: int, counter: Iterator[int]) -> tuple[list[Value], int]:
    values = []
    while data[at : at + 1] != b"e":
        value, at = _decode(data, at, depth, counter)
        values.append(value)
    return values, at + 1


def _decode_dictionary(data: bytes, at: int, depth: int, counter: Iterator[int]) -> tuple[dict[bytes, Value], int]:
    values = {}
    while data[at : at + 1] != b"e":
        key, at = _decode_string(data, at)
        values[key], at = _decode(data, at, depth, counter)
    return values, at + 1


def encode(value: Encodable) -> bytes:
    """Encode a value, with dictionary keys sorted."""
    if isinstance(value, int):
        return b"i%de" % value
    if isinstance(value, bytes):
        return b"%d:%b" % (len(value), value)
    if isinstance(value, dict):
        return b"d%be" % b"".join([encode(key) + encode(value[key]) for key in sorted(value)])
    return b"l%be" % b"".join([encode(item) for item in value])
