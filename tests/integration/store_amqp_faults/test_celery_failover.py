"""A Celery worker and a producer keep working when the primary of a mirrored Store is killed."""

import sys
from contextlib import ExitStack

import pytest

from support.common.environment import TESTS
from support.common.eventually import eventually
from support.common.processes import Running
from support.store.pods import StorePods

pytestmark = pytest.mark.slow

APPLICATION = "integration.store_amqp_faults.celery_app"
HELD = 20
"""The number of the task that the worker holds during the failover, with a backlog behind it."""


@pytest.fixture
async def pods(tmp_path):
    pods = StorePods(tmp_path)
    pods.enable_amqp()
    try:
        await pods.start()
        await pods.wait_in_sync()
        yield pods
    finally:
        await pods.close()


async def test_celery_runs_every_confirmed_task_across_a_failover(pods, tmp_path):
    def recorded(name: str) -> set[int]:
        (tmp_path / name).touch()
        return set(map(int, (tmp_path / name).read_text().split()))

    def start(name: str, url: str, *arguments: str) -> Running:
        environment = {"PYTHONPATH": str(TESTS), "RECORDS": str(tmp_path), "BROKER_URL": url, "HELD": str(HELD)}
        process = Running([sys.executable, "-m", *arguments], tmp_path / f"{name}.log", environment)
        stack.callback(lambda: print(process.tail(40)))  # noqa: T201
        stack.callback(process.kill)
        return process

    with ExitStack() as stack:
        # Each knows one mirror. After the failover, one of them is on the primary and the other is still relayed.
        first, second = (mirror.amqp_url for mirror in pods.mirrors())
        start("worker", first, "celery", "--app", APPLICATION, "worker", "--pool=prefork", "--concurrency=1")
        producer = start("producer", second, APPLICATION)
        await eventually(lambda: HELD in recorded("started") and len(recorded("confirmed")) > 3 * HELD)

        killed = pods.holder
        await pods.primary.kill()
        await pods.wait_for_failover(killed)
        (tmp_path / "release").touch()
        before = len(recorded("confirmed"))
        await eventually(lambda: len(recorded("confirmed")) > before + 20)
        (tmp_path / "stop").touch()
        await eventually(lambda: not producer.running)

        assert producer.status == 0
        await eventually(lambda: recorded("confirmed") <= recorded("done"))
