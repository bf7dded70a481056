"""Delta tables of the job `archive`: typed columns, housekeeping, conversion and continuous runs, without Spark."""

import itertools
import json
import os
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, date, datetime
from decimal import Decimal
from unittest.mock import Mock, patch

import duckdb
import polars as pl
import pyarrow as pa
import pytest
from deltalake import write_deltalake

from forebay_spark.archive import conversion
from forebay_spark.archive.job import rounds
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.tasks import SparkRunner, SparkStoppedError, run_here
from forebay_spark.errors import BusyError, OptionError
from forebay_spark.jobs import archive as job
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.spark.archives import Killed, committed_bodies, committed_files, delta_table, run_archive, table_rows
from support.spark.jobs import run_job
from support.spark.queues import blocking_store, numbered
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

SCHEMA = "id BIGINT, total DECIMAL(8,2), placed_at TIMESTAMP"
DAY = 86_400


@pytest.fixture
def queue(store):
    return store.new_queue()


@pytest.fixture
def lake(tmp_path):
    return tmp_path / "data lake #1"


@pytest.fixture
def archive(store, queue, lake):
    def archive(*options, name="default", **changes):
        selection = "--store", f"{name}={store.server.address}", "--queue", queue, "--output", lake
        return run_archive(*selection, "--format", "delta", *options, **changes)

    return archive


def order(number, placed_at="2026-03-01T12:00:00.0005Z", **fields):
    return json.dumps({"id": number, "total": 9.95, "placed_at": placed_at, **fields}).encode()


def test_typed_rows_are_partitioned_by_event_time_and_invalid_bodies_are_kept(store, queue, archive, lake):
    bodies = [order(1), order(2, "2026-03-01T23:30:00-01:00"), order("three"), b"\xff", order(5, None), order(6)]
    store.publish(queue, bodies, headers={"via": "post"})
    today = datetime.fromtimestamp(store.messages(queue)[0].taken_ms / 1000, UTC).date()

    result = archive("--schema", SCHEMA, "--event-time", "placed_at", "--max-event-age", "36500d")

    assert (result.values["rows"], result.values["bodyErrors"], result.failures) == (6, 2, [])
    assert table_rows(lake, "position", "id", "date", "body_error", "body") == [
        (0, 1, date(2026, 3, 1), None, bodies[0]),
        (1, 2, date(2026, 3, 2), None, bodies[1]),
        (2, None, date(2026, 3, 1), 'column id: expected BIGINT, found "three"', bodies[2]),
        (3, None, today, "the body is neither JSON nor text", bodies[3]),
        (4, 5, today, None, bodies[4]),
        (5, 6, date(2026, 3, 1), None, bodies[5]),
    ]
    incarnation = store.call(lambda client: client.positions(queue)).incarnation
    assert table_rows(lake, "queue", "store", "incarnation", "headers")[0] == (
        queue,
        "default",
        incarnation,
        [("via", "post")],
    )


def test_a_new_table_has_its_typed_columns_from_its_first_version(archive, lake):
    archive("--schema", SCHEMA)
    table = delta_table(lake)
    table.load_as_version(0)
    assert [field.name for field in table.schema().fields][-3:] == ["id", "total", "placed_at"]


def test_extreme_times_and_nested_columns_survive_a_merge_and_a_checkpoint(store, queue, archive, tmp_path):
    output, times = tmp_path / "lake", ["0001-01-01T00:00:00Z", "9999-12-31T23:59:59.999999Z"] * 2
    store.publish(queue, [order(n, at, lines=[{"due": at[:10], "n": 1}, None]) for n, at in enumerate(times)])
    schema = f"{SCHEMA}, lines ARRAY<STRUCT<due: DATE, n: TINYINT>>"
    result = archive("--schema", schema, "--event-time", "placed_at", "--max-rows-per-batch", 4, "--output", output)
    assert (result.failures, result.values["filesCompacted"], result.values["bodyErrors"]) == ([], 4, 0)
    delta_table(output).create_checkpoint()

    assert not archive("--output", output).failures
    assert table_rows(output, "id", "placed_at", "lines") == [
        (n, at, [{"due": at.date(), "n": 1}, None]) for n, at in enumerate(map(datetime.fromisoformat, times))
    ]
    assert pl.read_delta(str(output))["id"].sort().to_list() == [0, 1, 2, 3]


