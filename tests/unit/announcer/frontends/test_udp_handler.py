from struct import pack, unpack

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.access import AccessList, AccessMode
from forebay.announcer.announce import Event
from forebay.announcer.frontends.udp_handler import UdpHandler
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from forebay.announcer.wire.addresses import packed
from forebay.announcer.wire.connection_id import ConnectionIds
from support.announcer.swarms import NOW, V4, V6, address, announce, endpoint, make_announce_handler, padded_id, split

CLIENT_IP, CLIENT_IP6 = packed("192.0.2.7"), packed("2001:db8::7")
IDS = ConnectionIds(bytes(32))
VALID_ID = IDS.make(CLIENT_IP, NOW)
TRANSACTION = b"tran"


def udp(**fields):
    return UdpHandler(make_announce_handler(**fields), IDS)


def request(action, body=b"", connection_id=VALID_ID):
    return connection_id + pack(">I", action) + TRANSACTION + body


def announce_packet(connection_id=VALID_ID, torrent="torrent", event=0, port=6881, wanted=-1, options=b""):
    body = padded_id(torrent) + padded_id("me") + pack(">QQQIIIiH", 0, 5, 0, event, 0, 0, wanted, port)
    return request(1, body + options, connection_id)


def scrape_packet(*torrents, connection_id=VALID_ID):
    return request(2, b"".join(map(padded_id, torrents)), connection_id)


def read(response, family=V4):
    """Parse interval, leechers, seeders and peers from an announce response."""
    assert response[:8] == b"\0\0\0\1" + TRANSACTION
    return *unpack(">III", response[8:20]), split(response[20:], family)


def error(response):
    assert response[:8] == b"\0\0\0\3" + TRANSACTION
    return response[8:].decode("ascii")


def test_connect_request_returns_a_valid_connection_id():
    handler = udp()
    connect = pack(">QI", 0x41727101980, 0) + TRANSACTION
    response = handler.handle(connect, CLIENT_IP, NOW)
    assert response[:8] == b"\0\0\0\0" + TRANSACTION
    assert len(response) == len(connect) == 16
    assert read(handler.handle(announce_packet(response[8:]), CLIENT_IP, NOW))


def test_a_connect_request_without_the_magic_is_not_answered():
    assert udp().handle(bytes(8) + pack(">I", 0) + TRANSACTION, CLIENT_IP, NOW) is None


def test_udp_announce_returns_interval_counts_and_peers():
    handler = udp()
    handler._handler.register(announce(1, left=0), NOW)
    assert read(handler.handle(announce_packet(), CLIENT_IP, NOW)) == (1800, 1, 1, [endpoint(1)])
    assert handler.counters.announces == 1


def test_udp_announce_returns_only_peers_of_the_clients_address_family():
    handler = udp()
    handler._handler.register(announce(1), NOW)
    handler._handler.register(announce(2, family=V6), NOW)
    handler._handler.table.add_upstream_peers(
        padded_id("torrent"), CacheGeneration(peers=endpoint(3), peers6=endpoint(4, V6)), NOW
    )
    response = handler.handle(announce_packet(IDS.make(CLIENT_IP6, NOW)), CLIENT_IP6, NOW)
    assert sorted(read(response, V6)[3]) == [endpoint(2, V6), endpoint(4, V6)]
    assert sorted(read(handler.handle(announce_packet(), CLIENT_IP, NOW))[3]) == [endpoint(1), endpoint(3)]


@pytest.mark.parametrize(("family", "max_peers"), [(V4, 230), (V6, 76)])
def test_udp_response_fits_1400_bytes_for_any_numwant(family, max_peers):
    handler = udp(max_numwant=10_000)
    for host in range(1, 400):
        handler._handler.register(announce(host, family=family), NOW)
    handler._handler.table.add_upstream_peers(padded_id("torrent"), CacheGeneration(peers=endpoint(500)), NOW)
    here = address(1, family)
    response = handler.handle(announce_packet(IDS.make(here, NOW), wanted=2**31 - 1), here, NOW)
    assert len(response) <= 1400
    assert len(set(read(response, family)[3])) == max_peers


@pytest.mark.parametrize(("wanted", "peers"), [(-1, 50), (0, 0), (7, 7), (500, 90)])
def test_udp_response_honors_numwant(wanted, peers):
    handler = udp()
    for host in range(90):
        handler._handler.register(announce(host), NOW)
    assert len(read(handler.handle(announce_packet(wanted=wanted), CLIENT_IP, NOW))[3]) == peers


