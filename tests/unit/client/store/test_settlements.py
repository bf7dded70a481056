from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.client.store.delivery import SettlementBuffer, consecutive_runs
from forebay.pb.store.v1 import store_pb2 as pb


class CallCounter:
    """Counts the calls of a function."""

    def __init__(self):
        self.count = 0

    def __call__(self, *_):
        self.count += 1


@pytest.fixture
def first():
    return CallCounter()


@pytest.fixture
def on_full():
    return CallCounter()


@pytest.fixture
def on_lost():
    return CallCounter()


@pytest.fixture
def settlements(first, on_full, on_lost):
    return SettlementBuffer(3, first, on_full, on_lost)


def take_ranges(settlements):
    request = settlements.take()
    return [(run.first, run.count, run.disposition) for run in request.settlements]


def test_empty_settlement_buffer_produces_no_request(settlements):
    assert settlements.take() is None


def test_consecutive_acks_are_merged_into_one_range_in_any_order(settlements):
    for number in (3, 1, 2, 7, 5):
        settlements.ack(number)
    ack = pb.DISPOSITION_ACK
    assert take_ranges(settlements) == [(1, 3, ack), (5, 1, ack), (7, 1, ack)]
    assert settlements.take() is None


def test_acks_rejects_and_requeues_get_separate_ranges(settlements):
    settlements.ack(1)
    settlements.reject(2)
    settlements.requeue(3)
    settlements.ack(4)
    found = {disposition: (first, count) for first, count, disposition in take_ranges(settlements)}
    assert found[pb.DISPOSITION_REJECT] == (2, 1)
    assert found[pb.DISPOSITION_REQUEUE] == (3, 1)
    assert settlements.submitted == 4


def test_first_settlement_and_batch_full_callbacks_fire_once_per_request(settlements, first, on_full):
    for number in range(1, 6):
        settlements.ack(number)
    assert (first.count, on_full.count) == (1, 1)
    settlements.take()
    settlements.ack(6)
    assert (first.count, on_full.count) == (2, 1)


def test_granted_credit_accumulates_and_triggers_a_request_at_the_threshold(settlements, on_full):
    settlements.grant(2)
    assert on_full.count == 0
    settlements.grant(1)
    assert on_full.count == 1
    assert settlements.take().credit == 3
    assert settlements.take() is None


@pytest.mark.slow
@given(st.sets(st.integers(1, 60)).flatmap(lambda numbers: st.permutations(sorted(numbers))))
def test_consecutive_runs_cover_all_numbers_with_the_fewest_ranges(numbers):
    found = list(consecutive_runs(list(numbers)))
    assert [number for first, count in found for number in range(first, first + count)] == sorted(numbers)
    assert all(first + count < behind for (first, count), (behind, _) in pairwise(found))


def test_disconnect_reports_no_lost_settlements_if_all_are_durable(settlements, on_lost):
    settlements.ack(1)
    settlements.durable = 1
    settlements.mark_lost()
    assert not on_lost.count


def test_disconnect_reports_unconfirmed_settlements_as_lost_once(settlements, on_lost):
    settlements.ack(1)
    settlements.mark_lost()
    settlements.mark_lost()
    assert on_lost.count == 1


def test_settlement_after_a_disconnect_is_reported_as_lost(settlements, on_lost):
    settlements.mark_lost()
    settlements.ack(1)
    assert on_lost.count == 1
