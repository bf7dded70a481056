"""The source `forebay.table` with real Stores and tables. All but the last test call it without a JVM."""

import asyncio
import json
import re
import shutil
import threading
import time
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pyarrow as pa
import pytest
from deltalake import DeltaTable, write_deltalake

from forebay.client import Store, make_message
from forebay_spark.archive import read_archive
from forebay_spark.archive.conversion import convert_archive
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.frontiers import Frontier
from forebay_spark.archive.maintenance import log_cleanup
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.progress import ArchiveError, QueueLayout
from forebay_spark.archive.tasks import run_here
from forebay_spark.connector import register
from forebay_spark.connector.queue_lane import QueueLane
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.history import reader
from forebay_spark.history.source import TableSource
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import DAY, create_with_rows, row
from support.spark.archives import committed_files, delta_table, replay_marks, run_archive
from support.spark.jobs import run_job
from support.spark.queues import blocking_store
from support.spark.table_streams import TableQuery
from support.spark.tables import QueueTable
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

SCHEMA = "--schema", "id BIGINT"


@pytest.fixture
def start(monkeypatch):
    monkeypatch.setattr(reader, "IDLE_SECONDS", 0)
    with ExitStack() as stack:

        def start(path, **options):
            query = TableQuery(path, **options)
            stack.callback(lambda: query.reader.stop())  # a restart replaces the reader
            return query

        yield start


def bodies(ids):
    return [json.dumps({"id": each}).encode() for each in ids]


def publish(store, queue, *ids, **fields):
    """Publish messages with a later time of receipt than all before."""
    time.sleep(0.002)
    store.publish(queue, bodies(ids), **fields)


def add(table, *ids):
    publish(table.store, table.queue, *ids)
    table.archive(*SCHEMA)


def vacuum(table):
    table.delta.vacuum(0, dry_run=False, enforce_retention_duration=False)


def test_each_message_appears_once_across_merges_backfills_deletions_vacuums_and_restarts(table, start):
    add(table, 0, 1, 2)
    query = start(table.path, maxRowsPerTrigger=2)
    assert query.batch() == [0, 1]

    add(table, 3, 4, 5)
    assert len(committed_files(table.path)) == 1
    assert query.batch() == [2, 3]
    assert not table.backfill("--schema", "id BIGINT, copy BIGINT FROM $.id").failures
    table.delta.delete("id = 4")
    vacuum(table)
    table.delta.create_checkpoint()
    query.restart()
    add(table, 6)

    assert [(row["id"], row["copy"]) for row in query.rows(query.plan())][:1] == [(5, 5)]
    assert (query.ids(query.tasks()), query.batches()) == ([5, 6], [])
    assert start(table.path).batches() == [[0, 1, 2, 3, 5, 6]]


def test_rows_from_the_queue_equal_those_that_the_archive_writes_later(table, start):
    table.archive(*SCHEMA)
    publish(table.store, table.queue, 0, "misfit", headers={"a": "b"})
    early, second = (start(table.path, includeProperties=True, **table.store.options) for _ in range(2))
    rows = early.rows(early.plan())
    assert (len(second.rows(second.plan())), table.store.status(table.queue).ready) == (2, 2)

    assert table.archive()["rows"] == 2
    late = start(table.path, includeProperties=True)
    assert late.rows(late.plan()) == rows
    assert early.batches() == []


@pytest.mark.parametrize(("options", "expected"), [((), [0]), (("--include-replays",), [0, 1])])
def test_queued_replay_appears_only_if_the_archive_keeps_replays(table, start, options, expected):
    table.archive(*SCHEMA, *options)
    publish(table.store, table.queue, 0)
    copy = pa.record_batch({"address": [table.queue], "body": bodies([1])})
    marks = {name: values[0].as_py() for name, values in replay_marks(table.path).headers("run", copy, None).items()}
    publish(table.store, table.queue, 1, headers=marks)
    assert start(table.path, **table.store.options).batches() == [expected]


def test_task_finds_the_messages_that_the_archive_has_moved_since_it_was_planned(table, start):
    add(table, 0)
    publish(table.store, table.queue, 1, 2, 3)
    query = start(table.path, **table.store.options)
    tasks = query.plan()
    add(table, 4)
    table.delta.delete("id = 2")
    vacuum(table)
    assert (query.ids(tasks), query.batch()) == ([0, 1, 3], [4])


