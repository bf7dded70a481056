"""A message leaves its queue, and a small file the archive, only after the file that replaces it is committed."""

import asyncio

import pytest

from forebay.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive import frontiers
from forebay_spark.archive.delta.rewrites import Replacement
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.parquet_archive import ParquetLedger
from forebay_spark.runtime.locations import Location
from support.spark import archived_store
from support.spark.archived_store import BODIES, LEDGERS, archive
from support.spark.archives import committed_bodies
from support.spark.jobs import run_job

store = archived_store.store


def fail(*_, **__):
    raise OSError("injected failure")


def then(method, action):
    """Return a method that runs an action after the real one."""

    def replacement(*arguments):
        result = method(*arguments)
        action()
        return result

    return replacement


def fault(step, ledger, output):
    """Return a class, the name of a method, and the replacement that makes a step fail."""

    def truncate_files():
        for file in output.rglob("*.parquet"):
            file.write_bytes(file.read_bytes()[:-10])

    return {
        "read": (Store, "read_range_serialized", fail),
        "write": (Destination, "run_rows", then(Destination.run_rows, fail)),
        "verify": (Destination, "run_rows", then(Destination.run_rows, truncate_files)),
        "commit": (ledger, "commit", fail),
        "reply to the commit": (ledger, "commit", then(ledger.commit, fail)),
    }[step]


@pytest.mark.quick("parquet-commit")
@pytest.mark.parametrize("step", ["read", "write", "verify", "commit", "reply to the commit"])
@pytest.mark.parametrize("kind", LEDGERS)
async def test_failed_step_leaves_the_queue_whole_and_the_next_run_archives_it_once(store, tmp_path, kind, step):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*fault(step, LEDGERS[kind], tmp_path))
        (failure,) = (await archive(tmp_path, kind)).failures
    assert (".parquet" if step == "verify" else "injected failure") in failure
    assert await store.bodies("orders") == BODIES

    assert not (await archive(tmp_path, kind)).failures
    assert committed_bodies(tmp_path) == BODIES
    assert await store.bodies("orders") == []


@pytest.mark.slow
async def test_batch_that_is_committed_but_still_queued_is_archived_once_after_a_conversion(store, tmp_path):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*fault("reply to the commit", ParquetLedger, tmp_path))
        assert (await archive(tmp_path, "parquet")).failures
    run_job(None, "convert-archive", "--output", tmp_path)

    assert not (await archive(tmp_path, "delta")).failures
    assert (committed_bodies(tmp_path), await store.bodies("orders")) == (BODIES, [])


@pytest.mark.quick("parquet")
@pytest.mark.parametrize("kind", LEDGERS)
async def test_message_that_arrives_during_a_batch_stays_in_the_queue(store, tmp_path, monkeypatch, kind):
    loop = asyncio.get_running_loop()

    def publish():
        asyncio.run_coroutine_threadsafe(store.publish(pb.Message(address="orders", body=b"late")), loop).result()

    monkeypatch.setattr(Destination, "run_rows", then(Destination.run_rows, publish))
    assert not (await archive(tmp_path, kind)).failures
    assert (committed_bodies(tmp_path), await store.bodies("orders")) == (BODIES, [b"late"])


@pytest.mark.slow
@pytest.mark.parametrize("kind", LEDGERS)
async def test_merge_that_fails_to_commit_leaves_its_inputs(store, tmp_path, monkeypatch, kind):
    merge = ParquetLedger.compact

    def merge_without_commit(ledger, count):
        monkeypatch.setattr(ledger, "_record", fail)
        merge(ledger, count)

    monkeypatch.setattr(ParquetLedger, "compact", merge_without_commit)
    monkeypatch.setattr(Replacement, "prepare", fail)
    (failure,) = (await archive(tmp_path, kind, "--max-rows-per-batch", 2)).failures
    assert "injected failure" in failure
    assert committed_bodies(tmp_path) == BODIES


@pytest.mark.slow
async def test_queue_that_keeps_failing_stops_holding_the_streams_until_it_recovers(store, tmp_path, monkeypatch):
    async def frontier_after_run():
        await archive(tmp_path, "delta")
        table = Destination.open(Location.of(tmp_path), None)
        (frontier,) = frontiers.read_frontiers(table.storage, table.root)
        return frontier

    monkeypatch.setattr(frontiers, "HEARTBEAT_SECONDS", 0)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Destination, "run_rows", fail)
        failed = await frontier_after_run()
        assert await frontier_after_run() == failed
    recovered = await frontier_after_run()
    assert (recovered.complete_until > failed.due, recovered.attempts) == (True, 0)
