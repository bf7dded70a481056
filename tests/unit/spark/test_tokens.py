import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.article_ref import ArticleRef, decode, message_key
from forebay_spark.compaction.tokens import (
    HEADER,
    clamp_to_int64,
    identity,
    message_id,
    parse_headers,
    with_tries,
    without_message_ids,
)

TOKENS = st.builds(
    lambda name, seq, arrival, size, *counts: ArticleRef(name, message_key(name), seq, arrival, size, *counts),
    st.binary(max_size=30).map(b"<".__add__),
    st.integers(0, 2**64 - 1),
    st.integers(0, 2**48 - 1),
    st.integers(0, 2**32 - 1),
    st.integers(0, 2**16 - 1),
    st.integers(0, 2**16 - 1),
)


@pytest.mark.slow
@given(st.lists(TOKENS, max_size=5))
def test_parsed_token_headers_match_the_encoded_tokens(tokens: list[ArticleRef]) -> None:
    headers = parse_headers([token.encode() for token in tokens])
    found = [tuple(map(int, header)) for header in headers]
    assert found == [(token.seq, token.arrival, token.size, token.tries) for token in tokens]


@pytest.mark.slow
@given(TOKENS)
def test_message_id_is_extracted_from_an_encoded_token(token: ArticleRef) -> None:
    assert message_id(token.encode()) == token.message_id


@given(TOKENS, st.integers(0, 2**16 - 1))
def test_with_tries_changes_only_the_attempt_count_of_a_token(token: ArticleRef, tries: int) -> None:
    assert decode(with_tries(token.encode(), tries)) == token._replace(tries=tries)


def test_truncated_token_header_is_padded_with_zeros() -> None:
    assert parse_headers([b"", b"\0" * 7 + b"\1"]).tolist() == [(0, 0, 0, 0), (1, 0, 0, 0)]


def test_unsigned_header_values_are_clamped_to_the_int64_maximum() -> None:
    headers = parse_headers([b"\xff" * HEADER.itemsize])
    assert clamp_to_int64(headers["seq"]).tolist() == [2**63 - 1]


@given(TOKENS, TOKENS)
def test_tokens_without_message_ids_are_duplicates_only_with_the_same_sequence_number(
    one: ArticleRef, other: ArticleRef
) -> None:
    first, second = without_message_ids([one.encode(), other.encode()])
    assert (len(first), message_id(first), decode(first).seq) == (len(one.encode()), b"", one.seq)
    assert (identity(first) == identity(second)) == (one.seq == other.seq)


def test_entries_that_are_no_tokens_lose_nothing() -> None:
    entries = [b"", b"short", b"long enough for a token, but without a message ID"]
    assert without_message_ids(entries) == entries
