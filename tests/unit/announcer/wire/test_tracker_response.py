import pytest

from forebay.announcer.swarms.swarm_stats import SwarmStats
from forebay.announcer.wire.bencode import decode, encode
from forebay.announcer.wire.tracker_response import AnnounceEncoder, failure_response, scrape_response

V4, V6 = bytes([192, 0, 2, 1]), bytes.fromhex("20010db8000000000000000000000001")
ENCODER = AnnounceEncoder(1800, 900, b"")
FIELDS = {b"complete": 1, b"downloaded": 2, b"incomplete": 3, b"interval": 1800, b"min interval": 900}


def decode_canonical(data):
    """Decode, and check that the encoding is canonical: sorted keys and no trailing bytes."""
    value = decode(data)
    assert encode(value) == data
    return value


def test_compact_response_encodes_peers_and_peers6():
    data = ENCODER.compact((1, 2, 3), V4, b"p" * 12, b"q" * 18)
    assert decode_canonical(data) == FIELDS | {b"external ip": V4, b"peers": b"p" * 12, b"peers6": b"q" * 18}


def test_response_omits_peers6_without_ipv6_peers():
    assert decode_canonical(ENCODER.compact((1, 2, 3), V6, b"", b"")) == FIELDS | {b"external ip": V6, b"peers": b""}


def test_response_includes_a_configured_tracker_id():
    encoder = AnnounceEncoder(1800, 900, b"node-1")
    assert decode_canonical(encoder.compact((1, 2, 3), V4, b"", b""))[b"tracker id"] == b"node-1"
    assert decode_canonical(encoder.dictionaries((1, 2, 3), V4, [], peer_ids=True))[b"tracker id"] == b"node-1"


@pytest.mark.parametrize("peer_ids", [True, False])
def test_non_compact_response_has_a_dictionary_per_peer(peer_ids):
    candidates = [(V4 + b"\x1a\xe1", b"i" * 20), (V6 + b"\x00\x50", b"")]
    response = decode_canonical(ENCODER.dictionaries((1, 2, 3), V4, candidates, peer_ids=peer_ids))
    first = {b"ip": b"192.0.2.1", b"port": 6881} | ({b"peer id": b"i" * 20} if peer_ids else {})
    assert response[b"peers"] == [first, {b"ip": b"2001:db8::1", b"port": 80}]


def test_scrape_response_has_counts_for_each_torrent():
    one, two = b"a" * 20, b"b" * 20
    assert decode_canonical(scrape_response({one: SwarmStats(1, 2, 4, 3), two: SwarmStats(0, 0, 0, 0)})) == {
        b"files": {
            one: {b"complete": 1, b"downloaded": 2, b"downloaders": 3, b"incomplete": 4},
            two: {b"complete": 0, b"downloaded": 0, b"downloaders": 0, b"incomplete": 0},
        }
    }


def test_failure_response_encodes_the_reason():
    assert decode_canonical(failure_response("invalid port")) == {b"failure reason": b"invalid port"}


@pytest.mark.parametrize(("seconds", "minutes"), [(1.0, 1), (60.0, 1), (61.0, 2), (300.0, 5)])
def test_failure_response_rounds_retry_in_up_to_minutes(seconds, minutes):
    response = decode_canonical(failure_response("busy", seconds))
    assert response == {b"failure reason": b"busy", b"interval": int(seconds), b"retry in": minutes}
