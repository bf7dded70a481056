"""The encoding of dead letters."""

from hypothesis import given
from hypothesis import strategies as st

from forebay.spill import DeadLetter
from forebay.spill.spool.dead_letters import decode


@given(st.binary(max_size=300), st.text(max_size=200), st.integers(0, 65535), st.integers(0, 2**63))
def test_dead_letter_round_trips_through_encoding(data: bytes, reason: str, tries: int, time: int) -> None:
    letter = DeadLetter(data, reason, tries, time, b"1-0")
    assert decode(b"1-0", letter.encode()) == letter


def test_long_dead_letter_reason_is_truncated_at_a_character_boundary() -> None:
    letter = decode(b"1-0", DeadLetter(b"x", "é" * 600 + "a", 1, 2).encode())
    assert letter.reason == "é" * 512
    assert letter.data == b"x"


def test_dead_letter_attempt_count_is_capped_at_65535() -> None:
    assert decode(b"1-0", DeadLetter(b"x", "", 10**6, 2).encode()).tries == 65535


def test_truncated_dead_letter_keeps_its_id_and_names_the_damage() -> None:
    assert decode(b"1-0", b"short") == DeadLetter(b"", "damaged: 5 bytes are too few for a dead letter", 0, 0, b"1-0")
