"""`delete_rows` commits beside a busy archive, and leaves no copies if it fails."""

import shutil
from dataclasses import replace
from datetime import UTC, datetime
from decimal import Decimal

import pyarrow as pa
import pytest

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive import delete_rows
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.deletion import TableDeletion
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.table import table_schema
from forebay_spark.archive.tasks import run_here
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import DAY, append_to_table, create_with_rows, row
from support.spark.archives import committed_bodies, delta_table, table_rows
from support.spark.conditions import checked, selected
from support.spark.ledgers import commit_rows, open_ledger
from support.spark.tables import before_first_commit

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.fixture
def table(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination, [row(0), row(1)], [row(2), row(3)], [row(4, DAY)])
    return destination


def delete(table, condition, run_tasks):
    return TableDeletion(replace(table, run_tasks=run_tasks), DeltaLog(table), checked(table.root, condition)).run()


def positions(table):
    return sorted(map(int, committed_bodies(table.root.path)))


@pytest.mark.slow
def test_each_file_is_rewritten_once_while_matching_rows_keep_arriving(table):
    ledger, rewritten = open_ledger(table), []

    def run(tasks):
        rewritten.extend(task.file.location for task in tasks)
        commit_rows(table, ledger, [10 * len(rewritten), 10 * len(rewritten) + 1])
        return run_here(tasks)

    assert delete(table, "position IN (0, 2, 4, 30, 40)", run) == 4
    assert (positions(table), len(rewritten), len(set(rewritten))) == ([1, 3, 31, 40, 41], 4, 4)


@pytest.mark.slow
def test_rows_that_a_merge_moves_meanwhile_are_deleted_and_their_first_copies_too(table, tmp_path):
    merge = before_first_commit(lambda: Maintenance(table, DeltaLog(table), ["orders"]).run(id, lambda: False))
    assert delete(table, "position IN (0, 2)", merge) == 2
    assert positions(table) == [1, 3, 4]
    assert len(list(tmp_path.glob("queue=*/*/*"))) == 5  # the three originals, the merged file and its copy


@pytest.mark.slow
def test_failed_attempt_leaves_no_copies(table, tmp_path):
    def fail(tasks):
        run_here(tasks)
        raise OSError("an executor is lost")

    before = set(tmp_path.rglob("*.parquet"))
    with pytest.raises(OSError, match="executor"):
        delete(table, "position IN (0, 2, 4, 30, 40)", fail)
    assert set(tmp_path.rglob("*.parquet")) == before


@pytest.mark.parametrize(
    ("condition", "remaining"),
    [
        ("date < '2026-03-02'", [4]),
        ("try_cast(body AS STRING) = '1' OR store = 'eu'", [0, 2, 3, 4]),
        ("timestamp >= '2026-03-02T00:00:00Z' OR `position` = 3", [0, 1, 2]),
        ("store IS NULL AND NOT position BETWEEN 1 AND 3", [1, 2, 3]),
        ("store <> 'eu'", [0, 1, 2, 3, 4]),
    ],
)
def test_condition_on_the_standard_columns_deletes_its_rows(table, condition, remaining):
    assert delete_rows(table.root, condition) == 5 - len(remaining)
    assert positions(table) == remaining


PEOPLE = [
    {
        "headers": [("user", "ann"), ("ID", "42")],
        "Total": 1,
        "code": "42",
        "born": "2019-05-01",
        "ends": datetime(9999, 12, 31, tzinfo=UTC),
        "weight": 1.0,
        "share": 0.1,
        "paid": True,
        "wide": Decimal("12345678901234567890.12"),
        "customer": {"id": 7},
        "tags": ["a", "b"],
        "body": b'{"name": "ann"}',
    },
    {
        "headers": [("user", "a = 1"), ("ID", "042")],
        "Total": 2,
        "code": "042",
        "born": "2026-03-01",
        "ends": datetime(2026, 6, 1, tzinfo=UTC),
        "tags": ["b"],
        "body": b"\xff",
    },
    {
        "headers": [("ID", "x"), ("vip", "true")],
        "code": "x",
        "customer": {"id": 8},
        "wide": Decimal("12345678901234567890.13"),
    },
]


