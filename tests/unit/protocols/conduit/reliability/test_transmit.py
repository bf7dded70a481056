from dataclasses import replace
from math import inf
from threading import RLock

import pytest

from forebay.protocols.conduit.errors import SampleTooLargeError
from forebay.protocols.conduit.reliability.item_encoder import SampleEncoder
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.transmit import Link, TransmitConduit
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.messages import AckNack, Data, Synch
from forebay.protocols.congestion import CongestionController

SETTINGS = ConduitSettings(window_bytes=400, window_samples=20, latency_budget=0.0, mtu=100)
RELIABLE = SampleEncoder(1, reliable=True)
UNRELIABLE = SampleEncoder(1, reliable=False)


def link(peer=None):
    return Link(CongestionController(), RLock(), peer)


class Sender:
    """Drives a transmit conduit with acknowledgements and decodes its output."""

    def __init__(self, members=(1,), first=0, number=0, settings=SETTINGS, peer=None):
        self.conduit = TransmitConduit(number, settings, first, link(peer))
        self.now = 0.0
        for member in members:
            self.conduit.join(member)
        self.conduit.take(self.now)

    def write(self, count, size=4):
        return self.conduit.write(RELIABLE, [b"x" * size] * count, self.now)

    def take(self):
        return [(peer, *messages(datagram)) for peer, datagram, *_ in self.conduit.take(self.now)]

    def housekeep(self, after=0.0):
        self.now += after
        return [(peer, *messages(datagram)) for peer, datagram, *_ in self.conduit.housekeep(self.now)]

    def receive_ack(self, peer, number, mask=None, after=0.0):
        self.take()
        self.now += after
        answer = self.conduit.acknowledge(peer, AckNack(0, number, mask), self.now)
        return [(peer, *messages(datagram)) for peer, datagram, *_ in answer]


def messages(datagram):
    found, malformed = decode(datagram, 14)
    assert malformed is None
    return found


def numbers(sent):
    return [[message.number for message in each[1:]] for each in sent]


def synchs(sent):
    return [(each[0], each[1].number, each[1].unacked) for each in sent if isinstance(each[1], Synch)]


def test_samples_are_numbered_and_sent():
    sender = Sender(first=5)
    assert sender.write(3) == 3
    (sent,) = sender.take()
    assert sent[0] is None
    assert [(type(each), each.reliable, each.number) for each in sent[1:]] == [(Data, True, n) for n in (5, 6, 7)]


def test_conduit_without_members_sends_and_buffers_nothing():
    sender = Sender(members=())
    assert sender.write(3) == 3
    assert sender.take() == []
    assert sender.conduit.idle


def test_new_member_receives_a_synch_with_its_first_sequence_number():
    sender = Sender()
    sender.write(3)
    sender.take()
    sender.conduit.join(7)
    assert sender.take() == [(7, Synch(0, True, True, 3, 0))]


def test_new_member_need_not_acknowledge_earlier_samples():
    sender = Sender()
    sender.write(3)
    sender.conduit.join(7)
    sender.receive_ack(1, 3)
    assert sender.conduit.window.unacknowledged == 0


def test_window_advances_only_with_the_slowest_member():
    sender = Sender(members=(1, 2))
    sender.write(3)
    sender.receive_ack(1, 3)
    assert sender.conduit.window.unacknowledged == 3
    sender.receive_ack(2, 2)
    assert sender.conduit.window.unacknowledged == 1


def test_departed_member_no_longer_blocks_the_window():
    sender = Sender(members=(1, 2))
    sender.write(3)
    sender.receive_ack(1, 3)
    sender.conduit.leave(2)
    assert sender.conduit.idle
    assert sender.conduit.due == inf


def test_write_stops_at_the_sample_limit_of_the_window():
    sender = Sender()
    assert sender.write(25) == 20
    assert sender.conduit.window.draining


def test_write_stops_at_the_byte_limit_of_the_window():
    sender = Sender()
    assert sender.write(10, size=60) == 6


def test_full_window_requests_an_acknowledgement_immediately():
    sender = Sender()
    sender.write(25)
    assert sender.take()[-1][-1] == Synch(0, True, True, 20, 20)


def test_full_window_accepts_no_samples_until_it_has_drained():
    sender = Sender()
    sender.write(25)
    sender.receive_ack(1, 19)
    assert sender.write(1) == 0
    sender.receive_ack(1, 20)
    assert sender.write(5) == 5


