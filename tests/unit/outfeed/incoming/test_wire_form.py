"""The wire form is the same for small and large articles, wherever their dots are."""

import random

import pytest

from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming import nntp_input, wire_form
from forebay.outfeed.incoming.nntp_input import CommandReader
from forebay.outfeed.incoming.wire_form import TERMINATOR, checked_wire, find_terminator, to_wire
from support.outfeed.articles import stuff

PIECES = [b"\r\n", b"\r\n", b"\r\n.", b".", b"\r", b"\n", b"text", b"\xff\x85"]


def texts():
    rng = random.Random(1)
    return [b"".join(rng.choices(PIECES, k=rng.randrange(14))) + b"\r\n" for _ in range(600)]


def result(convert, content):
    try:
        return convert(content)
    except ArticleError as error:
        return error.reason


@pytest.mark.parametrize("large_bytes", [0, wire_form.LARGE_BYTES])
@pytest.mark.parametrize("block_bytes", [2, 5, wire_form.STUFFED_BLOCK_BYTES])
def test_conversion_in_blocks_equals_stuffing_and_checking_the_whole_text(monkeypatch, large_bytes, block_bytes):
    monkeypatch.setattr(wire_form, "LARGE_BYTES", large_bytes)
    monkeypatch.setattr(wire_form, "STUFFED_BLOCK_BYTES", block_bytes)
    for text in texts():
        assert result(to_wire, text) == result(checked_wire, stuff(text)), text


def test_large_articles_are_checked_like_small_ones(monkeypatch):
    contents = [text + b".\r\n" for text in texts()]
    expected = [result(checked_wire, content) for content in contents]
    monkeypatch.setattr(wire_form, "LARGE_BYTES", 0)
    assert [result(checked_wire, content) for content in contents] == expected


@pytest.mark.parametrize("large_bytes", [0, wire_form.LARGE_BYTES])
def test_the_first_terminator_after_the_start_is_found(monkeypatch, large_bytes):
    monkeypatch.setattr(wire_form, "LARGE_BYTES", large_bytes)
    for number, text in enumerate(texts()):
        start = number % len(text)
        assert find_terminator(text, start) == text.find(TERMINATOR, start), text


def test_large_articles_are_read_like_small_ones(monkeypatch):
    stream = b"".join(b"TAKETHIS <a@b>\r\n" + stuff(text) for text in texts())
    expected = CommandReader(30).feed(stream)
    for module in (wire_form, nntp_input):
        monkeypatch.setattr(module, "LARGE_BYTES", 16)
    assert CommandReader(30).feed(stream) == expected