@pytest.fixture(scope="module")
def people(tmp_path_factory):
    """A table with one file for each row, so that wrong skipping leaves a row."""
    root = tmp_path_factory.mktemp("people")
    columns = parse_schema(
        "Total INT, code STRING, weight DOUBLE, share FLOAT, paid BOOLEAN, wide DECIMAL(30,2), "
        "customer STRUCT<id: INT>, tags ARRAY<STRING>, born STRING, ends TIMESTAMP"
    )
    files = ([row(position, **values)] for position, values in enumerate(PEOPLE))
    create_with_rows(Destination.open(Location.of(root), None), *files, columns=columns)
    return root


MEANINGS = [
    ("headers['user'] = 'ann'", [0]),
    ("headers['user'] IS NULL", [2]),
    ("headers.ID = 42", [0]),
    ("headers['user'] = 'a = 1' -- it's [0]", [1]),
    ("customer.id = 8", [2]),
    ("array_contains(tags, 'a') OR try_element_at(tags, 1) = 'b'", [0, 1]),
    ("try_cast(body AS STRING) LIKE '%ann%'", [0]),
    ("TOTAL = 2;", [1]),
    ("total < 1.5", [0]),
    ("total = 1.5", []),
    ("code = 42", [0]),
    ("42 = code", [0]),
    ("code NOT IN (42, 43)", [1, 2]),
    ("weight IN (1, 2) AND weight = 1", [0]),
    ("date < timestamp '2026-03-01T12:00:00'", [0, 1, 2]),
    ("share = 0.1 AND share IN (0.1, NULL) AND NOT(share > 0.1)", [0]),
    ("wide > 12345678901234567890.12", [2]),
    ("code IN (42, 'x')", [0, 2]),
    ("code BETWEEN 5 AND 100; -- not x", [0, 1]),
    ("NOT code < 5", [0, 1]),
    ("born < 2020", [0]),
    ("born BETWEEN 2020 AND 2030", [1]),
    ("born < 5 OR born < 20200101", []),
    ("timestamp BETWEEN '2026-01-01' AND '9999-12-31'", [0, 1, 2]),
    ("ends < TIMESTAMP '2027-01-01' OR total < 0", [1]),
    ("share IS DISTINCT FROM 0.1", [1, 2]),
    ("(paid IS DISTINCT FROM true) AND total = 2", [1]),
    ("total = 2 AND code IS DISTINCT FROM 'x AND y'", [1]),
    ("total IN (1, 3000000000) OR wide = 100000000000000000000000000000", [0]),
    ("code IN (42, born) AND share BETWEEN share AND 0.1", [0]),
    ("code BETWEEN code AND code", [0, 1, 2]),
    ("total = 1 OR total = 3000000000", [0]),
    ("paid IS DISTINCT FROM true AND total = 2", [1]),
    ("paid IS DISTINCT FROM NULL OR total = 2", [0, 1]),
    ("code BETWEEN 40 AND born", [1]),
    ("code NOT LIKE '0%' AND paid", [0]),
]


def meanings(*quick):
    """Return all cases, of which only those that begin with one of these texts are quick."""
    return [each if each[0].startswith(quick) else pytest.param(*each, marks=pytest.mark.slow) for each in MEANINGS]


SKIPPING = ("TOTAL", "total <", "total = 1.5", "code IN (42, 'x')", "code BETWEEN 5", "weight IN", "born < 2020")
"""Conditions by which a file could be skipped wrongly."""


