from math import inf
from typing import NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.protocols.conduit.reliability.receive import AckReply, ReceiveConduit
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.wire.messages import BatchData, Declare, WriteData

ROUND_TRIP = 0.001


class Sample(NamedTuple):
    number: int


def conduit(*, bits=14, max_held=64, synched_at=0):
    receiver = ReceiveConduit(SequenceSpace(bits), max_held, ROUND_TRIP)
    if synched_at is not None:
        receiver.synch(synched_at, 0, 0.0)
    return receiver


def arrive(conduit, *numbers, taken=None):
    """Feed samples to the receiver and return the sequence numbers that were delivered."""
    ready = [sample.number for sample in conduit.arrive([Sample(number) for number in numbers])]
    accepted = len(ready) if taken is None else min(taken, len(ready))
    conduit.accept(len(ready), accepted)
    return ready[:accepted]


def test_no_sample_is_delivered_before_the_first_synch():
    receiver = conduit(synched_at=None)
    assert arrive(receiver, 0, 1) == []
    assert receiver.answer(1.0, asked=True) is None


def test_first_synch_sets_the_initial_sequence_number():
    receiver = conduit(synched_at=None)
    receiver.synch(10, 4, 1.0)
    assert arrive(receiver, 4, 5) == []
    assert arrive(receiver, 6, 7) == [6, 7]


def test_in_order_samples_are_delivered_immediately():
    receiver = conduit()
    assert arrive(receiver, 0, 1, 2) == [0, 1, 2]
    assert arrive(receiver, 3) == [3]


def test_duplicate_samples_are_discarded():
    receiver = conduit()
    assert arrive(receiver, 0, 0, 1) == [0, 1]
    assert arrive(receiver, 0, 1, 2) == [2]


def test_out_of_order_samples_are_held_until_the_gap_is_filled():
    receiver = conduit()
    assert arrive(receiver, 1, 2, 4) == []
    assert arrive(receiver, 0) == [0, 1, 2]
    assert arrive(receiver, 3) == [3, 4]


def test_a_datagram_may_fill_a_gap_and_open_another():
    receiver = conduit()
    arrive(receiver, 1)
    assert arrive(receiver, 0, 2, 4) == [0, 1, 2]
    assert receiver.answer(1.0) == AckReply(3, 0)


def test_out_of_order_samples_are_nacked_without_a_reorder_buffer():
    receiver = conduit(max_held=0)
    arrive(receiver, 1, 2)
    assert receiver.answer(1.0) == AckReply(0, 0b11)
    assert arrive(receiver, 0) == [0]
    assert receiver.answer(2.0) == AckReply(1, 0b1)


def test_reorder_buffer_holds_a_limited_number_of_samples():
    receiver = conduit(max_held=3)
    arrive(receiver, *range(1, 10))
    assert arrive(receiver, 0) == [0, 1, 2, 3]


def test_sample_half_the_sequence_space_ahead_is_treated_as_old():
    receiver = conduit(bits=7, synched_at=0)
    arrive(receiver, 63)
    assert receiver.answer(1.0) is None
    arrive(receiver, 62)
    assert receiver.answer(1.0) is not None


def test_receiver_without_gaps_acks_only_on_request():
    receiver = conduit()
    arrive(receiver, 0)
    assert receiver.answer(1.0) is None
    assert receiver.answer(1.0, asked=True) == AckReply(1, None)


def test_nack_mask_covers_exactly_the_missing_samples():
    receiver = conduit()
    arrive(receiver, 0, 2, 3, 6)
    # Samples 1, 4 and 5 are missing. The mask covers 2 to 5.
    assert receiver.answer(1.0) == AckReply(1, 0b1100)


def test_nack_mask_has_at_most_32_bits():
    receiver = conduit()
    arrive(receiver, 1000)
    assert receiver.answer(1.0) == AckReply(0, (1 << 32) - 1)


def test_synch_reveals_missing_trailing_samples():
    receiver = conduit()
    arrive(receiver, 0)
    receiver.synch(3, 3, 1.0)
    assert receiver.answer(1.0, asked=True, synch=True) == AckReply(1, 0b1)