def test_task_whose_second_file_is_vacuumed_repeats_no_row(table, start):
    publish(table.store, table.queue, 0, 1, 2, 3)
    table.archive(*SCHEMA, "--max-rows-per-batch", 2, "--file-size", "1B")
    query = start(table.path)
    (task,) = query.plan()
    batches = query.reader.read(task)
    first = next(batches)
    table.delta.delete("id = 2")
    table.delta.optimize.compact()
    vacuum(table)
    assert sorted(each for batch in (first, *batches) for each in batch["id"].to_pylist()) == [0, 1, 3]


def test_missing_file_of_the_latest_version_fails_the_task(table, start):
    add(table, 0)
    query = start(table.path)
    tasks = query.plan()
    Path(committed_files(table.path)[0].path).unlink()
    with pytest.raises(StorageError, match="cannot find"):
        query.rows(tasks)


def test_repeated_batch_has_the_same_messages_apart_from_deleted_ones(table, start):
    add(table, 0, 1)
    publish(table.store, table.queue, 2, 3)
    query = start(table.path, **table.store.options)
    assert query.batch() == [0, 1, 2, 3]

    query.restart(store=None)
    with pytest.raises(OptionError, match="not archived yet"):
        query.tasks()
    query.restart(store=table.store.server.address)
    assert query.ids(query.tasks()) == [0, 1, 2, 3]
    query.restart(store=None)
    add(table, 4)
    table.delta.delete("id = 3")
    assert (query.ids(query.tasks()), query.batch()) == ([0, 1, 2], [4])


def test_repeated_batch_has_the_same_tasks_wherever_its_messages_are_by_then(table, start):
    """A sink recognizes a repeated task by its number and its rows."""

    def run_and_stop(tasks):
        stop.set()
        return run_here(tasks)

    stop = threading.Event()
    add(table, 0)
    publish(table.store, table.queue, 1, 2, 3, 4, 5, 6)
    query = start(table.path, maxRowsPerPartition=3, **table.store.options)
    expected = [[0], [1, 2, 3], [4, 5, 6]]
    assert [query.ids([task]) for task in query.plan()] == expected

    table.archive("--max-rows-per-batch", 4, run_tasks=run_and_stop, stop=stop)
    assert len(table.rows("id")) == 5
    assert [query.ids([task]) for task in query.tasks()] == expected
    add(table, 7)
    query.restart(maxRowsPerPartition=None)
    assert [query.ids([task]) for task in query.tasks()] == expected


def test_bounded_batches_advance_by_time_through_stores_priorities_and_queued_messages(store, tmp_path, start):
    queue, lake = store.new_queue(maxPriority=1), tmp_path / "lake"
    (tmp_path / "us").mkdir()
    server = StoreServer(tmp_path / "us")
    server.queue(queue)
    with blocking_store(server) as other:
        stores = f"eu={store.server.address}", f"us={server.address}"
        for number, lane in enumerate("00120210221100"):
            publish(other if lane == "2" else store, queue, number, priority=int(lane == "1"))
            if number == 7:
                job = "--store", stores[0], "--store", stores[1], "--queue", queue, "--format", "delta"
                assert not run_archive(*job, "--output", lake, *SCHEMA).failures
        assert start(lake, store=stores[0]).batches() == [list(range(8))]  # the others wait for the archive of us
        query = start(lake, store=",".join(stores), maxRowsPerTrigger=3)
        query.batch()
        assert query.reader.reportLatestOffset() == {"lag": 11}
        assert query.batches() == [[3, 4, 5], [6, 7, 8], [9, 10, 11], [12, 13]]


def test_archived_rows_wait_for_the_earlier_ones_of_another_queue(table, start, caplog):
    other = QueueTable(table.store, table.path)
    publish(table.store, other.queue, 0)
    add(table, 1)
    other.archive()
    query = start(table.path)
    assert query.batches() == [[0, 1]]

    publish(table.store, other.queue, 2)
    add(table, 3)
    assert query.batches() == []
    assert query.reader.reportLatestOffset() == {"lag": 1, "waitingFor": f"default/{other.queue}"}
    single_run = start(table.path)
    single_run.reader.prepareForTriggerAvailableNow()
    assert single_run.batches() == [[0, 1]]
    assert caplog.text.count(f"ends without about 1 rows, which wait for the archive of queue {other.queue}") == 1
    assert start(table.path, queues=table.queue).batches() == [[1, 3]]
    other.archive()
    assert query.batches() == [[2, 3]]

    add(table, 4)
    version = table.delta.version()
    other.archive()  # an idle queue
    assert (query.batches(), table.delta.version()) == ([[4]], version)
    add(table, 5)
    query.restart(maxArchiveDelay="1ms")
    time.sleep(0.002)
    assert query.batches() == [[5]]


