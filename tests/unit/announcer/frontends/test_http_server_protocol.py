from ipaddress import ip_network

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.announce import Event
from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_response import Page
from forebay.announcer.frontends.http_server_protocol import MAX_HEAD_BYTES, HttpServerProtocol
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.wire.addresses import packed
from forebay.announcer.wire.bencode import decode
from support.announcer.swarms import NOW, V6, announce, endpoint, make_announce_handler, padded_id, split
from support.common.http_client import parse

CLIENT_IP = packed("192.0.2.7")
PROXY = packed("10.0.0.1")
QUERY = "info_hash=torrent.............&peer_id=peer-1..............&port=6881&left=5"
HEAD = "Host: tracker\r\nUser-Agent: x/1\r\n"


@pytest.fixture
def http_handler():
    return HttpHandler(make_announce_handler(), {b"/stats": lambda query: Page(b"stats of " + query, b"text/html")})


@pytest.fixture
def protocol(http_handler):
    return HttpServerProtocol(http_handler, TrustedProxies([ip_network("10.0.0.0/8")]), CLIENT_IP)


def get(target, head=HEAD, version="HTTP/1.1"):
    return f"GET {target} {version}\r\n{head}\r\n".encode()


ANNOUNCE = get("/announce?" + QUERY)


def exchange(protocol, data):
    """Feed bytes to the protocol and return its single response."""
    (response,) = parse(protocol.receive(data, NOW))
    return response


def fields(response):
    assert response.status == 200
    return decode(response.body)


def test_http_announce_is_answered_and_the_connection_stays_open(protocol, http_handler):
    response = exchange(protocol, ANNOUNCE)
    assert fields(response) == {
        b"complete": 0, b"downloaded": 0, b"external ip": CLIENT_IP, b"incomplete": 1, b"interval": 1800,
        b"min interval": 900, b"peers": b"",
    }  # fmt: skip
    assert not protocol.should_close
    assert http_handler.counters.announces == 1


def test_http_response_includes_ipv4_and_ipv6_peers(protocol, http_handler):
    http_handler._handler.register(announce(1), NOW)
    http_handler._handler.register(announce(2, family=V6), NOW)
    response = fields(exchange(protocol, ANNOUNCE))
    assert (split(response[b"peers"]), split(response[b"peers6"], V6)) == ([endpoint(1)], [endpoint(2, V6)])


def test_numwant_limits_ipv4_and_ipv6_peers_combined(protocol, http_handler):
    for host in range(10):
        http_handler._handler.register(announce(host), NOW)
        http_handler._handler.register(announce(host, family=V6), NOW)
    response = fields(exchange(protocol, get(f"/announce?{QUERY}&numwant=12")))
    assert len(split(response[b"peers"])) == 10
    assert len(split(response[b"peers6"], V6)) == 2
    response = fields(exchange(protocol, get(f"/announce?{QUERY}&numwant=9")))
    assert b"peers6" not in response


def test_compact_0_returns_peers_as_dictionaries(protocol, http_handler):
    http_handler._handler.register(announce(1), NOW)
    http_handler._handler.register(announce(2, family=V6), NOW)
    peers = fields(exchange(protocol, get(f"/announce?{QUERY}&compact=0")))[b"peers"]
    assert peers == [
        {b"ip": b"10.0.0.1", b"peer id": padded_id("peer-1"), b"port": 6881},
        {b"ip": b"2001:db8::2", b"peer id": padded_id("peer-2"), b"port": 6881},
    ]
    peers = fields(exchange(protocol, get(f"/announce?{QUERY}&compact=0&no_peer_id=1&numwant=1")))[b"peers"]
    assert peers == [{b"ip": b"10.0.0.1", b"port": 6881}]


def test_stopped_announce_returns_no_peers(protocol, http_handler):
    http_handler._handler.register(announce(1), NOW)
    assert fields(exchange(protocol, get(f"/announce?{QUERY}&event=stopped")))[b"peers"] == b""


@pytest.mark.parametrize(
    ("target", "reason"),
    [
        pytest.param("/announce", b"info_hash is missing", id="nothing"),
        pytest.param("/announce?" + QUERY.replace("6881", "0"), b"invalid port", id="port"),
        pytest.param(
            "/announce?" + QUERY + "&peer_id=%",
            b"invalid percent-encoding: % must be followed by two hexadecimal digits",
            id="percent",
        ),
        pytest.param("/scrape", b"info_hash is missing: full scrapes are not supported", id="scrape-of-all"),
    ],
)
def test_invalid_query_gets_a_failure_reason_and_keeps_the_connection(protocol, http_handler, target, reason):
    assert fields(exchange(protocol, get(target))) == {b"failure reason": reason}
    assert (protocol.should_close, http_handler.counters.failures) == (False, 1)


