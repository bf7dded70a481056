"""The worker pool and its timers, on a fake clock."""

import asyncio

import pytest

from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.job_observer import NullObserver
from forebay.announcer.forwarding.outcome import FailureCause
from support.announcer.dispatcher_harness import RESPONSE, announce, failure, padded_id, spec
from support.announcer.pool_harness import running_pool
from support.common.eventually import eventually
from support.common.fake_clock import settle


async def test_worker_sends_an_announce_immediately_and_reports_the_response():
    async with running_pool() as harness:
        await harness.handle_announce()
        assert harness.upstream.requests == [("one", announce())]
        await harness.upstream.answer()
        assert harness.outcomes == [(announce(), "one", RESPONSE)]
        assert harness.pool.status().pending == 0


async def test_worker_reports_a_failure_and_records_it_as_the_last_error():
    async with running_pool() as harness:
        await harness.handle_announce()
        await harness.upstream.answer(failure(FailureCause.REJECTED))
        assert harness.outcomes == [(announce(), "one", failure(FailureCause.REJECTED))]
        assert harness.state.last_error_cause is FailureCause.REJECTED


async def test_announce_is_sent_to_all_forwarders_concurrently():
    async with running_pool(spec("a"), spec("b"), spec("c")) as harness:
        await harness.handle_announce()
        assert sorted(name for name, _ in harness.upstream.requests) == ["a", "b", "c"]


async def test_concurrent_requests_are_limited_to_the_worker_count():
    async with running_pool(workers=3) as harness:
        for number in range(10):
            await harness.handle_announce(f"t{number}")
        assert len(harness.upstream.waiting) == 3
        while harness.upstream.waiting:
            await harness.upstream.answer()
        assert len(harness.outcomes) == 10
        assert harness.upstream.max_concurrent == 3


async def test_a_retry_goes_out_at_the_first_tick_after_its_time():
    async with running_pool() as harness:
        await harness.handle_announce()
        await harness.upstream.answer(failure(wait=7.0))
        await harness.clock.run(9.9)
        assert len(harness.upstream.requests) == 1
        await harness.clock.run(0.1)
        assert len(harness.upstream.requests) == 2


async def test_pool_adds_one_worker_per_second_under_load_up_to_the_maximum():
    async with running_pool(workers=2, queue_size=100) as harness:
        for number in range(92):
            await harness.handle_announce(f"t{number}")
        counts = []
        for _ in range(4):
            await harness.clock.run(1)
            counts.append(harness.pool.workers)
        assert counts == [3, 4, 4, 4]
        assert len(harness.upstream.waiting) == 4


async def test_idle_pool_removes_one_worker_per_second_down_to_the_base():
    async with running_pool(workers=2, queue_size=10) as harness:
        for number in range(12):
            await harness.handle_announce(f"t{number}")
        await harness.clock.run(2)
        assert harness.pool.workers == 4
        while harness.upstream.waiting:
            await harness.upstream.answer()
        counts = []
        for _ in range(4):
            await harness.clock.run(1)
            counts.append(harness.pool.workers)
        assert counts == [3, 2, 2, 2]


async def test_scale_down_waits_for_a_busy_worker_to_finish():
    async with running_pool(workers=1, queue_size=10) as harness:
        for number in range(11):
            await harness.handle_announce(f"t{number}")
        await harness.clock.run(1)
        assert harness.pool.workers == 2
        for _ in range(8):
            await harness.upstream.answer()
        await harness.clock.run(1)
        assert harness.pool.workers == 2
        await harness.upstream.answer()
        assert harness.pool.workers == 1
        assert len(harness.upstream.waiting) == 1


async def test_pending_scale_down_is_canceled_when_the_queue_refills():
    async with running_pool(workers=1, queue_size=10) as harness:
        for number in range(11):
            await harness.handle_announce(f"t{number}")
        await harness.clock.run(1)
        for _ in range(8):
            await harness.upstream.answer()
        await harness.clock.run(1)
        for number in range(9):
            await harness.handle_announce(f"u{number}")
        await harness.clock.run(1)
        await harness.upstream.answer()
        assert harness.pool.workers == 2


async def test_raising_workers_ends_refusals_within_a_second():
    async with running_pool(workers=2, queue_size=10) as harness:

        def first_announce():
            return harness.dispatcher.handle_announce(announce("new"), lambda _: False, harness.clock.monotonic())

        for number in range(12):
            await harness.handle_announce(f"t{number}")
        assert first_announce() is not None
        harness.set_workers(20)
        await harness.clock.run(1)
        assert (harness.pool.workers, len(harness.upstream.waiting)) == (20, 12)
        assert first_announce() is None


