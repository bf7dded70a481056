"""Incremental parsing of HTTP replies."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from forebay.announcer.errors import HttpError
from forebay.announcer.upstream.http_reply import MAX_BODY_BYTES, MAX_HEAD_BYTES, HttpReply, ReplyReader, TooLongError

PLAIN = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3\r\nllo\r\n0\r\nRetry-After: 9\r\n\r\n"
CLOSE_DELIMITED = b"HTTP/1.1 200 OK\r\n\r\nhello"
INTERIM = b"HTTP/1.1 103 Early Hints\r\nRetry-After: 1\r\n\r\n"


def read(data, step=None):
    """Feed the data `step` bytes at a time. Return the reader and its last result."""
    reader = ReplyReader()
    step = step or len(data)
    found = [reader.feed(data[at : at + step]) for at in range(0, len(data), step)]
    return reader, found[-1]


@pytest.mark.parametrize("step", [1, 2, 7, None])
@pytest.mark.parametrize("data", [PLAIN, CHUNKED, INTERIM + PLAIN], ids=["length", "chunks", "after an interim one"])
def test_http_reply_is_parsed_at_any_fragment_size(data, step):
    reader, reply = read(data, step)
    assert (reply.status, reply.reason, reply.body) == (200, "OK", b"hello")
    assert "retry-after" not in reply.headers
    assert reader.keep_alive


def test_reply_keeps_only_relevant_headers_in_lowercase():
    _, reply = read(b"HTTP/1.1 429 Slow Down\r\nRETRY-AFTER: 5\r\nX-Other: 1\r\nContent-Length: 0\r\n\r\n")
    assert reply == HttpReply(429, "Slow Down", {"retry-after": "5", "content-length": "0"}, b"")


def test_reply_without_a_length_ends_when_the_connection_closes():
    reader, reply = read(CLOSE_DELIMITED, 3)
    assert reply is None
    assert reader.end().body == b"hello"
    assert not reader.keep_alive


@pytest.mark.parametrize(
    "data",
    [b"", b"HTTP/1.1 2", PLAIN[:-1], CHUNKED[:-3], INTERIM],
    ids=["nothing", "line", "length", "chunks", "interim"],
)
def test_close_during_a_reply_raises_http_error(data):
    reader = ReplyReader()
    if data:
        assert reader.feed(data) is None
    with pytest.raises(HttpError, match="closed"):
        reader.end()


@pytest.mark.parametrize(
    "data",
    [
        b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
        PLAIN + PLAIN,
    ],
    ids=["old", "said", "surplus"],
)
def test_http_1_0_connection_close_or_surplus_data_disables_keep_alive(data):
    reader, reply = read(data)
    assert reply.status == 200
    assert not reader.keep_alive


def test_unsolicited_second_reply_is_ignored():
    _, reply = read(PLAIN + b"HTTP/1.1 500 No\r\nContent-Length: 3\r\n\r\nbad")
    assert reply == read(PLAIN)[1]


def test_reader_can_be_reused_for_consecutive_replies():
    reader = ReplyReader()
    for data in (PLAIN, CHUNKED, PLAIN):
        reader.begin()
        assert reader.feed(data).body == b"hello"


@pytest.mark.parametrize(
    "data",
    [
        b"200 fine\r\n\r\n",
        b"\x15\x03\x01\x00\x02\x02\x28",
        b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nhello\r\n",
        b"HTTP/1.1 200 OK\r\nX: " + bytes([65]) * MAX_HEAD_BYTES,
    ],
    ids=["words", "tls", "upgrade", "chunk without size", "long head"],
)
def test_malformed_reply_raises_http_error(data):
    with pytest.raises(HttpError):
        read(data, 4096)


def test_oversized_body_raises_too_long_error():
    with pytest.raises(TooLongError):
        read(b"HTTP/1.1 200 OK\r\n\r\n" + bytes(MAX_BODY_BYTES + 1), 1 << 16)


@pytest.mark.slow
def test_endless_one_byte_chunks_raise_too_long_error():
    with pytest.raises(TooLongError):
        read(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + b"0000000001\r\nx\r\n" * 700_000, 1 << 16)


@pytest.mark.slow
@given(st.lists(st.binary(max_size=200), max_size=20))
@example([INTERIM, PLAIN, CHUNKED])
def test_arbitrary_bytes_yield_a_reply_or_an_http_error(fragments):
    reader = ReplyReader()
    try:
        for fragment in fragments:
            reader.feed(fragment)
        reader.end()
    except HttpError, TooLongError:
        pass
    assert reader.received <= sum(map(len, fragments))
