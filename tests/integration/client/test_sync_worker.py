"""A worker in a program with threads and without asyncio."""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from inspect import signature
from queue import SimpleQueue

import pytest

from forebay.client import ClientError, ClosedError, NotFoundError, Store, run_worker
from forebay.client.sync import SyncStore

pytestmark = pytest.mark.slow


@pytest.fixture
def store(broker):
    broker.publish("jobs", "first", exchange="")
    return broker


def test_closing_finishes_the_running_job_whose_handler_uses_the_same_client(store):
    started, may_finish = threading.Event(), threading.Event()

    def handle(job):
        started.set()
        may_finish.wait()
        store.publish("jobs", "second", exchange="")

    with store.worker("jobs", handle) as worker:
        started.wait()
        worker.stop()
        may_finish.set()
    assert [each.message.body for each in store.get("jobs", 10)] == [b"second"]


def test_worker_runs_in_any_thread_until_it_is_stopped_and_only_once(store):
    worker = store.worker("jobs", lambda job: worker.stop())
    with ThreadPoolExecutor() as pool:
        pool.submit(worker.run).result()
    assert store.get("jobs") == []
    with pytest.raises(ClosedError, match="only once"):
        worker.start()


def test_failure_is_logged_and_raised(store, caplog):
    with pytest.raises(NotFoundError):
        store.worker("absent", print).run()
    assert "the worker has failed" in caplog.text


def test_exit_of_a_handler_ends_only_its_worker(store):
    with pytest.raises(SystemExit):
        store.worker("jobs", lambda job: sys.exit(3)).run()
    assert store.queue("jobs")


def test_handler_that_closes_its_own_worker_gets_an_error_instead_of_waiting_forever(store):
    errors = SimpleQueue()

    def handle(job):
        try:
            worker.close()
        except ClientError as error:
            errors.put(error)

    worker = store.worker("jobs", handle)
    worker.run()
    assert "`stop`" in str(errors.get_nowait())


def test_async_handler_is_refused(store):
    async def handle(job):
        pass

    with pytest.raises(TypeError, match=r"Store\.worker"):
        store.worker("jobs", handle)


def test_every_way_to_run_a_worker_has_all_its_options():
    options = signature(Store.worker).parameters.keys()
    assert signature(SyncStore.worker).parameters.keys() == options
    assert signature(run_worker).parameters.keys() >= options - {"self"}
