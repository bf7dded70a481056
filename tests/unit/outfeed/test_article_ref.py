"""Tokens as entries of spill streams."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.article_ref import MAX_TRIES, ArticleRef, decode, decode_all, message_key


@pytest.mark.slow
@given(
    st.binary(min_size=3, max_size=250),
    st.integers(0, 2**64 - 1),
    st.integers(0, 2**48 - 1),
    st.integers(0, 2**32 - 1),
    st.integers(0, MAX_TRIES),
    st.integers(0, MAX_TRIES),
)
def test_token_round_trips_through_encode_and_decode(message_id, seq, arrival, size, tries, failures):
    token = ArticleRef(message_id, message_key(message_id), seq, arrival, size, tries, failures)
    assert decode(token.encode()) == token


def test_encoded_try_count_is_capped_at_the_maximum():
    token = ArticleRef(b"<a@b>", message_key(b"<a@b>"), 1, 2, 3, MAX_TRIES).deferred()
    assert decode(token.encode()).tries == MAX_TRIES


@pytest.mark.parametrize("entry", [b"", b"short", b"\0" * 22])
def test_decode_rejects_an_entry_too_short_for_a_token(entry):
    with pytest.raises(ValueError, match="too short for a token"):
        decode(entry)


@pytest.mark.slow
@given(st.lists(st.tuples(st.binary(min_size=1, max_size=250), st.integers(0, 2**64 - 1), st.integers(0, MAX_TRIES))))
def test_decode_all_matches_decoding_each_entry(parts):
    entries = [ArticleRef(name, b"", seq, 7, 9, tries, tries % 2).encode() for name, seq, tries in parts]
    tokens = decode_all(entries)
    assert tokens == list(map(decode, entries))
    assert all(type(token) is ArticleRef for token in tokens)


@pytest.mark.parametrize("entry", [b"", b"short", b"\0" * 22])
def test_decode_all_rejects_a_batch_with_one_short_entry(entry):
    good = ArticleRef(b"<a@b>", b"", 1, 2, 3, 4).encode()
    with pytest.raises(ValueError, match="too short for a token"):
        decode_all([good, entry, good])
