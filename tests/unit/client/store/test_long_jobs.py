"""The credit of a consumer whose streams a proxy cuts at a size limit."""

import pytest

from forebay.client.store import long_jobs
from forebay.client.store.long_jobs import LongJobGuard
from forebay.pb.store.v1 import store_pb2 as pb


def acknowledge(guard, number):
    """Return the credit that is sent with an acknowledgement."""
    request = pb.ConsumeRequest(credit=1, settlements=[pb.Settlement(first=number, count=1)])
    guard.adjust(request)
    return request.credit


def guard_after(streams, *, may_be_cut=True):
    """Return a guard whose stream has begun with a redelivery, after streams with these numbers of requests."""
    guard = LongJobGuard()
    for requests in streams:
        for _ in range(requests):
            acknowledge(guard, 2)
        guard.note_failure(may_be_cut=may_be_cut)
    guard.note_response(pb.ConsumeResponse(deliveries=[pb.Delivery(number=1, deliveries=1)]))
    return guard


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    monkeypatch.setattr(long_jobs, "MIN_LIMIT_BYTES", 500)


def test_second_half_of_a_stream_waits_for_the_interrupted_job():
    guard = guard_after([101, 101])
    assert [acknowledge(guard, 2) for _ in range(52)] == [1] * 50 + [0, 0]
    assert [acknowledge(guard, 1), acknowledge(guard, 3)] == [3, 1]


@pytest.mark.parametrize(
    ("streams", "may_be_cut"), [([100], True), ([100, 60], True), ([10, 10], True), ([100, 100], False)]
)
def test_other_failures_withhold_no_credit(streams, may_be_cut):
    guard = guard_after(streams, may_be_cut=may_be_cut)
    assert all(acknowledge(guard, 2) for _ in range(200))
