"""The record of expired positions, against a model of the queue."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.msgstore.queue_index.marks import QueueMarks
from forebay.store.backing.positions import merged
from forebay.store.queueing.claims import expired_positions
from forebay.store.queueing.claims.expired_positions import ExpiredPositions

SIZE, LIMIT = 40, 4
POSITIONS = st.integers(0, SIZE - 1)


class Queue:
    """A fake queue that starts with a message at every position."""

    def __init__(self):
        self.present, self.expired, self.marks = set(range(SIZE)), set(), QueueMarks()
        self.restart()

    def restart(self):
        self.record = ExpiredPositions(self.marks.set, self.occupied)
        self.record.restore(self.marks.values())

    def occupied(self, within):
        return merged(range(each, each + 1) for each in self.present if each in within)

    def expire(self, position):
        if position in self.present:
            self.record.add([range(position, position + 1)])
            self.present.remove(position)
            self.expired.add(position)

    def commit(self, position):
        self.record.forget_before(position)
        self.present -= set(range(position))
        self.expired -= set(range(position))

    def crash_while_expiring(self, position):
        if position in self.present:
            self.record.add([range(position, position + 1)])
        self.restart()

    def lose(self, position):
        self.present.discard(position)

    def found(self):
        return {position for each in self.record.find(range(SIZE)) for position in each}


def histories(*actions):
    return st.lists(st.tuples(st.sampled_from([Queue.expire] * 6 + list(actions)), POSITIONS), max_size=40)


def run(history):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(expired_positions, "MAX_BLOCKS", LIMIT)
        queue = Queue()
        for action, position in history:
            action(queue, position)
            assert len(queue.marks.values()) <= LIMIT
        return queue


@pytest.mark.slow
@given(histories(Queue.commit, Queue.crash_while_expiring))
def test_without_a_loss_all_expired_positions_are_found_within_the_limit(history):
    queue = run(history)
    assert queue.found() == queue.expired


@pytest.mark.slow
@given(histories(Queue.commit, lambda queue, _: queue.restart(), Queue.lose, Queue.lose))
def test_a_lost_position_is_never_reported_as_expired(history):
    queue = run(history)
    assert queue.found() <= queue.expired