def test_a_failed_commit_does_not_block_the_next_while_the_clock_is_behind(store, queue, archive, lake):
    archive()
    store.publish(queue, numbered(1))
    with patch("forebay_spark.archive.delta.records.time") as clock:
        clock.time_ns.return_value = 0
        with patch("forebay_spark.archive.delta.log.DeltaLog._write", side_effect=Killed), pytest.raises(Killed):
            archive()
        assert not archive().failures
    assert committed_bodies(lake) == numbered(1)


def test_an_old_file_stays_for_the_retention_after_it_is_replaced(store, queue, archive, lake):
    store.publish(queue, numbered(1))
    archive()
    (old,) = committed_files(lake)
    os.utime(old.path, (time.time() - 30 * DAY,) * 2)
    snapshot = delta_table(lake).to_pyarrow_dataset()
    delta_table(lake).delete("position = 0")
    delta_table(lake).create_checkpoint()

    assert archive().values["filesVacuumed"] == 0
    assert snapshot.to_table()["body"].to_pylist() == numbered(1)


def test_file_statistics_never_prune_a_matching_row(store, queue, archive, tmp_path):
    output = tmp_path / "lake"
    store.publish(queue, [order(1), order(2, "2026-03-05T00:00:00Z"), b"text"])
    archive("--schema", SCHEMA, "--max-rows-per-batch", 1, "--file-size", "1KiB", "--output", output)
    late = datetime(2026, 3, 1, 12, 0, 0, 400, UTC)
    for condition, expected in [
        (pl.col("placed_at") > late, [1, 2]),
        (pl.col("id") == 2, [2]),
        (pl.col("total") > 9, [1, 2]),
        (pl.col("address") == queue, [None, 1, 2]),
        (pl.col("body_error").is_not_null(), [None]),
    ]:
        assert pl.scan_delta(str(output)).filter(condition).collect()["id"].sort().to_list() == expected
    assert len(delta_table(output).file_uris(file_pruning_predicate="position = 1")) == 1


def test_table_columns_can_be_added_and_persist_when_the_schema_is_omitted(store, queue, archive, lake):
    lines = [{"sku": "lamp", "due": "2026-03-04"}]
    for number, options in enumerate(
        [
            [],
            ["--schema", "id BIGINT", "--drop-bodies"],
            ["--schema", f"{SCHEMA}, lines ARRAY<STRUCT<sku: STRING, due: DATE>>"],
            [],
        ]
    ):
        store.publish(queue, [order(number, lines=lines)])
        assert not archive(*options).failures

    typed = Decimal("9.95"), [{"sku": "lamp", "due": date(2026, 3, 4)}]
    assert table_rows(lake, "position", "id", "total", "lines", "body") == [
        (0, None, None, None, order(0, lines=lines)),
        (1, 1, None, None, None),
        (2, 2, *typed, order(2, lines=lines)),
        (3, 3, *typed, order(3, lines=lines)),
    ]


def test_drop_bodies_keeps_a_body_that_does_not_match_the_schema(store, queue, archive, lake):
    store.publish(queue, [order(1), b"text"])
    archive("--schema", SCHEMA, "--drop-bodies")
    assert table_rows(lake, "position", "body") == [(0, None), (1, b"text")]


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (["--schema", "new INT, id STRING, placed_at TIMESTAMP"], "a column cannot change.*id_2 STRING FROM id"),
        (["--schema", "ID BIGINT, placed_at TIMESTAMP"], "a column cannot change"),
        (["--schema", "id BIGINT", "--event-time", "placed_at"], "'placed_at' is not a TIMESTAMP or DATE column"),
        (["--schema", f"{SCHEMA}, due DATE", "--event-time", "due"], "the table is partitioned by placed_at"),
    ],
)
def test_options_that_conflict_with_the_table_are_refused_without_a_commit(archive, lake, options, problem):
    archive("--schema", SCHEMA, "--event-time", "placed_at")
    version = delta_table(lake).version()
    with pytest.raises(OptionError, match=problem):
        archive(*options)
    assert delta_table(lake).version() == version


