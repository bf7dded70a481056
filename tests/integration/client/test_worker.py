"""`Store.worker` and `Consumer.stop` against a real Store."""

import asyncio
import sys
import threading
import time
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from unittest.mock import Mock

import pytest

from forebay.client import ArgumentError, ClosedError, ConsumeSettings, NotFoundError, Store
from forebay.client.store import job_series
from forebay.client.store import worker as worker_module
from support.client.job_queues import fill, remaining, until_empty
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
async def store(shared_store, broker):
    async with Store.connect(shared_store.address) as store:
        yield store


async def status(store, queue="jobs"):
    return (await store.queue(queue)).status


class AsyncCallable:
    def __init__(self, function):
        self._function = function

    async def __call__(self, job):
        await asyncio.sleep(0)
        self._function(job)


HANDLERS = {
    "plain": lambda function: function,
    "async": lambda function: partial(AsyncCallable(function).__call__),
    "async object": AsyncCallable,
    "lambda that returns a coroutine": lambda function: lambda job: AsyncCallable(function)(job),
}


@pytest.mark.parametrize("wrap", HANDLERS.values(), ids=HANDLERS)
async def test_a_worker_acknowledges_on_return_and_requeues_on_an_exception(store, wrap, caplog):
    await fill(store, 3, "limited")
    seen = []

    def handle(job):
        seen.append((int(job.body), job.deliveries))
        if job.body == b"1":
            raise RuntimeError("cannot handle it")
        if job.body == b"2":
            job.reject()

    async with store.worker("limited", wrap(handle), strict_order=True):
        await until_empty(store, "limited")
    assert seen == [(0, 0), (1, 0), (1, 1), (1, 2), (2, 0)]
    assert sorted(body for body, _ in await remaining(store, "failed")) == [1, 2]
    assert caplog.text.count("RuntimeError: cannot handle it") == 3


async def test_plain_handlers_run_in_parallel_up_to_the_concurrency(store):
    await fill(store, 12)
    together, threads = threading.Barrier(4, timeout=60), set()

    def handle(_job):
        threads.add(threading.current_thread())
        together.wait()

    async with store.worker("jobs", handle, concurrency=4, prefetch=12):
        await until_empty(store)
    assert len(threads) == 4
    await eventually(lambda: not any(thread.is_alive() for thread in threads))


async def test_a_second_worker_gets_its_share_of_the_backlog(store):
    await fill(store, 100)
    release, first, second = asyncio.Event(), [], []

    async def hold(job):
        first.append(job)
        await release.wait()

    async with store.worker("jobs", hold, concurrency=2):
        await eventually(lambda: len(first) == 2)
        async with store.worker("jobs", AsyncCallable(second.append)):
            await eventually(lambda: len(second) == 98)
        release.set()
    assert await remaining(store) == []


async def test_a_stopping_worker_finishes_its_jobs_and_takes_no_others(store):
    await fill(store, 5)
    releases, started = [asyncio.Event(), asyncio.Event()], []

    async def handle(job):
        started.append(job)
        await releases[int(job.body)].wait()

    async def holds_only_the_last_job():
        queue = await status(store)
        return (queue.ready, queue.unacked) == (3, 1)

    async with store.worker("jobs", handle, concurrency=2) as worker:
        await eventually(lambda: len(started) == 2)
        worker.stop()
        releases[0].set()
        await eventually(holds_only_the_last_job)
        releases[1].set()
    assert await remaining(store) == [(2, 0), (3, 0), (4, 0)]


@pytest.mark.parametrize("plain", [True, False])
async def test_a_job_returns_to_the_queue_at_the_shutdown_timeout(store, plain, caplog):
    await fill(store, 2)
    started, release = threading.Event(), threading.Event()

    def block(_job):
        started.set()
        release.wait()

    async def wait(_job):
        started.set()
        await asyncio.Event().wait()

    async with store.worker("jobs", block if plain else wait, shutdown_timeout=0.01):
        await eventually(started.is_set)
    release.set()
    assert await remaining(store) == [(0, 1), (1, 0)]
    assert "stopping before all jobs have finished" in caplog.text


async def test_handler_calling_exit_ends_the_worker_and_requeues_the_job(store):
    await fill(store, 1)
    with pytest.raises(SystemExit, match="3"):
        await store.worker("jobs", lambda _job: sys.exit(3)).run()
    assert await remaining(store) == [(0, 1)]


async def test_a_handler_that_exits_during_a_stop_lets_the_other_jobs_finish(store):
    await fill(store, 2)
    exiting = asyncio.Event()

    async def handle(job):
        if job.body == b"1":
            worker.stop()
            exiting.set()
            raise Abort
        await exiting.wait()

    worker = store.worker("jobs", handle, concurrency=2)
    with pytest.raises(Abort):
        await worker.run()
    assert await remaining(store) == [(1, 1)]


