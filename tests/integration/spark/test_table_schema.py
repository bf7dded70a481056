"""Changes of a table's schema, protobuf bodies, and the preview of a table."""

from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from threading import Event

import duckdb
import polars as pl
import pyarrow.dataset as ds
import pytest

from forebay_spark.__main__ import build_parser
from forebay_spark.archive import delete_rows, read_archive
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.job.reporting import to_progress
from forebay_spark.archive.maintenance import vacuum as delta_vacuum
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.schemas import changes as delta_schema
from forebay_spark.errors import JobError, MissedRowsError, OptionError
from forebay_spark.jobs.archive import archive
from support.common.commands import run_command
from support.spark.archives import committed_files
from support.spark.jobs import run_job
from support.spark.protobuf_orders import EXTENDED, ORDER, descriptor_set, encoded
from support.spark.tables import QueueTable, before_first_commit

pytestmark = pytest.mark.slow


@pytest.fixture
def renamed(table):
    """A table whose producer has renamed `total` to `amount`."""
    table.publish({"total": 10, "region": "eu"})
    table.archive("--schema", "total INT")
    table.publish({"amount": 5, "region": "us"})
    table.archive("--schema", "total INT FROM amount")
    return table


def test_backfill_fills_only_the_columns_that_it_is_given(renamed):
    renamed.backfill("--schema", "region STRING", "--allow-nulls")
    assert renamed.rows("total", "region", "body_error") == [(10, "eu", None), (5, "us", None)]


def test_wider_type_does_not_bring_back_a_replaced_path(renamed):
    with pytest.raises(OptionError, match="--revert"):
        renamed.backfill("--schema", "total BIGINT")
    renamed.publish({"amount": 2**40})
    renamed.archive("--schema", "total BIGINT")
    assert renamed.rows("total") == [(10,), (5,), (2**40,)]


def test_backfill_replaces_a_value_with_null_only_on_request(renamed):
    figures = renamed.backfill().values
    assert (figures["rowsWithKeptValues"], figures["filesRewritten"]) == (1, 0)
    renamed.backfill("--allow-nulls")
    assert renamed.rows("total") == [(None,), (5,)]


def test_backfill_returns_to_a_replaced_definition_only_on_request(renamed):
    with pytest.raises(OptionError, match=r"replaced total INT for.*--revert"):
        renamed.backfill("--schema", "total INT")
    renamed.backfill("--schema", "total INT", "--revert")
    renamed.publish({"total": 7, "amount": 0})
    renamed.archive("--schema", "total INT FROM amount")
    assert renamed.rows("total") == [(10,), (5,), (7,)]


def test_backfill_keeps_a_value_whose_expression_or_constraint_fails(spark, table):
    table.publish({"a": 1, "b": 2, "c": 3, "zero": 0})
    table.archive("--schema", "a INT, b INT, c INT")
    table.delta.alter.add_constraint({"positive": "a IS NULL OR a > 0"})
    result = table.backfill("--schema", "a INT FROM zero, b INT AS 1 div a, c INT AS NULL", spark=spark)
    assert (result.failures, result.values["rowsWithKeptValues"], table.rows("a", "b", "c")) == ([], 1, [(1, 2, 3)])


def test_running_and_restarted_archives_follow_a_correction(table, caplog):
    table.publish({"n": 0, "m": 5})
    correct = before_first_commit(lambda: table.backfill("--schema", "n INT FROM m"))
    table.archive("--schema", "n INT", run_tasks=correct)
    table.publish({"n": 1, "m": 6})
    table.archive("--schema", "n INT")
    assert table.rows("n") == [(5,), (6,)]
    assert "the table's schema applies, with n INT FROM m" in caplog.text


