"""Announces over HTTP to a scripted tracker."""

import asyncio
import math
import ssl
from dataclasses import replace
from ipaddress import ip_address

import pytest
from cryptography.x509 import IPAddress

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.http_upstream import HttpUpstream
from forebay.common.clock import SystemClock
from support.announcer import trackers
from support.announcer.dispatcher_harness import announce, padded_id, spec
from support.announcer.trackers import V4, V6, HttpTracker, Reply, bencode
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.ports import free_port, loopbacks

pytestmark = pytest.mark.slow
GOOD = UpstreamResponse(900.0, V4, b"", 3, 4)


@pytest.mark.parametrize(
    ("path", "outcome"),
    [
        ("/announce", GOOD),
        ("/gzip", GOOD),
        ("/gzip-unsaid", GOOD),
        ("/trailing", GOOD),
        ("/close-ends-it", GOOD),
        ("/dictionaries", UpstreamResponse(900.0, V4)),
        ("/peers6", UpstreamResponse(900.0, V4, V6)),
        ("/partial-peer", UpstreamResponse(900.0, V4)),
        ("/negative-interval", UpstreamResponse(300.0, V4)),
        ("/huge-interval", UpstreamResponse(10_800.0, V4)),
        ("/retry-in-number", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded", 300.0)),
        ("/retry-in-text", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded", 300.0)),
        ("/retry-in-ten", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded", 600.0)),
        ("/retry-in-zero", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded")),
        ("/retry-in-negative", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded")),
        ("/retry-in-words", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded")),
        ("/retry-in-interval", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded", 7200.0)),
        ("/never", UpstreamFailure(FailureCause.RETRY_NEVER, "overloaded", math.inf)),
        ("/failure", UpstreamFailure(FailureCause.FAILURE_REASON, "overloaded")),
        ("/400", UpstreamFailure(FailureCause.REJECTED, "HTTP 400 Bad Request")),
        ("/403", UpstreamFailure(FailureCause.REJECTED, "HTTP 403 Forbidden")),
        ("/404", UpstreamFailure(FailureCause.REJECTED, "HTTP 404 Not Found")),
        ("/401", UpstreamFailure(FailureCause.SERVER_ERROR, "HTTP 401 Unauthorized")),
        ("/429", UpstreamFailure(FailureCause.TOO_MANY_REQUESTS, "HTTP 429 Too Many Requests")),
        ("/429-after", UpstreamFailure(FailureCause.TOO_MANY_REQUESTS, "HTTP 429 Too Many Requests", 42.0)),
        ("/500", UpstreamFailure(FailureCause.SERVER_ERROR, "HTTP 500 Internal Server Error")),
        ("/503", UpstreamFailure(FailureCause.SERVER_ERROR, "HTTP 503 Service Unavailable")),
        ("/loop", UpstreamFailure(FailureCause.BAD_ANSWER, "more than 5 redirects")),
        ("/to-udp", UpstreamFailure(FailureCause.BAD_ANSWER, "the redirect target is not an HTTP URL")),
        ("/to-nowhere", UpstreamFailure(FailureCause.SERVER_ERROR, "HTTP 302 Found")),
        ("/long", UpstreamFailure(FailureCause.BAD_ANSWER, "the response exceeds 1048576 bytes")),
        ("/bomb", UpstreamFailure(FailureCause.BAD_ANSWER, "the response exceeds 1048576 bytes")),
        ("/endless", UpstreamFailure(FailureCause.BAD_ANSWER, "the response exceeds 1048576 bytes")),
    ],
)
async def test_each_http_tracker_response_maps_to_the_expected_outcome(http, tracker, path, outcome):
    assert await http.announce(spec(url=tracker.url(path)), announce()) == outcome


@pytest.mark.parametrize("path", ["/html", "/empty"])
async def test_html_or_empty_body_fails_as_bad_answer(http, tracker, path):
    assert (await http.announce(spec(url=tracker.url(path)), announce())).cause is FailureCause.BAD_ANSWER


async def test_close_without_a_response_fails_as_connection_lost(http, tracker):
    assert (await http.announce(spec(url=tracker.url("/reset")), announce())).cause is FailureCause.CONNECTION_LOST


async def test_non_http_response_fails_as_connection_lost(http):
    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"200 fine\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        failed = await http.announce(spec(url=f"http://127.0.0.1:{port}/"), announce())
    assert failed.cause is FailureCause.CONNECTION_LOST


async def test_http_announce_to_a_closed_port_fails_as_connection_refused(http):
    failed = await http.announce(spec(url=f"http://127.0.0.1:{free_port()}/announce"), announce())
    assert failed.cause is FailureCause.CONNECTION_REFUSED


@pytest.mark.usefixtures("no_names")
async def test_http_announce_to_an_unresolvable_host_fails_as_name_unknown(http):
    failed = await http.announce(spec(url="http://no-such-name.invalid/announce"), announce())
    assert failed.cause is FailureCause.NAME_UNKNOWN


async def test_all_announce_fields_are_sent_as_query_parameters(http, tracker):
    sent = announce(event=Event.COMPLETED, uploaded=1, downloaded=2, left=0, numwant=30, key=b"a1b2c3d4")
    sent = replace(sent, info_hash=bytes(range(0x1B, 0x2F)))
    await http.announce(spec(url=tracker.url(), ip="203.0.113.42"), sent)
    request = tracker.requests[0]
    assert request.raw_bytes("info_hash") == sent.info_hash
    assert "+" not in request.target
    assert "%2B" in request.target
    assert "%20" in request.target
    parameters = request.parameters
    del parameters["info_hash"]
    assert parameters == {
        "peer_id": padded_id("peer").decode(),
        "port": "6881",
        "uploaded": "1",
        "downloaded": "2",
        "left": "0",
        "compact": "1",
        "numwant": "30",
        "key": "a1b2c3d4",
        "event": "completed",
        "ip": "203.0.113.42",
        "ipv4": "203.0.113.42",
    }


async def test_tracker_url_query_is_sent_first_and_unchanged(http, tracker):
    await http.announce(spec(url=tracker.url("/announce?passkey=abc%2Bd&x=%7e")), announce())
    assert tracker.requests[0].target.startswith("/announce?passkey=abc%2Bd&x=%7e&info_hash=")
    assert tracker.requests[0].target.count("?") == 1


async def test_host_header_defaults_to_the_url_and_can_be_overridden(http, tracker):
    await http.announce(spec(url=tracker.url(), host="retracker.local"), announce())
    await http.announce(spec(url=tracker.url()), announce())
    assert [request.headers["Host"] for request in tracker.requests] == ["retracker.local", f"127.0.0.1:{tracker.port}"]


async def test_the_tracker_id_is_sent_back(http, tracker):
    for _ in range(2):
        await http.announce(spec(url=tracker.url("/tracker-id")), announce())
    assert [request.parameters.get("trackerid") for request in tracker.requests] == [None, "id/1"]


async def test_http_connection_is_reused_even_after_error_responses(http, tracker):
    for path in ("/announce", "/failure", "/503", "/announce"):
        await http.announce(spec(url=tracker.url(path)), announce())
    assert [request.connection for request in tracker.requests] == [1, 1, 1, 1]


async def test_client_reconnects_after_the_tracker_closes_an_idle_connection(http, tracker):
    assert await http.announce(spec(url=tracker.url()), announce()) == GOOD
    for task in list(tracker.tasks):
        task.cancel()
    await eventually(lambda: tracker.open == 0)
    assert await http.announce(spec(url=tracker.url()), announce()) == GOOD


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
async def test_redirects_are_followed(http, tracker, status):
    tracker.replies["/old"] = Reply(status=status, headers={"Location": "/announce?moved=1"})
    assert await http.announce(spec(url=tracker.url("/old"), host="retracker.local"), announce()) == GOOD
    assert tracker.requests[1].target == "/announce?moved=1"
    assert tracker.requests[1].headers["Host"] == "retracker.local"


async def test_host_override_is_not_sent_on_a_cross_origin_redirect(http, tracker):
    other = HttpTracker()
    await other.start()
    tracker.replies["/old"] = Reply(status=302, headers={"Location": other.url()})
    assert await http.announce(spec(url=tracker.url("/old"), host="retracker.local"), announce()) == GOOD
    assert other.requests[0].headers["Host"] == f"127.0.0.1:{other.port}"
    await other.stop()


async def test_canceling_an_unanswered_announce_closes_its_connection(http, tracker):
    call = asyncio.create_task(http.announce(spec(url=tracker.url("/silent")), announce()))
    await eventually(lambda: tracker.requests)
    call.cancel()
    with pytest.raises(asyncio.CancelledError):
        await call
    await eventually(lambda: tracker.open == 0)


async def test_oversized_response_closes_its_connection(http, tracker):
    for _ in range(5):
        await http.announce(spec(url=tracker.url("/endless")), announce())
    await eventually(lambda: tracker.open == 0)


async def test_closing_the_http_client_closes_idle_connections(tracker):
    client = HttpUpstream(SystemClock())
    await client.announce(spec(url=tracker.url()), announce())
    assert tracker.open == 1
    await client.close()
    await eventually(lambda: tracker.open == 0)


@pytest.mark.skipif("::1" not in loopbacks(), reason="needs IPv6")
async def test_http_announce_succeeds_over_ipv6(http):
    tracker = HttpTracker()
    await tracker.start("::1")
    assert await http.announce(spec(url=tracker.url()), announce()) == GOOD
    await tracker.stop()


@pytest.fixture
async def tls_tracker(tmp_path):
    """Run an HTTPS tracker; yield it with a TLS context that trusts it."""
    authority = CertificateAuthority()
    directory = authority.write(tmp_path / "tls", "tracker", IPAddress(ip_address("127.0.0.1")))
    server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    server.load_cert_chain(directory / "tls.crt", directory / "tls.key")
    tracker = HttpTracker()
    await tracker.start(tls=server)
    yield tracker, ssl.create_default_context(cadata=authority.pem.decode())
    await tracker.stop()


async def test_https_announce_succeeds_with_a_trusted_certificate(tls_tracker):
    tracker, client_context = tls_tracker
    client = HttpUpstream(SystemClock(), client_context)
    assert await client.announce(spec(url=tracker.url(), host="retracker.local"), announce()) == GOOD
    assert tracker.requests[0].headers["Host"] == "retracker.local"
    await client.close()


async def test_untrusted_tracker_certificate_fails_before_the_request_is_sent(http, tls_tracker):
    tracker, _ = tls_tracker
    failed = await http.announce(spec(url=tracker.url()), announce())
    assert failed.cause is FailureCause.CONNECTION_LOST
    assert "certificate" in failed.reason.lower()
    assert tracker.requests == []


async def test_tracker_cookies_are_not_sent_back(http, tracker):
    url = f"http://localhost:{tracker.port}/cookie"
    tracker.replies["/cookie"] = Reply(bencode({}), headers={"Set-Cookie": "a=b"})
    for _ in range(2):
        await http.announce(spec(url=url), announce())
    assert "Cookie" not in tracker.requests[1].headers


@pytest.mark.parametrize(
    ("fields", "cause"),
    [({}, FailureCause.FAILURE_REASON), ({"retry_in": "never"}, FailureCause.RETRY_NEVER)],
    ids=["refusal", "never"],
)
@pytest.mark.parametrize("status", [401, 404, 410])
async def test_a_failure_reason_is_read_from_an_error_status_too(http, monkeypatch, fields, cause, status):
    monkeypatch.setitem(trackers.REPLIES, "/refusal", trackers.Reply(trackers.failure_reply(**fields).body, status))
    other = trackers.HttpTracker()
    await other.start()
    outcome = await http.announce(spec(url=other.url("/refusal")), announce())
    await other.stop()
    assert (outcome.cause, outcome.reason) == (cause, "overloaded")