class Abort(BaseException):
    """Like `SystemExit`, but a failing test does not end the test run."""


async def fail_in_a_task_group():
    """The group cancels the calling task, which must not end a worker."""

    async def fail():
        await asyncio.sleep(0)
        raise RuntimeError("a subtask failed")

    async with asyncio.TaskGroup() as group:
        group.create_task(fail())


async def test_job_is_retried_if_its_task_group_fails_or_its_task_is_canceled(store):
    await fill(store, 1)
    attempts = []

    async def handle(job):
        attempts.append(job.deliveries)
        if job.deliveries == 0:
            await fail_in_a_task_group()
        if job.deliveries == 1:
            asyncio.current_task().cancel()
            await asyncio.sleep(0)
        with suppress(ExceptionGroup):
            await fail_in_a_task_group()

    async with store.worker("jobs", handle, strict_order=True):
        await until_empty(store)
    assert attempts == [0, 1, 2]


async def test_a_stop_is_graceful_in_a_task_whose_task_group_failed_earlier(store):
    await fill(store, 1)

    async def handle(_job):
        worker.stop()
        await status(store)

    async def main():
        with suppress(ExceptionGroup):
            await fail_in_a_task_group()
        await worker.run()

    worker = store.worker("jobs", handle)
    await asyncio.create_task(main())
    assert await remaining(store) == []


async def test_a_message_that_always_fails_is_retried_slowly_in_strict_order(store, monkeypatch):
    monkeypatch.setattr(worker_module, "SLOW_RETRY_SECONDS", 3600)
    await fill(store, 1)
    attempts = []

    async def fail(job):
        attempts.append(job)
        raise asyncio.CancelledError

    async with store.worker("jobs", fail, shutdown_timeout=0.2, strict_order=True):
        await eventually(lambda: len(attempts) > worker_module.QUICK_RETRIES)
    assert [job.settled for job in attempts] == [True] * worker_module.QUICK_RETRIES + [False]


async def test_a_worker_on_an_unknown_queue_fails_and_cannot_run_again(store, shared_store):
    worker = store.worker("absent", print)
    with pytest.raises(NotFoundError, match=shared_store.address):
        await worker.run()
    with pytest.raises(ClosedError, match="only once"):
        await worker.run()


def wait_for_acks(broker, before, count):
    """Block the caller's event loop until the Store has counted the acknowledgements."""
    deadline = time.monotonic() + 30
    while broker.queue("jobs").status.counters.acked < before + count:
        assert time.monotonic() < deadline
        time.sleep(0.01)


async def test_acks_are_sent_even_if_the_consumer_loop_never_awaits(store, broker):
    await fill(store, 10)
    before = (await status(store)).counters.acked
    async with store.consume("jobs") as jobs:
        async for job in jobs:
            number = int(job.body)
            wait_for_acks(broker, before, number)
            job.ack()
            if number == 9:
                jobs.stop()


async def test_acks_are_sent_even_if_an_async_handler_never_awaits(store, broker):
    await fill(store, 10)
    before, done = (await status(store)).counters.acked, []

    async def handle(job):
        wait_for_acks(broker, before, int(job.body))
        done.append(job.deliveries)

    async with store.worker("jobs", handle, concurrency=10):
        await eventually(lambda: len(done) == 10)
    assert done == [0] * 10


async def test_consumer_stop_ends_the_iteration_but_still_sends_acks(store):
    await fill(store, 3)
    async with store.consume("jobs") as jobs:
        async for job in jobs:
            jobs.stop()
            job.ack()
        assert await jobs.read() == []
        assert await jobs.flush()
    assert await remaining(store) == [(1, 0), (2, 0)]


async def test_stop_loses_no_message_that_was_acknowledged_automatically(store):
    await fill(store, 50)
    seen = []
    async with store.consume("jobs", prefetch=5, no_ack=True) as jobs:
        async for job in jobs:
            jobs.stop()
            seen.append(int(job.body))
    assert len(seen) < 50
    assert seen + [body for body, _ in await remaining(store)] == list(range(50))


def test_stop_wakes_a_blocking_consumer_from_another_thread(broker):
    with broker.consume("jobs") as jobs:
        stopping = threading.Timer(0.05, jobs.stop)
        stopping.start()
        assert list(jobs) == []
        stopping.join()


async def test_an_acknowledgement_after_close_is_reported(store, caplog):
    await fill(store, 1)
    async with store.consume("jobs") as jobs:
        [job] = await jobs.read()
    job.ack()
    assert "closed or disconnected before its acknowledgements were confirmed" in caplog.text
    assert not await jobs.flush()


