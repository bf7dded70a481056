"""The archive beside a table's owner, who sets constraints and features, and rewrites and deletes rows."""

import json
import re
from datetime import timedelta
from unittest.mock import Mock, patch

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from deltalake import Field, write_deltalake

from forebay.common.errors import ForebayError
from forebay_spark.archive import delete_rows, read_archive
from forebay_spark.archive.columns import TABLE_SCHEMA
from forebay_spark.archive.delta.actions import add_action, logged_path
from forebay_spark.archive.delta.log import DeltaLog, create_table
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.archive.tasks import run_here
from forebay_spark.errors import OptionError, SparkCancelledError
from forebay_spark.runtime.locations import Location
from support.common.environment import CHECKOUT
from support.spark.archive_files import row, write_rows
from support.spark.archives import committed_files, replay_marks, run_archive
from support.spark.jobs import cancelled_jobs, run_job
from support.spark.shared_tables import vacuum_like_trino
from support.spark.table_streams import TableQuery
from support.spark.tables import before_first_commit

pytestmark = pytest.mark.slow

UNMERGED = "--max-rows-per-batch", 1, "--file-size", "1KiB"


def commit(table, **action):
    """Write an action for which deltalake has no call."""
    (table.path / "_delta_log" / f"{table.delta.version() + 1:020}.json").write_text(json.dumps(action))


def change_column(table, name, change):
    lines = (line for file in sorted(table.path.glob("_delta_log/*.json")) for line in file.read_text().splitlines())
    *_, metadata = filter(None, (json.loads(line).get("metaData") for line in lines))
    schema = json.loads(metadata["schemaString"])
    change(next(field for field in schema["fields"] if field["name"] == name))
    commit(table, metaData=metadata | {"schemaString": json.dumps(schema)})


def test_restore_fails_one_run_with_a_gap_that_names_the_version_with_the_rows(table):
    table.publish({"n": 1})
    table.archive("--schema", "n INT")
    target = table.delta.version()
    table.publish({"n": 2}, {"n": 3})
    table.archive()
    table.delta.restore(target)
    version = table.delta.version()
    table.publish({"n": 4})

    (failure,) = run_archive(*table.source, "--output", table.path).failures
    assert f"the RESTORE of version {version} has removed 2 archived messages" in failure
    assert f"from version {version - 1}" in failure
    assert (table.archive()["gaps"], table.rows("n")) == (1, [(1,), (4,)])


def test_round_commits_more_queues_than_it_writes_at_once_as_one_version(table, monkeypatch):
    monkeypatch.setattr("forebay_spark.archive.job.rounds.GATHERING_SECONDS", 600)
    queues = [table.store.new_queue() for _ in range(5)]
    for queue in queues:
        table.store.publish(queue, [b"1"])
    assert table.archive(*(f"--queue={queue}" for queue in queues))["rows"] == 5
    added = [file.read_text().count('{"add"') for file in table.path.glob("_delta_log/*.json")]
    assert [count for count in added if count] == [5]


def test_deletion_rewrites_files_on_the_executors(spark, table):
    table.publish({"n": 1}, {"n": 2})
    table.archive("--schema", "n INT")
    with patch("forebay_spark.archive.erasure.row_filter.FileWriter", side_effect=AssertionError("on the driver")):
        assert delete_rows(str(table.path), "n = 1", spark=spark) == 1
    assert table.rows("n") == [(2,)]


def test_deletion_searches_many_rows_on_the_executors(spark, table, monkeypatch):
    monkeypatch.setattr("forebay_spark.archive.erasure.scanning.MIN_ROWS", 1)
    table.publish({"n": 1}, {"n": 2})
    table.archive()
    table.publish({"n": 1}, {"n": 3})
    table.archive("--schema", "n INT")
    with patch("forebay_spark.archive.erasure.row_filter.read_columns", side_effect=AssertionError("on the driver")):
        with pytest.raises(OptionError, match="selects at least 2 rows only because"):
            delete_rows(str(table.path), "n IS NULL", spark=spark)
        assert delete_rows(str(table.path), "try_cast(body AS STRING) LIKE '%1%'", spark=spark) == 2
    assert table.rows("body") == [(b'{"n": 2}',), (b'{"n": 3}',)]


def test_deletion_whose_search_is_cancelled_does_not_go_on_without_the_executors(spark, table, monkeypatch):
    monkeypatch.setattr("forebay_spark.archive.erasure.scanning.MIN_ROWS", 1)
    table.publish({"n": 1}, {"n": 2})
    table.archive("--schema", "n INT")
    with cancelled_jobs(spark), pytest.raises(SparkCancelledError, match="SPARK_JOB_CANCELLED"):
        delete_rows(str(table.path), "n = 1", spark=spark, dry_run=True)


