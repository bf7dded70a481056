"""Batch outcomes are collected from all queues and reported in order as ranges."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.store.queueing.publishing.pending_confirm import (
    CONFIRMED,
    DUPLICATE,
    REFUSED,
    UNROUTED,
    ConfirmWaiter,
    ConfirmWindow,
    PendingConfirm,
)


def pending_confirm(first, count, done=None):
    return PendingConfirm(first, count, 0, done or (lambda _: None))


def codes(runs):
    return [run.outcome for run in runs for _ in range(run.count)]


NOTES = st.lists(
    st.tuples(st.sets(st.integers(0, 7)).map(sorted), st.sampled_from([DUPLICATE, CONFIRMED, REFUSED])), max_size=6
)


@pytest.mark.slow
@given(NOTES)
def test_highest_ranked_outcome_wins_when_queues_disagree(notes):
    batch, expected = pending_confirm(10, 8), [UNROUTED] * 8
    for positions, outcome in notes:
        batch.note(positions, outcome)
        for position in positions:
            expected[position] = max(expected[position], outcome)
    runs = list(batch.outcomes())
    assert codes(runs) == expected
    assert [run.first for run in runs] == [10 + sum(each.count for each in runs[:at]) for at in range(len(runs))]
    assert all(before[2:] != after[2:] for before, after in itertools.pairwise(runs))


def test_pending_confirm_completes_after_its_last_waiter():
    completed = []
    batch = pending_confirm(1, 2, completed.append)
    batch.wait()
    batch.wait()
    batch.close()
    batch.close()
    assert (completed, batch.finished) == ([], False)
    batch.close()
    assert (completed, batch.finished) == ([batch], True)


def test_messages_lost_by_a_queue_are_refused_with_the_reason():
    batch = pending_confirm(1, 3)
    batch.wait()
    batch.note(range(3), CONFIRMED)
    ConfirmWaiter(batch, [1, 2]).failed("it crashed")
    batch.close()
    first, second = batch.outcomes()
    assert (first.count, first.outcome, first.reason) == (1, CONFIRMED, "")
    assert (second.count, second.outcome, second.reason) == (2, REFUSED, "it crashed")
    assert batch.broken == {1, 2}


def test_confirms_are_emitted_in_order_with_adjacent_ranges_merged():
    window = ConfirmWindow()
    batches = [pending_confirm(1, 3), pending_confirm(4, 2), pending_confirm(6, 1)]
    for batch in batches:
        batch.note(range(batch.count), CONFIRMED)
        window.add(batch)
    batches[1].close()
    assert (window.take(), window.count) == ([], 6)
    batches[0].close()
    (run,) = window.take()
    assert (run.first, run.count, run.outcome) == (1, 5, CONFIRMED)
    assert window.count == 1
    batches[2].close()
    assert codes(window.take()) == [CONFIRMED]
    assert window.count == 0


def test_refusals_with_different_reasons_are_not_merged():
    window = ConfirmWindow()
    for first, reason in ((1, "full"), (2, "full"), (3, "other")):
        batch = pending_confirm(first, 1)
        batch.note([0], REFUSED, reason)
        window.add(batch)
        batch.close()
    assert [(run.first, run.count, run.reason) for run in window.take()] == [(1, 2, "full"), (3, 1, "other")]
