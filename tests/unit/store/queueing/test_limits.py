"""Queue length limits: how many messages fit, and how many are in excess."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.store.queueing import limits
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.spec import QueueSpec

EMPTY = QueueDepth(0, 0, 0, 0)


def spec(**limits):
    return QueueSpec("q", "uid", **limits)


def test_queue_without_limits_accepts_all_messages():
    assert not limits.has_limit(spec())
    assert limits.count_fitting(spec(), QueueDepth(1 << 40, 1 << 50, 0, 0), [1, 2, 3]) == 3
    assert limits.excess(spec(), QueueDepth(1 << 40, 1 << 50, 0, 0), 1) == 0


def test_max_length_determines_fitting_and_excess_message_counts():
    assert limits.count_fitting(spec(max_length=3), QueueDepth(1, 9, 0, 0), [5, 5, 5, 5]) == 2
    assert limits.count_fitting(spec(max_length=3), QueueDepth(3, 9, 0, 0), [5]) == 0
    assert limits.count_fitting(spec(max_length=0), EMPTY, [1]) == 0
    assert limits.excess(spec(max_length=3), QueueDepth(5, 9, 0, 0), 9) == 2
    assert limits.excess(spec(max_length=3), QueueDepth(3, 9, 0, 0), 9) == 0


def test_max_bytes_determines_fitting_and_excess_message_counts():
    assert limits.count_fitting(spec(max_bytes=10), EMPTY, [4, 6, 1]) == 2
    assert limits.count_fitting(spec(max_bytes=10), EMPTY, [11]) == 0
    assert limits.excess(spec(max_bytes=10), QueueDepth(5, 30, 0, 0), 6) == 3
    assert limits.excess(spec(max_bytes=10), QueueDepth(5, 11, 0, 0), 6) == 1


def test_unacknowledged_messages_count_toward_limits_only_if_configured():
    depth = QueueDepth(1, 1, 2, 2)
    assert limits.count_fitting(spec(max_length=3), depth, [1, 1, 1]) == 2
    assert limits.count_fitting(spec(max_length=3, count_unacked=True), depth, [1, 1, 1]) == 0
    assert limits.excess(spec(max_length=1, count_unacked=True), depth, 1) == 1
    assert limits.excess(spec(max_length=1, count_unacked=True), QueueDepth(0, 0, 2, 2), 1) == 0


@pytest.mark.slow
@given(
    st.lists(st.integers(0, 20), max_size=30),
    st.none() | st.integers(0, 10),
    st.none() | st.integers(0, 100),
)
def test_dropping_the_excess_meets_the_limits_without_dropping_too_much(sizes, length, max_bytes):
    limited = spec(max_length=length, max_bytes=max_bytes)
    left = list(sizes)

    def over(rest):
        return (length is not None and len(rest) > length) or (max_bytes is not None and sum(rest) > max_bytes)

    while count := limits.excess(limited, QueueDepth(len(left), sum(left), 0, 0), max(sizes, default=0)):
        assert over(left[count - 1 :])
        del left[:count]
    assert not left or not over(left)


def test_refusal_reason_names_the_queue_and_its_limits():
    assert "queue q is full (3 messages and 10 bytes)" in limits.refusal_reason(spec(max_length=3, max_bytes=10))
    assert "(10 bytes)" in limits.refusal_reason(spec(max_bytes=10))
