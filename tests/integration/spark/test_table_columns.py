"""Computed columns, event times, the preview and the backfill."""

import json
from base64 import b64decode
from datetime import UTC, date, datetime, timedelta
from hashlib import sha256
from pathlib import Path
from unittest.mock import patch

import pytest

from forebay_spark.errors import OptionError
from support.common.commands import run_command
from support.spark.archives import Killed, committed_files
from support.spark.jobs import run_job
from support.spark.tables import QueueTable, before_first_commit

pytestmark = pytest.mark.slow

ANY_AGE = "--max-event-age", "36500d"


def test_computed_columns_are_written_once_and_a_failure_affects_only_its_value(spark, table):
    schema = """n INT, email STRING HIDDEN, site STRING AS concat(split_part(address, '-', 1), headers['site']),
        hash STRING AS sha2(email, 256), share INT AS nullif(100 div n, 50) + 0 * (100 div n),
        twice TINYINT AS share * 2, at TIMESTAMP AS timestamp_seconds(1772366400L * n),
        kind STRING AS message_properties.content_type"""
    options = "--schema", schema, "--drop-bodies", "--event-time", "at", *ANY_AGE, "--max-rows-per-batch", 12
    table.archive(*options, spark=spark)
    table.publish(
        *({"n": n, "email": "a@example.org"} for n in (1, 0, 2, 4, 1000)), headers={"site": "7"}, content_type="a/b"
    )
    with patch("forebay_spark.archive.delta.log.DeltaLog._write", side_effect=Killed), pytest.raises(Killed):
        table.archive(*options, spark=spark)

    assert table.archive(*options, spark=spark)["bodyErrors"] == 3

    assert table.rows("share", "twice", "body_error") == [
        (100, None, "column twice: its expression failed"),
        (None, None, "column share: its expression failed"),
        (None, None, None),
        (25, 50, None),
        (0, 0, "column at: its expression failed"),
    ]
    assert set(table.rows("site", "hash", "kind")) == {("queue7", sha256(b"a@example.org").hexdigest(), "a/b")}
    assert all(bool(body) == bool(error) for body, error in table.rows("body", "body_error"))
    assert table.rows("date")[0] == (date(2026, 3, 1),)
    assert "email" not in table.delta.to_pyarrow_dataset().schema.names
    assert table.backfill(spark=spark).values["filesRewritten"] == 0


def test_expression_of_all_columns_sees_only_its_own_row(spark, table):
    table.publish({"n": 1}, {"n": 2}, {"n": 3})
    table.archive("--schema", "n INT, whole STRING AS to_json(struct(*))", spark=spark)
    first, second, third = (json.loads(text) for (text,) in table.rows("whole"))
    assert first.keys() == second.keys() == third.keys()
    assert [(row["n"], json.loads(b64decode(row["body"]))) for row in (first, third)] == [(1, {"n": 1}), (3, {"n": 3})]


@pytest.mark.parametrize(
    "expression",
    [
        "missing + 1",
        "n +",
        "later",
        "sum(n)",
        "explode(array(n))",
        "lag(n) over (order by n)",
        "rand()",
        "year(now())",
        "(select 1)",
        "headers",
    ],
)
def test_an_invalid_expression_is_refused_before_the_queue_is_claimed(spark, table, expression):
    with pytest.raises(OptionError, match=r"expression of column bad \(.{20}"):
        table.archive("--schema", f"n INT, bad INT AS {expression}, later INT AS 1", spark=spark)
    assert not table.store.status(table.queue).claimed_by
    assert not (table.path / "_delta_log").exists()


def test_expressions_are_computed_once_they_are_corrected_as_their_errors_advise(spark, table):
    table.publish({"n": 1})
    corrected = "--schema", "n INT, year INT AS year(timestamp) - year(timestamp) + n"
    with pytest.raises(OptionError, match=r"use the column timestamp.*correct the schema"):
        table.archive("--schema", "n INT, year INT AS year(now())", spark=spark)
    with pytest.raises(OptionError, match="run the job with a session"):
        table.archive(*corrected)
    table.archive(*corrected, spark=spark)
    assert table.rows("year") == [(1,)]


def test_archive_continues_once_an_invalid_constraint_is_dropped_or_written_in_spark_sql(spark, table):
    table.archive("--schema", "n INT")
    table.delta.alter.add_constraint({"valid": "to_hex(n) <> ''"})
    with pytest.raises(OptionError, match="write it in Spark SQL, or drop it"):
        table.archive(spark=spark)
    table.delta.alter.drop_constraint("valid")
    table.archive(spark=spark)
    table.delta.alter.add_constraint({"valid": "address LIKE '%'"})
    table.publish({"n": 1})
    assert table.archive(spark=spark)["rows"] == 1