def test_a_path_that_deltalake_cannot_read_back_is_refused_before_a_conversion(archive, tmp_path):
    output = tmp_path / "lake%20"
    archive("--format", "parquet", "--output", output)
    with pytest.raises(OptionError, match="cannot contain '%'"):
        run_job(None, "convert-archive", "--output", output)
    assert not archive("--format", "parquet", "--output", output).failures


def test_a_table_that_has_lost_its_log_is_not_taken_for_a_parquet_archive(store, queue, archive, lake):
    store.publish(queue, numbered(1))
    archive()
    shutil.rmtree(lake / "_delta_log")
    with pytest.raises(ArchiveError, match="_delta_log from a backup"):
        run_job(None, "convert-archive", "--output", lake)
    assert "_delta_log from a backup" in archive("--format", "parquet").failures[0]


def test_a_running_job_removes_nothing_once_its_tables_log_is_deleted(store, queue, archive, lake):
    def delete_log(tasks):
        for file in (lake / "_delta_log").glob("[!.]*"):
            file.unlink()
        return run_here(tasks)

    store.publish(queue, numbered(2))
    assert archive(run_tasks=delete_log).failures
    assert store.bodies(queue) == numbered(2)


def test_a_table_is_continued_from_a_checkpoint_after_another_program_has_changed_it(store, queue, archive, lake):
    store.publish(queue, numbered(3))
    with patch("forebay_spark.connector.cursor.QueueCursor.commit", return_value=0):  # killed before the removal
        archive()
    table = delta_table(lake)
    table.delete("position = 0")
    table.create_checkpoint()
    for file in sorted((lake / "_delta_log").glob("*.json"))[:-1]:
        file.unlink()
    store.publish(queue, numbered(4, 3))

    assert not archive().failures
    assert table_rows(lake, "body") == [(body,) for body in numbered(4, 1)]


def test_delta_table_that_is_not_an_archive_is_refused(archive, tmp_path):
    write_deltalake(tmp_path / "other", pa.table({"id": [1]}))
    with pytest.raises(OptionError, match="is not an archive"):
        archive("--output", tmp_path / "other")


def test_renamed_store_keeps_its_archive_position(store, queue, archive, lake):
    for number, name in enumerate(["default", "eu", "default"]):
        store.publish(queue, [b"%d" % number])
        with patch("forebay_spark.connector.cursor.QueueCursor.commit", return_value=0):  # killed before the removal
            assert not archive(name=name).failures
    assert table_rows(lake, "body", "store") == [(b"0", "default"), (b"1", "eu"), (b"2", "default")]


def test_replaced_and_abandoned_files_are_vacuumed_after_the_retention(store, queue, archive, lake):
    def abandon(tasks):
        run_here(tasks)
        raise Killed

    store.publish(queue, numbered(4))
    with pytest.raises(Killed):
        archive("--retention", "2d", run_tasks=abandon)
    with patch("forebay_spark.archive.delta.actions._now_ms", return_value=int(time.time() - DAY) * 1000):
        compacted = archive("--max-rows-per-batch", 8).values["filesCompacted"]
    foreign = committed_files(lake)[0].parent / "mine.parquet"
    shutil.copy(committed_files(lake)[0].path, foreign.path)
    for file in lake.rglob("*"):
        os.utime(file, (time.time() - DAY,) * 2)

    assert archive().values["filesVacuumed"] == 0
    assert delta_table(lake).metadata().configuration["delta.deletedFileRetentionDuration"] == "interval 172800 seconds"
    assert archive("--retention", "1h").values["filesVacuumed"] > compacted > 0
    assert {str(file) for file in lake.rglob("date=*/*")} == {*map(str, committed_files(lake)), str(foreign)}
    assert len(list(lake.glob("_forebay/*/positions/*"))) == 1
    assert (committed_bodies(lake), archive().failures) == (numbered(4), [])