def test_full_window_requests_an_acknowledgement_only_once():
    sender = Sender()
    sender.write(25)
    sender.take()
    sender.write(5)
    assert sender.take() == []


def test_nack_retransmits_the_unacked_part_of_a_datagram_with_an_ack_request():
    sender = Sender()
    sender.write(5)
    (sent,) = sender.receive_ack(1, 2, 0b1, after=0.1)
    assert [(each.number, each.s) for each in sent[1:]] == [(2, False), (3, False), (4, True)]


def test_retransmission_on_a_multicast_conduit_goes_to_all_members():
    sender = Sender(members=(1, 2))
    sender.write(3)
    assert sender.receive_ack(1, 0, 0)[0][0] is None


def test_second_retransmission_within_a_round_trip_is_suppressed():
    sender = Sender(members=(1,))
    sender.write(1)
    sender.receive_ack(1, 1, after=0.2)
    sender.write(2)
    assert numbers(sender.receive_ack(1, 1, 0b1, after=0.21)) == [[1, 2]]
    assert sender.receive_ack(1, 1, 0b1, after=0.1) == []
    assert numbers(sender.receive_ack(1, 1, 0b1, after=0.15)) == [[1, 2]]


def test_retransmitted_samples_are_packed_into_datagrams():
    sender = Sender()
    sender.write(20)
    assert numbers(sender.receive_ack(1, 0, (1 << 32) - 1))[:2] == [list(range(12)), list(range(12, 20))]


def test_nack_for_unwritten_samples_is_answered_with_a_synch():
    sender = Sender()
    sender.write(2)
    sent = sender.receive_ack(1, 1, 0b111)
    assert numbers(sent) == [[1], [2]]
    assert synchs(sent) == [(1, 2, 1)]


def test_nack_ahead_of_the_writer_is_answered_with_a_synch():
    sender = Sender()
    sender.write(2)
    assert synchs(sender.receive_ack(1, 17, 0)) == [(1, 2, 2)]
    assert sender.conduit.window.unacknowledged == 2


def test_ack_behind_the_window_is_answered_with_a_synch():
    sender = Sender(first=10)
    sender.write(2)
    assert synchs(sender.receive_ack(1, 3)) == [(1, 12, 2)]


def test_corrective_synch_is_sent_at_most_once_per_round_trip():
    sender = Sender()
    sender.write(2)
    assert synchs(sender.receive_ack(1, 17)) != []
    assert sender.receive_ack(1, 17) == []
    assert synchs(sender.receive_ack(1, 17, after=SETTINGS.round_trip)) != []


def test_stale_acknowledgement_within_the_window_is_ignored():
    sender = Sender(members=(1, 2))
    sender.write(5)
    sender.receive_ack(1, 4)
    assert sender.receive_ack(1, 2, 0b1) == []
    assert sender.conduit.members.acked(1) == 4


def test_nack_from_a_non_member_is_ignored():
    assert Sender().receive_ack(9, 0, 0) == []


def test_samples_in_the_open_datagram_do_not_count_as_sent():
    """A NACK cannot request them, and a SYNCH does not count them."""
    sender = Sender(settings=replace(SETTINGS, latency_budget=inf))
    sender.write(2)
    assert sender.conduit.due == inf
    assert synchs(sender.receive_ack(1, 0, 0b1)) == [(1, 0, 0)]


def test_synch_is_sent_when_no_acknowledgement_arrives():
    sender = Sender()
    sender.write(3)
    sender.take()
    assert sender.housekeep(0.008) == []
    assert synchs(sender.housekeep(0.002)) == [(1, 3, 3)]


def test_synch_interval_backs_off_for_an_unresponsive_subscriber():
    sender = Sender()
    sender.write(3)
    sender.take()
    sent = 0
    for _ in range(500):
        sent += len(sender.housekeep(0.01))
    assert sent <= 12
    assert sender.conduit.due - sender.now <= 1.0


def test_acknowledgement_resets_the_synch_backoff():
    sender = Sender()
    sender.write(3)
    sender.take()
    for _ in range(250):
        sender.housekeep(0.01)
    sender.receive_ack(1, 1)
    assert synchs(sender.housekeep(SETTINGS.synch_interval)) == [(1, 3, 2)]


def test_progress_of_other_members_does_not_postpone_the_synch_for_the_slowest():
    sender = Sender(members=(1, 2))
    sent = []
    for number in range(1, 11):
        sender.write(1)
        sender.receive_ack(1, number)
        sent += sender.housekeep(SETTINGS.synch_interval * 0.9)
    assert 2 in [peer for peer, *_ in synchs(sent)]