def test_events_from_wrong_clocks_are_partitioned_by_their_receipt(table):
    times = [datetime.now(UTC) + timedelta(days) for days in (-3, -30, -20_000, 5)]
    table.archive("--schema", "at TIMESTAMP FROM readings[0].time", "--event-time", "at", "--max-event-age", "7d")
    table.publish(*({"Readings": [{"Time": each.isoformat()}]} for each in times))
    table.archive()
    recent, *others = table.rows("date", "timestamp")
    assert recent[0] == times[0].date()
    assert all(day == received.date() for day, received in others)
    assert table.rows("at") == [(each,) for each in times]


def test_drop_bodies_keeps_a_body_of_which_the_schema_reads_nothing(table):
    table.publish({"Power": 1}, {"payload": {"power": 2}})
    table.archive("--schema", "power INT", "--drop-bodies")
    assert table.rows("power", "body") == [(1, None), (None, b'{"payload": {"power": 2}}')]


def test_preview_proposes_a_schema_and_leaves_a_claimed_queue_unchanged(table):
    table.archive()
    table.publish(*({"Power": watts} for watts in (1, 2, 3, "off")))
    output = table.store.run(run_command(["forebay", "spark", "preview", *table.source], {}, within=240)).out
    assert "--schema 'power BIGINT FROM Power'" in output
    assert 'column power: expected BIGINT, found "off"' in output
    assert table.archive()["rows"] == 4


def test_preview_shows_computed_columns(spark, table):
    table.publish({"n": 4}, {"n": 0}, {"n": 1})
    schema = "n INT, parts ARRAY<STRUCT<q: DOUBLE, s: STRING>> AS array(struct(1 / n, 'x'))"
    result = run_job(spark, "preview", *table.source, "--schema", schema, "--sample", 2)
    assert result.details["rows"] == [{"n": 4, "parts": [{"q": 0.25, "s": "x"}]}, {"n": 0, "parts": None}]
    assert result.details["misfits"] == [{"error": "column parts: its expression failed", "body": '{"n": 0}'}]


def test_backfill_adds_and_corrects_columns_and_keeps_rows_without_a_body(spark, table):
    table.publish({"n": 1, "at": 1772366400, "site": "a"}, {"n": 2, "at": 1772366400000, "site": "b"})
    table.archive("--schema", "n INT, at TIMESTAMP", "--event-time", "at", *ANY_AGE, "--drop-bodies")
    schema = "n INT, at TIMESTAMP EPOCH MILLISECONDS, site STRING, twice INT AS n * 2"

    result = run_job(spark, "backfill", "--output", table.path, "--schema", schema)

    assert (result.failures, result.values["rows"], result.values["rowsWithoutBody"]) == ([], 2, 1)
    noon = datetime(2026, 3, 1, 12, tzinfo=UTC)
    assert table.rows("at", "date", "site", "twice", "body_error") == [
        (noon, noon.date(), None, 2, None),
        (noon, noon.date(), "b", 4, None),
    ]


def test_backfill_keeps_the_nested_values_of_rows_without_a_body(table):
    table.publish({"a": [{"b": {"x": 1}}], "n": 1}, {"a": [], "n": "two"})
    schema = "a ARRAY<STRUCT<b: MAP<STRING, INT>>>, n INT"
    table.archive("--schema", schema, "--drop-bodies")
    assert not table.backfill("--schema", f"{schema}, text STRING FROM n").failures
    assert table.rows("a", "text") == [([{"b": [("x", 1)]}], None), ([], "two")]


def test_backfill_invents_no_value_for_a_row_without_a_body(spark, table):
    table.publish({"total": 150, "discount": 30})
    table.archive("--schema", "total INT", "--drop-bodies")
    schema = """discount INT, net INT AS total - coalesce(discount, 0), half INT AS total / 2,
        cut INT AS total / 100, huge FLOAT AS total * 1e300"""
    table.backfill("--schema", schema, spark=spark)
    errors = "column cut: its expression failed; column huge: its expression failed"
    assert table.rows("net", "half", "cut", "huge", "body_error") == [(None, 75, None, None, errors)]


