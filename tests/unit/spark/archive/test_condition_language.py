"""Conditions in the checked language delete exactly their rows. All others are corrected, refused or warned of."""

import re
import shutil
from datetime import UTC, datetime, timedelta
from functools import partial

import deltalake
import pyarrow as pa
import pytest

from forebay.api.table_schema import parse_schema
from forebay_spark.archive import delete_rows
from forebay_spark.archive.conditions.evaluation import logged_deletion, remaining_rows
from forebay_spark.archive.delta.actions import ENGINE
from forebay_spark.archive.destination import Destination
from forebay_spark.runtime.locations import Location
from support.common.environment import SEED, examples
from support.spark.archive_files import START, create_with_rows, row
from support.spark.archives import delta_table, table_rows
from support.spark.evolved_tables import create_random_table
from support.spark.random_conditions import FIRST_COLUMNS, Generator
from support.suite.cases import long_except

pytestmark = pytest.mark.usefixtures("without_syncs")

UNCHECKED = "does not check"


@pytest.mark.slow
@pytest.mark.parametrize("seed", long_except([0], range(examples(7)), "a further seed"))
def test_random_condition_leaves_the_rows_that_an_independent_evaluation_leaves(tmp_path, caplog, seed):
    generator = Generator(f"{SEED}/{seed}")
    rows = create_random_table(tmp_path / "table", generator)
    for number in range(15):
        condition = generator.condition()
        copy = shutil.copytree(tmp_path / "table", tmp_path / str(number))
        expected = [(each["position"],) for each in rows if not condition.meaning(each)]
        deleted = delete_rows(str(copy), condition.text)
        assert (sorted(table_rows(copy, "position")), deleted) == (expected, len(rows) - len(expected)), condition.text
        assert UNCHECKED not in caplog.text, condition.text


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


@pytest.mark.parametrize(
    ("condition", "count", "unchecked"),
    [
        ("now() - placed < INTERVAL '1 day'", 1, None),
        ("INTERVAL '1 year' < (now() - placed)", 1, None),
        ("now() - placed BETWEEN INTERVAL 2 DAYS AND INTERVAL '2' MONTH", 2, None),
        ("NOT (n = 1 AND code = '20240301')", 4, None),
        ("20250000 < code", 3, None),
        ("n NOT IN (0, 1) OR n NOT IN (2, 3)", 4, None),
        ("NOT ((n = 0 OR n = 1) AND (n = 2 OR n = 3))", 4, None),
        ("NOT (n <> 0 AND n <> 1 OR n <> 2 AND n <> 3)", 0, None),
        ("NOT (NOT (n <> 0 AND n <> 1) AND NOT (n <> 2 AND n <> 3))", 4, None),
        ("n <> 0 AND n <> 1 OR n <> 2 AND n <> 3", 4, None),
        ("n IN (1, 2) AND n NOT IN (1, NULL)", 0, None),
        ("weight IN (0, 5, 6, 7)", 1, None),
        ("current_date - placed > INTERVAL '30 days'", 2, "current_date - placed"),
        ("now() - placed + INTERVAL '1 day' > INTERVAL '30' DAY", 2, "now() - placed + INTERVAL '...'"),
        ("placed - now() > INTERVAL '-1 month'", 2, "placed - now()"),
        ("placed + INTERVAL '1 month' - now() < INTERVAL '1 hour'", 2, "placed + INTERVAL '...' - now()"),
        ("n >= 0 AND n / 2 < 0.5", 2, "n / 2"),
        ("date_format(day, '%Y-%m') >= '2026-03'", 2, "date_format(day, '...')"),
        ("to_char(day, '%Y%m%dT') = '20260301T'", 1, "to_char(day, '...')"),
        ("n * 100 = 2000/10/2", 1, "n * 100"),
        ("left(code, 4) < 2036 - 10", 2, "left(code, 4)"),
        ("day = 20514 - 1", 1, "20514 - 1"),
        ("code ILIKE '2026-3-1'", 0, None),
        ("lower(trim(code)) = upper('20240301')", 1, None),
        ("day < '2026-03-01T12:00:00'", 2, "the comparison of day with a value of another type"),
    ],
)
def test_condition_selects_its_rows_and_a_warning_names_its_unchecked_part(orders, caplog, condition, count, unchecked):
    assert delete_rows(orders, condition, dry_run=True) == count
    named = re.findall(rf"{UNCHECKED}.*?\((.*)\): .*dry_run", caplog.text)
    assert named == ([unchecked] if unchecked else [])