async def test_lowered_limit_applies_while_the_queue_is_full():
    async with running_pool(workers=10, queue_size=100) as harness:
        for number in range(110):
            await harness.handle_announce(f"t{number}")
        harness.set_workers(2)
        await harness.clock.run(1)
        await harness.upstream.answer(number=10)
        assert (harness.pool.workers, len(harness.upstream.waiting)) == (4, 4)


async def test_raising_workers_cancels_pending_retirements():
    async with running_pool(workers=10, queue_size=100) as harness:
        for number in range(110):
            await harness.handle_announce(f"t{number}")
        for workers in (2, 12):
            harness.set_workers(workers)
            await harness.clock.run(1)
        await harness.upstream.answer(number=10)
        assert (harness.pool.workers, len(harness.upstream.waiting)) == (12, 12)


async def test_new_jobs_still_run_after_scale_down():
    async with running_pool(workers=1, queue_size=10) as harness:
        for number in range(11):
            await harness.handle_announce(f"t{number}")
        await harness.clock.run(1)
        while harness.upstream.waiting:
            await harness.upstream.answer()
        await harness.clock.run(3)
        await harness.handle_announce("late")
        assert harness.upstream.requests[-1][1].info_hash == padded_id("late")


async def test_unanswered_upstream_request_times_out_and_counts_as_a_failure():
    async with running_pool(spec(timeout=0.01), attempts=1) as harness:
        await harness.handle_announce()
        await eventually(lambda: harness.pool.status().pending == 0)
        assert harness.state.failures == 1


async def test_client_exception_neither_stops_the_worker_nor_counts_as_a_failure():
    async with running_pool(workers=1, attempts=1) as harness:
        await harness.handle_announce("one")
        await harness.upstream.answer(RuntimeError("bug"))
        assert (harness.state.failures, harness.pool.status().pending) == (0, 0)
        await harness.handle_announce("two")
        assert len(harness.upstream.waiting) == 1


@pytest.mark.slow
async def test_ten_thousand_failures_leak_no_tasks_or_jobs():
    async with running_pool(fail_threshold=0, attempts=1) as harness:
        harness.upstream.immediate_outcome = failure(FailureCause.FAILURE_REASON)
        tasks = asyncio.all_tasks()
        for number in range(10_000):
            harness.dispatcher.handle_announce(announce(f"t{number}"), lambda _: True, harness.clock.monotonic())
        while harness.pool.status().depth:
            await settle()
        assert len(harness.upstream.requests) == 10_000
        assert asyncio.all_tasks() == tasks
        assert harness.pool.status().pending == 0


async def test_worker_waits_for_persistence_before_taking_the_next_job():
    class Slow(NullObserver):
        def __init__(self):
            self.persisted = asyncio.Event()

        async def sync(self):
            await self.persisted.wait()

    async with running_pool(workers=1) as harness:
        harness.upstream.immediate_outcome = RESPONSE
        harness.dispatcher.jobs.observer = slow = Slow()
        await harness.handle_announce("one")
        await harness.handle_announce("two")
        assert len(harness.upstream.requests) == 1
        slow.persisted.set()
        await settle()
        assert len(harness.upstream.requests) == 2


async def test_woken_worker_picks_up_a_restored_job():
    async with running_pool() as harness:
        harness.dispatcher.restore(Job(announce(), "one", harness.clock.monotonic()), harness.clock.monotonic())
        harness.dispatcher.wake()
        await settle()
        assert len(harness.upstream.requests) == 1


async def test_shutdown_finishes_in_flight_requests_and_starts_no_new_ones():
    async with running_pool(workers=2) as harness:
        for number in range(5):
            await harness.handle_announce(f"t{number}")
        shutdown = asyncio.create_task(harness.pool.finish(60))
        await settle()
        await harness.upstream.answer()
        assert not shutdown.done()
        await harness.upstream.answer()
        await shutdown
        assert len(harness.upstream.requests) == 2
        assert (harness.pool.status().depth, len(harness.outcomes)) == (3, 2)


async def test_idle_pool_shuts_down_and_sends_no_further_requests():
    async with running_pool() as harness:
        await harness.pool.finish(60)
        await harness.handle_announce()
        assert harness.upstream.requests == []


async def test_shutdown_stops_waiting_for_a_request_after_the_grace_period():
    async with running_pool() as harness:
        await harness.handle_announce()
        await harness.pool.finish(0.01)
        assert len(harness.upstream.waiting) == 1