def test_backfill_of_one_column_keeps_the_others_and_their_errors(table):
    table.publish({"id": 1, "at": 1772366400000, "note": "a"})
    table.archive("--schema", "id INT, at TIMESTAMP")
    [(error,)] = table.rows("body_error")
    table.backfill("--schema", "note STRING, at TIMESTAMP EPOCH MILLISECONDS", "--column", "note")
    table.publish({"id": 2, "note": "b"})
    table.archive("--drop-bodies")
    assert table.rows("id", "note", "body_error") == [(1, "a", error), (2, "b", None)]


def test_backfill_respects_the_schema_of_another_job(table):
    other = QueueTable(table.store, table.path)
    other.publish({"order": {"id": 1}})
    other.archive("--schema", "id INT FROM order.id")
    table.archive("--schema", "id INT")
    assert table.backfill().values["filesUnchanged"] == 1
    table.backfill("--queue", other.queue, "--schema", "id INT FROM order.id")
    table.publish({"id": 2})
    table.archive()
    assert sorted(table.rows("id")) == [(1,), (2,)]


def test_backfill_does_not_compute_the_rows_of_another_job(table):
    other = QueueTable(table.store, table.path)
    other.publish({"meter": {"w": 5}})
    other.archive("--schema", "w INT FROM meter.w, kw INT FROM meter.w")
    table.archive("--schema", "w INT, kw INT")
    with pytest.raises(OptionError, match="specify --queue"):
        table.backfill("--schema", "kw INT AS w * 1000")
    assert table.rows("kw") == [(5,)]


def test_rows_of_another_schema_are_computed_once_that_schema_is_given(spark, table):
    other = QueueTable(table.store, table.path)
    other.publish({"meter": {"w": 5}})
    other.archive("--schema", "w INT FROM meter.w")
    for each in (other, table):
        each.archive("--schema", "w INT")
    (failure,) = table.backfill("--schema", "twice INT AS w * 2", spark=spark).failures
    assert "add --queue, --revert and its --schema" in failure
    advised = "--queue", other.queue, "--revert", "--schema", "w INT FROM meter.w, twice INT AS w * 2"
    assert not table.backfill(*advised, spark=spark).failures
    assert table.rows("w", "twice") == [(5, 10)]


def test_backfill_clears_a_value_that_was_read_from_the_wrong_field(table):
    table.publish({"humidity": 40})
    table.archive("--schema", "temperature INT FROM humidity")
    table.backfill("--schema", "temperature INT", "--allow-nulls")
    assert table.rows("temperature") == [(None,)]


def test_backfill_of_one_column_fills_its_new_inputs(spark, table):
    table.publish({"total": 100, "discount": 30})
    table.archive("--schema", "total INT")
    table.archive("--schema", "discount INT, net INT AS total - coalesce(discount, 0)", spark=spark)
    table.backfill("--column", "net", spark=spark)
    assert table.rows("net") == [(70,)]


def test_backfill_changes_only_the_selected_columns_and_dates(table):
    table.publish({"n": 1, "email": "a@example.org"})
    table.archive("--schema", "email STRING")
    table.delta.update({"email": "'removed'"})
    assert table.backfill("--schema", "email STRING, n INT", "--until", "2020-01-01").values["rows"] == 0
    table.backfill("--column", "N")
    assert table.rows("email", "n") == [("removed", 1)]
    with pytest.raises(OptionError, match="use one of email, n"):
        table.backfill("--column", "m")


def test_backfill_follows_rows_that_are_merged_and_deleted_meanwhile(table):
    def interfere():
        table.publish({"n": 3})
        table.archive()
        table.delta.delete("position = 1")

    table.publish({"n": 0}, {"n": 1}, {"n": 2})
    table.archive()
    assert not table.backfill("--schema", "n INT", run_tasks=before_first_commit(interfere)).failures
    assert table.rows("n") == [(0,), (2,), (3,)]


def test_a_running_archive_adopts_the_columns_that_a_backfill_adds(table):
    table.publish({"n": 0, "m": 5}, {"n": 1, "m": 6})
    extend = before_first_commit(lambda: table.backfill("--schema", "n INT, m INT"))
    assert table.archive("--schema", "n INT", "--max-rows-per-batch", 1, run_tasks=extend)["rows"] == 2
    assert table.rows("n", "m") == [(0, 5), (1, 6)]


def test_an_unreadable_file_does_not_stop_the_backfill_of_the_others(table):
    table.publish({"n": 0}, {"n": 1}, {"n": 2})
    table.archive("--max-rows-per-batch", 1, "--file-size", "1KiB")
    damaged = committed_files(table.path)[1]
    Path(damaged.path).write_bytes(b"damaged")
    result = table.backfill("--schema", "n INT")
    [failure] = result.failures
    assert (result.values["filesRewritten"], damaged.name in failure) == (2, True)