@pytest.mark.parametrize(
    ("conditions", "remedy", "corrected"),
    [
        (
            ["date_format(day, 'yyyy-MM') >= '2026'", "to_char(day, '%Y-MM') >= '2026'"],
            "write it as '%Y-%m-%d",
            "date_format(day, '%Y-%m-%d') >= '2026'",
        ),
        (
            [
                *(
                    f"day >= {each}"
                    for each in ("2026-1-5", "1/5/26", "2026-1", "(2000 - 1 - 5)", "202601", "1767225600")
                ),
                *("code >= 2026-01", "code IN (2026 - 1 - 5)", "n >= 2026/1/5", "day >= CAST(5-1-2026 AS DATE)"),
            ],
            "write a date as '",
            "day >= '2026-01-05'",
        ),
        (
            ["current_date - placed > INTERVAL '1 month'", "current_date - placed > INTERVAL '1' YEAR"],
            "compare two times",
            "current_date > placed + INTERVAL '1 month'",
        ),
    ],
)
def test_date_that_the_engine_would_misread_is_refused_with_its_remedy(orders, conditions, remedy, corrected):
    for condition in conditions:
        with pytest.raises(OSError, match=remedy):
            delete_rows(orders, condition)
    assert delta_table(orders).version() == 0
    assert delete_rows(orders, corrected, dry_run=True) == 2


def test_integer_beside_a_date_is_refused_unless_it_can_be_a_number_of_days(tmp_path):
    rows = [row(0, ms=1_700_000_000_000, days=19_675), row(1, ms=1_800_000_000_000, days=20_833), row(2)]
    table = Destination.open(Location.of(tmp_path), None)
    create_with_rows(table, rows, columns=parse_schema("ms BIGINT, days INT"))
    for condition in "ms >= DATE '2026-01-01'", "current_date - INTERVAL '1 day' < ms / 1000":
        with pytest.raises(OSError, match=r"condition: a number beside a date .* to_timestamp_millis"):
            delete_rows(table.root, condition)
    assert delete_rows(table.root, "to_timestamp_millis(ms) >= DATE '2026-01-01'") == 1
    assert delete_rows(table.root, "days = DATE '2023-11-14'") == 1


def test_largest_integer_is_later_than_every_date():
    rows = pa.table({"days": pa.array([19_675, 2**31 - 1], pa.int32())})
    assert remaining_rows(rows, "days > DATE '2026-01-01'").tolist() == [True, False]


@pytest.mark.slow
def test_text_is_ordered_as_a_number_with_a_warning_if_the_textual_order_differs(orders, caplog):
    for condition, count in ("code >= 20260101", 2), ("code >= '2026'", 2), ("try_cast(code AS DOUBLE) >= 2026", 4):
        assert delete_rows(orders, condition, dry_run=True) == count
    assert not caplog.text
    assert delete_rows(orders, "code >= 2026", dry_run=True) == 4
    assert "the textual order would differ in 2 rows" in caplog.text


@pytest.mark.parametrize("condition", ["now() - t > INTERVAL '1 month'", "t < current_date - 30 AND 'now()' LIKE 'n%'"])
def test_repeated_deletion_counts_ages_from_its_commit(condition):
    commit = {"engineInfo": ENGINE, "operationParameters": {"predicate": condition}}
    rows = pa.table({"t": [START - timedelta(40), START - timedelta(20)]})
    assert remaining_rows(rows, logged_deletion(commit, START.timestamp()).condition).tolist() == [False, True]


@pytest.mark.slow
def test_warning_says_how_a_function_differs_from_spark(orders, caplog):
    assert delete_rows(orders, "substr(code, -4) = '0301'", dry_run=True) == 0
    assert "use right(TEXT, N)" in caplog.text
    assert delete_rows(orders, "right(code, 4) = '0301'", dry_run=True) == 4


@pytest.mark.slow
def test_null_elements_cause_a_warning_only_if_spark_would_select_other_rows(tmp_path, caplog):
    rows = [row(position, tags=tags) for position, tags in enumerate([["a", None], ["b", None], ["b"], None])]
    create_with_rows(Destination.open(Location.of(tmp_path), None), rows, columns=parse_schema(FIRST_COLUMNS))
    count = partial(delete_rows, str(tmp_path), dry_run=True)
    assert count("array_contains(tags, 'a')") == 1
    assert count("NOT array_contains(tags, 'a') AND array_position(tags, NULL) IS NULL") == 1
    assert "would differ" not in caplog.text
    assert count("NOT array_contains(tags, 'a')") == 2
    assert "would differ in 1 row" in caplog.text


def test_hash_function_works_or_names_the_version_that_has_it(orders):
    count = partial(delete_rows, orders, "md5(code) = md5('20240301')", dry_run=True)
    if deltalake.__version__.startswith("1.7."):
        assert count() == 1
    else:
        with pytest.raises(OSError, match=r"lacks md5, which 1\.7 has: run pip install"):
            count()