def test_each_batch_is_divided_among_the_cores_that_spark_has_then(table, monkeypatch):
    def run_tasks(tasks):
        sizes.append(len(tasks))
        session.sparkContext.defaultParallelism = next(cores, 2)
        return run_here(tasks)

    monkeypatch.setattr("forebay_spark.connector.task_sizes.MIN_TASK_ROWS", 1)
    sizes, cores, session = [], iter([12, 6]), Mock(**{"sparkContext.defaultParallelism": 2})
    table.publish(*range(72))
    table.archive("--max-rows-per-batch=24", spark=session, run_tasks=run_tasks)
    assert sizes[:3] == [4, 12, 6]


def test_a_constraint_applies_to_the_batch_during_which_it_is_added(spark, table):
    table.publish({"n": 1, "total": 5}, {"n": 2, "total": -5})
    add = before_first_commit(lambda: table.delta.alter.add_constraint({"positive": '"Total" is null or "Total" > 0'}))
    table.archive("--schema", "n INT, Total INT", "--drop-bodies", spark=spark, run_tasks=add)
    assert table.rows("n", "Total", "body_error", "body") == [
        (1, 5, None, None),
        (2, None, "column Total: violates the constraint positive", b'{"n": 2, "total": -5}'),
    ]


def test_rows_that_no_null_can_make_valid_are_kept_beside_the_table(spark, table):
    table.archive("--schema", "n INT, total INT")
    table.delta.alter.add_constraint({"positive": "total > 0"})
    change_column(table, "n", lambda field: field.update(nullable=False))
    table.publish({"n": 1, "total": -5}, {"total": 5}, {"n": 3, "total": 5})

    assert table.archive(spark=spark)["rowsRejected"] == 2

    rejected = pq.read_table(table.path / "_delta_log/.forebay" / table.queue / "rejected")
    assert rejected["body"].to_pylist() == [b'{"n": 1, "total": -5}', b'{"total": 5}']
    [failure] = table.backfill("--schema", "n INT, total INT FROM other", "--allow-nulls", spark=spark).failures
    assert "violates the constraint positive" in failure
    assert table.rows("n", "total") == [(3, 5)]
    table.delta.alter.drop_constraint("positive")
    assert not table.backfill("--schema", "n INT, total INT FROM other", "--allow-nulls", spark=spark).failures


@pytest.mark.parametrize("feature", ["rowTracking", "futureFeature"])
def test_an_unknown_writer_feature_is_refused_by_name(table, feature):
    table.archive()
    commit(
        table, protocol={"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": [feature, "domainMetadata"]}
    )
    table.publish(1)
    with pytest.raises(ForebayError, match=f"requires {feature},"):
        table.archive()
    assert table.store.bodies(table.queue) == [b"1"]


def set_property(name, value):
    return lambda table: table.delta.alter.set_table_properties({name: value})


def with_feature(name, *, for_readers):
    readers = {"minReaderVersion": 3, "readerFeatures": [name]} if for_readers else {"minReaderVersion": 1}
    return lambda table: commit(table, protocol={**readers, "minWriterVersion": 7, "writerFeatures": [name]})


def add_nested_field(table):
    added = {"name": "note", "type": "string", "nullable": True, "metadata": {"comment": "added"}}
    change_column(table, "lines", lambda field: field["type"]["elementType"]["fields"].insert(0, added))


CHANGES = {
    "optimize": lambda table: table.delta.optimize.z_order(["n"]),
    "update": lambda table: table.delta.update({"address": "'other'"}),
    "column": lambda table: table.delta.alter.add_columns(
        [Field("local.time", "timestamp_ntz"), Field("note", "string")]
    ),
    "nested field": add_nested_field,
    "append only": set_property("delta.appendOnly", "true"),
    "change feed": set_property("delta.enableChangeDataFeed", "true"),
    "other statistics": set_property("delta.dataSkippingStatsColumns", "n"),
    "checkpoints": with_feature("v2Checkpoint", for_readers=True),
    "domains": with_feature("domainMetadata", for_readers=False),
}


@pytest.mark.parametrize("change", CHANGES)
def test_archiving_and_merging_continue_after_a_change_by_the_owner(table, change):
    documents = [{"n": n, "lines": [{"sku": f"s{n}"}], "tags": {"a": "b"}} for n in range(3)]
    table.publish(*documents[:2], headers={"a": "b"}, message_id="7")
    table.archive("--schema", "n INT, lines ARRAY<STRUCT<sku: STRING>>, tags MAP<STRING, STRING>", *UNMERGED)
    CHANGES[change](table)
    table.publish(documents[2])

    table.archive()

    assert [(n, line["sku"]) for n, [line] in table.rows("n", "lines")] == [(0, "s0"), (1, "s1"), (2, "s2")]
    assert len(committed_files(table.path)) == len(set(table.rows("date")))


