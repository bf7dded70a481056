"""The short path for repeated HTTP announces gives the results of the general path."""

from random import Random

import pytest
from structlog.testing import capture_logs

from forebay.announcer.forwarding.outcome import UpstreamResponse
from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_server_protocol import HttpServerProtocol
from forebay.announcer.settings import trusted_proxies
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from forebay.announcer.wire.addresses import packed
from forebay.announcer.wire.bencode import decode
from forebay.announcer.wire.http_query import read_announce, read_refresh
from forebay.api.v1alpha1 import AnnouncerSpec
from support.announcer.client_programs import PROGRAMS
from support.announcer.dispatcher_harness import spec
from support.announcer.swarms import NOW, V6, endpoint, make_announce_handler

TORRENTS = [bytes([number, 37, 38, 61]) * 5 for number in range(3)]
SOURCES = [packed("192.0.2.1"), packed("2001:db8::1")]
PROXY = packed("10.0.0.1")
TRUST = {"trustedProxies": ["10.0.0.0/8"], "trustedClients": ["192.0.2.0/24"]}
ODD_PARAMETERS = [
    *("event=started", "event=stopped", "event=completed", "event=paused", "event=", "event", "event=Stopped"),
    *("compact=0", "compact=10", "compact", "numwant=-1", "numwant=", "numwant", "numwant=01", "numwant=" + "9" * 30),
    *("left=0", "left=00", "left=7", "left=-1", "left", "left=" + "9" * 30, "key=other", "key=%zz", "key", "key="),
    *("port=0", "port=9", "port=65536", "port=001000", "port=1000x", "port", "ports=9", "port-x=9", "x=port=9"),
    *("peer_id=short", "peer_id=%zz", "peer_id", "info_hash=" + "x" * 20, "info_hash", "passkey=a%2Bb", "", "="),
    *("forebay_via=01020304", "forebay_via=x", "ip=198.51.100.1", "ipv6=%3A%3A1", "trackerid=1"),
]
PHASES = {
    "alone": ([], {}),
    "upstream peers lost": ([spec()], {}),
    "forwarding": ([spec()], {}),
    "other intervals": ([spec()], {"announces": {"interval": "20m", "numwant": 2, "maxNumwant": 3, **TRUST}}),
    "deny list": ([spec()], {"torrents": {"mode": "deny", "infoHashes": [TORRENTS[0].hex()]}}),
    "forwarder removed": ([], {}),
}
RESPONSE = UpstreamResponse(interval=300.0, peers=endpoint(1) + endpoint(2), peers6=endpoint(3, V6), complete=9)


def random_query(random):
    client = random.randrange(len(PROGRAMS))
    program = list(PROGRAMS.values())[client]
    numwant = random.choice([0, 1, 4, 500])
    query = program.query(random.choice(TORRENTS), client, port=1000 + client, left=client % 2, numwant=numwant)
    parts = query.split("&")
    if random.random() < 0.2:
        random.shuffle(parts)
    if random.random() < 0.2:
        parts.insert(random.choice([0, len(parts), random.randrange(len(parts))]), random.choice(ODD_PARAMETERS))
    if random.random() < 0.1:
        del parts[random.randrange(len(parts))]
    return "&".join(parts)


def random_request(random):
    """Return a request and its source."""
    source, headers = random.choice(SOURCES), random.choice(["", "Connection: close\r\n"])
    if random.random() < 0.2:
        source, headers = random.choice([PROXY, source]), headers + "X-Forwarded-For: 192.0.2.1\r\n"
    return f"GET /announce?{random_query(random)} HTTP/1.1\r\n{headers}\r\n".encode(), source


def observe(tracker, request, source, now):
    """Send a request, and return the response with everything else that it may have changed."""
    protocol = HttpServerProtocol(tracker.listeners.http_handler, trusted_proxies(tracker.spec.announces), source)
    with capture_logs() as logs:
        response = protocol.receive(request, now)
    swarms = [tracker.table.record(each) for each in TORRENTS]
    jobs = tracker.dispatcher.jobs
    counts = tracker.request_counters, jobs.counters, jobs.pending.count, tracker.refusals.metric("refusals", "")
    return response, protocol.should_close, swarms, counts, logs


