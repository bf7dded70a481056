"""The job `archive` on the local file system, in both formats, and mostly without Spark."""

import json
import shutil
from datetime import UTC, datetime
from unittest.mock import patch

import pyarrow.dataset as ds
import pytest

from forebay.common.errors import NotFoundError
from forebay_spark.archive import read_archive
from forebay_spark.archive.reading import TimeRange, select_files
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import UnfencedError
from forebay_spark.storage.local import LocalStorage
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.spark.archives import Killed, committed_bodies, committed_files, read_file, run_archive, table_rows
from support.spark.jobs import run_job
from support.spark.queues import numbered

pytestmark = pytest.mark.slow

FIXTURE = CHECKOUT / "tests" / "data" / "archive-v1"
PARQUET = "--format", "parquet"
both_formats = pytest.mark.parametrize("kind", ["parquet", "delta"])


@pytest.fixture
def archive(store, tmp_path):
    def archive(*queues, options=(), **changes):
        selected = [f"--queue={queue}" for queue in queues]
        return run_archive("--store", store.server.address, "--output", tmp_path, *selected, *options, **changes)

    return archive


def plain_bodies(directory):
    """Return what a reader that knows nothing of Forebay finds."""
    return sorted(ds.dataset(directory, partitioning="hive").to_table()["body"].to_pylist())


def kill(tasks):
    raise Killed


def test_a_queue_moves_into_one_sorted_file_per_date_and_is_left_empty(store, archive, tmp_path):
    queue = store.new_queue(maxPriority=1)
    store.publish(queue, numbered(3))
    archive(queue, options=[*PARQUET, "--max-rows-per-batch", 8])
    store.publish(queue, [b"urgent" * 1000], priority=1, headers={"via": "post"})
    (message,) = store.messages(queue)

    result = archive(queue)

    table = ds.dataset(tmp_path, partitioning="hive").to_table()
    time = datetime.fromtimestamp(message.taken_ms / 1000, UTC)
    assert table.sort_by("position").to_pylist()[0] == {
        "queue": queue,
        "date": str(time.date()),
        "position": 0,
        "address": queue,
        "timestamp": time,
        "priority": 1,
        "headers": [("via", "post")],
        "body": message.body,
    }
    assert plain_bodies(tmp_path) == [*numbered(3), message.body]
    assert len(files := committed_files(tmp_path)) == len(table["date"].unique())
    assert all(rows == rows.sort_by("position") for rows in map(read_file, files))
    assert not result.failures
    assert (result.values["rows"], result.values["bytes"], result.values["messagesFreed"]) == (1, 6000, 1)
    assert store.bodies(queue) == []
    assert not any(archive(queue).values.values())


@both_formats
def test_readers_learn_the_size_of_the_largest_body(store, archive, tmp_path, kind):
    queue = store.new_queue()
    store.publish(queue, [b"small", bytes(8 << 20)])
    archive(queue, options=["--format", kind])
    assert select_files(None, Location.of(tmp_path), (), TimeRange()).largest_body == 8 << 20


def test_spark_runs_the_tasks_and_reads_large_messages_in_small_batches(spark, store, tmp_path):
    queue, lossy = store.new_queue(), store.new_queue()
    job = "--store", store.server.address, "--output", tmp_path, "--format", "parquet", "--max-rows-per-batch", 8
    run_archive(*job, "--queue", lossy)
    store.publish(lossy, numbered(2))
    store.lose(lossy, 1)
    store.publish(queue, [*numbered(3), bytes(8 << 20)])

    result = run_job(spark, "archive", *job, "--queue", queue, "--queue", lossy)

    assert (result.values["rows"], len(result.failures)) == (5, 1)
    try:
        lengths = read_archive(spark, str(tmp_path)).selectExpr("length(body)").collect()
        assert sorted(length for (length,) in lengths) == [6, 6, 6, 6, 8 << 20]
        assert spark.conf.get("spark.sql.parquet.columnarReaderBatchSize") == "4"
    finally:
        spark.conf.unset("spark.sql.parquet.columnarReaderBatchSize")


