"""Conditions in the checked language delete exactly their rows. All others are refused."""

import math
import re
import shutil
from datetime import UTC, datetime, timedelta

import pyarrow as pa
import pytest

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive import delete_rows
from forebay_spark.archive.conditions.evaluation import logged_deletion, remaining_rows
from forebay_spark.archive.delta.actions import ENGINE
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.review import Review
from forebay_spark.errors import ConditionError, MissedRowsError, OptionError
from forebay_spark.runtime.locations import Location
from support.common.environment import SEED, examples
from support.spark.archive_files import START, create_with_rows, row
from support.spark.archives import delta_table, table_rows
from support.spark.conditions import DOUBTFUL, create_differing, selected
from support.spark.evolved_tables import create_random_table
from support.spark.random_conditions import FIRST_COLUMNS, Generator
from support.suite.cases import long_except

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.mark.slow
@pytest.mark.parametrize("seed", long_except([0], range(examples(7)), "a further seed"))
def test_random_condition_leaves_the_rows_that_an_independent_evaluation_leaves(tmp_path, seed):
    generator = Generator(f"{SEED}/{seed}")
    rows = create_random_table(tmp_path / "table", generator)
    for number in range(15):
        condition = generator.condition()
        copy = shutil.copytree(tmp_path / "table", tmp_path / str(number))
        expected = [(each["position"],) for each in rows if not condition.meaning(each)]
        deleted = delete_rows(str(copy), condition.text, force=True)  # the rows are made to raise doubts
        assert (sorted(table_rows(copy, "position")), deleted) == (expected, len(rows) - len(expected)), condition.text


@pytest.fixture(scope="module")
def orders(tmp_path_factory):
    """Four orders that are 0, 10, 45 and 400 days old, and a row of nulls. Each has a file of its own."""
    root = tmp_path_factory.mktemp("orders")
    rows = [
        row(
            number,
            n=number,
            placed=datetime.now(UTC) - timedelta(days, hours=1),
            day=START.date().replace(2024 + number),
            code=f"{2024 + number}0301",
            weight=-float(number),
        )
        for number, days in enumerate([0, 10, 45, 400])
    ]
    files = ([each] for each in (*rows, row(4)))
    create_with_rows(Destination.open(Location.of(root), None), *files, columns=parse_schema(FIRST_COLUMNS))
    return str(root)


@pytest.mark.quick("INTERVAL '1 year' < (now() - placed)-1")
@pytest.mark.parametrize(
    ("condition", "count"),
    [
        ("now() - placed < INTERVAL '1 day'", 1),
        ("INTERVAL '1 year' < (now() - placed)", 1),
        ("now() - placed BETWEEN INTERVAL 2 DAYS AND INTERVAL '2' MONTH", 2),
        ("NOT (n = 1 AND code = '20240301')", 4),
        ("20250000 < code", 3),
        ("n NOT IN (0, 1) OR n NOT IN (2, 3)", 4),
        ("NOT ((n = 0 OR n = 1) AND (n = 2 OR n = 3))", 4),
        ("NOT (n <> 0 AND n <> 1 OR n <> 2 AND n <> 3)", 0),
        ("NOT (NOT (n <> 0 AND n <> 1) AND NOT (n <> 2 AND n <> 3))", 4),
        ("n <> 0 AND n <> 1 OR n <> 2 AND n <> 3", 4),
        ("n IN (1, 2) AND n NOT IN (1, NULL)", 0),
        ("weight IN (0, 5, 6, 7)", 1),
        ("code ILIKE '2026-3-1'", 0),
        ("lower(trim(code)) = upper('20240301')", 1),
        ("(now() - placed > INTERVAL '30 days')", 2),
        ("n == 1 OR n <=> NULL", 2),
    ],
)
def test_condition_selects_its_rows(orders, condition, count):
    assert delete_rows(orders, condition, dry_run=True) == count


@pytest.mark.parametrize(
    ("condition", "place"),
    [
        ("n >= 0 AND n / 2 < 0.5", "n / 2"),
        ("substr(code, -4) <> '0301'", "substr ("),
        ("current_date - placed > INTERVAL '30 days'", "current_date - placed"),
        ("now() - placed + INTERVAL '1 day' > INTERVAL '30' DAY", "placed +"),
        ("date_format(day, 'yyyy-MM') >= '2026'", "date_format ("),
        ("CASE WHEN n = 1 THEN true END", "CASE WHEN"),
        ("coalesce(n, 0) = 0", "coalesce ("),
        ("(n, code) IN ((1, 'secret'))", "n ,"),
        ("tags[1] = 'secret'", "[ 1"),
        ("day = 20514", "day = 20514"),
        ("day < '2026-03-01T12:00:00'", "day < '...'"),
        ("day >= 2026-1-5", "day >= 2026"),
        ("n = wide", "n = wide"),
        ("n = 1 IS TRUE", "1 IS TRUE"),
        ("n IN (SELECT 1)", "SELECT 1"),
        ("body LIKE '%secret%'", "body LIKE"),
        (r"code = 'secret\' OR code = \''", "code ="),
        ("n = 1 /* /* */ OR true -- */", "/ *"),
        ("placed < to_timestamp_micros(0)", "to_timestamp_micros"),
    ],
)
def test_unchecked_condition_is_refused_even_with_force_and_the_error_names_its_place(orders, condition, place):
    with pytest.raises(ConditionError, match=rf"near `[^`]*{re.escape(place)}.*select the keys") as refusal:
        delete_rows(orders, condition, force=True)
    assert "secret" not in str(refusal.value)
    assert delta_table(orders).version() == 0


