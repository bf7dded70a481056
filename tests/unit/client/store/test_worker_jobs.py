"""A worker's job tracker learns what the Store reports. The tracker and the buffers are fakes."""

from unittest.mock import Mock

import pytest

from forebay.client.store.worker_jobs import WorkerJobs
from forebay.pb.store.v1 import store_pb2 as pb


def test_durable_settlements_reach_the_tracker():
    jobs = WorkerJobs(Mock(), Mock(), lambda: 0, ack_frees_key=True)
    jobs.tracker = Mock()
    response = pb.ConsumeResponse(settled=[pb.Settled(first=1, count=2)])
    jobs.update(response)
    jobs.tracker.confirm.assert_called_once_with(response.settled)


@pytest.mark.parametrize(
    ("reservation_seconds", "is_lost", "releases"), [(5, False, True), (0, False, False), (5, True, False)]
)
def test_unstarted_jobs_are_released_only_on_a_stream_that_works(reservation_seconds, is_lost, releases):
    settlements = Mock(lost=is_lost)
    jobs = WorkerJobs(Mock(), Mock(buffer=settlements), lambda: 0, ack_frees_key=True)
    jobs.tracker = Mock(reservation_seconds=reservation_seconds)
    jobs.release_unstarted()
    assert (settlements.stop_deliveries.called, jobs.tracker.release.called) == (releases, releases)