@pytest.mark.parametrize("is_other_stopped", [False, True])
def test_query_fails_instead_of_passing_a_queue_whose_archive_is_overdue(table, start, is_other_stopped):
    def stop_an_hour_ago(*queues):
        for file in table.path.glob("_forebay_frontiers/*.json"):
            if (frontier := Frontier.decode(file.read_bytes())).queue in queues:
                times = {"complete_until": frontier.complete_until - 3600, "due": frontier.due - 3600}
                file.write_bytes(frontier._replace(**times).encode())

    late = QueueTable(table.store, table.path)
    late.archive(*SCHEMA)
    publish(table.store, late.queue, 0)
    add(table, 1)
    stop_an_hour_ago(late.queue, table.queue if is_other_stopped else None)

    query = start(table.path)
    with pytest.raises(ArchiveError, match=rf"archive of queue {late.queue} .* queues, .* maxArchiveDelay"):
        query.batch()
    assert start(table.path, maxArchiveDelay="15m").batches() == [[1]]
    assert start(table.path, maxArchiveDelay="2h").batches() == []
    assert start(table.path, **table.store.options).batches() == [[0, 1]]
    if not is_other_stopped:
        assert start(table.path, queues=table.queue).batches() == [[1]]
    late.archive()
    table.archive()
    assert query.batches() == [[0, 1]]


def test_archived_rows_wait_for_the_earlier_ones_of_a_lower_priority(store, tmp_path, start):
    def run_and_stop(tasks):
        stop.set()
        return run_here(tasks)

    queue, stop = store.new_queue(maxPriority=1), threading.Event()
    job = "--store", store.server.address, "--queue", queue, "--format", "delta", "--output", tmp_path, *SCHEMA
    assert not run_archive(*job).failures
    publish(store, queue, 0)
    publish(store, queue, 1, priority=1)
    run_archive(*job, "--max-rows-per-batch", 1, run_tasks=run_and_stop, stop=stop)
    query = start(tmp_path)
    assert (len(committed_files(tmp_path)), query.batches()) == (1, [])
    assert not run_archive(*job).failures
    assert query.batches() == [[0, 1]]


def test_batch_is_planned_again_if_the_archive_commits_during_the_lookup_of_times(store, tmp_path, start, monkeypatch):
    def archive_and_look(lane, rows):
        monkeypatch.setattr(QueueLane, "prefix", prefix)
        assert not run_archive(*job).failures
        return prefix(lane, rows)

    queue, prefix = store.new_queue(maxPriority=1), QueueLane.prefix
    job = "--store", store.server.address, "--queue", queue, "--format", "delta", "--output", tmp_path, *SCHEMA
    assert not run_archive(*job).failures
    publish(store, queue, 0, 1)
    publish(store, queue, 2, 3, priority=1)
    monkeypatch.setattr(QueueLane, "prefix", archive_and_look)
    assert start(tmp_path, maxRowsPerTrigger=2, **store.options).batches() == [[0, 1], [2, 3]]


def test_files_that_interleave_or_mix_priorities_are_read_in_order(store, tmp_path, start):
    queue, today = store.new_queue(maxPriority=1), datetime.now(UTC)
    for number in range(8):
        document = {"id": number, "at": (today - timedelta(days=number % 2)).isoformat()}
        time.sleep(0.002)
        store.publish(queue, [json.dumps(document).encode()], priority=int(number % 3 == 0))
    job = "--store", store.server.address, "--queue", queue, "--format", "delta", "--output", tmp_path
    assert not run_archive(*job, "--schema", "id BIGINT, at TIMESTAMP", "--event-time", "at").failures
    expected = [[0, 1, 2], [3, 4, 5], [6, 7]]
    assert start(tmp_path, maxRowsPerTrigger=3, maxRowsPerPartition=1).batches() == expected

    DeltaTable(tmp_path).optimize.z_order(["priority"])
    assert start(tmp_path, maxRowsPerTrigger=3, maxRowsPerPartition=1).batches() == expected


