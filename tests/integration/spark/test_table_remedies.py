"""Each test provokes an error of the table code, does what the error advises, and sees the problem end.

Remedies that need a JVM or a special Store are tested with their features.
"""

import json
import shlex
import shutil
from dataclasses import replace
from unittest.mock import patch

import pyarrow as pa
import pytest
from deltalake import write_deltalake

from forebay.common.errors import ForebayError
from forebay_spark.archive import delete_rows
from forebay_spark.archive.delta import log as delta_log
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure import deletion as delta_deletion
from forebay_spark.archive.erasure import row_filter
from forebay_spark.archive.schemas.backfill import Backfill
from forebay_spark.archive.tasks import run_here
from forebay_spark.errors import BusyError, OptionError
from forebay_spark.history import reader
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import DAY
from support.spark.archives import committed_bodies, committed_files, run_archive
from support.spark.conditions import checked
from support.spark.jobs import run_job
from support.spark.protobuf_orders import descriptor_set
from support.spark.queues import blocking_store
from support.spark.shared_tables import commit_entries, set_properties, writer_features
from support.spark.table_streams import TableQuery
from support.spark.tables import QueueTable, before_first_commit
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

ARCHIVE = "archive {source} --output {lake}"
DELTA = f"{ARCHIVE} --format delta"
PARQUET = f"{ARCHIVE} --format parquet"
TYPED = f"{DELTA} --schema 'n INT, at DATE'"
NAMED = "archive --queue {queue} --output {lake}"
BACKFILL = "backfill --output {lake}"
CONVERT = "convert-archive --output {lake}"
PREVIEW = "preview --input {lake}"
PROTOBUF = "--descriptor-set {descriptors} --message shop.Order"
MESSAGE = {"n": 1, "at": "2026-03-01"}


@pytest.fixture(scope="module")
def descriptors(tmp_path_factory):
    file = tmp_path_factory.mktemp("protobuf") / "order.binpb"
    file.write_bytes(descriptor_set())
    return file


@pytest.fixture
def run(table, descriptors, monkeypatch):
    """Runs a command line on a queue with one message, and returns its error, or an empty string."""

    def run(line):
        address = table.store.server.address
        names = {"source": " ".join(table.source), "address": address, "queue": table.queue}
        job, *words = shlex.split(line.format(**names, lake=table.path, descriptors=descriptors))
        try:
            result = run_archive(*words) if job == "archive" else run_job(None, job, *words)
        except (ForebayError, OSError) as error:
            return str(error)
        return " ".join(result.failures)

    monkeypatch.setattr("os.fsync", lambda _: None)
    table.publish(MESSAGE)
    return run


def destination(table):
    return Destination.open(Location.of(table.path), None)


# The earlier command, the refused one, the advice, and the commands that follow it.
OPTIONS = [
    ("", f"{DELTA} --message shop.Order", "specify both", [f"{DELTA} {PROTOBUF}"]),
    ("", f"{DELTA} --message-depth 4", "add --descriptor-set", [f"{DELTA} {PROTOBUF} --message-depth 4"]),
    ("", f"{TYPED} --max-event-age 1d", "add --event-time", [f"{TYPED} --max-event-age 1d --event-time at"]),
    ("", f"{DELTA} --drop-bodies", "add --schema", [f"{TYPED} --drop-bodies"]),
    ("", f"{DELTA} --source-time-zone UTC", "add --schema", [f"{TYPED} --source-time-zone Europe/Berlin"]),
    ("", f"{PARQUET} --schema 'n INT'", "specify --format delta", [TYPED]),
    ("", f"{DELTA} --output {{lake}}%", "rename", [DELTA]),
    ("", f"{DELTA} --queue eu/{{queue}}", "use one of default", [f"{DELTA} --queue default/{{queue}}"]),
    ("", f"{DELTA} --store us={{address}}", "give each Store a name", [f"{NAMED} --store us={{address}}"]),
    ("", f"{NAMED} --store us={{address}} --tls eu=/etc", "use one of us", [f"{NAMED} --store us={{address}}"]),
    (PARQUET, DELTA, "run convert-archive first", [CONVERT, DELTA]),
    (PARQUET, f"{ARCHIVE} --schema 'n INT'", "after convert-archive", [CONVERT, TYPED]),
    (PARQUET, f"{BACKFILL} --schema 'n INT'", "run convert-archive first", [CONVERT, f"{BACKFILL} --schema 'n INT'"]),
    (PARQUET, PREVIEW, "run convert-archive first", [CONVERT, PREVIEW]),
    (PARQUET, f"{CONVERT}/queue={{queue}}", "the directory that contains _forebay", [CONVERT]),
    (DELTA, "gaps --output {lake}/queue={queue}", "the directory that contains _forebay", ["gaps --output {lake}"]),
    (DELTA, PARQUET, "omit --format", [ARCHIVE]),
    (DELTA, BACKFILL, "specify them with --schema", [f"{BACKFILL} --schema 'n INT'"]),
    (DELTA, "preview {source}", "sample its table with --input", [PREVIEW]),
    (TYPED, f"{BACKFILL} --column m", "use one of n, at", [f"{BACKFILL} --column at"]),
    (TYPED, f"{DELTA} --schema 'n DATE'", "e.g. n_2 DATE FROM n", [f"{DELTA} --schema 'n_2 DATE FROM n'"]),
    (f"{TYPED} --event-time at", f"{DELTA} --schema 'b DATE' --event-time b", "use that", [f"{TYPED} --event-time at"]),
]


