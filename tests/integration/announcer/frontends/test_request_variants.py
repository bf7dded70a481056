"""The announcer accepts the nonstandard request variants that opentracker accepts."""

import asyncio

import pytest

from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_server_protocol import HttpServerProtocol
from forebay.announcer.frontends.proxies import TrustedProxies
from support.announcer.swarms import make_announce_handler, padded_id
from support.common.prerequisites import missing
from support.peers.opentracker import lacking, run_opentracker

pytestmark = pytest.mark.slow
HASH = "info_hash=" + padded_id("torrent").decode()
QUERY = f"{HASH}&peer_id={padded_id('peer').decode()}&port=6881&left=1"
TARGETS = [
    *(f"{path}?{QUERY}" for path in ("/announce.php", "/announce/", "//announce", "/a", "/ann", "/announce/key")),
    *(f"/announce?{QUERY}&{more}" for more in ("event=empty", "event=", "event=update", "numwant=-1", "", "x")),
    f"/announce?{QUERY}&key=100%",
    f"/announce?&{QUERY}",
    f"/scrape.php?{HASH}",
]
REQUESTS = [
    *(f"GET {target} HTTP/1.1\r\nHost: t\r\n\r\n" for target in TARGETS),
    f"GET /announce?{QUERY} HTTP/1.0\nHost: t\n\n",
]


def is_answered(response):
    return b"5:peers" in response or b"5:filesd20:" in response


@pytest.mark.parametrize("request_text", REQUESTS, ids=range(len(REQUESTS)))
def test_announcer_accepts_nonstandard_request_variants(request_text):
    protocol = HttpServerProtocol(HttpHandler(make_announce_handler(), {}), TrustedProxies(), bytes(4))
    assert is_answered(protocol.receive(request_text.encode(), 0.0))


async def test_opentracker_accepts_the_same_nonstandard_request_variants():
    if reason := lacking():
        missing(reason)
    unanswered = []
    with run_opentracker([padded_id("torrent")]) as (port, _):
        for request in REQUESTS:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(request.encode())
            if not is_answered(await asyncio.wait_for(reader.read(4096), 10)):
                unanswered.append(request)
            writer.close()
    assert not unanswered, "".join(unanswered)