@pytest.mark.quick("total < 1.5-deleted8", "code IN (42, 'x')-deleted17")
@pytest.mark.parametrize(("condition", "deleted"), meanings("headers.ID", *SKIPPING))
def test_condition_deletes_the_rows_that_its_author_means(people, tmp_path, condition, deleted):
    shutil.copytree(people, tmp_path, dirs_exist_ok=True)
    assert delete_rows(str(tmp_path), condition, force=True) == len(deleted)
    assert table_rows(tmp_path, "position") == [(each,) for each in range(3) if each not in deleted]


@pytest.fixture(scope="module")
def matches(people):
    """Returns the positions of the people who match a condition."""
    rows = [row(position, **values) for position, values in enumerate(PEOPLE)]
    table = pa.Table.from_pylist(rows, table_schema(delta_table(people)))
    return lambda condition: selected(table, condition)


@pytest.mark.parametrize(("condition", "deleted"), MEANINGS)
def test_condition_matches_the_rows_that_its_author_means(matches, condition, deleted):
    assert matches(condition) == deleted


@pytest.mark.slow
@pytest.mark.parametrize("name", ["end", "case", "when", "then", "else", "as"])
def test_column_may_have_the_name_of_a_keyword(name):
    codes = ["42", "042", "x"]
    rows = pa.table({name: codes, "order": [{name: code} for code in codes]})
    conditions = [
        "{0} = 42",
        "42 = {0} AND {0} < 100",
        "order.{0} IN (42, 'y')",
    ]
    for condition in conditions:
        assert selected(rows, condition.format(name)) == [0], condition


def test_column_name_with_sharp_s_does_not_match_one_with_ss():
    rows = pa.table({"maße": [1, 2], "masse": [2, 1]})
    assert (selected(rows, "Maße = 1"), selected(rows, "Masse = 1")) == ([0], [1])


def nested(condition, levels):
    return "(" * levels + condition + ")" * levels


@pytest.mark.quick(
    "code IN (7, +42)-write '\\\\+42' or '42'-code IN ('7', '+42')-0",
    "date > 2026-03-01-write a date as '2026-03-01'-date > '2026-03-01'-0",
    "ends > now() + INTERVAL '1.5 years'-a whole number-ends > now() + INTERVAL '1800 months'-1",
)
@pytest.mark.parametrize(
    ("condition", "problem", "corrected", "deleted"),
    [
        (" ;", "such as customer_id = 42", "code = '42'", 1),
        ("total > 0 ALSO code = 'x'", "0 ALSO code", "total > 0 OR code = 'x'", 3),
        ("total > 0, code = 'x'", "0 , code", "total > 0 AND code = 'x'", 0),
        ("total > 0 LIMIT 1", "0 LIMIT 1", "total > 0", 2),
        ("total = 1) OR (total = 2", r"1 \) OR", "(total = 1) OR (total = 2)", 2),
        ("42", "near `42`", "code = '42'", 1),
        ("total < '10'", "with a value such as 42", "total < 10", 2),
        ("code = 042", "write '042' or '42'", "code = '042' AND total = 2", 1),
        ("code IN (7, +42)", r"write '\+42' or '42'", "code IN ('7', '+42')", 0),
        ("date > 2026-03-01", "write a date as '2026-03-01'", "date > '2026-03-01'", 0),
        ("date < 20260301", "with a value such as '2026-03-01'", "date < '2026-03-01'", 0),
        ("ends > 1893456000", "with a value such as '2026-03-01T12", "ends > '2030-01-01T00:00:00Z'", 1),
        ("ends > 'soon'", "cannot apply the condition", "ends > '2030-01-01T00:00:00Z'", 1),
        ("ends > now() + INTERVAL '1.5 years'", "a whole number", "ends > now() + INTERVAL '1800 months'", 1),
        ("0 <= total <= 1", "total <= 1", "0 <= total AND total <= 1", 1),
        ("total IN ()", "near `IN", "total IN (1)", 1),
        pytest.param(nested("total = 1", 36), "35 levels", nested("total NOT BETWEEN 5 AND 7", 35), 2, id="deep"),
        pytest.param(nested("total = 1", 1000), "35 levels", "total = 1", 1, id="very deep"),
        ("tags[0] = 'a'", r"use try_element_at\(ARRAY, 1\)", "try_element_at(tags, 1) = 'a'", 1),
        ("try_element_at(tags, 0) = 'a'", r"use try_element_at\(ARRAY, 1\)", "try_element_at(tags, 1) = 'a'", 1),
        ("customer.ID = 7", "no field ID in this letter case", "customer.id = 7", 1),
        ('code = "x"', "a text needs single quotes", "code = 'x'", 1),
    ],
)
def test_doubtful_condition_deletes_nothing_until_it_is_corrected(
    people, tmp_path, condition, problem, corrected, deleted
):
    shutil.copytree(people, tmp_path, dirs_exist_ok=True)
    with pytest.raises(OSError if condition.strip(" ;") else OptionError, match=problem):
        delete_rows(str(tmp_path), condition)
    assert delta_table(tmp_path).version() == 0
    assert delete_rows(str(tmp_path), corrected) == deleted