@both_formats
def test_archive_counts_expired_messages_but_not_as_lost(store, archive, tmp_path, kind):
    queue = store.new_queue()
    archive(queue, options=["--format", kind])
    store.publish(queue, [b"brief"], ttl=0.01)
    store.publish(queue, [b"lasting"])
    store.run(eventually(lambda: store.status(queue).ready == 1))

    result = archive(queue)

    assert (result.failures, result.values["messagesExpired"], result.values["messagesLost"]) == ([], 1, 0)
    assert committed_bodies(tmp_path) == [b"lasting"]


@both_formats
def test_archive_removes_nothing_unread_from_a_queue_recreated_with_the_same_id(store, archive, tmp_path, kind):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    archive(queue, options=["--format", kind])
    store.recreate(queue, same_uid=True)
    store.publish(queue, numbered(5, 2))

    (failure,) = archive(queue).failures
    assert "created again" in failure
    for _ in range(2):
        with pytest.raises(Killed):
            archive(queue, options=["--allow-data-loss"], run_tasks=kill)
    assert store.bodies(queue) == numbered(5, 2)

    result = archive(queue)
    assert (result.failures, result.values["gaps"]) == ([], 1)
    assert (committed_bodies(tmp_path), store.bodies(queue)) == (numbered(5), [])


@both_formats
def test_a_wrong_queue_or_output_fails_before_anything_is_claimed(store, archive, tmp_path, kind):
    queue = store.new_queue()
    (tmp_path / "file").touch()
    with pytest.raises(NotFoundError, match="queue ordres does not exist"):
        archive(queue, "ordres", options=["--format", kind])
    with pytest.raises(OSError, match="file"):
        archive(queue, options=["--format", kind, "--output", tmp_path / "file" / "archive"])
    assert store.status(queue).claimed_by == ""
    assert [file.name for file in tmp_path.iterdir()] == ["file"]


@both_formats
def test_a_first_batch_that_the_driver_cannot_find_leaves_the_queue_full_and_unclaimed(store, archive, tmp_path, kind):
    def run_on_another_disk(tasks):
        results = [task() for task in tasks]
        for file in tmp_path.rglob("part-*.parquet"):
            file.unlink()
        return results

    queue = store.new_queue()
    store.publish(queue, numbered(2))
    (failure,) = archive(queue, options=["--format", kind], run_tasks=run_on_another_disk).failures
    assert "mount the same volume" in failure
    assert (store.bodies(queue), store.status(queue).claimed_by) == (numbered(2), "")


def test_storage_without_conditional_writes_warns_for_parquet_and_refuses_delta(store, archive, tmp_path, caplog):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    with patch.object(LocalStorage, "replace", side_effect=UnfencedError("no conditional writes")):
        with pytest.raises(StorageError, match="no conditional writes"):
            archive(queue, options=["--format", "delta"])
        with pytest.raises(StorageError, match=r"no conditional writes.* set --format parquet"):
            archive(queue)
        assert not archive(queue, options=PARQUET).failures
        assert not archive(queue).failures
    assert plain_bodies(tmp_path) == numbered(2)
    assert "no conditional writes" in caplog.text


def test_new_archive_is_a_delta_table(store, archive, tmp_path):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    assert not archive(queue).failures
    assert table_rows(tmp_path, "body") == [(body,) for body in numbered(2)]


def test_new_archive_that_only_hadoop_can_reach_needs_the_format_parquet(store, archive, tmp_path):
    queue = store.new_queue()
    with patch(
        "forebay_spark.archive.delta.archive.delta_location", side_effect=OptionError("only Hadoop can encrypt")
    ):
        with pytest.raises(OptionError, match=r"only Hadoop can encrypt.* set --format parquet"):
            archive(queue)
        assert not archive(queue, options=PARQUET).failures


@pytest.mark.parametrize("released", ["archive-v1", "archive-gaps-v1"])
def test_released_parquet_archive_of_other_queues_keeps_its_format(store, archive, tmp_path, released):
    shutil.copytree(FIXTURE.with_name(released), tmp_path, dirs_exist_ok=True)
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    assert not archive(queue).failures
    assert not (tmp_path / "_delta_log").exists()
    assert plain_bodies(tmp_path / f"queue={queue}") == numbered(2)


