"""The parsers of outside input take linear time on inputs that are built to be expensive."""

import time
from contextlib import suppress
from ipaddress import ip_network

import pytest

from forebay.announcer.errors import AnnouncerError, BencodeError
from forebay.announcer.frontends.http_server_protocol import _LINE, read_headers
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.upstream.compact_peers import from_compact
from forebay.announcer.upstream.http_reply import ReplyReader
from forebay.announcer.upstream.http_request import parse_url
from forebay.announcer.upstream.http_upstream import retry_after
from forebay.announcer.upstream.response_parser import parse_response
from forebay.announcer.upstream.upstreams import redact_keys
from forebay.announcer.wire import http_query, udp_packet
from forebay.announcer.wire.bencode import MAX_VALUES, decode
from forebay.api.manifests import read_object
from forebay.cli.manifests.importers import WRONG_KINDS
from forebay.migration.retracker import lists_trackers, read_forwarders

ADDRESS = bytes(4)
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
PROXIES = TrustedProxies([ip_network("10.0.0.0/8")])


def import_list(text):
    return lists_trackers(text), [kind.search(text) for kind in WRONG_KINDS], read_forwarders([("list", text)], "lan")


def forwarder(**spec):
    return read_object({"apiVersion": "forebay.dev/v1alpha1", "kind": "Forwarder", "spec": spec})


CASES = {
    "request line": (8000, lambda n: _LINE.fullmatch(b"GET " + b" HTTP/1" * (n // 7) + b"x")),
    "headers": (8000, lambda n: read_headers(b"\r\nConnection: " + b" ," * (n // 2))),
    "forwarded for": (300, lambda n: PROXIES.client(ADDRESS, b"10.0.0.1," * n)),
    "parameters": (2000, lambda n: http_query.read_announce(b"&" * n, ADDRESS)),
    "refresh": (
        2000,
        lambda n: http_query.read_refresh(b"&" * n + b"info_hash=&peer_id=" + b"&&key=" * n + b"&event"),
    ),
    "escapes": (8000, lambda n: http_query.read_announce(b"info_hash=" + b"%= " * n, ADDRESS)),
    "scrape": (800, lambda n: http_query.read_scrape(b"info_hash=&" * n)),
    "udp options": (2000, lambda n: udp_packet.read_announce(bytes(96) + b"\1\1" + b"\1\2\0" * n, ADDRESS)),
    "bencode": (2000, lambda n: parse_response(b"d5:peersl" + b"le" * n + b"ee")),
    "bencode digits": (100_000, lambda n: parse_response(b"i" + b"9" * n)),
    "failure reason": (100_000, lambda n: parse_response(b"d14:failure reason%d:%be" % (n, b"\xff" * n))),
    "compact peers": (600, lambda n: from_compact(b"\1" * n + bytes(6))),
    "chunks": (5000, lambda n: ReplyReader().feed(CHUNKED + b"1\r\nx\r\n" * n)),
    "retry after": (6000, lambda n: retry_after("Mon, 1 Jan" + " (" * n, 0)),
    "redirect": (6000, lambda n: parse_url("http://" + "@" * n + "é" * n)),
    "redaction": (2000, lambda n: redact_keys("a" * n + " a://" * n + "@" * n, "http://t/" + "key/" * 500)),
    "url field": (2000, lambda n: forwarder(url="http://" + "a:" * n, externalIp=":" * n + "x")),
    "list of one host": (100, lambda n: import_list("".join(f"http://t/{each}\n" for each in range(n)))),
    "list of blanks": (10_000, lambda n: import_list(" " * n + "\n" * n + "x" + " ," * n + "-" * n)),
    "yaml aliases": (100, lambda n: import_list("- &a {uri: " + "x" * 100 * n + "}\n" + "- *a\n" * n)),
}


def cost(parse, size):
    times = []
    for _ in range(2):
        start = time.thread_time()
        with suppress(AnnouncerError, ValueError):
            parse(size)
        times.append(time.thread_time() - start)
    return min(times)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_parser_time_is_subquadratic_on_worst_case_input(case):
    size, parse = CASES[case]
    assert cost(parse, 10 * size) < 40 * cost(parse, size) + 0.02


def test_a_response_with_too_many_values_names_the_limit():
    with pytest.raises(BencodeError, match=f"more than {MAX_VALUES} values"):
        decode(b"l" + b"le" * 500_000 + b"e")
