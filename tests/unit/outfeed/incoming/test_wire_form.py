"""The wire form is the same for small and large articles, wherever their dots are."""

import random
import re

import pytest

from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming import nntp_input, wire_form
from forebay.outfeed.incoming.nntp_input import CommandReader
from forebay.outfeed.incoming.wire_form import TERMINATOR, checked_wire, find_terminator, to_wire
from support.outfeed.articles import stuff

PIECES = [b"\r\n", b"\r\n", b"\r\n.", b".", b"\r", b"\n", b"text", b"\xff\x85"]
LONE_DOT_AFTER_BARE_LF = re.compile(rb"(?<!\r)\n\.\r?\n")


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
def test_every_leading_dot_is_doubled_and_a_lone_dot_after_a_bare_lf_is_rejected(monkeypatch, large_bytes, block_bytes):
    monkeypatch.setattr(wire_form, "LARGE_BYTES", large_bytes)
    monkeypatch.setattr(wire_form, "STUFFED_BLOCK_BYTES", block_bytes)
    for text in texts():
        if LONE_DOT_AFTER_BARE_LF.search(text):
            assert "bare LF" in result(to_wire, text), text
        else:
            assert to_wire(text) == stuff(text), text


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
