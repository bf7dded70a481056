from contextlib import suppress
from urllib.parse import quote_from_bytes

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.errors import RequestError
from forebay.announcer.wire.http_query import MAX_SCRAPE_HASHES, read_scrape


def query(hashes):
    return b"&".join(b"info_hash=" + quote_from_bytes(each).encode() for each in hashes)


def test_scrape_hashes_are_deduplicated_and_sorted():
    one, two = b"a" * 20, b"\xff" * 20
    assert read_scrape(b"passkey=x&" + query([two, one, two])) == [one, two]


def test_scrape_query_is_capped_at_the_maximum_hash_count():
    assert len(read_scrape(query(number.to_bytes(20) for number in range(200)))) == MAX_SCRAPE_HASHES


@pytest.mark.parametrize("data", [b"", b"x=1", b"info_hash", b"info_hash=", b"info_hash=abc", query([b"a" * 21])])
def test_a_scrape_without_a_hash_is_refused(data):
    with pytest.raises(RequestError, match="info_hash"):
        read_scrape(data)


@pytest.mark.slow
@given(st.binary(max_size=200) | st.lists(st.binary(max_size=22), max_size=6).map(query))
def test_arbitrary_bytes_parse_to_scrape_hashes_or_raise_request_error(data):
    with suppress(RequestError):
        assert all(len(each) == 20 for each in read_scrape(data))