def test_udp_stopped_event_removes_the_peer():
    handler = udp()
    handler.handle(announce_packet(), CLIENT_IP, NOW)
    assert read(handler.handle(announce_packet(event=3, port=0), CLIENT_IP, NOW)) == (1800, 0, 0, [])


def test_udp_scrape_returns_counts_in_request_order():
    handler = udp()
    handler._handler.register(announce(1, "one", left=0, event=Event.COMPLETED), NOW)
    handler._handler.register(announce(1, "two"), NOW)
    response = handler.handle(scrape_packet("two", "none", "one"), CLIENT_IP, NOW)
    assert response == b"\0\0\0\2" + TRANSACTION + pack(">9I", 0, 0, 1, 0, 0, 0, 1, 1, 0)
    assert handler.counters.scrapes == 1


def test_udp_scrape_response_is_capped_at_74_torrents():
    assert len(udp().handle(scrape_packet(*map(str, range(500))), CLIENT_IP, NOW)) == 8 + 12 * 74


@pytest.mark.parametrize("packet", [announce_packet(), scrape_packet("torrent")], ids=["announce", "scrape"])
@pytest.mark.parametrize(("age", "is_valid"), [(119.0, True), (121.0, False)])
def test_udp_handler_accepts_a_connection_id_for_two_minutes(packet, age, is_valid):
    response = udp().handle(packet, CLIENT_IP, NOW + age)
    assert (response[3] != 3) == is_valid
    assert is_valid or error(response) == "reconnect"


def test_connection_id_from_before_a_restart_gets_a_reconnect_error():
    handler = UdpHandler(make_announce_handler(), ConnectionIds(b"another" * 4))
    assert error(handler.handle(announce_packet(), CLIENT_IP, NOW)) == "reconnect"
    assert handler.counters.failures == 1


def test_connection_id_of_another_address_gets_a_reconnect_error():
    assert error(udp().handle(announce_packet(), packed("192.0.2.8"), NOW)) == "reconnect"


@pytest.mark.parametrize(
    ("packet", "reason"),
    [
        pytest.param(announce_packet(port=0), "invalid port", id="port"),
        pytest.param(announce_packet(event=9), "invalid event", id="event"),
        pytest.param(announce_packet(options=b"\x02\xffabc"), "truncated options", id="options"),
        pytest.param(announce_packet(torrent="denied"), "this torrent is not tracked here", id="access"),
    ],
)
def test_invalid_udp_announce_gets_an_error_with_the_reason(packet, reason):
    handler = udp(access=AccessList(AccessMode.DENY, [padded_id("denied")]))
    assert error(handler.handle(packet, CLIENT_IP, NOW)) == reason
    assert (handler.counters.failures, handler.counters.announces) == (1, 0)


def test_busy_udp_error_includes_the_retry_delay():
    class Refusal:
        retry_after = 300.0

    handler = udp(forward=lambda announce, knows, now: Refusal)
    assert error(handler.handle(announce_packet(), CLIENT_IP, NOW)) == "the tracker is busy; retry in 5 min"


@pytest.mark.parametrize(
    "packet",
    [
        pytest.param(b"", id="empty"),
        pytest.param(announce_packet()[:97], id="short-announce"),
        pytest.param(scrape_packet(), id="empty-scrape"),
        pytest.param(request(4), id="unknown-action"),
        pytest.param(request(3, b"error"), id="error"),
        pytest.param(pack(">QI", 0x41727101980, 0), id="short-connect"),
    ],
)
def test_truncated_or_unknown_udp_packet_gets_no_response(packet):
    assert udp().handle(packet, CLIENT_IP, NOW) is None


@pytest.mark.slow
@given(
    st.sampled_from([bytes(8), b"\0\0\x04\x17\x27\x10\x19\x80"]) | st.binary(max_size=8),
    st.integers(0, 5) | st.integers(0, 2**32 - 1),
    st.binary(max_size=200),
)
def test_response_to_an_unverified_address_is_never_larger_than_the_request(connection_id, action, rest):
    packet = connection_id + pack(">I", action) + rest
    response = udp().handle(packet, CLIENT_IP, NOW)
    assert response is None or len(response) <= len(packet)
    assert response is None or response[3] in (0, 3)


@given(st.integers(0, 5), st.binary(max_size=200))
def test_any_response_to_a_verified_client_is_bounded_and_echoes_the_transaction(action, rest):
    response = udp().handle(VALID_ID + pack(">I", action) + rest, CLIENT_IP, NOW)
    assert response is None or (response[4:8] == rest[:4] and len(response) <= 1400)
