from math import inf
from threading import RLock

import pytest

from forebay.protocols.conduit.errors import SampleTooLargeError, WindowFullError
from forebay.protocols.conduit.reliability import fan_out
from forebay.protocols.conduit.reliability.discards import DiscardTally
from forebay.protocols.conduit.reliability.fan_out import FanOut
from forebay.protocols.conduit.reliability.item_encoder import SampleEncoder
from forebay.protocols.conduit.reliability.publisher import Congestion, Publisher, PublisherSettings
from forebay.protocols.conduit.reliability.receipts import Origin
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.transmit import Link, TransmitConduit
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from forebay.protocols.conduit.wire.messages import AckNack
from forebay.protocols.congestion import CongestionController

PEER = 1
SETTINGS = ConduitSettings(window_samples=4, latency_budget=0.0)
ENCODER = SampleEncoder(9, reliable=True)


@pytest.fixture
def writer():
    conduit = TransmitConduit(0, SETTINGS, 0, Link(CongestionController(), RLock()))
    conduit.join(PEER)
    return ConduitWriter(conduit)


def publisher(congestion, **options):
    return Publisher(0, PublisherSettings(1, congestion=congestion, **options))


def samples(count):
    return [b"%d" % number for number in range(count)]


def acknowledge(writer, number, now=1.0):
    writer.conduit.take(now)
    writer.conduit.acknowledge(PEER, AckNack(0, number), now)


def publish(writer, source, payloads, now, spill):
    write = FanOut(0, [writer], Origin(source, "", (PEER,), DiscardTally(1))).publish(source, payloads, now, spill)
    writer.conduit.take(now)
    return write


def unspill(writer, source, payloads, now):
    return FanOut(0, [writer], Origin(source, "", (PEER,), DiscardTally(1))).unspill(source, payloads, now)


def test_blocked_samples_are_sent_as_the_window_opens(writer):
    source = publisher(Congestion.BLOCK)
    write = publish(writer, source, samples(10), 0.0, None)
    done = []
    write.done = done.append
    assert (write.written, write.pending) == (4, 6)
    acknowledge(writer, 4)
    assert writer.due == -inf
    writer.resume(1.0)
    assert (write.written, write.pending, done) == (8, 2, [])
    acknowledge(writer, 8)
    writer.resume(2.0)
    assert (write.written, write.pending, done) == (10, 0, [write])
    assert source.written == 10
    assert not writer.blocked


def test_blocked_writes_keep_their_order(writer):
    source = publisher(Congestion.BLOCK)
    first = publish(writer, source, samples(6), 0.0, None)
    second = publish(writer, source, samples(1), 0.0, None)
    acknowledge(writer, 2)
    assert writer.due > -inf
    third = publish(writer, source, samples(1), 0.0, None)
    assert (first.pending, second.pending, third.pending) == (2, 1, 1)
    acknowledge(writer, 4)
    writer.resume(1.0)
    assert (first.pending, second.pending, third.pending) == (0, 0, 0)


def test_blocked_samples_expire_at_their_deadline(writer):
    source = publisher(Congestion.BLOCK, deadline=2.0)
    write = publish(writer, source, samples(6), 1.0, None)
    done = []
    write.done = done.append
    writer.resume(2.9)
    assert write.pending == 2
    writer.resume(3.0)
    assert (write.written, write.expired, write.pending, done) == (4, 2, 0, [write])
    assert source.expired == 2


def test_writer_timer_is_set_to_the_deadline_of_a_blocked_write(writer):
    publish(writer, publisher(Congestion.BLOCK, deadline=0.005), samples(6), 1.0, None)
    assert writer.due == 1.005


def test_expired_write_unblocks_the_writes_behind_it(writer):
    with_deadline, without_deadline = publisher(Congestion.BLOCK, deadline=1.0), publisher(Congestion.BLOCK)
    publish(writer, with_deadline, samples(6), 0.0, None)
    write = publish(writer, without_deadline, samples(2), 0.0, None)
    acknowledge(writer, 4)
    writer.resume(5.0)
    assert (with_deadline.expired, write.pending) == (2, 0)


def test_dropped_samples_are_counted(writer):
    source = publisher(Congestion.DROP)
    write = publish(writer, source, samples(6), 0.0, None)
    assert (write.written, write.dropped, write.pending) == (4, 2, 0)
    assert (source.written, source.dropped) == (4, 2)


def test_window_full_error_reports_accepted_and_refused_counts(writer):
    with pytest.raises(WindowFullError, match="conduit 0 is full: 2 samples") as caught:
        publish(writer, publisher(Congestion.ERROR), samples(6), 0.0, None)
    assert (caught.value.accepted, caught.value.refused) == (4, 2)


