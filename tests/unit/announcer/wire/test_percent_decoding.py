from urllib.parse import quote_from_bytes, unquote_to_bytes

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.errors import RequestError
from forebay.announcer.wire.http_query import percent_decode

FRAGMENTS = [b"%", b"=", b"+", b"_", b"\n", b"\r", b"%3d", b"%0A", b"%zz", b"a", b"4", b"f"]


@given(st.binary(max_size=40))
def test_percent_encoded_bytes_round_trip(data):
    assert percent_decode(quote_from_bytes(data, safe="+=_").encode()) == data


@given(st.binary(max_size=40))
def test_percent_decode_accepts_uppercase_and_lowercase_hex(data):
    assert percent_decode("".join(f"%{byte:02x}" for byte in data).encode()) == data
    assert percent_decode("".join(f"%{byte:02X}" for byte in data).encode()) == data


@pytest.mark.slow
@given(st.lists(st.sampled_from(FRAGMENTS) | st.binary(max_size=3), max_size=12).map(b"".join))
def test_percent_decode_matches_urllib_or_rejects_malformed_input(value):
    rest = unquote_to_bytes(value)
    is_well_formed = value.count(b"%") * 2 == len(value) - len(rest)
    try:
        assert percent_decode(value) == rest
        assert is_well_formed
    except RequestError:
        assert not is_well_formed or b"\n" in value or b"\r" in value


@pytest.mark.parametrize("value", [b"%", b"%2", b"%zz", b"%%20", b"a%4", b"%4%41", b"%\n", b"%\r", b"%41\n"])
def test_a_bare_percent_sign_is_refused(value):
    with pytest.raises(RequestError):
        percent_decode(value)


def test_plus_sign_is_not_decoded_as_a_space():
    assert percent_decode(b"a+b%2Bc%20") == b"a+b+c "


def test_encoded_percent_sign_is_decoded_only_once():
    assert percent_decode(b"%2541") == b"%41"