def test_widened_columns_are_right_for_every_reader(table):
    narrow = "n INT, price DECIMAL(8,2), lines ARRAY<STRUCT<q: TINYINT>>"
    table.publish({"n": 1, "price": 1.5, "lines": [{"q": 1}]}, {"n": 2**40, "price": 2, "lines": [{"q": 2, "s": "x"}]})
    table.archive("--schema", narrow, "--drop-bodies")
    table.delta.alter.set_column_metadata("n", {"comment": "kept"})

    assert not table.backfill(
        "--schema", "n BIGINT, price DECIMAL(20,3), lines ARRAY<STRUCT<q: INT, s: STRING>>"
    ).failures
    table.publish({"n": 2**41, "price": 0.125})
    table.archive("--schema", narrow)

    assert table.rows("n", "price", "lines", "body_error") == [
        (1, Decimal("1.5"), [{"q": 1, "s": None}], None),
        (2**40, 2, [{"q": 2, "s": "x"}], None),
        (2**41, Decimal("0.125"), None, None),
    ]
    frame = pl.scan_delta(str(table.path))
    assert duckdb.connect().register("t", frame).sql("SELECT sum(n) FROM t WHERE price > 1").fetchall() == [
        (2**40 + 1,)
    ]
    assert table.delta.to_pyarrow_dataset().count_rows(ds.field("price") > Decimal(1)) == 2
    assert [field.metadata for field in table.delta.schema().fields if field.name == "n"] == [{"comment": "kept"}]


def test_widening_follows_rows_that_are_added_and_deleted_meanwhile(table, monkeypatch):
    def interfere():
        table.delta.delete("n = 0")
        table.publish({"n": 2})
        table.archive("--file-size", "1KiB")

    table.publish({"n": 0}, {"n": 1})
    table.archive("--schema", "n INT")
    monkeypatch.setattr(delta_schema, "DRIVER_BYTES", 0)
    table.archive("--schema", "n DOUBLE", "--file-size", "1KiB", run_tasks=before_first_commit(interfere))
    assert pl.read_delta(str(table.path))["n"].sort().to_list() == [1.0, 2.0]


def test_batch_is_written_again_if_another_job_widens_a_column_meanwhile(table):
    other = QueueTable(table.store, table.path)
    other.archive("--schema", "n INT")
    table.publish({"m": 1})
    table.archive("--schema", "m INT", run_tasks=before_first_commit(lambda: other.archive("--schema", "n BIGINT")))
    assert pl.read_parquet(str(committed_files(table.path)[0].path)).schema["n"] == pl.Int64


def test_widening_that_would_change_a_value_changes_nothing(table):
    table.publish({"n": 2**53 + 1})
    table.archive("--schema", "n BIGINT")
    version = table.delta.version()
    with pytest.raises(ArchiveError, match=r"cannot widen n.*9007199254740993"):
        table.backfill("--schema", "n DOUBLE")
    assert table.delta.version() == version


def test_table_on_s3_is_widened_merged_and_vacuumed(store, bucket, monkeypatch):
    table = QueueTable(store, f"{bucket}/lake")
    table.publish({"n": 0}, {"n": 1})
    table.archive("--schema", "n INT")
    table.delta.delete("n = 0")
    table.publish({"n": 2**40})
    monkeypatch.setattr(delta_vacuum, "retention", lambda _: timedelta())
    assert table.archive("--schema", "n BIGINT")["filesVacuumed"] >= 2
    assert table.rows("n") == [(1,), (2**40,)]


def protobuf(directory, source):
    file = directory / "order.binpb"
    file.write_bytes(descriptor_set(source))
    return "--descriptor-set", str(file), "--message", "shop.Order"