def forward_one(tracker, phase, now):
    """Let a fake upstream tracker answer the next job, and return that job."""
    if assignment := tracker.dispatcher.take(now):
        tracker.dispatcher.finish_job(assignment.job, RESPONSE, now)
        if phase != "upstream peers lost":
            tracker._record_outcome(assignment.job.announce, assignment.job.forwarder, RESPONSE)
    return assignment


@pytest.mark.slow
async def test_short_path_answers_records_and_forwards_like_the_general_path(make_tracker, monkeypatch):
    random, now = Random(1), NOW
    trackers = short, general = make_tracker(), make_tracker()
    refreshed, refresh = [], short.listeners.http_handler._refresh

    def counted_refresh(*arguments):
        refreshed.append(refresh(*arguments))
        return refreshed[-1]

    monkeypatch.setattr(short.listeners.http_handler, "_refresh", counted_refresh)
    monkeypatch.setattr(general.listeners.http_handler, "_refresh", lambda *_: None)
    for tracker in trackers:
        tracker.table.random = lambda: 0.0
        await tracker.upstream_wait.close()  # so that first announces are answered at once
    for phase, (forwarders, settings) in PHASES.items():
        refreshed.clear()
        limits = {"announces": TRUST, "forwarding": {"queueSize": 10, "rateLimitBurst": 1}}
        for tracker in trackers:
            tracker.configure(AnnouncerSpec(**limits | settings), forwarders, ())
        for _ in range(120):
            now += random.randrange(10)
            request = random_request(random)
            assert observe(short, *request, now) == observe(general, *request, now), (phase, request)
            if random.random() < 0.3:
                assert forward_one(short, phase, now) == forward_one(general, phase, now)
        assert phase == "forwarder removed" or sum(map(bool, refreshed)) > 10, phase


@pytest.mark.parametrize("odd", ODD_PARAMETERS)
def test_both_parsers_agree_wherever_a_parameter_stands(odd):
    parts = PROGRAMS["aria2"].query(TORRENTS[0], 1, port=1000, left=5).split("&")
    for at in range(len(parts) + 1):
        query = "&".join([*parts[:at], odd, *parts[at:]]).encode()
        fields = read_refresh(query)
        if fields is not None and fields[1] != bytes(2):  # No swarm has a peer with port 0.
            full = read_announce(query, SOURCES[0])
            assert (full.event, full.compact, full.via) == ("", True, b"")
            client = full.peer_id + full.key
            assert fields == (full.info_hash, full.port.to_bytes(2), client, full.left == 0, full.numwant)


def test_short_parser_accepts_any_order_of_parameters():
    random = Random(1)
    parts = PROGRAMS["libtorrent"].query(TORRENTS[0], 1, port=1000, left=5).encode().split(b"&")
    expected = read_refresh(b"&".join(parts))
    assert expected is not None
    for _ in range(50):
        random.shuffle(parts)
        assert read_refresh(b"&".join(parts)) == expected


@pytest.mark.parametrize("source", SOURCES, ids=["IPv4", "IPv6"])
@pytest.mark.parametrize("name", PROGRAMS)
def test_repeated_announce_of_each_program_takes_the_short_path(name, source):
    handler = make_announce_handler()
    http = HttpHandler(handler, {})
    query = PROGRAMS[name].query(TORRENTS[0], 1, port=1000, left=5).encode()
    http.announce(query, source, NOW)
    handler.table.add_upstream_peers(TORRENTS[0], CacheGeneration(endpoint(1), endpoint(2, V6)), NOW)
    response = decode(http._refresh(b"passkey=secret&" + query, source, NOW))
    assert (response[b"peers"], response[b"peers6"]) == (endpoint(1), endpoint(2, V6))