def test_widened_column_stops_the_query_until_it_is_loaded_again(table, start):
    publish(table.store, table.queue, 0)
    table.archive("--schema", "id INT")
    query = start(table.path, **table.store.options)
    assert query.batch() == [0]
    assert not table.backfill(*SCHEMA).failures
    publish(table.store, table.queue, 1 << 40)
    with pytest.raises(OptionError, match="load the stream again"):
        query.batch()
    query.restart()
    assert query.batches() == [[1 << 40]]


def test_queued_messages_are_parsed_with_the_schema_of_their_own_queue(table, start):
    other = table.store.new_queue()
    add(table, 0)
    job = "--store", table.store.server.address, "--queue", other, "--output", table.path
    assert not run_archive(*job, "--schema", "id BIGINT FROM $.number").failures
    publish(table.store, table.queue, 1)
    table.store.publish(other, [b'{"number": 2}'])
    assert start(table.path, **table.store.options).batches() == [[0, 1, 2]]
    assert start(table.path, queues=other, **table.store.options).batches() == [[2]]


def test_starting_time_is_kept_by_the_checkpoint(table, start):
    add(table, 0)
    add(table, 1)
    ((_,), (since,)) = table.rows("timestamp")
    publish(table.store, table.queue, 2)
    query = start(table.path, startingTimestamp=since.isoformat(), **table.store.options)
    assert query.batch() == [1, 2]
    query.restart(startingTimestamp="2001-01-01")
    assert (query.ids(query.tasks()), query.batches()) == ([1, 2], [])
    assert start(table.path, startingTimestamp="2999-01-01", **table.store.options).batches() == []


def test_available_now_leaves_later_messages_to_the_next_run(table, start):
    add(table, 0, 1)
    query = start(table.path, maxRowsPerTrigger=1, **table.store.options)
    query.reader.prepareForTriggerAvailableNow()
    assert query.batch() == [0]
    add(table, 2)
    publish(table.store, table.queue, 3)
    assert query.batches() == [[1]]
    query.restart()
    assert query.batches() == [[2], [3]]


def test_renamed_store_repeats_no_message(table, start):
    add(table, 0)
    publish(table.store, table.queue, 1)
    query = start(table.path, **table.store.options)
    assert query.batch() == [0, 1]
    publish(table.store, table.queue, 2)
    named = f"eu={table.store.server.address}"
    assert not run_archive("--store", named, "--queue", table.queue, "--output", table.path).failures
    query.restart(store=named)
    assert query.batches() == [[2]]


def test_address_without_a_name_is_that_of_the_only_store(table, start):
    address = table.store.server.address
    publish(table.store, table.queue, 0)
    job = "--store", f"main={address}", "--queue", table.queue, "--format", "delta"
    assert not run_archive(*job, "--output", table.path, *SCHEMA).failures
    publish(table.store, table.queue, 1)
    assert start(table.path, store=address).batches() == [[0, 1]]


def test_recreated_queue_stops_the_query_until_the_archive_has_accepted_it(table, start):
    add(table, 0, 1)
    query = start(table.path, **table.store.options)
    assert query.batch() == [0, 1]
    table.store.recreate(table.queue, same_uid=True)
    publish(table.store, table.queue, 2)
    with pytest.raises(ArchiveError, match="not the one that the table continues"):
        query.batch()
    table.archive("--allow-data-loss")
    publish(table.store, table.queue, 3)
    assert query.batches() == [[2, 3]]


@pytest.mark.parametrize("hidden_by", ["another query", "the archive"])
def test_snapshot_that_replaces_messages_read_ahead_of_the_archive_stops_the_query(table, start, hidden_by):
    add(table, 0)
    query = start(table.path, **table.store.options)
    snapshot = table.store.back_up()
    publish(table.store, table.queue, 1)
    assert query.batch() == [0, 1]
    table.store.restore(snapshot, as_snapshot=True)
    publish(table.store, table.queue, 2, 3)
    if hidden_by == "the archive":
        table.archive()
    else:
        start(table.path, **table.store.options).batch()

    with pytest.raises(ArchiveError, match="would skip messages") as refusal:
        query.batch()
    since = re.search(r"startingTimestamp=(\S+)", str(refusal.value))[1]
    assert start(table.path, startingTimestamp=since, **table.store.options).batches() == [[2, 3]]