def test_synch_is_unicast_when_only_one_member_lags():
    sender = Sender(members=(1, 2))
    sender.write(3)
    sender.receive_ack(2, 3)
    sender.receive_ack(1, 1)
    sender.take()
    assert synchs(sender.housekeep(0.01)) == [(1, 3, 2)]


def test_synch_is_multicast_when_several_members_lag():
    sender = Sender(members=(1, 2))
    sender.write(3)
    sender.receive_ack(2, 2)
    sender.take()
    assert synchs(sender.housekeep(0.01)) == [(None, 3, 3)]


def test_no_synch_is_sent_once_all_samples_are_acknowledged():
    sender = Sender()
    sender.write(3)
    sender.take()
    sender.receive_ack(1, 3)
    assert sender.housekeep(10.0) == []


def test_synchs_wait_for_the_measured_round_trip():
    sender = Sender()
    sender.write(1)
    sender.receive_ack(1, 1, after=0.2)
    sender.write(1)
    sender.take()
    assert sender.housekeep(0.25) == []


def test_no_more_than_the_congestion_window_is_sent():
    sender = Sender(settings=ConduitSettings(window_bytes=100_000, mtu=1200))
    assert sender.write(50, size=1190) == 50
    assert 4 <= len(sender.take()) <= 11
    assert sender.take() == []


def test_samples_wait_for_their_latency_budget_while_a_datagram_is_in_flight():
    sender = Sender(settings=replace(SETTINGS, latency_budget=0.005))
    sender.write(1)
    assert numbers(sender.take()) == [[0]]
    sender.write(2)
    sender.now += 0.003
    sender.write(1)
    assert sender.take() == []
    assert sender.conduit.due == 0.005
    assert numbers(sender.housekeep(0.002)) == [[1, 2, 3]]


def test_flush_sends_without_waiting_for_the_latency_budget():
    sender = Sender(settings=replace(SETTINGS, latency_budget=inf))
    sender.write(2)
    sender.conduit.flush()
    assert numbers(sender.take()) == [[0, 1]]


def test_unicast_conduit_addresses_datagrams_to_its_peer():
    sender = Sender(members=(4,), number=2, peer=4)
    sender.write(1)
    assert [(peer, message.conduit) for peer, message in sender.take()] == [(4, 2)]
    assert synchs(sender.housekeep(0.02)) == [(4, 1, 1)]


def test_unreliable_samples_have_their_own_sequence_and_bypass_the_window():
    sender = Sender()
    sender.write(2)
    sender.conduit.send(UNRELIABLE, [b"a", b"b"], sender.now)
    sent = sender.take()[-1]
    assert [(each.reliable, each.number) for each in sent[1:]] == [(False, 0), (False, 1)]
    assert sender.conduit.window.unacknowledged == 2


def test_sender_handles_sequence_number_wraparound():
    sender = Sender(first=(1 << 14) - 2)
    sender.write(4)
    assert numbers(sender.take()) == [[16382, 16383, 0, 1]]
    assert numbers(sender.receive_ack(1, 16383, 0b1)) == [[16383, 0, 1]]
    sender.receive_ack(1, 1)
    assert sender.conduit.window.unacknowledged == 1


@pytest.mark.parametrize(
    ("settings", "size", "limit", "name"),
    [
        pytest.param(SETTINGS, 96, 100, "mtu", id="a datagram"),
        pytest.param(replace(SETTINGS, window_bytes=50), 48, 50, "window_bytes", id="the window"),
    ],
)
def test_oversized_sample_error_names_the_exceeded_limit(settings, size, limit, name):
    conduit = TransmitConduit(0, settings, 0, link())
    conduit.fragmenter.is_large(RELIABLE, [b"x" * (limit - 5)])
    with pytest.raises(SampleTooLargeError, match=rf"{name} of {limit} bytes") as caught:
        conduit.fragmenter.is_large(RELIABLE, [b"", b"x" * size])
    assert (caught.value.limit, caught.value.size) == (limit, size + 5)


def test_conduit_marker_reduces_the_usable_mtu():
    conduit = TransmitConduit(7, SETTINGS, 0, link())
    with pytest.raises(SampleTooLargeError, match="mtu of 98 bytes"):
        conduit.fragmenter.is_large(RELIABLE, [b"x" * 94])