async def test_delivery_repr_omits_the_body_and_headers(store):
    await store.publish("jobs", "secret", headers={"kind": "mail"})
    async with store.consume("jobs", prefetch=65535) as jobs:
        [job] = await jobs.read()
    assert (job.address, job.headers, job.body) == ("jobs", {"kind": "mail"}, b"secret")
    assert repr(job) == f"<Delivery address='jobs' position={job.position} deliveries=0 bytes=6 settled=False>"


async def test_prefetch_bytes_limits_buffered_but_not_unacknowledged_messages(store):
    await fill(store, 200, size=10_000)
    taken, largest = [], 0
    async with store.consume("jobs", settings=ConsumeSettings(prefetch_bytes=50_000)) as jobs:
        while len(taken) < 200:
            batch = await jobs.read()
            taken, largest = taken + batch, max(largest, len(batch))
    assert [int(job.body) for job in taken] == list(range(200))
    assert largest <= 6


async def test_forced_exit_within_the_shutdown_abandons_the_job(store, monkeypatch):
    await fill(store, 1)

    def interrupt(*_args, **_options):
        monkeypatch.undo()
        raise worker_module.ForcedExit(130)

    async def handle(_job):
        worker.stop()
        monkeypatch.setattr(worker_module, "asyncio", Mock(wraps=asyncio, timeout=interrupt))
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()

    worker = store.worker("jobs", handle)
    with pytest.raises(worker_module.ForcedExit):
        await worker.run()
    assert await remaining(store) == [(0, 1)]


@pytest.fixture
async def own_queue(store):
    """A queue that is deleted afterwards, with the messages that still wait for their delay."""
    await store.declare_queue("own")
    await store.bind("amq.topic", "own", "own")
    yield "own"
    await store.delete_queue("own")


@pytest.mark.parametrize("prefetch", [2, 20])
async def test_failing_jobs_wait_while_later_ones_proceed(store, own_queue, prefetch):
    await fill(store, 20, own_queue)
    seen = []

    def handle(job):
        seen.append(int(job.body))
        if int(job.body) % 4 == 0:
            raise RuntimeError

    async with store.worker(own_queue, handle, concurrency=2, prefetch=prefetch):
        await eventually(lambda: len(set(seen)) == 20)
    assert [number for number, _ in await remaining(store, own_queue)] == list(range(0, 20, 4))


async def test_own_loop_with_backoff_gets_past_a_job_that_it_requeues(store, own_queue):
    await fill(store, 2, own_queue)
    async with store.consume(own_queue, prefetch=1, backoff=True) as jobs:
        async for job in jobs:
            if job.body == b"1":
                break
            assert job.deliveries < 5
            job.requeue()


def test_strict_order_needs_one_job_at_a_time():
    with pytest.raises(ArgumentError, match="one job at a time"):
        Store.connect("127.0.0.1:1").worker("jobs", print, prefetch=2, strict_order=True)


@pytest.mark.quick
async def test_thread_takes_waiting_jobs_in_fresh_contexts_until_the_worker_stops(store, monkeypatch):
    monkeypatch.setattr(job_series, "SERIES_SECONDS", 3600)
    await fill(store, 20)
    variable, seen = ContextVar("previous", default=None), []

    def handle(job):
        seen.append(variable.get())
        variable.set(job)
        if job.body == b"9":
            worker.stop()

    worker = store.worker("jobs", handle, prefetch=20)
    worker._threads.run = handoffs = Mock(wraps=worker._threads.run)
    await worker.run()
    assert (seen, handoffs.call_count) == ([None] * 10, 1)
    assert await remaining(store) == [(number, 0) for number in range(10, 20)]


@pytest.mark.quick
async def test_finished_jobs_are_acknowledged_while_the_next_one_blocks_their_thread(store):
    await fill(store, 5)
    release = threading.Event()

    async def holds_only_the_last_job():
        return len(await remaining(store)) == 1

    async with store.worker("jobs", lambda job: job.body != b"4" or release.wait(), prefetch=5):
        await eventually(holds_only_the_last_job)
        release.set()


async def test_acknowledgements_are_reported_together_at_a_flush(store, monkeypatch):
    monkeypatch.setattr("forebay.client.store.settlement_sender.REPORT_SECONDS", 3600)
    await fill(store, 20)
    async with store.consume("jobs", prefetch=1) as jobs:
        for _ in range(20):
            [job] = await jobs.read()
            job.ack()
        await until_empty(store)
        assert jobs._sender.buffer.durable < 20
        assert await jobs.flush()
        assert jobs._sender.buffer.durable == 20


async def test_idle_consumer_learns_that_its_last_acknowledgements_are_durable(store):
    await fill(store, 3)
    async with store.consume("jobs", prefetch=1) as jobs:
        for _ in range(3):
            [job] = await jobs.read()
            job.ack()
        await eventually(lambda: jobs._sender.buffer.durable == 3)