def test_error_policy_does_not_raise_while_the_window_has_capacity(writer):
    assert publish(writer, publisher(Congestion.ERROR), samples(4), 0.0, None).written == 4


def test_samples_written_after_a_spill_are_also_spilled(writer):
    source, spilled = publisher(Congestion.SPILL), []
    write = publish(writer, source, samples(6), 0.0, spilled.extend)
    assert (write.written, write.spilled, spilled) == (4, 2, [b"4", b"5"])
    acknowledge(writer, 4)
    publish(writer, source, [b"6"], 1.0, spilled.extend)
    assert spilled == [b"4", b"5", b"6"]
    assert source.spilled == 3


def test_spilled_samples_are_written_when_the_window_has_capacity(writer):
    source = publisher(Congestion.SPILL)
    publish(writer, source, samples(10), 0.0, lambda _: None)
    assert unspill(writer, source, samples(6), 0.0) == 0
    acknowledge(writer, 4)
    assert unspill(writer, source, samples(6), 1.0) == 4
    assert source.written == 8


@pytest.mark.parametrize("congestion", [Congestion.DROP, Congestion.ERROR], ids=["drop", "error"])
def test_non_blocking_write_does_not_overtake_blocked_writes(writer, congestion):
    publish(writer, publisher(Congestion.BLOCK), samples(6), 0.0, None)
    acknowledge(writer, 4)
    other = publisher(congestion)
    if congestion is Congestion.ERROR:
        with pytest.raises(WindowFullError):
            publish(writer, other, samples(1), 1.0, None)
    else:
        assert publish(writer, other, samples(1), 1.0, None).dropped == 1


def test_unreliable_samples_never_block_on_a_full_window(writer):
    publish(writer, publisher(Congestion.BLOCK), samples(6), 0.0, None)
    source = publisher(Congestion.BLOCK, reliable=False)
    assert publish(writer, source, samples(100), 0.0, None).pending == 0
    assert source.written == 100


def test_oversized_sample_rejects_the_whole_write(writer):
    with pytest.raises(SampleTooLargeError, match="mtu"):
        publish(writer, publisher(Congestion.BLOCK), [b"small", b"x" * 5000], 0.0, None)
    assert writer.conduit.window.unacknowledged == 0


def test_write_without_a_publisher_blocks_without_a_deadline(writer):
    write = writer.write(ENCODER, samples(6), 0.0, large=False)
    writer.resume(1e9)
    assert write.pending == 2
    acknowledge(writer, 4)
    writer.resume(1e9)
    assert write.pending == 0


def test_abandoning_the_writer_expires_blocked_writes(writer):
    write = publish(writer, publisher(Congestion.BLOCK), samples(6), 0.0, None)
    writer.abandon()
    assert (write.expired, write.pending) == (2, 0)


def test_number_of_blocked_publisher_writes_is_limited(writer, monkeypatch):
    monkeypatch.setattr(fan_out, "MAX_BLOCKED", 2)
    for _ in range(3):
        publish(writer, publisher(Congestion.BLOCK), samples(4), 0.0, None)
    with pytest.raises(WindowFullError):
        publish(writer, publisher(Congestion.BLOCK), samples(1), 0.0, None)
    assert writer.write(ENCODER, samples(1), 0.0, large=False).pending == 1


def test_a_write_does_not_stall_a_fragmented_sample_whose_window_has_just_emptied():
    conduit = TransmitConduit(0, SETTINGS, 0, Link(CongestionController(), RLock()), 1 << 20)
    conduit.join(PEER, 1 << 20)
    writer = ConduitWriter(conduit)
    writer.write(ENCODER, [bytes(200_000)], 0.0, large=True)
    acknowledge(writer, 4)
    writer.write(ENCODER, samples(1), 1.0, large=False)
    assert writer.due == -inf


@pytest.mark.parametrize("leaving", [1, 2])
def test_rest_of_a_fragmented_sample_is_discarded_only_when_the_last_member_leaves(leaving):
    conduit = TransmitConduit(0, SETTINGS, 0, Link(CongestionController(), RLock()), 1 << 20)
    members = (PEER, PEER + 1)
    for peer in members:
        conduit.join(peer, 1 << 20)
    writer = ConduitWriter(conduit)
    writer.write(ENCODER, [bytes(200_000)], 0.0, large=True)
    for peer in members[:leaving]:
        writer.leave(peer)
    assert conduit.fragmenter.unfinished == (leaving < len(members))
