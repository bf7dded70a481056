"""Decompression of response bodies."""

import gzip
import zlib

import pytest

from forebay.announcer.upstream.http_reply import TooLongError, decompress

BODY = b"d8:intervali1800ee"


def test_uncompressed_body_is_returned_unchanged():
    assert decompress(BODY, "", 100) == BODY
    assert decompress(BODY, "identity", 100) == BODY


@pytest.mark.parametrize("encoding", ["gzip", "x-gzip", " GZIP", ""])
def test_gzip_body_is_decompressed_with_or_without_the_header(encoding):
    assert decompress(gzip.compress(BODY), encoding, 100) == BODY


def test_deflate_body_is_decompressed():
    assert decompress(zlib.compress(BODY), "deflate", 100) == BODY


def test_body_that_decompresses_to_exactly_the_limit_is_accepted():
    assert decompress(gzip.compress(b"d" * 100), "gzip", 100) == b"d" * 100


@pytest.mark.slow
def test_decompression_bomb_raises_too_long_error():
    with pytest.raises(TooLongError, match="exceeds 100 bytes"):
        decompress(gzip.compress(b"d" * 10_000_000), "gzip", 100)


@pytest.mark.parametrize(
    "body", [BODY, gzip.compress(BODY)[:-4], gzip.compress(BODY)[:15]], ids=["not packed", "cut off", "cut short"]
)
def test_invalid_or_truncated_gzip_raises_value_error(body):
    with pytest.raises(ValueError, match="cannot decompress"):
        decompress(body, "gzip", 100)