def logged(engine, condition, rows):
    """Return the rows that remain after a logged DELETE."""
    commit = {"engineInfo": engine, "operationParameters": {"predicate": condition}}
    return remaining_rows(rows, logged_deletion(commit, START.timestamp(), rows.schema).condition.sql).tolist()


@pytest.mark.parametrize(
    "condition", ["now() - t > INTERVAL '1 month'", "t < current_date - INTERVAL 30 DAYS AND lower('now()') LIKE 'n%'"]
)
def test_repeated_deletion_counts_ages_from_its_commit(condition):
    rows = pa.table({"t": [START - timedelta(40), START - timedelta(20)]})
    assert logged(ENGINE, condition, rows) == [False, True]


def test_unchecked_condition_in_the_log_is_applied_only_if_deltalake_has_written_it():
    rows = pa.table({"n": [2, 3, 4]})
    assert logged("delta-rs:py-1.8.0", "n / 2 = 1", rows) == [False, False, True]
    with pytest.raises(ConditionError):
        logged(ENGINE, "n / 2 = 1", rows)


@pytest.mark.slow
@pytest.mark.parametrize(("condition", "remedy"), DOUBTFUL, ids=[each[0] for each in DOUBTFUL])
def test_row_that_spark_would_not_select_stops_the_deletion(tmp_path, condition, remedy):
    create_differing(tmp_path)
    with pytest.raises(OptionError, match=r"nothing was deleted, .* that Spark SQL would not select.* force=True"):
        delete_rows(str(tmp_path), condition)
    assert delta_table(tmp_path).version() == 0
    forced = shutil.copytree(tmp_path, tmp_path.with_name(f"{tmp_path.name}-forced"))
    assert delete_rows(str(forced), condition, force=True)
    assert delete_rows(str(tmp_path), remedy)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [pa.float32(), pa.float64()], ids=str)
def test_nan_is_the_greatest_number_whatever_its_sign(kind):
    values = [-math.nan, math.nan, -1.0, None]
    rows = pa.table({"x": pa.array(values, kind), "y": pa.array([math.nan] * 4, kind)})
    assert [selected(rows, text) for text in ("x < 0", "x > 100", "x = y")] == [[2], [0, 1], [0, 1]]


@pytest.mark.slow
def test_row_that_only_spark_would_select_raises_after_the_deletion(tmp_path):
    create_differing(tmp_path)
    with pytest.raises(MissedRowsError, match="1 row was deleted, but the condition misses 1 row that Spark SQL"):
        delete_rows(str(tmp_path), "code = 42")
    assert delete_rows(str(tmp_path), "code IN ('42', '042')") == 1


@pytest.mark.slow
def test_row_that_arrives_after_the_review_stays_if_spark_would_not_select_it(tmp_path, monkeypatch):
    create_differing(tmp_path)
    monkeypatch.setattr(Review, "doubts", lambda *_: [])
    assert delete_rows(str(tmp_path), "code <> 42") == 0


@pytest.mark.quick(
    "deltalake.DeltaTable.file_uris-TimeoutError",
    "deltalake.DeltaTable.file_uris-OSError",
    "deltalake.DeltaTable.file_uris-Exception",
)
@pytest.mark.parametrize("error", [TimeoutError, OSError, ValueError, Exception])
@pytest.mark.parametrize(
    "step",
    [
        "deltalake.DeltaTable.file_uris",
        "forebay_spark.archive.erasure.near_misses.NearMisses.count",
        "forebay_spark.archive.erasure.backfill_preview.BackfillPreview.run",
    ],
)
def test_exception_of_the_program_during_a_check_deletes_nothing(orders, monkeypatch, step, error):
    def interrupt(*_, **__):
        raise error("the program's time is up")

    monkeypatch.setattr(step, interrupt)
    with pytest.raises(error if error is TimeoutError else Exception, match="time is up"):
        delete_rows(orders, "n = 1")
    assert delta_table(orders).version() == 0


@pytest.mark.slow
def test_dry_run_counts_the_rows_about_which_it_has_doubts(tmp_path):
    create_differing(tmp_path)
    assert delete_rows(str(tmp_path), "code <> 42", dry_run=True) == 1


def test_member_of_a_field_that_is_no_struct_is_refused(tmp_path):
    create_differing(tmp_path)
    with pytest.raises(ConditionError, match="has no field id"):
        delete_rows(str(tmp_path), "code.id = 1")
