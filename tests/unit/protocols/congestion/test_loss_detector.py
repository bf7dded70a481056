from math import inf

import pytest

from forebay.protocols.congestion import CongestionController, LossDetector
from support.congestion.flows import acknowledge_below


@pytest.fixture
def flight():
    """Keys 1 to 4 were sent at time 1, on a path with a round-trip time of 0.1 s."""
    flight = LossDetector(CongestionController())
    flight.sent(0, 100, 0.0)
    flight.acknowledged([0], 0.1)
    for key in range(1, 5):
        flight.sent(key, 100, 1.0)
    return flight


def retransmit(flight, now):
    keys = []
    while (key := flight.next_lost(now)) is not None:
        flight.sent(key, 100, now)
        keys.append(key)
    return keys


def test_an_overtaken_datagram_is_lost_after_the_reordering_time(flight):
    flight.acknowledged([3], 1.1)
    assert retransmit(flight, 1.11) == []
    assert flight.wake_at == pytest.approx(1.1125)
    assert retransmit(flight, flight.wake_at) == [1, 2]


@pytest.mark.parametrize("is_repeated", [False, True])
def test_cumulative_acknowledgement_that_waited_for_a_retransmission_does_not_raise_the_round_trip(is_repeated):
    flight = LossDetector(CongestionController(), is_cumulative=True)
    flight.sent(0, 100, 0.0)
    flight.acknowledged([0], 0.1)
    for key in [1, 2, *[2] * is_repeated]:
        flight.sent(key, 100, 1.0)
    flight.sent(1, 100, 9.0)
    flight.acknowledged([1], 9.1)
    flight.acknowledged([2], 9.2)
    assert flight.path.rtt.smoothed == pytest.approx(0.1)


def test_silence_causes_single_probes_with_bounded_backoff(flight):
    times = [1.0]
    for _ in range(6):
        times.append(flight.wake_at)
        assert len(retransmit(flight, times[-1])) == 1
    assert [later - times[n] for n, later in enumerate(times[1:])] == pytest.approx([0.325, 0.65, 1.3, 2, 2, 2])
    assert flight.stalled_for(10.0) == 9.0


def test_the_acknowledgement_of_a_probe_and_then_silence_reveal_the_other_losses(flight):
    assert retransmit(flight, 2.0) == [1]
    flight.acknowledged([1], 2.1)
    assert retransmit(flight, 2.1) == []
    assert retransmit(flight, flight.wake_at) == [2, 3, 4]
    assert flight.path.rtt.latest == pytest.approx(0.1)


def test_a_late_acknowledgement_of_the_original_is_not_credited_to_its_probe(flight):
    assert retransmit(flight, 1.4) == [1]
    for key in range(1, 5):
        assert retransmit(flight, 0.99 + 0.55 * key) == []
        flight.acknowledged([key], 1.0 + 0.55 * key)
    assert flight.path.rtt.latest == pytest.approx(2.2)


def test_late_acknowledgements_cause_no_further_retransmissions(flight):
    assert retransmit(flight, 2.0) == [1]
    acknowledge_below(flight, 3, 2.2)
    assert retransmit(flight, 2.2) == []


def test_a_repeated_negative_acknowledgement_causes_one_retransmission(flight):
    resent = []
    for now in (1.15, 1.16, 1.2):
        flight.declare_lost([2], now)
        resent += retransmit(flight, now)
    assert resent == [2]


def test_a_cumulative_acknowledgement_covers_lost_and_retransmitted_keys(flight):
    flight.declare_lost([1, 2], 1.15)
    flight.sent(1, 100, 1.15)
    assert acknowledge_below(flight, 4, 1.3, also=[4, 99])
    assert (len(flight), flight.path.in_flight, flight.wake_at) == (0, 0, inf)
    assert not acknowledge_below(flight, 5, 1.4)


def test_clear_removes_all_datagrams_in_flight(flight):
    flight.declare_lost([1], 1.15)
    flight.clear()
    assert (len(flight), flight.path.in_flight, flight.stalled_for(9.0)) == (0, 0, 0.0)


@pytest.mark.parametrize("is_cumulative", [False, True])
def test_only_the_datagram_that_holds_up_all_acknowledgements_passes_a_full_window(is_cumulative):
    flight = LossDetector(CongestionController(), is_cumulative=is_cumulative)
    for key in range(20):
        flight.sent(key, 1200, 0.0)
    flight.declare_lost([5, 0], 0.1)
    assert flight.next_lost(0.1, oldest=0) == (0 if is_cumulative else None)
    flight.sent(0, 1200, 0.1)
    assert flight.next_lost(0.1, oldest=0) is None