@pytest.mark.parametrize(("earlier", "refused", "advice", "remedy"), OPTIONS, ids=[each[2] for each in OPTIONS])
def test_advised_options_are_accepted(run, earlier, refused, advice, remedy):
    assert not (earlier and run(earlier))
    assert advice in run(refused)
    assert not any(map(run, remedy))


def test_preview_samples_what_its_errors_advise(table, run):
    other = QueueTable(table.store, table.path)
    other.archive("--schema", "m INT")
    assert "sample its queue with --store" in run(PREVIEW)
    assert not run("preview {source}")

    assert not run(f"{TYPED} --drop-bodies")
    assert "sample its queue with --store" in run(PREVIEW)
    table.store.publish(table.queue, [b"\xff"])
    assert "archive without --schema" in run("preview {source}")
    assert not run(f"preview {{source}} {PROTOBUF}")
    assert not run(DELTA)

    other.publish({"m": 1})
    other.archive()
    assert "specify --queue with one of" in run(PREVIEW)
    assert not run(f"{PREVIEW} --queue {other.queue}")


def test_backfill_of_queues_that_differ_works_for_one_queue(table, run):
    QueueTable(table.store, table.path).archive("--schema", "n INT FROM other")
    assert not run(TYPED)
    assert "specify --queue" in run(f"{BACKFILL} --schema 'n INT FROM at'")
    assert not run(f"{BACKFILL} --schema 'n INT FROM at' --queue {{queue}}")


def remove(pattern):
    def damage(table):
        for path in list(table.path.glob(pattern)):
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    return damage


def overwrite(pattern):
    return lambda table: [file.write_bytes(b"damaged") for file in table.path.glob(pattern)]


def set_property(name, value):
    return lambda table: set_properties(destination(table), {name: value})


def leave_old_progress(table):
    [file] = table.path.glob("_forebay/*/progress.json")
    file.write_text(json.dumps(json.loads(file.read_text()) | {"batch": 0}))


DAMAGE = {
    "missing record": (DELTA, remove("**/positions/*"), DELTA),
    "damaged record": (DELTA, overwrite("_forebay/*/positions/*"), DELTA),
    "missing progress": (PARQUET, remove("_forebay/*/progress.json"), PARQUET),
    "damaged progress": (PARQUET, overwrite("_forebay/*/progress.json"), PARQUET),
    "old progress": (PARQUET, leave_old_progress, PARQUET),
    "missing log": (DELTA, remove("_delta_log"), PARQUET),
    "damaged file": (TYPED, overwrite("queue=*/*/*"), BACKFILL),
}


@pytest.mark.parametrize("case", DAMAGE)
def test_damaged_archive_continues_once_it_is_restored_from_a_backup(table, run, tmp_path, case):
    earlier, damage, refused = DAMAGE[case]
    assert not run(earlier)
    backup = shutil.copytree(table.path, tmp_path / "backup")
    damage(table)
    table.publish(MESSAGE)
    assert " backup" in run(refused)
    shutil.copytree(backup, table.path, dirs_exist_ok=True)
    assert not run(earlier)
    assert len(committed_bodies(table.path)) == 2


@pytest.mark.parametrize("command", [DELTA, PARQUET])
def test_progress_of_a_later_release_is_continued_after_an_upgrade(table, run, command):
    later_release = patch("forebay_spark.archive.progress.VERSION", 99)
    with later_release:
        assert not run(command)
    table.publish(2)
    assert "upgrade Forebay" in run(command)
    with later_release:
        assert not run(command)
        assert len(committed_bodies(table.path)) == 2


def test_checkpoint_of_a_later_release_is_continued_after_an_upgrade(table, run):
    assert not run(DELTA)
    later_release = patch("forebay_spark.history.offsets.VERSION", 99)
    with later_release:
        query = TableQuery(table.path)
        query.plan()
    table.publish(2)
    assert not run(DELTA)
    with pytest.raises(OptionError, match="upgrade Forebay"):
        query.plan()
    with later_release:
        assert len(query.rows(query.plan())) == 1