@pytest.mark.slow
def test_long_conditions_are_applied(matches):
    assert matches(f"code IN ({', '.join(map(str, range(10_000)))})") == [0]
    assert matches(" OR ".join(f"code = {number}" for number in range(3000))) == [0]
    assert matches(" AND ".join(f"code <> {number}" for number in range(300))) == [1, 2]


def test_dry_run_counts_the_rows(people, caplog):
    assert delete_rows(str(people), "try_element_at(tags, 1) = 'b' OR headers[ 'user' ] = '[1]'", dry_run=True) == 1
    assert not caplog.text
    assert delta_table(people).version() == 0


def test_files_that_a_plain_comparison_rules_out_are_not_searched(people):
    table = Destination.open(Location.of(people), None)
    deletion = TableDeletion(table, DeltaLog(table), checked(people, "total IN (1, 5) AND date < '2026-04-01'"))
    assert [file.positions for file in deletion.candidates(delta_table(people))] == [range(1)]


def test_invalid_condition_and_append_only_table_are_refused(table, tmp_path):
    with pytest.raises(OSError, match="customer"):
        delete_rows(table.root, "customer = 1")
    delta_table(tmp_path).alter.set_table_properties({"delta.appendOnly": "true"})
    with pytest.raises(ArchiveError, match="appendOnly"):
        delete_rows(table.root, "position = 1")
    delta_table(tmp_path).alter.set_table_properties({"delta.appendOnly": "false"})
    assert delete_rows(table.root, "position = 1") == 1


@pytest.mark.slow
def test_rows_of_other_engines_are_deleted_also_without_a_partition(table, tmp_path):
    append_to_table(tmp_path, [row(5), row(6), row(7, queue=None), row(8, queue="a b:c"), row(9, queue="a b:c")])
    assert delete_rows(table.root, "position IN (6, 7, 8)") == 3
    assert positions(table) == [0, 1, 2, 3, 4, 5, 9]


def test_rows_without_a_partition_keep_their_nulls(table, tmp_path):
    nulls = [{"queue": None}, {"date": None}]
    users = [[("user", name)] for name in ("ann", "bob")]
    append_to_table(tmp_path, [row(9, headers=headers, **each) for each in nulls for headers in users])
    assert delete_rows(table.root, "headers['user'] = 'ann' AND (queue IS NULL OR date IS NULL)") == 2
    left = [each[1:] for each in table_rows(tmp_path, "position", "queue", "date") if each[0] == 9]
    assert left == [("orders", None), (None, row(0)["date"])]


def test_change_data_feed_has_only_the_deleted_rows(table, tmp_path):
    delta_table(tmp_path).alter.set_table_properties({"delta.enableChangeDataFeed": "true"})
    delete_rows(table.root, "position IN (1, 4)")
    changes = pa.table(delta_table(tmp_path).load_cdf(2, columns=["position", "_change_type"]).read_all())
    assert sorted(zip(*changes.to_pydict().values(), strict=True)) == [(1, "delete"), (4, "delete")]
