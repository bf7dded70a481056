"""Queued, scheduled and in-flight jobs survive a restart; finished jobs are not restored."""

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.outcome import FailureCause
from support.announcer.dispatcher_harness import RESPONSE, failure, spec
from support.announcer.persisted_jobs import loaded, name, run_incarnation
from support.common.eventually import eventually
from support.spill.damage import on_keys

pytestmark = pytest.mark.slow


async def wait_until_loaded(instance):
    await eventually(loaded(instance))
    return instance


@pytest.fixture(params=[True, False], ids=["stopped", "killed"])
def clean(request):
    return request.param


async def test_queued_jobs_are_restored_in_order_after_a_restart(valkey, clock, clean):
    async with run_incarnation(valkey.url, clock, clean=clean) as first:
        await wait_until_loaded(first)
        for torrent in "abc":
            first.handle_announce(torrent)
            clock.advance(0.001)
        await first.store.sync()
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.queued() == ["a", "b", "c"]
        assert second.core.jobs.pending.count == 3


async def test_scheduled_jobs_keep_their_due_times_across_a_restart(valkey, clock, clean):
    async with run_incarnation(valkey.url, clock, clean=clean) as first:
        await wait_until_loaded(first)
        for torrent, wait in {"later": 300.0, "soon": 60.0}.items():
            first.handle_announce(torrent)
            first.core.finish_job(first.take(), failure(wait=wait), first.now)
        await first.store.sync()
    clock.advance(20)
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.scheduled() == [("soon", 40.0), ("later", 280.0)]
        clock.advance(40)
        second.core.tick(second.now)
        assert second.queued() == ["soon"]


async def test_job_that_became_due_during_downtime_is_queued_immediately(valkey, clock, clean):
    async with run_incarnation(valkey.url, clock, clean=clean) as first:
        await wait_until_loaded(first)
        first.handle_announce("late")
        first.core.finish_job(first.take(), failure(wait=60.0), first.now)
        await first.store.sync()
    clock.advance(3600)
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        second.core.tick(second.now)
        assert second.queued() == ["late"]


