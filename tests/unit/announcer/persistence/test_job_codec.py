"""The binary encoding of a job."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as some

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.job import Job
from forebay.announcer.persistence.job_codec import ClockReading, decode, due, encode, row_key
from support.announcer.dispatcher_harness import announce, padded_id

DIGEST = b"12345678"
NOW = ClockReading(monotonic=1000.0, wall=1_700_000_000.0)
LATER = ClockReading(monotonic=50.0, wall=1_700_000_600.0)
"""Ten minutes later, after a reboot."""

ANNOUNCES = some.builds(
    Announce,
    info_hash=some.binary(min_size=20, max_size=20),
    peer_id=some.binary(min_size=20, max_size=20),
    port=some.integers(0, 65535),
    uploaded=some.integers(0, 2**64 - 1),
    downloaded=some.integers(0, 2**64 - 1),
    left=some.none() | some.integers(0, 2**64 - 1),
    event=some.sampled_from(Event),
    numwant=some.none() | some.integers(0, 2**32 - 1),
    key=some.binary(max_size=32),
    address=some.binary(min_size=4, max_size=4) | some.binary(min_size=16, max_size=16),
    compact=some.booleans(),
    no_peer_id=some.booleans(),
)


@pytest.mark.slow
@given(ANNOUNCES, some.text(min_size=1, max_size=63), some.integers(1, 20))
def test_job_round_trips_through_the_codec(announced, forwarder, attempt):
    job = Job(announced, forwarder, 990.0, None, attempt)
    assert decode(encode(job, DIGEST, NOW), NOW) == (job, DIGEST)


def test_job_times_are_persisted_as_wall_clock_times():
    job = Job(announce(), "one", created=990.0, scheduled=1900.0)
    decoded = decode(encode(job, DIGEST, NOW), LATER).job
    # 10 s before the one clock's 1000 is 610 s before the other's 50.
    assert (decoded.created, decoded.scheduled) == (-560.0, 350.0)


def test_oversized_announce_numbers_are_clamped_on_encode():
    job = Job(announce(uploaded=10**20 - 1, numwant=10**20 - 1), "one", 990.0)
    decoded = decode(encode(job, DIGEST, NOW), NOW).job.announce
    assert (decoded.uploaded, decoded.numwant) == (2**64 - 1, 2**32 - 1)


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda _: b"", id="nothing"),
        pytest.param(lambda data: data[:90], id="cut"),
        pytest.param(lambda data: b"\x02" + data[1:], id="version"),
        pytest.param(lambda data: data[:2] + b"\x09" + data[3:], id="event"),
        pytest.param(lambda data: data[:99] + b"\x05" + data[100:], id="address"),
        pytest.param(lambda data: data + b"\xff", id="name"),
    ],
)
def test_decoding_a_corrupt_job_raises_value_error(change):
    with pytest.raises(ValueError, match=r"."):
        decode(change(encode(Job(announce(), "one", 990.0), DIGEST, NOW)), NOW)


@pytest.mark.slow
@given(some.binary(max_size=200))
def test_arbitrary_bytes_decode_to_a_job_or_raise_value_error(data):
    with suppress(ValueError):
        decode(b"\x01" + data, NOW)


def test_job_row_is_keyed_by_client_and_forwarder_and_scored_by_due_time():
    job = Job(announce("t", "p"), "one", created=990.0)
    assert row_key(job.pending_key) == padded_id("t") + padded_id("p") + b"one"
    assert due(job, NOW) == 1_699_999_990_000_000
    assert due(job._replace(scheduled=1001.5), NOW) == 1_700_000_001_500_000