def test_busy_http_response_includes_retry_in():
    class Refusal:
        retry_after = 300.0

    protocol = HttpServerProtocol(
        HttpHandler(make_announce_handler(forward=lambda announce, knows, now: Refusal), {}),
        TrustedProxies(),
        CLIENT_IP,
    )
    assert fields(exchange(protocol, ANNOUNCE)) == {
        b"failure reason": b"the tracker is busy",
        b"interval": 300,
        b"retry in": 5,
    }


def test_http_scrape_returns_counts_for_each_requested_torrent(protocol, http_handler):
    http_handler._handler.register(announce(1, left=0, event=Event.COMPLETED), NOW)
    unknown = "%00" * 20
    response = fields(exchange(protocol, get(f"/scrape?info_hash=torrent.............&info_hash={unknown}")))
    zero_counts = {b"complete": 0, b"downloaded": 0, b"downloaders": 0, b"incomplete": 0}
    assert response == {
        b"files": {bytes(20): zero_counts, padded_id("torrent"): zero_counts | {b"complete": 1, b"downloaded": 1}}
    }
    assert http_handler.counters.scrapes == 1


def test_registered_page_is_served_and_an_unknown_path_gets_404(protocol):
    response = exchange(protocol, get("/stats?format=json"))
    assert (response.status, response.headers["content-type"], response.body) == (
        200,
        "text/html",
        b"stats of format=json",
    )
    assert exchange(protocol, get("/nothing")).status == 404
    assert not protocol.should_close


def test_responses_reflect_changed_announce_settings(protocol, http_handler):
    exchange(protocol, ANNOUNCE)
    http_handler._handler.settings = make_announce_handler(interval=60, min_interval=30, tracker_id=b"me").settings
    response = fields(exchange(protocol, ANNOUNCE))
    assert (response[b"interval"], response[b"min interval"], response[b"tracker id"]) == (60, 30, b"me")


PIPELINED = ANNOUNCE + get("/nothing") + ANNOUNCE


@pytest.mark.parametrize("size", [1, 2, 3, 50, len(ANNOUNCE) - 2, len(ANNOUNCE), len(PIPELINED)])
def test_pipelined_requests_are_parsed_at_any_fragment_size(protocol, size):
    fragments = [PIPELINED[at : at + size] for at in range(0, len(PIPELINED), size)]
    responses = b"".join([protocol.receive(fragment, NOW) for fragment in fragments])
    assert [response.status for response in parse(responses)] == [200, 404, 200]


def test_incomplete_request_is_buffered_until_complete(protocol):
    assert protocol.receive(ANNOUNCE[:-1], NOW) == b""
    assert len(parse(protocol.receive(ANNOUNCE[-1:] + ANNOUNCE, NOW))) == 2


@pytest.mark.quick(
    "HTTP/1.1-Connection: close\\r\\n-close-True", "HTTP/1.0-Connection: Keep-Alive\\r\\n-keep-alive-False"
)
@pytest.mark.parametrize(
    ("version", "head", "header", "closes"),
    [
        ("HTTP/1.1", "", None, False),
        ("HTTP/1.1", "Connection: close\r\n", "close", True),
        ("HTTP/1.1", "connection: Upgrade, Close\r\n", "close", True),
        ("HTTP/1.1", "Connection: keep-alive\r\n", "keep-alive", False),
        ("HTTP/1.0", "", "close", True),
        ("HTTP/1.0", "Connection: Keep-Alive\r\n", "keep-alive", False),
    ],
)
def test_keep_alive_follows_the_http_version_and_connection_header(protocol, version, head, header, closes):
    response = exchange(protocol, get("/announce?" + QUERY, head, version))
    assert (response.headers.get("connection"), protocol.should_close) == (header, closes)


def test_connection_header_is_evaluated_for_each_request(protocol):
    exchange(protocol, ANNOUNCE)
    exchange(protocol, get("/announce?" + QUERY, "Connection: close\r\n"))
    assert protocol.should_close


