"""Messages of UDP trackers."""

import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.udp_messages import (
    announce_request,
    connect_request,
    connection_id,
    read_announce_response,
    read_error,
)
from support.announcer.dispatcher_harness import announce, padded_id, spec

URL = "udp://tracker.example:6969"
FIELDS = (
    *("connection", "action", "transaction", "info_hash", "peer_id", "downloaded", "left", "uploaded"),
    *("event", "ip", "key", "numwant", "port"),
)
V4 = bytes([192, 0, 2, 1]) + b"\x1a\xe1"
V6 = bytes.fromhex("20010db8000000000000000000000001") + b"\x1a\xe1"


def fields(url=URL, ip="", **values):
    packet = announce_request(1, 2, spec(url=url, ip=ip), announce(**values))
    return dict(zip(FIELDS, struct.unpack(">QII20s20sQQQI4s4siH", packet[:98]), strict=True))


def options(url):
    return announce_request(1, 2, spec(url=url), announce())[98:]


def test_connect_request_encodes_magic_action_and_transaction():
    assert connect_request(7).hex() == "0000041727101980" + "00000000" + "00000007"


def test_connection_id_is_parsed_unless_the_packet_is_truncated():
    assert connection_id(struct.pack(">IIQ", 0, 7, 12345)) == 12345
    assert connection_id(struct.pack(">IIQ", 0, 7, 12345)[:15]) is None


def test_udp_announce_request_encodes_all_fields():
    assert fields(uploaded=1, downloaded=2, left=3, port=6881) == {
        "connection": 1,
        "action": 1,
        "transaction": 2,
        "info_hash": padded_id("torrent"),
        "peer_id": padded_id("peer"),
        "downloaded": 2,
        "left": 3,
        "uploaded": 1,
        "event": 0,
        "ip": bytes(4),
        "key": bytes(4),
        "numwant": -1,
        "port": 6881,
    }


@pytest.mark.parametrize(
    ("event", "number"),
    [(Event.NONE, 0), (Event.COMPLETED, 1), (Event.STARTED, 2), (Event.STOPPED, 3), (Event.PAUSED, 0)],
)
def test_events_map_to_their_udp_codes(event, number):
    assert fields(event=event)["event"] == number


def test_udp_numwant_is_clamped_and_zero_for_a_stopped_event():
    assert fields(event=Event.STOPPED, numwant=50)["numwant"] == 0
    assert fields(numwant=50)["numwant"] == 50
    assert fields(numwant=2**40)["numwant"] == 2**31 - 1


@pytest.mark.parametrize(
    ("key", "sent"),
    [(b"", bytes(4)), (b"\xff\x00+ ", b"\xff\x00+ "), (b"A1b2C3d4", bytes.fromhex("a1b2c3d4")), (b"f", b"\0\0\0\x0f")],
)
def test_raw_and_hexadecimal_keys_are_sent_as_four_bytes(key, sent):
    assert fields(key=key)["key"] == sent


@pytest.mark.parametrize("key", [b"not hexadecimal", b"123456789abc", b"-1", b"\xff" * 8], ids=str)
def test_nonstandard_keys_map_to_a_stable_nonzero_value(key):
    assert fields(key=key)["key"] == fields(key=key)["key"] != bytes(4)


def test_udp_announce_carries_the_external_ip_only_if_ipv4():
    assert fields(ip="203.0.113.42")["ip"] == bytes([203, 0, 113, 42])
    assert fields(ip="2001:db8::1")["ip"] == bytes(4)


def test_unknown_left_is_sent_over_udp_as_max_int64():
    assert fields(left=None)["left"] == 2**63 - 1


def test_byte_counts_are_clamped_to_64_bits():
    values = fields(uploaded=2**70, downloaded=2**70, left=2**70)
    assert {values["uploaded"], values["downloaded"], values["left"]} == {2**64 - 1}


def test_path_and_query_are_sent_as_the_url_data_option():
    assert options(f"{URL}/announce?pk=1") == b"\x02\x0e/announce?pk=1"
    assert options(f"{URL}/announce") == b"\x02\x09/announce"
    assert options(URL) == b""


def test_long_path_is_split_across_url_data_options():
    sent = options(f"{URL}/{'x' * 299}")
    assert sent == b"\x02\xff/" + b"x" * 254 + b"\x02\x2d" + b"x" * 45


def response_packet(interval=900, leechers=4, seeders=3, peers=b""):
    return struct.pack(">IIiII", 1, 2, interval, leechers, seeders) + peers


def test_udp_announce_response_is_parsed_into_interval_counts_and_peers():
    assert read_announce_response(response_packet(peers=V4 * 2), ipv6=False) == UpstreamResponse(
        900.0, V4 * 2, b"", 3, 4
    )


def test_ipv6_response_is_parsed_into_peers6():
    assert read_announce_response(response_packet(peers=V6), ipv6=True) == UpstreamResponse(900.0, b"", V6, 3, 4)


@pytest.mark.parametrize(("interval", "seconds"), [(-5, 300.0), (2**31 - 1, 10_800.0)])
def test_out_of_range_udp_interval_is_clamped(interval, seconds):
    assert read_announce_response(response_packet(interval), ipv6=False).interval == seconds


@pytest.mark.parametrize("length", [9, 19])
def test_truncated_response_failure_reports_its_length(length):
    failed = read_announce_response(response_packet()[:length], ipv6=False)
    assert failed == UpstreamFailure(FailureCause.BAD_ANSWER, f"truncated response of {length} bytes")


def test_response_with_only_a_header_is_a_refusal():
    assert read_announce_response(response_packet()[:8], ipv6=False).cause is FailureCause.FAILURE_REASON


def test_udp_error_packet_becomes_a_failure_with_its_message():
    assert read_error(struct.pack(">II", 3, 2) + b"go away\0") == UpstreamFailure(
        FailureCause.FAILURE_REASON, "go away"
    )
    assert read_error(struct.pack(">II", 3, 2)).reason == "an error without a message"


@given(st.binary(min_size=8, max_size=200), st.booleans())
def test_arbitrary_packet_parses_to_a_response_or_a_failure(packet, ipv6):
    assert isinstance(read_announce_response(packet, ipv6=ipv6), UpstreamResponse | UpstreamFailure)
    assert isinstance(read_error(packet), UpstreamFailure)