def test_archive_notices_a_snapshot_that_the_store_has_forgotten(table, start):
    """Only the last message shows it, once another reader has reserved its position, and the period is unknown."""
    table.archive(*SCHEMA)
    snapshot = table.store.back_up()
    add(table, 0)
    table.store.restore(snapshot, as_snapshot=True)
    publish(table.store, table.queue, 1, 2)
    owner = table.store.call(lambda store: store.positions(table.queue)).claimed_by
    token = table.store.call(lambda store: store.claim(table.queue, owner))
    table.store.call(lambda store: store.positions(table.queue, token))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Store, "positions", without_period(Store.positions))
        (failure,) = run_archive(*table.source, "--output", table.path).failures
        assert "was restored to an older state" in failure
        table.archive("--allow-data-loss")
    assert sorted(each for ids in start(table.path).batches() for each in ids) == [0, 1, 2]
    assert len(set(table.rows("incarnation", "position"))) == 3


def without_period(positions):
    return lambda *arguments, **options: positions(*arguments, **options | {"period": 0})


def test_deleted_queue_keeps_its_history_and_stops_no_other(table, start, caplog):
    retired = QueueTable(table.store, table.path)
    add(table, 0)
    add(retired, 1)
    table.store.server.forget(retired.queue)
    table.store.run(table.store.server.applied())
    publish(table.store, table.queue, 2)

    assert start(table.path, **table.store.options).batches() == [[0, 1, 2]]
    assert caplog.text.count(f"has no queue {retired.queue}") == 1
    with pytest.raises(OptionError, match="correct the option store"):
        start(table.path, queues=retired.queue, **table.store.options).batch()
    assert start(table.path, queues=retired.queue).batch() == [1]


@pytest.mark.parametrize("commits", [1, 4])
def test_running_query_follows_a_table_that_is_created_again(table, start, commits):
    add(table, 0)
    add(table, 1)
    query = start(table.path)
    assert query.batch() == [0, 1]
    shutil.rmtree(table.path)
    table.store.call(lambda store: store.release(table.queue))
    ids = list(range(2, 2 + commits))
    publish(table.store, table.queue, *ids)
    table.archive(*SCHEMA, "--max-rows-per-batch", 1, "--file-size", "1B")
    assert query.batches() == [ids]


def test_converted_archive_is_read_before_the_later_rows(table, start):
    publish(table.store, table.queue, 0, 1)
    assert not run_archive(*table.source, "--output", table.path, "--format", "parquet").failures
    with pytest.raises(OptionError, match="run convert-archive"):
        start(table.path)
    convert_archive(Destination.open(Location.of(table.path), None))
    publish(table.store, table.queue, 2)
    query = start(table.path, maxRowsPerTrigger=1, **table.store.options)
    assert [row["body"] for _ in range(4) for row in query.rows(query.plan())] == bodies([0, 1, 2])


def test_rows_that_the_owner_inserts_hide_no_message(table, start):
    add(table, 0)
    stored = table.delta.to_pyarrow_dataset().to_table()
    for position in (1000, None):
        rows = stored.from_pylist([stored.to_pylist()[0] | {"position": position}], stored.schema)
        write_deltalake(table.path, rows, mode="append")
    query = start(table.path)
    assert query.batch() == [0]
    add(table, 1)
    assert query.batch() == [1]


def test_table_on_s3_is_read_without_hadoop(store, bucket, start):
    queue = store.new_queue()
    publish(store, queue, 0, 1)
    job = "--store", store.server.address, "--queue", queue, "--format", "delta", "--output", bucket
    assert not run_archive(*job, *SCHEMA).failures
    publish(store, queue, 2)
    assert start(bucket, maxRowsPerTrigger=2, **store.options).batches() == [[0, 1], [2]]


@pytest.mark.long("a further case of a query on S3")
def test_running_query_continues_on_s3_once_the_log_is_cleaned(store, bucket, start, monkeypatch):
    table = QueueTable(store, bucket)
    add(table, 0)
    query = start(bucket)
    assert query.batches() == [[0]]
    monkeypatch.setattr(log_cleanup, "log_retention", lambda _: timedelta(days=-1))
    add(table, 1)
    add(table, 2)
    log = Destination.open(root := Location.parse(bucket), None).storage.files(root / "_delta_log")
    latest = f"{table.delta.version():020}"
    assert [file.location.name for file in log if file.location.parent.name == "_delta_log"] == [
        f"{latest}.checkpoint.parquet",
        f"{latest}.json",
        "_last_checkpoint",
    ]
    assert query.batches() == [[1, 2]]


