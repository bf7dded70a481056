import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.wire.connection_id import ConnectionIds

CLIENT_IP = b"\x7f\x00\x00\x01"
SECRET = bytes(range(32))
TIMES = st.floats(0, 10**9)


@pytest.mark.slow
@pytest.mark.parametrize("age", [0.0, 1.0, 60.0, 119.0, 120.0])
@given(issued_at=TIMES)
def test_connection_id_is_valid_for_two_minutes(age, issued_at):
    ids = ConnectionIds(SECRET)
    assert ids.is_valid(ids.make(CLIENT_IP, issued_at), CLIENT_IP, issued_at + age)


@pytest.mark.slow
@pytest.mark.parametrize("age", [121.001, 180.0, 3600.0, 65_536.5])
@given(issued_at=st.floats(0, 10**6))
def test_connection_id_is_invalid_after_two_minutes(age, issued_at):
    ids = ConnectionIds(SECRET)
    assert not ids.is_valid(ids.make(CLIENT_IP, issued_at), CLIENT_IP, issued_at + age)


def test_validating_a_connection_id_does_not_extend_its_lifetime():
    ids = ConnectionIds(SECRET)
    connection_id = ids.make(CLIENT_IP, 1000.0)
    assert all(ids.is_valid(connection_id, CLIENT_IP, 1000.0 + age) for age in (0.0, 0.5, 119.0, 120.9))
    assert not ids.is_valid(connection_id, CLIENT_IP, 1121.0)


def test_validated_connection_id_is_still_invalid_for_another_address():
    ids = ConnectionIds(SECRET)
    connection_id = ids.make(CLIENT_IP, 1000.0)
    assert ids.is_valid(connection_id, CLIENT_IP, 1000.0)
    assert not ids.is_valid(connection_id, b"\x7f\x00\x00\x02", 1000.0)


def test_connection_id_issued_with_another_secret_is_invalid():
    assert not ConnectionIds(bytes(32)).is_valid(ConnectionIds(SECRET).make(CLIENT_IP, 1.0), CLIENT_IP, 1.0)


@given(st.binary(min_size=8, max_size=8), TIMES)
def test_guessed_connection_id_is_invalid(guess, now):
    ids = ConnectionIds(SECRET)
    assert not ids.is_valid(guess, CLIENT_IP, now) or guess == ids.make(CLIENT_IP, now)


@given(st.integers(0, 63), TIMES)
def test_flipping_any_bit_invalidates_a_connection_id(bit, now):
    ids = ConnectionIds(SECRET)
    connection_id = int.from_bytes(ids.make(CLIENT_IP, now))
    assert not ids.is_valid((connection_id ^ 1 << bit).to_bytes(8), CLIENT_IP, now)