OTHER_LOCATION = {
    "feature": (DELTA, lambda table: commit_entries(destination(table), writer_features("rowTracking")), DELTA),
    "event time": (f"{TYPED} --event-time at", id, f"{DELTA} --schema 'b DATE' --event-time b"),
    **{case: DAMAGE[case] for case in ("missing record", "missing progress", "old progress")},
}


@pytest.mark.parametrize("case", OTHER_LOCATION)
def test_released_queue_is_archived_to_another_location(table, run, case):
    earlier, damage, refused = OTHER_LOCATION[case]
    assert not run(earlier)
    damage(table)
    table.publish(2)
    assert "run `forebay store release QUEUE` and archive to another location" in run(refused)
    table.store.call(lambda store: store.release(table.queue))
    table.path = table.path.with_name("another")
    assert not run(refused)
    assert committed_bodies(table.path) == [b"2"]


@pytest.mark.parametrize("name", ["date=2026-03-01/mine.parquet", "part-00000001-00001.parquet"])
def test_conversion_succeeds_once_a_stray_file_is_moved_out(table, run, name):
    assert not run(PARQUET)
    stray = table.path / f"queue={table.queue}" / name
    stray.parent.mkdir(exist_ok=True)
    shutil.copy(committed_files(table.path)[0].path, stray)
    assert "move it out of the archive" in run(CONVERT)
    stray.rename(table.path.with_name("moved"))
    assert not run(CONVERT)


def test_backfill_succeeds_once_append_only_is_unset(table, run):
    assert not run(TYPED)
    set_property("delta.appendOnly", "true")(table)
    assert "unset that property" in run(BACKFILL)
    set_property("delta.appendOnly", "false")(table)
    assert not run(BACKFILL)


def test_invalid_property_is_replaced_by_its_option(table, run):
    assert not run(f"{TYPED} --event-time at")
    set_property("forebay.maxEventAge", "long")(table)
    assert "give its option" in run(DELTA)
    assert not run(f"{DELTA} --max-event-age 1d")


def test_invalid_schema_is_restored_from_an_earlier_version(table, run):
    assert not run(TYPED)
    earlier = table.delta.metadata().configuration["forebay.schema.1"]
    set_property("forebay.schema.1", "{")(table)
    assert "restore it from an earlier version" in run(DELTA)
    table.delta.alter.set_table_properties({"forebay.schema.1": earlier}, raise_if_not_exists=False)
    assert not run(DELTA)


def test_rows_without_a_partition_are_rewritten_once_an_update_has_set_it(table, run):
    assert not run(TYPED)
    schema = table.delta.to_pyarrow_dataset().schema
    write_deltalake(table.delta, pa.Table.from_pylist([{"n": 2}], schema), mode="append")
    commands = BACKFILL, f"{DELTA} --schema 'n BIGINT'"
    assert all("set both with UPDATE" in run(each) for each in commands)
    table.delta.update({"queue": f"'{table.queue}'", "date": "'2026-03-01'"}, predicate="queue IS NULL")
    assert not any(map(run, commands))


@pytest.mark.parametrize(
    ("module", "refused"), [("delta.ledger", TYPED), ("schemas.changes", f"{DELTA} --schema 'n BIGINT'")]
)
def test_slow_write_is_committed_with_a_longer_retention(table, run, module, refused):
    assert not run(TYPED)
    table.publish(MESSAGE)
    with patch(f"forebay_spark.archive.{module}.time") as clock:
        clock.time.side_effect = range(0, 1000 * DAY, 4 * DAY)
        assert "raise --retention" in run(refused)
        assert not run(f"{refused} --retention 100d")
    assert len(committed_bodies(table.path)) == 2


def test_job_that_another_run_has_overtaken_succeeds_alone(table, run):
    assert not run(DELTA)
    table.publish(2)
    overtaken = run_archive(*table.source, "--output", table.path, run_tasks=before_first_commit(table.archive))
    assert "run one at a time" in overtaken.failures[0]
    table.publish(3)
    assert not run(DELTA)
    assert len(committed_bodies(table.path)) == 3


def test_job_that_has_lost_a_column_name_to_another_succeeds_after_a_restart(table, run):
    other = QueueTable(table.store, table.path)
    table.publish(2, message_id="7")
    take_name = before_first_commit(lambda: other.archive("--schema", "message_properties STRING"))
    (failure,) = run_archive(*table.source, "--output", table.path, "--format=delta", run_tasks=take_name).failures
    assert "restart this job" in failure
    assert not run(DELTA)
    assert len(committed_bodies(table.path)) == 2