@pytest.mark.parametrize("step", ["ParquetLedger._record", "ParquetLedger.commit"])
def test_parquet_archive_whose_first_run_was_killed_keeps_its_format(store, archive, tmp_path, step):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    with patch(f"forebay_spark.archive.parquet_archive.{step}", side_effect=Killed), pytest.raises(Killed):
        archive(queue, options=PARQUET)
    assert not archive(queue).failures
    assert not (tmp_path / "_delta_log").exists()
    assert plain_bodies(tmp_path) == numbered(2)


def test_the_driver_writes_parquet_itself_where_arrow_has_no_client(store, archive, tmp_path):
    queue = store.new_queue()
    store.publish(queue, numbered(4))
    with patch("forebay_spark.archive.destination.arrow_files", side_effect=OptionError("only Hadoop can encrypt")):
        result = archive(queue, options=[*PARQUET, "--max-rows-per-batch", 8], run_tasks=kill)
    assert (result.failures, result.values["rows"], plain_bodies(tmp_path)) == ([], 4, numbered(4))


@pytest.mark.parametrize("option", ["--schema=id INT", "--drop-bodies", "--retention=2d", "--store=b=127.0.0.1:1"])
def test_delta_only_options_are_refused_for_parquet(store, archive, option):
    with pytest.raises(OptionError, match="needs a Delta table: specify --format delta"):
        archive(store.new_queue(), options=[*PARQUET, option])


@pytest.mark.parametrize(
    ("first", "second", "remedy"), [("parquet", "delta", "convert-"), ("delta", "parquet", "omit")]
)
def test_changing_the_format_of_an_existing_archive_is_refused(store, archive, first, second, remedy):
    queue = store.new_queue()
    archive(queue, options=["--format", first])
    with pytest.raises(OptionError, match=remedy):
        archive(queue, options=["--format", second])


def test_old_progress_record_is_resumed_and_uncommitted_files_are_deleted(store, archive, tmp_path):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    archive(queue, options=PARQUET)
    record = tmp_path / "_forebay" / queue / "progress.json"
    fields = json.loads(record.read_text())
    record.write_text(
        json.dumps({name: fields[name] for name in ("version", "claim", "batch", "ranges", "largestBody")})
    )
    (committed,) = tmp_path.rglob("*.parquet")
    leftover = shutil.copy(committed, committed.with_name("part-00000002-00000.parquet"))
    store.publish(queue, numbered(4, 2))

    assert not archive(queue, options=["--file-size", "1KiB"]).failures
    assert plain_bodies(tmp_path) == numbered(4)
    assert not leftover.exists()  # a delayed request may delete this name again


def test_a_batch_whose_staged_file_was_deleted_is_written_again(store, archive, tmp_path):
    def move_once(storage, source, target):
        if source.parent.name == "staging" and list(tmp_path.glob("queue=*/*/*")):
            raise Killed
        move(storage, source, target)

    queue, move = store.new_queue(), LocalStorage.move
    store.publish(queue, numbered(4))
    with patch.object(LocalStorage, "move", move_once), pytest.raises(Killed):
        archive(queue, options=[*PARQUET, "--max-rows-per-batch", 8])
    shutil.rmtree(tmp_path / "_forebay" / queue / "staging")

    assert not archive(queue).failures
    assert plain_bodies(tmp_path) == numbered(4)


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (None, "progress.json is missing"),
        ({"version": 2}, "format version 2"),
        ({"batch": 0, "ranges": None}, "is newer than"),
    ],
)
def test_archive_with_an_inconsistent_progress_record_fails_unmodified(store, archive, tmp_path, change, problem):
    queue = store.new_queue()
    shutil.copytree(FIXTURE / "queue=orders", tmp_path / f"queue={queue}")
    if change:
        record = json.loads((FIXTURE / "_forebay" / "orders" / "progress.json").read_text())
        (tmp_path / "_forebay" / queue).mkdir(parents=True)
        (tmp_path / "_forebay" / queue / "progress.json").write_text(json.dumps(record | change))
    files = set(tmp_path.rglob("*.parquet"))

    (failure,) = archive(queue).failures
    assert problem in failure
    assert set(tmp_path.rglob("*.parquet")) == files