def test_a_batch_that_a_vacuum_could_have_deleted_is_not_committed(store, queue, archive, lake):
    def run_slowly(tasks):
        clock.time.return_value += 4 * DAY
        return run_here(tasks)

    store.publish(queue, numbered(2))
    with patch("forebay_spark.archive.delta.ledger.time") as clock:
        clock.time.return_value = 0
        (failure,) = archive(run_tasks=run_slowly).failures
    assert "raise --retention" in failure
    assert (committed_bodies(lake), store.bodies(queue)) == ([], numbered(2))


def test_conversion_of_a_version_1_archive_omits_uncommitted_files(tmp_path):
    lake = shutil.copytree(CHECKOUT / "tests" / "data" / "archive-v1", tmp_path / "lake")
    before = committed_bodies(lake)
    leftover = lake / "queue=returns" / "date=2026-03-01" / "part-00000002-00000.parquet"
    shutil.copy(leftover.with_name("part-00000001-00000.parquet"), leftover)

    for _ in range(2):
        assert run_job(None, "convert-archive", "--output", lake).values == {
            "queues": 2,
            "files": 4,
            "rows": len(before),
        }

    assert sorted(pl.read_delta(str(lake))["body"]) == before
    assert (b"lamp", "returns", date(2026, 3, 1), None) in table_rows(lake, "body", "queue", "date", "store")
    with pytest.raises(OptionError, match="is not an archive"):
        run_job(None, "convert-archive", "--output", tmp_path)


def test_a_converted_archive_continues_at_its_position_under_its_claim(store, queue, archive, lake):
    store.publish(queue, numbered(2))
    with patch("forebay_spark.connector.cursor.QueueCursor.commit", return_value=0):  # killed before the removal
        archive("--format", "parquet")
    claim = store.status(queue).claimed_by
    with patch.object(conversion, "create_table", side_effect=Killed), pytest.raises(Killed):
        run_job(None, "convert-archive", "--output", lake)
    assert "run convert-archive to complete" in archive("--format", "parquet").failures[0]

    run_job(None, "convert-archive", "--output", lake)
    store.publish(queue, [order(1)])

    assert not archive("--schema", SCHEMA, name="main").failures
    assert table_rows(lake, "body", "id") == [(b"000000", None), (b"000001", None), (order(1), 1)]
    assert (store.status(queue).claimed_by, store.bodies(queue)) == (claim, [])


@pytest.mark.parametrize("form", ["parquet", "delta"])
def test_properties_are_added_to_an_existing_archive_and_survive_merges(store, queue, archive, lake, form):
    store.publish(queue, [b"a"])
    archive("--format", form)
    store.publish(queue, [b"b" * (1 << 20)] * 10)  # The first page of the task has no properties.
    store.publish(queue, [b"c"], message_id="7")
    store.publish(queue, [b"d"])
    result = archive("--format", form)
    assert (result.failures, result.values["filesCompacted"] > 0) == ([], True)
    run_job(None, "convert-archive", "--output", lake)
    found = [each and each["message_id"] for _, each in sorted(table_rows(lake, "position", "message_properties"))]
    assert found == [None] * 11 + ["7", None]


def test_conversion_refuses_parquet_files_written_by_another_program(store, queue, archive, lake):
    store.publish(queue, numbered(1))
    archive("--format", "parquet")
    (file,) = lake.glob("queue=*/date=*/*.parquet")
    file.rename(file.with_name("part-00000-5f0c-c000.snappy.parquet"))  # as if Spark had rewritten the partition
    with pytest.raises(ArchiveError, match=r"snappy\.parquet was not written by the archive job"):
        run_job(None, "convert-archive", "--output", lake)
    assert not archive("--format", "parquet").failures


def test_a_parquet_run_adds_no_queue_to_an_archive_that_was_converted_after_its_start(store, queue, archive, lake):
    def convert(status):
        if not (lake / "_delta_log").exists():
            run_job(None, "convert-archive", "--output", lake)

    shutil.copytree(CHECKOUT / "tests" / "data" / "archive-v1", lake)
    store.publish(queue, numbered(1))
    (failure,) = archive("--format", "parquet", report=convert).failures
    assert "has become a Delta table" in failure
    assert store.bodies(queue) == numbered(1)
    assert archive().values["rows"] == 1


