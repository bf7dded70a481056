"""A peer's counters stay balanced under any sequence of operations."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.peering.peer_counters import PeerCounters

OPERATIONS = {
    "offer": lambda counters, n: counters.offer(n),
    "send": lambda counters, n: counters.send(min(n, counters.queued + counters.deferred)),
    "give_back": lambda counters, n: counters.requeue(min(n, counters.in_flight)),
    "accept": lambda counters, n: counters.accept(min(n, counters.in_flight), 10 * n),
    "refuse": lambda counters, n: counters.refuse(min(n, counters.in_flight), n),
    "reject": lambda counters, n: counters.reject(min(n, counters.in_flight), 10 * n),
    "defer": lambda counters, n: counters.defer(min(n, counters.in_flight), n),
    "bury": lambda counters, n: counters.dead_letter(min(n, counters.in_flight)),
    "lose": lambda counters, n: counters.lose(min(n, counters.in_flight), "missing"),
    "recall": lambda counters, n: counters.recall(min(n, counters.deferred)),
    "expire": lambda counters, n: counters.expire(min(n, counters.queued)),
    "drop": lambda counters, n: counters.drop(min(n, counters.queued), "limit-bytes"),
    "replay": lambda counters, n: counters.replay(min(n, counters.dead_kept)),
}


@pytest.mark.slow
@given(st.lists(st.tuples(st.sampled_from(sorted(OPERATIONS)), st.integers(0, 50))))
def test_peer_counters_stay_balanced_and_non_negative_under_any_operations(operations):
    counters = PeerCounters()
    for name, count in operations:
        OPERATIONS[name](counters, count)
        assert counters.imbalance == 0
        assert min(counters.queued, counters.deferred, counters.in_flight, counters.dead_kept) >= 0


def test_imbalance_reports_inconsistent_peer_counters():
    counters = PeerCounters()
    counters.offer(3)
    counters.accepted += 1
    assert counters.imbalance == -1


def test_recovery_moves_deferred_and_dead_lettered_counts_out_of_queued():
    counters = PeerCounters()
    counters.offer(10)
    counters.recover(deferred=3, dead=2)
    assert (counters.queued, counters.deferred, counters.dead_lettered, counters.offered) == (5, 3, 2, 10)
    assert counters.imbalance == 0


def test_dead_letters_that_redis_lost_are_offered_again():
    counters = PeerCounters()
    counters.offer(10)
    counters.recover(deferred=0, dead=4)
    counters.recover(deferred=0, dead=1)
    assert (counters.queued, counters.offered, counters.dead_lettered, counters.dead_kept) == (9, 13, 4, 1)
    assert counters.imbalance == 0


def test_send_decrements_the_deferred_counter_when_nothing_is_queued():
    counters = PeerCounters()
    counters.offer(1)
    counters.send(1)
    counters.defer(1, 100)
    counters.send(1)
    assert (counters.queued, counters.deferred, counters.in_flight) == (0, 0, 1)


@pytest.mark.parametrize("reason", ["limit-bytes", "missing"])
def test_drops_are_counted_by_reason(reason):
    counters = PeerCounters()
    counters.offer(2)
    counters.drop(2, reason)
    assert counters.dropped[reason] == 2
    assert counters.settled == 2