def test_table_remembers_its_protobuf_message_and_backfills_added_fields(spark, table, tmp_path):
    bodies = [encoded(EXTENDED, id=1, note="early", lines=[{"sku": "a", "count": 2}]), b"\xff"]
    table.store.publish(table.queue, bodies)
    run_job(spark, "archive", *table.source, "--output", table.path, "--format", "delta", *protobuf(tmp_path, ORDER))

    assert not table.backfill(*protobuf(tmp_path, EXTENDED)).failures
    table.store.publish(table.queue, [encoded(EXTENDED, id=3, note="late")])
    table.archive()

    assert table.rows("id", "note", "lines", "body_error") == [
        (1, "early", [{"sku": "a", "weight": 0, "count": 2}], None),
        (None, None, None, "the body is not a valid shop.Order"),
        (3, "late", [], None),
    ]
    assert pl.read_delta(str(table.path))["id"].sum() == 4
    preview = run_job(None, "preview", "--input", table.path, "--schema", "id INT, state STRING")
    assert (preview.values["bodyErrors"], "note" in preview.details["unread"]) == (1, True)
    with pytest.raises(OptionError, match=r"reads notes, which shop\.Order lacks"):
        table.archive("--schema", "notes STRING")


def test_message_depth_decides_the_first_columns_and_later_runs_keep_them(table, tmp_path):
    levels = " ".join(f"message L{level} {{ L{level + 1} in = 1; }}" for level in range(5))
    source = f'syntax = "proto3"; package shop; message Order {{ L0 in = 1; }} {levels} message L5 {{ int32 n = 1; }}'
    body = encoded(source, **{"in": {"in": {"in": {"in": {"in": {"in": {"n": 7}}}}}}})
    options = protobuf(tmp_path, source)
    table.store.publish(table.queue, [body])
    for depth, expected in (((), "in_in_in_in_in_in_n INT"), (("--message-depth", 4), "in_in_in_in_in STRING")):
        assert run_job(None, "preview", *table.source, *options, *depth).details["schema"].startswith(expected)
    with pytest.raises(OptionError, match="--message-depth is 3: use 4 to 8"):
        table.archive(*options, "--message-depth", 3)

    table.archive(*options, "--message-depth", 4)
    table.store.publish(table.queue, [body])
    table.archive(*options)
    assert table.rows("in_in_in_in_in") == [('{"in":{"n":7}}',)] * 2


def test_backfill_keeps_the_values_of_protobuf_fields_that_were_replaced(table, tmp_path):
    renumbered = ORDER.replace("int64 id = 1", "int64 id = 20").replace("State state = 2", "State state = 21")
    table.store.publish(table.queue, [encoded(id=100, state="PAID", card="x")])
    table.archive(*protobuf(tmp_path, ORDER))

    assert table.backfill(*protobuf(tmp_path, renumbered)).values["rowsWithKeptValues"] == 1
    assert table.rows("id", "state") == [(100, "PAID")]
    table.backfill("--allow-nulls")
    assert table.rows("id", "state") == [(0, "NEW")]


def test_backfill_keeps_what_was_computed_from_a_replaced_hidden_field(spark, table, tmp_path):
    renumbered = ORDER.replace("int64 id = 1", "int64 id = 20")
    schema = "--schema", "id BIGINT HIDDEN, twice BIGINT AS 2 * id"
    table.store.publish(table.queue, [encoded(id=100), encoded(renumbered, id=7)])
    table.archive(*protobuf(tmp_path, ORDER), *schema, spark=spark)

    result = table.backfill(*protobuf(tmp_path, renumbered), *schema, spark=spark)
    assert (table.rows("twice"), result.values["rowsWithKeptValues"]) == ([(200,), (14,)], 1)


def test_preview_of_a_queue_decodes_protobuf_and_counts_what_it_has_not_read(table, tmp_path):
    table.store.publish(table.queue, [encoded(id=1), encoded(id=2)])
    result = run_job(None, "preview", *table.source, *protobuf(tmp_path, ORDER), "--sample", 1)
    assert (result.details["rows"][0]["id"], result.values["notSampled"], result.details["unread"]) == (1, 1, [])


