"""Problems and usage that the console derives from the status of a Store and its queues."""

import pytest

from forebay.console.kinds import KINDS
from forebay.console.kinds.queue import queue_item
from forebay.console.kinds.store import usage
from forebay.console.merge import build_snapshot
from forebay.console.source import Ref, Resource
from forebay.console.watcher import Watcher, status_problems
from forebay.pb.config.v1.config_pb2 import GetStatusResponse
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

STORE = Ref("Store", "n", "main")


@pytest.fixture
def problems(monkeypatch):
    """Return a function that polls a queue every 2 seconds, given its status by time, and returns its last problems."""

    def poll(status, seconds=90, **spec):
        watcher = Watcher(STORE, None, KINDS)
        with monkeypatch.context() as patch:
            for time in range(0, seconds, 2):
                patch.setattr("time.time", lambda time=time: time)
                watcher._record([queue_item(STORE, pb.QueueStatus(**{"name": "jobs", "consumers": 1} | status(time)))])
        return build_snapshot(KINDS, [Resource(watcher.items[0].ref, spec)], watcher.items, []).problems

    return poll


@pytest.mark.parametrize(
    ("status", "remedy"),
    [
        (lambda time: {"ready": time, "unacked": 5}, "spec.ackTimeout"),
        (lambda time: {"unacked": time}, "spec.ackTimeout"),
        (lambda time: {"ready": time}, "grant credit"),
        (lambda time: {"ready": time, "delivery_problem": "raise the limit"}, "raise the limit"),
    ],
)
def test_a_growing_backlog_without_progress_is_a_problem_with_a_remedy(problems, status, remedy):
    [problem] = problems(status)
    assert (problem.reason, problem.ref.name) == ("ConsumersStalled", "jobs")
    assert remedy in problem.remedy


def test_stall_that_the_store_reports_is_the_state_of_its_queue_and_is_not_repeated(problems):
    assert queue_item(STORE, pb.QueueStatus(state=pb.QUEUE_STATE_RUNNING, stall="no credit")).state == "stalled"
    assert not problems(lambda time: {"ready": time, "stall": "no credit"})


def test_a_stall_stays_reported_after_the_publishers_have_stopped(problems):
    assert problems(lambda time: {"ready": min(time, 100)}, seconds=900)


@pytest.mark.parametrize(
    "status",
    [
        pytest.param(lambda time: {"ready": time, "consumers": 0}, id="no consumer"),
        pytest.param(lambda time: {"ready": time, "consumers": int(time > 60)}, id="new consumer"),
        pytest.param(lambda time: {"ready": time, "counters": {"acked": time // 50}}, id="slow"),
        pytest.param(lambda time: {"ready": time, "counters": {"acked": time // 88}}, id="just resumed"),
        pytest.param(lambda time: {"ready": time, "counters": {"rejected": time}}, id="rejecting"),
        pytest.param(lambda time: {"ready": 3, "unacked": 1}, id="long job"),
        pytest.param(lambda time: {"ready": max(0, time - 80)}, id="burst after idle"),
    ],
)
def test_backlog_without_stalled_consumers_is_not_reported_as_a_problem(problems, status):
    assert not problems(status)


def test_job_within_the_ack_timeout_is_not_reported_as_a_stall(problems):
    assert not problems(lambda time: {"ready": time, "unacked": 1}, seconds=900, ackTimeout="4h")


@pytest.mark.parametrize(
    "status",
    [
        pytest.param(lambda time: {"ready": time, "unacked": 1, "counters": {"redelivered": time // 40}}, id="retried"),
        pytest.param(lambda time: {"ready": time}, id="nothing taken"),
    ],
)
def test_redelivery_loop_or_idle_consumer_is_a_stall_despite_a_long_ack_timeout(problems, status):
    assert problems(status, ackTimeout="4h")


def test_usage_includes_the_indexes_and_the_resident_memory():
    status = pb.GetStoreResponse(live_bytes=1, garbage_bytes=2, index_bytes=4, resident_bytes=70, resident_limit=128)
    assert usage(status) == {"memory": 0, "disk": 7, "resident": 70, "limit": 128}
    assert "resident" not in usage(pb.GetStoreResponse())


def test_replicas_alarm_is_shown_as_a_failure():
    [problem] = status_problems(STORE, GetStatusResponse(degradations=[{"reason": "ReplicasAlarm"}]))
    assert problem.health is Health.FAILED