def test_files_of_a_virtual_host_are_moved_on_s3_beside_a_delete(bucket, start, monkeypatch):
    def run_and_delete(tasks):
        results = run_here(tasks)
        delta_table(bucket).delete("position = 0")
        return results

    queue, table = "shop::history", Destination.open(Location.parse(bucket), None)
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(QueueLayout, "table_data", QueueLayout.data)
        create_with_rows(table, [row(0, queue=queue), row(1, queue=queue)], [row(2, DAY, queue=queue)])
    for each in (replace(table, run_tasks=run_and_delete), table):
        Maintenance(each, DeltaLog(each), [queue]).run(lambda _: None, lambda: False)
    delta_table(bucket).delete("position = 1")

    assert {file.parent.parent.name for file in committed_files(bucket)} == {"queue=shop%3A%3Ahistory"}
    query = start(bucket)
    assert [each["position"] for each in query.rows(query.plan())] == [2]


async def test_query_continues_across_a_failover(pods, tmp_path, start):
    async def send(*ids):
        async with pods.primary.client() as client, client.publisher() as publisher:
            await publisher.send([make_message("orders", body) for body in bodies(ids)])

    address, lake = pods.mirrors()[0].address, tmp_path / "lake"
    job = "--store", address, "--queue", "orders", "--format", "delta", "--output", lake, *SCHEMA
    await send(0)
    assert not (await asyncio.to_thread(run_archive, *job)).failures
    await send(1, 2)
    query = start(lake, store=address)
    tasks = await asyncio.to_thread(query.plan)
    primary = pods.holder
    await pods.primary.kill()
    await pods.wait_for_failover(primary)
    await send(3)
    assert await asyncio.to_thread(query.ids, tasks) == [0, 1, 2]
    assert await asyncio.to_thread(query.batches) == [[3]]


def test_invalid_options_are_refused_with_the_remedy(table, start):
    add(table, 0)
    refusals = {
        "option columns names 'total': use some of queue, ": {"columns": "id,total"},
        "has no queue other": {"queues": "other"},
        "use a date or a time": {"startingTimestamp": "yesterday"},
        "set the option store too": {"tls": "/etc/tls"},
        "has no option 'readonly'": {"readOnly": "true"},
        "these queues are archived from default": {"store": f"eu={table.store.server.address}"},
    }
    for problem, options in refusals.items():
        with pytest.raises(OptionError, match=problem):
            start(table.path, **options).batch()
    table.delta.alter.add_constraint({"positive": "id >= 0"})
    with pytest.raises(OptionError, match="only the archive can apply the table's constraint positive"):
        start(table.path, **table.store.options).batch()


def test_spark_query_with_a_watermark_counts_old_and_new_messages_once(spark, store, tmp_path, start):
    def run():
        source = spark.readStream.format("forebay.table").options(**store.options, maxRowsPerTrigger=2)
        rows = source.option("columns", "id,timestamp,headers,date,queue").load(str(lake))
        unique = rows.withWatermark("timestamp", "1 millisecond").dropDuplicates(["id", "timestamp"])
        writer = unique.writeStream.format("parquet").option("checkpointLocation", str(tmp_path / "checkpoint"))
        writer.trigger(availableNow=True).start(str(output)).awaitTermination()

    def archive():
        job = "--store", store.server.address, "--queue", queue, "--format", "delta", "--output", lake
        assert not run_job(spark, "archive", *job, "--schema", "id BIGINT, twice BIGINT AS 2 * id").failures

    register(spark)
    queue, lake, output = store.new_queue(maxPriority=1), tmp_path / "lake", tmp_path / "output"
    publish(store, queue, 0)
    publish(store, queue, 1, 2, 3, 4, priority=1)
    archive()
    publish(store, queue, 5)
    run()
    publish(store, queue, 6)
    run()

    assert sorted(row.id for row in spark.read.parquet(str(output)).collect()) == list(range(7))
    with pytest.raises(OptionError, match=r"is a stream: use spark\.readStream, or .*read_archive"):
        TableSource({"path": str(lake)}).reader(None)
    assert read_archive(spark, str(lake)).count() == 5
    with pytest.raises(OptionError, match="only the archive can compute body_error and twice"):
        start(lake, **store.options).batch()
    assert start(lake, columns="id", **store.options).batch() == list(range(7))