def test_preview_of_a_table_reads_old_and_new_rows_and_says_what_it_left_out(table):
    table.publish(*({"n": "text", "old": {"a": 1, "b": 2}} for _ in range(5)))
    table.archive("--schema", "n INT", "--max-rows-per-batch", 100_000)
    table.publish({"n": 1}, {"n": "text", "new": 1})
    table.archive("--drop-bodies", "--file-size", "1KiB")
    options = "--input", str(table.path), "--sample", "4", "--schema", "a INT FROM old.a, n STRING"
    output = table.store.run(run_command(["forebay", "spark", "preview", *options], {}, within=240)).out
    assert "Version 1 of the table's schema: n INT" in output
    assert "Fields that no column reads: new, old.b" in output
    assert "Not sampled: 3 messages" in output
    assert "Skipped: 1 row without a body" in output


def test_preview_of_a_table_without_bodies_says_so(table):
    table.publish({"n": 1})
    table.archive("--schema", "n INT", "--drop-bodies")
    with pytest.raises(JobError, match="--drop-bodies"):
        run_job(None, "preview", "--input", table.path)


def test_backfill_fills_a_column_that_has_underscores_in_place_of_letters(table):
    table.publish({"n": 1, "Température": 20})
    table.archive("--schema", "n INT")
    table.archive("--schema", "Temp_rature INT FROM `Température`")  # what 0.12.0 stored for the schema below
    table.backfill("--schema", "Température INT")
    assert table.rows("Temp_rature") == [(20,)]
    table.publish({"n": 2, "temp": 21})
    table.archive("--schema", "Température INT FROM `Température` OR temp")
    assert sorted(table.rows("Temp_rature")) == [(20,), (21,)]


def test_run_with_only_a_new_column_gives_no_warning(renamed, caplog):
    renamed.archive("--schema", "region STRING")
    assert "--revert" not in caplog.text


@pytest.mark.parametrize(("options", "key"), [((), "fieldsUnread"), (("--drop-bodies",), "fieldsDiscarded")])
def test_renamed_field_is_reported(table, caplog, options, key):
    table.publish(*[{"n": 1, "temperature": 20}] * 5, *[{"n": 1, "temp": 20}] * 120)
    statuses = []
    options = build_parser(["archive"]).parse_args(
        ["archive", *table.source, "--output", str(table.path), "--schema", "n INT, temperature DOUBLE", *options]
    )
    figures = archive(options, Destination.open(options.output, None), statuses.append, Event()).values
    assert (figures[key], figures["columnsEmpty"]) == ({"temp": 120}, {"temperature": 120})
    [queue] = to_progress(statuses[-1]).given()["queues"]
    assert (list(queue[key]), list(queue["columnsEmpty"])) == (["temp"], ["temperature"])
    assert "the column temperature has stopped getting values" in caplog.text
    assert ("is discarding the fields temp" in caplog.text) == (key == "fieldsDiscarded")


def test_topic_column_is_backfilled_and_deleted_by_without_bodies(table):
    table.publish({"n": 1}, {"m": 2})
    table.archive("--schema", "n INT FROM n OR m", "--drop-bodies")
    table.archive("--schema", "`设备` STRING FROM $topic[0], id INT FROM $topic")
    condition = f"`设备` = '{table.queue}' AND n = 1"
    with pytest.raises(MissedRowsError, match="cannot examine 2 rows"):
        delete_rows(str(table.path), condition)
    assert not table.backfill().failures
    problem = f'column id: expected INT, found "{table.queue}"'
    assert table.rows("n", "设备", "body", "body_error") == [(n, table.queue, None, problem) for n in (1, 2)]
    assert delete_rows(str(table.path), condition) == 1


def test_table_with_an_event_time_is_read_by_the_time_that_the_caller_chooses(spark, table):
    today = datetime.now(UTC).date()
    old, recent = today - timedelta(days=1000), today - timedelta(days=3)
    table.publish(*({"été": f"{day}T00:00:00Z"} for day in (old, recent, today)))
    table.archive("--schema", "été TIMESTAMP", "--event-time", "été")
    read = partial(read_archive, spark, str(table.path), since=old, until=today)
    with pytest.raises(OptionError, match='pass by="event"'):
        read()
    with pytest.raises(OptionError, match="by is 'events'"):
        read(by="events")
    assert (read(by="event").count(), read(by="receipt").count()) == (2, 0)
