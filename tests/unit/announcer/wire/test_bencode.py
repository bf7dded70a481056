from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.errors import BencodeError
from forebay.announcer.wire.bencode import MAX_DEPTH, decode, encode

VALUES = st.recursive(
    st.integers(-(10**19), 10**19) | st.binary(max_size=30),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.binary(max_size=8), inner, max_size=4),
    max_leaves=20,
)


@pytest.mark.slow
@given(VALUES, st.binary(max_size=8))
def test_bencode_round_trips_and_ignores_trailing_bytes(value, trailing):
    assert decode(encode(value) + trailing) == value


@pytest.mark.slow
@given(st.binary(max_size=200) | st.text("idle0123456789:-e", max_size=60).map(str.encode))
def test_arbitrary_bytes_decode_or_raise_bencode_error(encoded):
    with suppress(BencodeError):
        decode(encoded)


@pytest.mark.slow
@given(VALUES.map(encode), st.data())
def test_truncated_input_raises_bencode_error(encoded, data):
    with pytest.raises(BencodeError):
        decode(encoded[: data.draw(st.integers(0, len(encoded) - 1))])


def test_dictionary_keys_are_encoded_sorted_and_decoded_in_any_order():
    assert encode({b"b": 1, b"a": [b"x", -2]}) == b"d1:al1:xi-2ee1:bi1ee"
    assert decode(b"d1:bi1e1:ai2ee") == {b"a": 2, b"b": 1}


def test_nesting_beyond_max_depth_is_rejected():
    assert decode(b"l" * MAX_DEPTH + b"e" * MAX_DEPTH)
    with pytest.raises(BencodeError, match="nesting deeper"):
        decode(b"l" * (MAX_DEPTH + 1) + b"e" * (MAX_DEPTH + 1))


@pytest.mark.parametrize("depth", [10_000, 1_000_000])
def test_extreme_nesting_raises_bencode_error_without_stack_overflow(depth):
    with pytest.raises(BencodeError):
        decode(b"d1:a" * depth)


@pytest.mark.parametrize(
    ("encoded", "message"),
    [
        pytest.param(b"", "expected a value at byte 0", id="nothing"),
        pytest.param(b"i12", "invalid integer at byte 0", id="open-integer"),
        pytest.param(b"i1_0e", "invalid integer", id="underscore"),
        pytest.param(b"i" + b"1" * 21 + b"e", "invalid integer", id="many-digits"),
        pytest.param(b"11:0123456789", "truncated string", id="short-octets"),
        pytest.param(b"99999999999:a", "expected a value", id="huge-length"),
        pytest.param(b"di1ei2ee", "expected a value at byte 1", id="key-is-a-number"),
        pytest.param(b"<html>", "expected a value at byte 0", id="html"),
    ],
)
def test_bencode_error_names_the_problem_and_offset(encoded, message):
    with pytest.raises(BencodeError, match=message):
        decode(encoded)