def test_commit_succeeds_once_the_other_writers_have_stopped(table, run, monkeypatch):
    def write_second(log, version, data):
        commit_entries(destination(table), {"commitInfo": {}})
        write(log, version, data)

    assert not run(DELTA)
    write = DeltaLog._write
    monkeypatch.setattr(delta_log, "COMMIT_ATTEMPTS", 2)
    with patch.object(DeltaLog, "_write", write_second), pytest.raises(BusyError, match="run fewer jobs"):
        delete_rows(str(table.path), "position = 0")
    assert delete_rows(str(table.path), "position = 0") == 1


def test_deletion_that_other_writers_have_outrun_succeeds_when_it_is_called_again(table, run):
    assert not run(DELTA)
    outrun = patch.object(delta_deletion.Replacement, "prepare", lambda self, _: self.rewrites.clear())
    with outrun, pytest.raises(BusyError, match="call delete_rows again"):
        delete_rows(str(table.path), "position = 0")
    assert delete_rows(str(table.path), "position = 0") == 1


def test_deletion_that_has_missed_rows_of_a_file_succeeds_when_it_is_tried_again(table, run):
    def miss_rows(tasks):
        with patch.object(row_filter, "read_batches", return_value=[]):
            return run_here(tasks)

    table.publish(2)
    assert not run(DELTA)
    faulty = replace(destination(table), run_tasks=miss_rows)
    with pytest.raises(ForebayError, match="try again"):
        delta_deletion.TableDeletion(faulty, DeltaLog(faulty), checked(table.path, "position = 0")).run()
    assert delete_rows(str(table.path), "position = 0") == 1


def test_copies_of_one_store_are_streamed_from_separate_tables(table, run, tmp_path):
    assert not run(DELTA)
    (tmp_path / "copy").mkdir()
    server = StoreServer(tmp_path / "copy")
    server.queue(table.queue)
    with blocking_store(server) as copy:
        copy.restore(table.store.back_up(), as_snapshot=True)
        stores = f"--store=default={table.store.server.address}", f"--store=copy={server.address}"
        for output, selected in ((table.path, stores), (tmp_path / "separate", stores[1:])):
            copy.call(lambda store: store.release(table.queue))
            copy.publish(table.queue, [b"2"])
            assert not run_archive(*selected, "--queue", table.queue, "--format=delta", "--output", output).failures
    with pytest.raises(ForebayError, match="archive them to separate tables"):
        TableQuery(table.path).plan()
    query = TableQuery(tmp_path / "separate")
    assert len(query.rows(query.plan())) == 1


def test_backfill_that_other_writers_have_outrun_succeeds_when_it_runs_again(table, run):
    assert not run(DELTA)
    with patch.object(Backfill, "_rewrite"):
        assert "run the job again" in run(f"{BACKFILL} --schema 'n INT'")
    assert not run(BACKFILL)
    assert table.rows("n") == [(1,)]


def test_stream_starts_with_a_new_checkpoint_in_place_of_that_of_another_source(table, run):
    assert not run(DELTA)
    query = TableQuery(table.path)
    query.end = {"queues": {}}
    with pytest.raises(OptionError, match="use a new checkpoint"):
        query.plan()
    query = TableQuery(table.path)
    assert len(query.rows(query.plan())) == 1


def test_stream_reads_with_the_options_that_its_errors_advise(table, run, monkeypatch):
    def read(**options):
        query = TableQuery(table.path, **options)
        try:
            return len(query.rows(query.plan()))
        finally:
            query.reader.stop()

    monkeypatch.setattr(reader, "IDLE_SECONDS", 0)
    address = table.store.server.address
    assert not run(TYPED)
    remedies = [
        ({"columns": "m"}, "use some of queue, ", {"columns": "queue"}),
        ({"queues": "other"}, f"use one of {table.queue}", {"queues": table.queue}),
        ({"startingTimestamp": "now"}, "2026-03-01T12:00:00Z", {"startingTimestamp": "2026-03-01T12:00:00Z"}),
        ({"retryTimeout": "1m"}, "set the option store too", {"retryTimeout": "1m", "store": address}),
        ({"store": f"eu={address}"}, "archived from default: specify NAME=", {"store": f"default={address}"}),
    ]
    for refused, advice, options in remedies:
        with pytest.raises(OptionError, match=advice):
            read(**refused)
        assert read(**options) == 1
    table.delta.alter.add_constraint({"positive": "n > 0"})
    with pytest.raises(OptionError, match="omit the option store"):
        read(store=address)
    assert read() == 1
