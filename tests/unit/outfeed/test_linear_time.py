"""Every parser of outside input takes time in proportion to the input's size."""

import time
from contextlib import suppress
from pathlib import Path

import pytest

from forebay.cli.channel.lines import read_line
from forebay.migration.inn.migration import kind_of, migrate
from forebay.outfeed.errors import OutfeedError
from forebay.outfeed.incoming.article import ArticleLimits, parse, stated_message_id
from forebay.outfeed.incoming.dates import parse_date
from forebay.outfeed.incoming.nntp_input import CommandReader
from forebay.outfeed.incoming.rules import sites
from forebay.outfeed.incoming.traits import detect_kinds
from forebay.outfeed.incoming.wildmat import Wildmat
from forebay.outfeed.peering.reply_counter import normalized
from forebay.outfeed.sending.replies import ReplyBuffer, split

pytestmark = pytest.mark.slow

FEEDS = "ME:::\ninnfeed!:!*:Tc,Wnm*:innfeed"


def article(text):
    parse(text.encode() + b"\r\n\r\n", limits=ArticleLimits(max_header_bytes=1 << 20), wire=False)


def commands(text):
    reader = CommandReader(1000)
    data = text.encode()
    while reader.feed(data):
        data = b""


def imported(name):
    return lambda text: kind_of(Path("other"), text) + str(migrate([(Path(name), text)], "hub", lambda _: "").notes)


def encoded(function):
    return lambda text: function(text.encode())


# The parser, and its input as a prefix, a piece that is repeated, and a suffix.
CASES = [
    *((encoded(parse_date), start, piece, "?") for start in ("", "1 Jan 2000 1:1") for piece in (" ", "(", "() ", "a")),
    *((article, "Subject: ", piece, "") for piece in (" ", "\r", "\n", "\r\n ", "\r\n.a: ", "\r\nDistribution: a")),
    *((article, "Subject: a", piece, "\r\n?") for piece in ("\r\nX: a", "\r\nX: a\r\n b", "\r\nX: ")),
    *((encoded(stated_message_id), "Message-ID:", piece, "") for piece in (" ", "<", "\n", "\nMessage-I")),
    *((encoded(sites), "", piece, "") for piece in (" ", "a !")),
    *(
        (lambda text: detect_kinds({}, text.encode()), "\r\n=ybegin ", piece, "")
        for piece in ("line=", "\r\nbegin 644 ")
    ),
    *((Wildmat, "", piece, "[") for piece in ("[^a]", "[]a", "a,", "[")),
    (encoded(Wildmat("*a*a*a*a*b").match), "", "a", ""),
    *(
        (commands, "", piece, "")
        for piece in ("IHAVE <a@b>\r\n", "TAKETHIS <a@b>\r\n", "TAKETHIS a\r\n.\r\n", "\r", " ")
    ),
    (lambda text: split(ReplyBuffer().add(text.encode())), "", "\r\n", ""),
    *((normalized, "439 ", piece, "") for piece in ("a.", "<", "a:")),
    (read_line, "", "a ", ""),
    *((imported("innfeed.conf"), "", piece, "") for piece in ("\n", " ", "peer ", '"\\', "group g { ", "$INCLUDE a\n")),
    (imported("innfeed.conf"), "peer p { port-number: ", "1", " }"),
    *((imported("newsfeeds"), FEEDS, piece, "1") for piece in ("\n", "\\\n", ":,", " -y", "y", "\n$A=$A,$A", "\nx")),
    *((imported("newsfeeds"), f"{FEEDS}\np:*", piece, ":Tm:innfeed!") for piece in ("/d", ",a", "*a", ",!")),
    (imported("newsfeeds"), "ME:::\nf:!*:Tc:", "startinnfeed ", ""),
]


def seconds(parser, text):
    started = time.thread_time()
    with suppress(OutfeedError, ValueError):
        parser(text)
    return time.thread_time() - started


@pytest.mark.parametrize(("parser", "start", "piece", "end"), CASES)
def test_parsers_run_in_time_linear_in_the_input_size(parser, start, piece, end):
    def cost(size):
        return seconds(parser, start + piece * (size // len(piece)) + end)

    # Quadratic time would be a factor of 100. A pause for garbage collection does not recur three times.
    assert any(cost(20_000) < 35 * cost(2_000) + 0.005 for _ in range(3))