def test_repeated_nack_is_deferred_for_one_round_trip():
    receiver = conduit()
    arrive(receiver, 1)
    assert receiver.answer(1.0) == AckReply(0, 0)
    arrive(receiver, 3)
    assert receiver.answer(1.0005) is None
    assert receiver.nack_due == 1.001
    assert receiver.answer(1.001) == AckReply(0, 0b10)
    assert receiver.nack_due == inf


def test_ack_request_while_a_nack_is_deferred_gets_a_plain_ack():
    receiver = conduit()
    arrive(receiver, 1)
    receiver.answer(1.0)
    assert receiver.answer(1.0005, asked=True) == AckReply(0, None)


def test_nack_for_a_different_sample_is_not_deferred():
    receiver = conduit()
    arrive(receiver, 1)
    receiver.answer(1.0)
    arrive(receiver, 0, 3)
    assert receiver.answer(1.0001) == AckReply(2, 0)


def test_refused_sample_is_not_acknowledged_and_can_be_redelivered():
    receiver = conduit()
    assert arrive(receiver, 0, 1, 2, taken=1) == [0]
    assert receiver.expected == 1
    assert arrive(receiver, 1, 2) == [1, 2]


def test_refused_sample_is_nacked_only_after_the_next_synch():
    """Otherwise NACKs and retransmissions would loop as fast as the network allows."""
    receiver = conduit()
    arrive(receiver, 0, 1, taken=1)
    assert receiver.answer(1.0) is None
    assert receiver.answer(1.0, asked=True) == AckReply(1, None)
    receiver.synch(2, 1, 2.0)
    assert receiver.answer(2.0, asked=True, synch=True) == AckReply(1, 0)


def test_stale_synch_does_not_change_the_expected_sequence_number():
    receiver = conduit()
    arrive(receiver, 0, 1, 2)
    receiver.synch(1, 1, 1.0)
    assert receiver.expected == 3
    assert receiver.answer(1.0, asked=True, synch=True) == AckReply(3, None)


def repeat_synch(receiver, number, unacknowledged, times=(1.0, 1.1, 1.3, 1.4, 1.6)):
    for now in times:
        receiver.synch(number, unacknowledged, now)


def test_samples_that_the_sender_no_longer_has_are_counted_as_lost():
    receiver = conduit()
    arrive(receiver, 0)
    repeat_synch(receiver, 20, 5)
    assert receiver.lost == 14
    assert arrive(receiver, 15) == [15]


def test_receiver_ahead_of_its_sender_resynchronizes():
    """A SYNCH from an earlier session set a sequence number that the sender has not reached yet."""
    receiver = conduit(synched_at=500)
    repeat_synch(receiver, 10, 3)
    assert (receiver.resynchronized, receiver.lost) == (1, 0)
    assert arrive(receiver, 7, 8) == [7, 8]


@pytest.mark.parametrize("number", [10, 900], ids=["behind", "ahead"])
@pytest.mark.parametrize(
    "times", [pytest.param([1.0, 2.0, 3.0], id="too few"), pytest.param([1.0, 1.01, 1.02, 1.03, 1.04], id="too soon")]
)
def test_brief_run_of_inconsistent_synchs_does_not_resynchronize(times, number):
    receiver = conduit(synched_at=500)
    repeat_synch(receiver, number, 3, times)
    assert receiver.expected == 500


def test_consistent_synch_resets_the_count_of_inconsistent_synchs():
    receiver = conduit(synched_at=500)
    repeat_synch(receiver, 10, 3, [1.0, 1.1, 1.2, 1.3])
    receiver.synch(501, 1, 1.5)
    repeat_synch(receiver, 10, 3, [1.6])
    assert receiver.expected == 500


def test_resynchronized_receiver_delivers_no_duplicates():
    receiver = conduit()
    arrive(receiver, 0, 1, 2)
    repeat_synch(receiver, 700, 0)
    repeat_synch(receiver, 3000, 2, [2.0, 2.1, 2.3, 2.4, 2.6])
    repeat_synch(receiver, 5, 5, [3.0, 3.1, 3.3, 3.4, 3.6])
    assert arrive(receiver, 0, 1, 2, 3, 4) == [3, 4]


