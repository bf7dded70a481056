"""Conversion to and from the announcer's gRPC messages."""

import pytest

from forebay.announcer.announce import Announce, Event
from forebay.announcer.errors import RequestError
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamResponse
from forebay.announcer.messages import forwarder, paused, queue, read_announce, swarm, tracker_origin
from forebay.announcer.swarms.swarm_stats import SwarmStats
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from support.announcer.dispatcher_harness import DispatcherHarness, failure, padded_id, spec

CALLER = bytes([192, 0, 2, 1])
FIELDS = {"info_hash": padded_id("torrent"), "peer_id": padded_id("peer"), "port": 6881}


def client_announce(**fields):
    return pb.ClientAnnounce(**(FIELDS | fields))


def test_minimal_grpc_announce_is_parsed_with_defaults():
    assert read_announce(client_announce(), CALLER) == Announce(
        padded_id("torrent"), padded_id("peer"), 6881, 0, 0, None, Event.NONE, None, b"", CALLER
    )


def test_all_grpc_announce_fields_are_parsed():
    message = client_announce(
        ip="2001:db8::7", uploaded=1, downloaded=2, left=0, event=pb.EVENT_COMPLETED, numwant=0, key=b"key"
    )
    address = bytes.fromhex("20010db8" + "00" * 11 + "07")
    assert read_announce(message, CALLER) == Announce(
        padded_id("torrent"), padded_id("peer"), 6881, 1, 2, 0, Event.COMPLETED, 0, b"key", address
    )


@pytest.mark.parametrize("event", list(Event))
def test_each_protobuf_event_maps_to_its_announce_event(event):
    number = pb.Event.Value(f"EVENT_{event.upper() or 'UNSPECIFIED'}")
    assert read_announce(client_announce(event=number), CALLER).event is event


def test_port_zero_is_valid_only_with_a_stopped_event():
    assert read_announce(client_announce(port=0, event=pb.EVENT_STOPPED), CALLER).port == 0
    with pytest.raises(RequestError, match="invalid port 0"):
        read_announce(client_announce(port=0), CALLER)


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"info_hash": b"x"}, "info_hash must be 20 bytes, not 1"),
        ({"peer_id": bytes(21)}, "peer_id must be 20 bytes, not 21"),
        ({"key": bytes(33)}, "key must be at most 32 bytes, not 33"),
        ({"event": 7}, "unknown event 7"),
        ({"port": 65536}, "invalid port 65536: must be between 1 and 65535"),
        ({"ip": "é.example"}, r"invalid ip '\\xe9.example': must be an IPv4 or IPv6 address"),
    ],
    ids=["info hash", "peer id", "key", "event", "port", "ip"],
)
def test_invalid_grpc_announce_error_names_the_field(fields, problem):
    with pytest.raises(RequestError, match=problem):
        read_announce(client_announce(**fields), CALLER)


def test_swarm_message_carries_the_info_hash_and_counts():
    message = swarm(padded_id("torrent"), SwarmStats(complete=1, downloaded=2, incomplete=3, downloaders=4))
    assert (message.complete, message.downloaded, message.incomplete, message.downloaders) == (1, 2, 3, 4)
    assert message.info_hash == padded_id("torrent")


def test_unused_forwarder_message_has_no_response_stats():
    message = forwarder(DispatcherHarness().state(), 0.0)
    assert (message.name, message.tracker) == ("f0", "http://tracker.example")
    assert message.condition == pb.FORWARDER_CONDITION_ENABLED
    assert not any(map(message.HasField, ("mean_response", "last_interval", "since_last_answer")))


def test_forwarder_message_reports_response_time_and_last_interval():
    harness = DispatcherHarness()
    harness.handle_announce()
    job = harness.take()
    harness.now += 0.5
    harness.done(job, UpstreamResponse(interval=900.0))
    harness.now += 3
    message = forwarder(harness.state(), 5000.0)
    assert (message.mean_response, message.answers) == (0.5, 1)
    assert (message.last_interval, message.since_last_answer, message.last_answer_time) == (900, 3, 4997)


@pytest.mark.parametrize(
    ("cause", "condition", "suspended"),
    [
        (FailureCause.RETRY_NEVER, pb.FORWARDER_CONDITION_DISABLED, 0),
        (FailureCause.TOO_MANY_REQUESTS, pb.FORWARDER_CONDITION_SUSPENDED, 300),
    ],
    ids=["disabled", "suspended"],
)
def test_disabled_or_suspended_forwarder_message_includes_the_reason(cause, condition, suspended):
    harness = DispatcherHarness()
    harness.handle_announce()
    harness.work(failure(cause, reason="why"))
    message = forwarder(harness.state(), 5000.0)
    assert (message.condition, message.cause, message.reason) == (condition, cause, "why")
    assert message.suspended_for == suspended
    assert (message.last_error, message.last_error_cause, message.errors) == ("why", cause, 1)


def test_paused_forwarder_message_cites_spec_pause():
    message = paused(spec("off", "udp://t.example:1/announce?key=1"))
    assert (message.name, message.tracker, message.reason) == ("off", "udp://t.example:1", "spec.pause is true")
    assert message.condition == pb.FORWARDER_CONDITION_PAUSED


@pytest.mark.parametrize(
    ("url", "origin"),
    [
        ("http://t.example/announce?pk=1", "http://t.example"),
        ("https://me:secret@t.example:8443/k/announce", "https://t.example:8443"),
        ("udp://[2001:db8::1]:6969/k", "udp://[2001:db8::1]:6969"),
    ],
    ids=["query", "user", "ipv6"],
)
def test_tracker_origin_strips_credentials_path_and_query(url, origin):
    assert tracker_origin(url) == origin


def test_queue_message_reports_counts_and_scheduled_jobs():
    harness = DispatcherHarness(forwarders=1, queue_size=10)
    harness.handle_announce("waits")
    harness.work(failure(wait=90.0))
    harness.fill(3)
    harness.counters.rate_limited = 4
    message = queue(harness.status(workers=2), spilled=5, peers=6, swarms=7)
    assert (message.depth, message.capacity, message.fill, message.pending, message.scheduled) == (3, 10, 30, 4, 1)
    assert (message.workers, message.max_workers, message.rate_limited) == (2, 20, 4)
    assert (message.spilled, message.peers, message.swarms) == (5, 6, 7)
    (job,) = message.next_scheduled
    assert (job.info_hash, job.forwarder, job.peer_id, job.time_to_execution) == (
        padded_id("waits"), "f0", padded_id("peer"), 90,
    )  # fmt: skip