def test_a_conversion_fails_if_a_parquet_run_adds_a_queue_meanwhile(store, queue, archive, lake):
    def add_queue(*arguments):
        archive("--format", "parquet")
        return describe(*arguments)

    describe = conversion._add_actions
    shutil.copytree(CHECKOUT / "tests" / "data" / "archive-v1", lake)
    store.publish(queue, numbered(1))
    with patch.object(conversion, "_add_actions", add_queue), pytest.raises(BusyError, match="stop it"):
        run_job(None, "convert-archive", "--output", lake)
    assert run_job(None, "convert-archive", "--output", lake).values["queues"] == 3


def test_a_continuous_job_ends_once_the_jvm_has_died_and_continues_when_it_is_started_again(store, queue, archive):
    def stop_at_length(status):
        if status.queues[0].error and next(reports) > 5:
            stop.set()

    reports, stop, fake = itertools.count(), threading.Event(), Mock()
    fake.sparkContext.defaultParallelism = 1
    fake.sparkContext.parallelize.side_effect = fake.sparkContext._jsc.sc.side_effect = ConnectionRefusedError
    store.publish(queue, numbered(1))
    with pytest.raises(SparkStoppedError, match="start the job again"):
        archive("--interval", "1s", spark=fake, run_tasks=SparkRunner(fake), report=stop_at_length, stop=stop)
    assert archive().values["rows"] == 1


@contextmanager
def continuous(*arguments):
    """Run the job during the block, which gets a function that returns the latest status."""
    stop, reports = threading.Event(), [None]

    def latest():
        if running.done():
            raise RuntimeError(running.result())
        return reports[-1]

    with ThreadPoolExecutor(1) as pool:
        options = *arguments, "--format", "delta", "--interval", "1s"
        running = pool.submit(run_archive, *options, report=reports.append, stop=stop)
        try:
            yield latest
        finally:
            stop.set()
        assert not running.result(120).failures


def test_a_continuous_job_archives_two_stores_through_an_outage_while_others_read(store, queue, tmp_path, monkeypatch):
    def wait_for(rows, failing):
        def reached():
            if (status := latest()) is None:
                return False
            snapshot = delta_table(lake).to_pyarrow_dataset()
            count, distinct = duckdb.from_arrow(snapshot).aggregate("count(*), count(DISTINCT body)").fetchall()[0]
            if count != distinct or not pl.read_delta(str(lake))["body"].is_unique().all():
                raise RuntimeError("a reader saw a message twice")
            errors = [f"{each.store}/{each.queue}" for each in status.queues if each.error]
            return (count, status.totals["messagesFreed"], errors) == (rows, rows, [*failing, "eu/missing"]) and status

        return store.run(eventually(reached, every=0.3))

    monkeypatch.setattr(job, "CONTINUOUS_RETRY_SECONDS", 0.1)
    monkeypatch.setattr(rounds, "COMPACTION_SECONDS", 0)
    lake = tmp_path / "lake"
    (tmp_path / "us").mkdir()
    server = StoreServer(tmp_path / "us")
    server.queue(queue)
    with blocking_store(server) as other:
        stores = "--store", f"eu={store.server.address}", "--store", f"us={server.address}"
        with continuous(*stores, "--queue", queue, "--queue", "eu/missing", "--output", lake) as latest:
            store.publish(queue, numbered(2))
            other.publish(queue, numbered(4, 2))
            wait_for(4, [])
            other.run(server.kill())
            store.publish(queue, numbered(6, 4))
            wait_for(6, [f"us/{queue}"])
            other.run(server.start())
            other.publish(queue, numbered(8, 6))
            status = wait_for(8, [])
            store.run(eventually(lambda: latest().totals["filesCompacted"] and latest().queues[1].lag == 0))

    assert all(each.last_commit for each in status.queues[:2])
    assert table_rows(lake, "body", "store") == list(zip(numbered(8), ["eu", "eu", "us", "us"] * 2, strict=True))


def test_backlog_below_the_batch_size_is_divided_among_the_cores(table, monkeypatch):
    monkeypatch.setattr("forebay_spark.connector.task_sizes.MIN_TASK_ROWS", 10)
    monkeypatch.setattr("forebay_spark.archive.destination.Destination.cores", 8)
    table.publish(*range(100))
    assert table.archive()["filesWritten"] == 8
