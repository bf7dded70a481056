"""A worker's job tracker learns what the Store reports. The tracker and the buffers are fakes."""

from unittest.mock import Mock

from forebay.client.store.worker_jobs import WorkerJobs
from forebay.pb.store.v1 import store_pb2 as pb


def test_durable_settlements_reach_the_tracker():
    jobs = WorkerJobs(Mock(), Mock(), lambda: 0, ack_frees_key=True)
    jobs.tracker = Mock()
    response = pb.ConsumeResponse(settled=[pb.Settled(first=1, count=2)])
    jobs.update(response)
    jobs.tracker.confirm.assert_called_once_with(response.settled)