def test_new_session_resynchronizes_to_a_sender_with_lower_sequence_numbers():
    """The sender is behind the previous session's position, by less than a wraparound."""
    before = conduit(synched_at=500)
    arrive(before, 500)
    receiver = before.successor()
    repeat_synch(receiver, 10, 3, [1.0, 1.1, 1.3, 1.4, 1.6, 1.8])
    assert receiver.resynchronized == 1
    assert arrive(receiver, 7, 8) == [7, 8]
    assert receiver.synch(9, 0, 2.0)


def test_synch_returns_whether_it_is_consistent_with_the_receiver():
    receiver = conduit(synched_at=500)
    assert [receiver.synch(number, 3, 1.0) for number in (499, 500, 503, 504)] == [False, True, True, False]


def test_receiver_handles_sequence_number_wraparound():
    receiver = conduit(bits=7, synched_at=126)
    assert arrive(receiver, 126, 0) == [126]
    assert receiver.answer(1.0) == AckReply(127, 0)
    assert arrive(receiver, 127) == [127, 0]
    assert arrive(receiver, 1) == [1]


def test_duplicate_and_out_of_order_unreliable_samples_are_discarded():
    receiver = conduit(bits=7)
    fresh = [receiver.fresh([Sample(number)]) != [] for number in (125, 127, 126, 127, 2, 1, 2, 3)]
    assert fresh == [True, True, False, False, True, False, False, True]


def test_new_session_with_the_same_sender_delivers_no_duplicates():
    receiver = conduit()
    arrive(receiver, *range(10))
    successor = receiver.successor()
    assert arrive(successor, 10) == []
    successor.synch(12, 6, 1.0)
    assert arrive(successor, *range(6, 12)) == [10, 11]


def test_new_session_adopts_a_different_initial_sequence_number():
    successor = conduit(synched_at=500).successor()
    successor.synch(12, 6, 1.0)
    assert arrive(successor, 6) == [6]


@pytest.mark.slow
@given(st.permutations(range(20)), st.integers(0, 20), st.integers(0, 127))
def test_samples_are_delivered_once_and_in_order_for_any_arrival_order(order, max_held, first):
    receiver = conduit(bits=7, max_held=max_held, synched_at=first)
    delivered, round_ = [], 0
    pending = [(first + number) % 128 for number in order]
    while pending:
        for number in pending:
            delivered += arrive(receiver, number)
        receiver.synch((first + 20) % 128, 20, round_)
        round_ += 1
        answer = receiver.answer(round_, asked=True, synch=True)
        asked = [] if answer.mask is None else [0, *(bit + 1 for bit in range(32) if answer.mask >> bit & 1)]
        pending = [(answer.number + offset) % 128 for offset in asked]
    assert delivered == [(first + number) % 128 for number in range(20)]


@pytest.mark.parametrize("synched", [False, True], ids=["at first", "later"])
def test_synch_with_more_unacked_samples_than_a_window_holds_is_ignored(synched):
    conduit = ReceiveConduit(SequenceSpace(14), 10, 0.0)
    if synched:
        conduit.synch(5, 0, 0.0)
    assert conduit.synch(9000, 1 << 13, 0.0) is False
    assert (conduit.synched, conduit.expected) == (synched, 5 if synched else 0)
    assert conduit.answer(1.0, asked=True, synch=True) == (AckReply(5, None) if synched else None)


@pytest.mark.parametrize(
    "message",
    [
        BatchData(0, True, False, 0, 1, None, (bytes(8192), bytes(8192))),
        Declare(0, False, True, 0, ()),
        WriteData(0, True, False, 0, "/" * 16384, b""),
    ],
    ids=lambda message: type(message).__name__,
)
def test_every_kind_of_message_counts_towards_the_size_of_the_reorder_buffer(message):
    receiver = conduit(max_held=4096)
    receiver.arrive([message._replace(number=number) for number in range(1, 1000)])
    assert 250 < len(receiver.arrive([Sample(0)])) <= 257