def test_requests_after_connection_close_are_ignored(protocol):
    last = get("/announce?" + QUERY, "Connection: close\r\n")
    assert len(parse(protocol.receive(last + ANNOUNCE, NOW))) == 1


@pytest.mark.parametrize(
    ("request_", "status"),
    [
        pytest.param(b"POST /announce HTTP/1.1\r\n\r\n", 405, id="post"),
        pytest.param(b"HEAD /stats HTTP/1.1\r\n\r\n", 405, id="head"),
        pytest.param(b"GET /announce HTTP/2.0\r\n\r\n", 505, id="version"),
        pytest.param(b"PRI * HTTP/2.0\r\n\r\n", 505, id="http-2"),
        pytest.param(b"GET /announce HTTP/1.2\r\n\r\n", 505, id="no-such-version"),
        pytest.param(b"GET /announce\r\n\r\n", 400, id="no-version"),
        pytest.param(b"\r\n\r\n", 400, id="blank"),
        pytest.param(b"GET /announce\nX: HTTP/1.1\r\n\r\n", 400, id="bare-newline"),
        pytest.param(b"GET /a\r\nX: b HTTP/1.1\r\n\r\n", 400, id="version-in-a-header"),
        pytest.param(b"GET /a HTTP/1.1 HTTP/1.1\r\n\r\n", 400, id="two-versions"),
        pytest.param(get("/announce", "Content-Length: 5\r\n"), 400, id="body"),
        pytest.param(get("/announce", "Transfer-Encoding: chunked\r\n"), 400, id="chunked"),
        pytest.param(get("/" + "a" * MAX_HEAD_BYTES), 431, id="long-target"),
        pytest.param(get("/", "X: y\r\n" * MAX_HEAD_BYTES), 431, id="many-headers"),
        pytest.param(b"a" * (MAX_HEAD_BYTES + 1), 431, id="endless"),
    ],
)
@pytest.mark.parametrize("before", [b"", ANNOUNCE, get("/announce", "")], ids=["first", "later", "bare"])
def test_invalid_http_request_gets_an_error_status_and_closes_the_connection(protocol, request_, status, before):
    responses = parse(protocol.receive(before + request_ + ANNOUNCE, NOW))
    assert responses[-1].status == status
    assert responses[-1].headers["connection"] == "close"
    assert len(responses) == 1 + bool(before)
    assert protocol.should_close


def test_request_with_content_length_zero_is_accepted(protocol):
    assert fields(exchange(protocol, get("/announce?" + QUERY, "Content-Length: 0\r\n")))


def external(protocol, forwarded):
    return fields(exchange(protocol, get("/announce?" + QUERY, f"X-Forwarded-For: {forwarded}\r\n")))[b"external ip"]


def test_x_forwarded_for_from_an_untrusted_address_is_ignored(protocol):
    assert external(protocol, "198.51.100.1") == CLIENT_IP


def test_trusted_proxy_sets_the_client_address_per_request(http_handler):
    protocol = HttpServerProtocol(http_handler, TrustedProxies([ip_network("10.0.0.0/8")]), PROXY)
    assert external(protocol, "198.51.100.1") == packed("198.51.100.1")
    assert external(protocol, "198.51.100.2") == packed("198.51.100.2")
    assert external(protocol, "198.51.100.3\r\nX-Forwarded-For: 2001:db8::1") == packed("2001:db8::1")
    assert fields(exchange(protocol, ANNOUNCE))[b"external ip"] == PROXY


def test_invalid_x_forwarded_for_gets_a_failure_reason(http_handler):
    protocol = HttpServerProtocol(http_handler, TrustedProxies([ip_network("10.0.0.0/8")]), PROXY)
    head = "X-Forwarded-For: unknown\r\n"
    for _ in range(2):
        protocol.should_close = False
        response = exchange(protocol, get("/announce?" + QUERY, head))
        assert fields(response) == {b"failure reason": b"invalid address in X-Forwarded-For"}


@pytest.mark.slow
@given(st.lists(st.binary(max_size=40) | st.sampled_from([ANNOUNCE, b"\r\n\r\n", b"GET /announce?", b" HTTP/1.1\r\n"])))
def test_arbitrary_bytes_never_crash_the_http_protocol(fragments):
    protocol = HttpServerProtocol(HttpHandler(make_announce_handler(), {}), TrustedProxies(), CLIENT_IP)
    for fragment in fragments:
        parse(protocol.receive(fragment, NOW))
        if protocol.should_close:
            break
