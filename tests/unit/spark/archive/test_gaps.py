"""Missing messages become a gap that is reported until it is cleared, and the archive continues."""

import asyncio
import threading
from datetime import UTC, datetime

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.gaps import MAX_GAPS, Gap, append_gap
from forebay_spark.archive.job.reporting import to_progress
from support.spark.archived_store import BODIES, LEDGERS, archive, store
from support.spark.archives import committed_bodies, run_archive
from support.spark.jobs import run_job

__all__ = ["store"]


async def lose_two(store):
    await store.publish(*(pb.Message(address="orders", body=body) for body in (b"lost", b"lost", b"kept")))
    await store.call("ReleaseQueue", queue="orders")
    await store.call("Get", queue="orders", count=2)


def recorded(output, *options):
    gaps = run_job(None, "gaps", "--output", output, *options).details["recorded"]
    return [(gap["messages"], gap["positions"], gap["cleared"]) for gap in gaps]


@pytest.mark.slow
@pytest.mark.parametrize("kind", LEDGERS)
async def test_gap_fails_one_run_and_is_reported_until_it_is_cleared(store, tmp_path, kind):
    await archive(tmp_path, kind)
    await lose_two(store)

    (failure,) = (await archive(tmp_path, kind)).failures
    assert "lost 2 unread messages" in failure
    assert (committed_bodies(tmp_path), await store.bodies("orders")) == (sorted([*BODIES, b"kept"]), [])
    later = await archive(tmp_path, kind, "--clear-gaps-until", "2020-01-01")
    assert (later.failures, later.values["gaps"]) == ([], 1)
    assert recorded(tmp_path) == [(2, [[4, 6]], False)]

    assert recorded(tmp_path, "--clear") == [(2, [[4, 6]], True)]
    assert (await archive(tmp_path, kind)).values["gaps"] == 0


async def test_allowed_loss_is_recorded_without_failing_the_run(store, tmp_path):
    await archive(tmp_path, "parquet")
    await lose_two(store)
    result = await archive(tmp_path, "parquet", "--allow-data-loss")
    assert (result.failures, result.values["messagesLost"], result.values["gaps"]) == ([], 2, 1)
    assert (await archive(tmp_path, "parquet", "--clear-gaps-until", "2999-01-01")).values["gaps"] == 0


async def test_messages_that_vanish_during_a_batch_become_a_gap(store, tmp_path, monkeypatch):
    loop, run_rows = asyncio.get_running_loop(), Destination.run_rows
    store.add("StoreQueue", "orders", maxLength=3, overflow="DropHead")

    def trim_first(*arguments):
        asyncio.run_coroutine_threadsafe(store.apply(), loop).result()
        return run_rows(*arguments)

    monkeypatch.setattr(Destination, "run_rows", trim_first)
    assert (await archive(tmp_path, "parquet")).failures
    assert (committed_bodies(tmp_path), recorded(tmp_path)) == (BODIES[1:], [(1, [[0, 4]], False)])


@pytest.mark.slow
async def test_continuous_archive_reports_a_gap_and_notices_that_it_is_cleared(store, tmp_path):
    await archive(tmp_path, "parquet")
    await lose_two(store)
    stop, seen = threading.Event(), []

    def report(status):
        (queue,) = to_progress(status).queues
        if queue.gaps and not seen:
            seen.append((queue.gaps, queue.missing_messages, queue.error))
            recorded(tmp_path, "--clear")
        elif seen and not queue.gaps:
            stop.set()

    job = "--store", "127.0.0.1:1", "--queue", "orders", "--output", tmp_path, "--interval", "1s"
    await asyncio.to_thread(run_archive, *job, report=report, stop=stop)
    assert seen == [(1, 2, None)]


@pytest.mark.parametrize("cleared", [0, 1, 30])
def test_old_gaps_are_merged_without_changing_what_is_reported(cleared):
    gaps = ()
    for _ in range(2 * MAX_GAPS):
        gaps = append_gap(gaps, Gap(datetime(2026, 3, 1, tzinfo=UTC), 1), cleared)
    assert len(gaps) == MAX_GAPS
    assert sum(gap.messages for gap in gaps if gap.number > cleared) == 2 * MAX_GAPS - cleared
