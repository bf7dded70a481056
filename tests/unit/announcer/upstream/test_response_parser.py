"""Parsing of HTTP tracker responses."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.response_parser import parse_response, printable
from support.announcer.trackers import bencode

V4 = bytes([192, 0, 2, 1]) + b"\x1a\xe1"
V6 = bytes.fromhex("20010db8000000000000000000000001") + b"\x1a\xe1"


def read(fields):
    return parse_response(bencode(fields)).outcome


def test_all_tracker_response_fields_are_parsed():
    fields = {"interval": 900, "min interval": 600, "complete": 3, "incomplete": 4, "peers": V4, "peers6": V6}
    assert read(fields) == UpstreamResponse(900.0, V4, V6, 3, 4)


def test_empty_response_gets_the_default_interval():
    assert read({}) == UpstreamResponse(interval=1800.0)


def test_response_with_dictionary_peers_is_parsed():
    peers = [{"ip": "::ffff:192.0.2.1", "port": 6881}, {"ip": "2001:db8::1", "port": 6881}]
    assert read({"interval": 900, "peers": peers}) == UpstreamResponse(900.0, V4, V6)


@pytest.mark.parametrize(("interval", "seconds"), [(-5, 300.0), (10**12, 10_800.0), ("soon", 1800.0)])
def test_invalid_response_interval_is_clamped_or_defaulted(interval, seconds):
    assert read({"interval": interval}).interval == seconds


def test_invalid_swarm_counts_are_ignored():
    assert read({"complete": -1, "incomplete": "many"}) == UpstreamResponse(interval=1800.0)


@pytest.mark.parametrize(
    ("retry", "wait"), [(5, 300.0), ("5", 300.0), ("never", math.inf), (0, None), (-1, None), ("abc", None)]
)
def test_retry_in_sets_the_failure_cause_and_delay(retry, wait):
    failed = read({"failure reason": "overloaded", "retry in": retry})
    cause = FailureCause.RETRY_NEVER if wait == math.inf else FailureCause.FAILURE_REASON
    assert failed == UpstreamFailure(cause, "overloaded", wait)


@pytest.mark.parametrize("retry", [0, -1, "abc"])
def test_failure_delay_falls_back_to_the_interval_if_retry_in_is_invalid(retry):
    failed = read({"failure reason": "unregistered torrent", "retry in": retry, "interval": 7200})
    assert failed == UpstreamFailure(FailureCause.FAILURE_REASON, "unregistered torrent", 7200.0)


def test_retry_in_takes_precedence_over_the_interval():
    assert read({"failure reason": "no", "retry in": 1, "interval": 7200}).wait == 60.0


def test_numeric_or_empty_failure_reason_becomes_readable_text():
    assert read({"failure reason": 7}) == UpstreamFailure(FailureCause.FAILURE_REASON, "7")
    assert read({"failure reason": ""}).reason == "failure without a reason"


def test_retry_in_is_ignored_without_a_failure_reason():
    assert read({"retry in": "never", "interval": 900}) == UpstreamResponse(900.0)


@pytest.mark.parametrize(
    "body",
    [b"", b"<html><body>502</body></html>", b"le", b"i5e", b"d8:interval", b"8:interval"],
    ids=["nothing", "html", "list", "number", "cut off", "text"],
)
def test_body_that_is_not_a_bencoded_dictionary_is_a_bad_answer(body):
    assert parse_response(body).outcome.cause is FailureCause.BAD_ANSWER


def test_trailing_bytes_after_the_response_are_ignored():
    assert parse_response(bencode({"interval": 900}) + b"\r\n").outcome == UpstreamResponse(900.0)


def test_tracker_id_is_returned_only_if_it_is_a_short_string():
    assert parse_response(bencode({"tracker id": "abc"})).tracker_id == b"abc"
    assert parse_response(bencode({})).tracker_id is None
    assert parse_response(bencode({"tracker id": "x" * 257})).tracker_id is None
    assert parse_response(bencode({"tracker id": 7})).tracker_id is None


def test_tracker_text_is_sanitized_to_one_short_line():
    assert printable(b"a\nb\x1b[31m\xff") == "a b [31m�"
    assert len(printable(b"x" * 5000)) == 200


values = st.recursive(
    st.integers() | st.binary(max_size=20),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.binary(max_size=8), inner, max_size=4),
    max_leaves=10,
)
KEYS = [b"failure reason", b"retry in", b"interval", b"min interval", b"peers", b"peers6", b"complete", b"tracker id"]


@pytest.mark.slow
@given(st.dictionaries(st.sampled_from(KEYS), values))
def test_arbitrary_field_values_yield_a_valid_interval_or_delay(fields):
    outcome = parse_response(bencode(fields)).outcome
    if isinstance(outcome, UpstreamResponse):
        assert 300 <= outcome.interval <= 10_800
    else:
        assert outcome.wait is None or outcome.wait > 0


@given(st.binary(max_size=200))
def test_arbitrary_body_parses_to_a_response_or_a_failure(body):
    assert isinstance(parse_response(body).outcome, UpstreamResponse | UpstreamFailure)