def test_rows_that_the_owner_inserts_are_kept(spark, table):
    table.publish({"n": 0})
    table.archive("--schema", "n INT")
    [(day,)] = table.rows("date")
    schema = table.delta.to_pyarrow_dataset().schema
    for inserted in (
        {"n": 1, "queue": table.queue, "date": day},
        {"n": 2, "queue": table.queue, "date": day},
        {"n": 3},
    ):
        write_deltalake(table.delta, pa.Table.from_pylist([inserted], schema), mode="append")
    assert table.archive()["filesCompacted"] == 2
    found = read_archive(spark, str(table.path)).select("n", "date").collect()
    assert sorted(map(tuple, found)) == [(0, day), (1, day), (2, day), (3, None)]

    write_deltalake(table.delta, pa.Table.from_pylist([{"n": 4}, {"n": 5}], schema), mode="append")
    assert delete_rows(str(table.path), "n <> 5") == 5
    assert list(map(tuple, read_archive(spark, str(table.path)).select("n", "queue", "date").collect())) == [
        (5, None, None)
    ]


def erase(table):
    """Run the manual's recipe."""
    page = (CHECKOUT / "docs" / "store" / "erasure.md").read_text()
    recipe = re.search(r'```python title="erase.py"\n(.*?)```', page, re.DOTALL)[1]
    exec(recipe.replace("lake/shop", str(table.path)), {})  # noqa: S102


@pytest.mark.parametrize("first", ["delete", "merge"])
def test_a_privacy_delete_beside_a_merge_leaves_no_copy(table, first):
    def commit_after_merge(log, prepare):
        with patch.object(DeltaLog, "commit", own_commit):
            table.archive()
        own_commit(log, prepare)

    own_commit = DeltaLog.commit
    table.publish(*({"customer_id": number} for number in (41, 42, 43, 44)))
    table.archive("--schema", "customer_id INT", "--retention", "1h", "--max-rows-per-batch", 8, "--file-size", "1KiB")
    if first == "delete":
        table.archive(run_tasks=before_first_commit(lambda: erase(table)))
    else:
        with patch.object(DeltaLog, "commit", commit_after_merge):
            erase(table)
    assert table.rows("customer_id") == [(41,), (43,), (44,)]

    with patch("forebay_spark.archive.maintenance.vacuum.retention", return_value=timedelta()):  # as if it had passed
        table.archive()
    bodies = [
        body for file in table.path.glob("queue=*/*/*") for body in pq.ParquetFile(file).read()["body"].to_pylist()
    ]
    assert {json.loads(body)["customer_id"] for body in bodies} == {41, 43, 44}


def test_java_parses_the_logged_paths_of_a_virtual_host_and_spark_reads_both_spellings(spark, tmp_path, monkeypatch):
    destination = Destination.open(Location.of(tmp_path), None)
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(QueueLayout, "table_data", QueueLayout.data)
        old = write_rows(destination, [row(0, queue="shop::history")])
    files = old, write_rows(destination, [row(1, queue="shop::history")])
    create_table(destination, [add_action(destination.root, "shop::history", each, TABLE_SCHEMA) for each in files], [])

    # delta-spark resolves a logged path in this way.
    path, uri = spark._jvm.org.apache.hadoop.fs.Path, spark._jvm.java.net.URI
    with pytest.raises(Exception, match="Illegal character in scheme name"):
        uri(logged_path(destination.root, old))
    resolved = path(path(str(tmp_path)), path(uri(logged_path(destination.root, files[1]))))
    assert resolved.toString() == str(files[1].location)
    found = read_archive(spark, str(tmp_path)).select("queue", "position").collect()
    assert sorted(map(tuple, found)) == [("shop::history", 0), ("shop::history", 1)]


@pytest.mark.parametrize("is_converted", [False, True])
def test_quiet_queue_is_archived_and_streamed_after_a_vacuum_by_trinos_rule(table, is_converted):
    table.publish(1)
    if is_converted:
        assert not run_archive(*table.source, "--output", table.path, "--format", "parquet").failures
        run_job(None, "convert-archive", "--output", table.path)
    else:
        with patch("forebay_spark.archive.delta.archive.DeltaArchive.maintain"):  # a job that is killed before that
            table.archive()
    marks = replay_marks(table.path)
    vacuum_like_trino(table.path)

    query = TableQuery(table.path)
    assert len(query.rows(query.plan())) == 1
    table.publish(2)
    table.archive()
    assert (table.rows("body"), replay_marks(table.path).key) == ([(b"1",), (b"2",)], marks.key)
