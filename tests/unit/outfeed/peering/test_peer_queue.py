"""The rules of a peer's memory queue."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.outfeed.peering.peer_queue import PeerQueue, put_back
from support.outfeed.recording_feed import tokens as some_tokens


def tokens(count, first=0):
    return [token._replace(seq=seq) for seq, token in enumerate(some_tokens(count), first)]


def seqs(queue):
    return [token.seq for token in queue]


def test_overflowing_queue_spills_its_oldest_half():
    queue = PeerQueue(10, 0.5)
    queue.push(tokens(11))
    assert seqs(queue.spilling) == [0, 1, 2, 3, 4]
    assert seqs(queue.fresh) == [5, 6, 7, 8, 9, 10]


def test_spill_fraction_sets_how_much_of_the_queue_is_spilled():
    queue = PeerQueue(9, 1 / 3)
    queue.push(tokens(10))
    assert seqs(queue.spilling) == [0, 1, 2]


def test_exactly_full_queue_spills_nothing():
    queue = PeerQueue(10, 0.5)
    queue.push(tokens(10))
    assert not queue.spilling


def test_fresh_tokens_are_taken_before_resent_tokens():
    queue = PeerQueue(10, 0.5)
    queue.resent.extend(tokens(2))
    queue.push(tokens(2, first=10))
    assert seqs(queue.take(5)) == [10, 11]
    assert seqs(queue.take(5)) == [0, 1]
    assert queue.take(5) == []


def test_overflow_is_taken_first_when_spilling_tokens_are_included():
    queue = PeerQueue(2, 0.5)
    queue.push(tokens(4))
    assert seqs(queue.spilling) == [0, 1]
    assert seqs(queue.take(9, spilling_too=True)) == [0, 1]
    assert seqs(queue.take(9, spilling_too=True)) == [2, 3]


def test_requeued_tokens_are_taken_next_in_their_original_order():
    queue = PeerQueue(10, 0.5)
    queue.push(tokens(4))
    taken = queue.take(3)
    queue.put_back(taken, tokens(2, first=20))
    assert seqs(queue.take(9)) == [0, 1, 2, 3]
    assert seqs(queue.take(9)) == [20, 21]


def test_spill_all_spills_fresh_tokens_but_not_resent_tokens():
    queue = PeerQueue(10, 0.5)
    queue.push(tokens(3))
    queue.resent.extend(tokens(2, first=20))
    queue.spill_all()
    assert seqs(queue.spilling) == [0, 1, 2]
    assert seqs(queue.resent) == [20, 21]


def test_failed_spill_batch_returns_to_the_front_of_the_queue():
    queue = PeerQueue(10, 0.5)
    queue.spilling.extend(tokens(5))
    batch = queue.take_spilling(2)
    put_back(queue.spilling, batch)
    assert seqs(queue.spilling) == [0, 1, 2, 3, 4]


@pytest.mark.parametrize(("left", "is_low"), [(3, False), (2, True), (0, True)])
def test_queue_is_running_low_at_a_quarter_of_its_size(left, is_low):
    queue = PeerQueue(8, 0.5)
    queue.push(tokens(left))
    assert queue.running_low is is_low


@pytest.mark.slow
@given(st.lists(st.integers(1, 30), max_size=20), st.integers(1, 20), st.floats(0.05, 1))
def test_queue_overflow_never_loses_duplicates_or_reorders_tokens(sizes, size, fraction):
    queue = PeerQueue(size, fraction)
    first = 0
    for count in sizes:
        queue.push(tokens(count, first=first))
        first += count
    assert seqs(queue.spilling) + seqs(queue.fresh) == list(range(first))
    assert len(queue.fresh) <= size


def test_resent_first_takes_resent_tokens_before_fresh_tokens():
    queue = PeerQueue(10, 0.5)
    queue.resent.extend(tokens(2))
    queue.push(tokens(2, first=10))
    assert seqs(queue.take(5, resent_first=True)) == [0, 1]
    assert seqs(queue.take(5, resent_first=True)) == [10, 11]