async def test_tracker_retry_delay_applies_to_other_clients_after_a_restart(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce("torrent", "one")
        first.core.finish_job(first.take(), failure(wait=300.0), first.now)
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        second.handle_announce("torrent", "other")
        assert second.queued() == []


async def test_in_flight_jobs_are_restored_after_a_crash_but_finished_jobs_are_not(valkey, clock):
    async with run_incarnation(valkey.url, clock, clean=False) as first:
        await wait_until_loaded(first)
        for torrent in ("done", "flying", "queued"):
            first.handle_announce(torrent)
            clock.advance(0.001)
        first.core.finish_job(first.take(), RESPONSE, first.now)
        assert name(first.take()) == "flying"
        await first.store.sync()
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.queued() == ["flying", "queued"]


async def test_job_attempt_count_survives_a_restart(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce()
        first.core.finish_job(first.take(), failure(), first.now)
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        (job,) = second.core.jobs.schedule
        assert job.attempt == 2


async def test_waiting_event_replaces_the_in_flight_announce_after_a_crash(valkey, clock):
    async with run_incarnation(valkey.url, clock, clean=False) as first:
        await wait_until_loaded(first)
        first.handle_announce(event=Event.STARTED)
        assert first.take()
        first.handle_announce(event=Event.COMPLETED)
        await first.store.sync()
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.take().announce.event is Event.COMPLETED


async def test_job_canceled_by_a_stopped_event_is_not_restored(valkey, clock):
    async with run_incarnation(valkey.url, clock, clean=False) as first:
        await wait_until_loaded(first)
        first.handle_announce(event=Event.STARTED)
        await first.store.sync()
        first.handle_announce(event=Event.STOPPED)
        await first.store.sync()
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.queued() == []
        assert second.core.jobs.pending.count == 0


async def test_announce_does_not_duplicate_a_restored_job(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce()
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        second.handle_announce()
        assert second.core.jobs.queue.depth == 1


async def test_jobs_created_before_loading_are_merged_with_persisted_jobs(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce("old")
        first.handle_announce("both")
    async with run_incarnation(valkey.url, clock) as second:
        second.handle_announce("new")
        second.handle_announce("both")
        await wait_until_loaded(second)
        assert sorted(second.queued()) == ["both", "new", "old"]
    async with run_incarnation(valkey.url, clock) as third:
        await wait_until_loaded(third)
        assert sorted(third.queued()) == ["both", "new", "old"]


@pytest.mark.parametrize("specs", [[], [spec("f0", "http://other.example/announce")]], ids=["gone", "changed"])
async def test_jobs_of_a_removed_or_changed_forwarder_are_retained(valkey, clock, specs):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce("waiting")
        first.handle_announce("retried")
        first.core.finish_job(first.take(), failure(wait=60.0), first.now)
    async with run_incarnation(valkey.url, clock, forwarders=0) as second:
        second.specs = specs
        second.configure()
        await wait_until_loaded(second)
        assert len(second.queued()) == 2 * len(specs)
        await second.store.sync()
    async with run_incarnation(valkey.url, clock) as third:
        await wait_until_loaded(third)
        assert third.core.jobs.pending.count == 2


@pytest.mark.parametrize("keys", ["*", "*:T", "*:V"])
async def test_jobs_that_a_running_redis_lost_are_written_again(valkey, clock, keys):
    async def rewritten():
        return await valkey.command("EXISTS", "forebay:{announcer/uid/jobs}:T", "forebay:{announcer/uid/jobs}:V") == 2

    async with run_incarnation(valkey.url, clock, clean=False) as first:
        await wait_until_loaded(first)
        first.handle_announce()
        await first.store.sync()
        await on_keys(valkey, keys, "DEL")
        await first.spill.verify()
        await eventually(rewritten)
        assert first.store.losses.entries == (keys != "*:T")
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.queued() == ["torrent"]


async def test_restored_jobs_beyond_the_queue_size_are_deferred(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        for torrent in "abc":
            first.handle_announce(torrent)
            clock.advance(0.001)
    async with run_incarnation(valkey.url, clock, queue_size=2) as second:
        await wait_until_loaded(second)
        assert second.queued() == ["a", "b"]
        assert second.scheduled() == [("c", 10.0)]


async def test_jobs_older_than_three_hours_are_not_restored(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce()
    clock.advance(3 * 3600 + 1)
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.core.jobs.pending.count == 0


async def test_jobs_of_a_disabled_forwarder_are_not_restored(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce()
    async with run_incarnation(valkey.url, clock) as second:
        second.core.forwarders.get("f0").disable(FailureCause.RETRY_NEVER, "never")
        await wait_until_loaded(second)
        assert second.core.jobs.pending.count == 0


async def test_jobs_spanning_several_batches_are_all_restored_and_deleted(valkey, clock):
    async with run_incarnation(valkey.url, clock, clean=False) as first:
        await wait_until_loaded(first)
        for number in range(2500):
            first.handle_announce(f"t{number}")
        await first.store.sync()
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert len(second.queued()) == 2500
        while job := second.take():
            second.core.finish_job(job, RESPONSE, second.now)
        await second.store.sync()
    assert await valkey.command("EXISTS", "forebay:{announcer/uid/jobs}:T") == 0


async def test_restored_jobs_wake_the_workers(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce()
    async with run_incarnation(valkey.url, clock) as second:
        woken = []
        second.core.wake = lambda: woken.append(second.queued())
        await wait_until_loaded(second)
        assert ["torrent"] in woken


async def test_corrupt_job_record_is_skipped_on_restore(valkey, clock):
    async with run_incarnation(valkey.url, clock) as first:
        await wait_until_loaded(first)
        first.handle_announce("sound")
    await valkey.command("ZADD", "forebay:{announcer/uid/jobs}:T", 5, "damaged")
    await valkey.command("HSET", "forebay:{announcer/uid/jobs}:V", "damaged", "nonsense")
    async with run_incarnation(valkey.url, clock) as second:
        await wait_until_loaded(second)
        assert second.queued() == ["sound"]
