"""Scaling of workers."""

import pytest

from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.job_queue import JobQueue
from forebay.announcer.forwarding.load_control import WorkerScaler
from forebay.announcer.forwarding.settings import ForwardingSettings
from support.announcer.dispatcher_harness import announce


def filled(jobs):
    queue = JobQueue(100)
    for number in range(jobs):
        queue.put(Job(announce(str(number)), "one", 0.0))
    return queue


def step(fill, workers, now=0.0, **settings):
    return WorkerScaler(ForwardingSettings(**settings)).step(filled(fill), workers, now)


@pytest.mark.parametrize(
    ("fill", "change"), [(39, -1), (40, 0), (59, 0), (60, 1), (100, 1)], ids=lambda value: str(value)
)
def test_workers_scale_down_below_40_and_up_from_60_percent_fill(fill, change):
    assert step(fill, workers=15) == change


@pytest.mark.parametrize(("workers", "change"), [(19, 1), (20, 0)])
def test_worker_limit_defaults_to_twice_the_base_count(workers, change):
    assert step(60, workers) == change


@pytest.mark.parametrize(("workers", "change"), [(11, 1), (12, 0)])
def test_scaling_stops_at_max_workers(workers, change):
    assert step(60, workers, max_workers=12) == change


@pytest.mark.parametrize(("workers", "change"), [(11, -1), (10, 0)])
def test_workers_never_scale_below_the_base_count(workers, change):
    assert step(0, workers) == change


@pytest.mark.parametrize("fill", [0, 39, 50, 60])
def test_workers_scale_up_to_the_base_count_at_any_fill(fill):
    assert step(fill, workers=3) == 7


@pytest.mark.parametrize("fill", [0, 50, 100])
def test_workers_above_the_limit_are_retired_at_any_fill(fill):
    assert step(fill, workers=200) == -180


def test_worker_limit_is_at_least_the_base_count():
    assert ForwardingSettings(workers=10, max_workers=3).worker_limit == 10


def test_scaler_adds_at_most_one_worker_per_second():
    scaling = WorkerScaler(ForwardingSettings())
    queue = filled(60)
    assert [scaling.step(queue, 10, now) for now in (0.0, 0.5, 0.99, 1.0, 1.5, 2.0)] == [1, 0, 0, 1, 0, 1]


def test_scaler_step_without_a_change_starts_no_cooldown():
    scaling = WorkerScaler(ForwardingSettings())
    assert scaling.step(filled(50), 10, 0.0) == 0
    assert scaling.step(filled(60), 10, 0.5) == 1


def test_scale_threshold_is_configurable():
    assert step(29, workers=10, scale_threshold=30) == 0
    assert step(30, workers=10, scale_threshold=30) == 1
