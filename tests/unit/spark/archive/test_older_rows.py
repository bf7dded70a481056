"""`delete_rows` reports the rows that are older than a column of its condition."""

import re
from pathlib import Path

import pytest

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.__main__ import build_parser
from forebay_spark.archive import delete_rows
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure import older_rows
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.errors import MissedRowsError, OptionError
from forebay_spark.jobs.backfill import backfill
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row
from support.spark.archives import committed_files, delta_table, table_rows
from support.spark.evolved_tables import FIRST, SECOND, create, order
from support.spark.shared_tables import maintain

pytestmark = pytest.mark.usefixtures("without_syncs")


@pytest.mark.quick("n INT, buyer STRUCT<age: INT>, lines ARRAY<STRUCT<sku: INT>>-buyer.id = 42-False")
@pytest.mark.parametrize(
    ("first", "condition", "is_merged"),
    [
        ("", "customer = 42", False),
        (FIRST, "customer = 42", True),
        (FIRST, "buyer.id = 42", False),
        (FIRST, "try_element_at(lines, 1)['owner'] = 42", True),
    ],
)
def test_older_rows_are_counted_until_the_advised_backfill_has_run(tmp_path, caplog, first, condition, is_merged):
    table = create(tmp_path, [order(0, 42), order(1, 43), order(2, None), order(3, None)], first, SECOND)
    if is_merged:
        maintain(table)
    with pytest.raises(MissedRowsError, match=r"^1 row was deleted") as miss:
        delete_rows(table.root, f"{condition} OR position = 3")
    [command] = re.findall("cannot examine 2 rows .* run forebay spark (.*), and", str(miss.value))
    assert not backfill(build_parser(["backfill"]).parse_args(command.split()), table).failures
    assert delete_rows(table.root, condition) == 1
    assert not caplog.text


@pytest.mark.slow
def test_older_row_is_counted_in_a_file_that_also_has_later_rows(tmp_path, caplog):
    table = Destination.open(Location.of(tmp_path), None)
    create_with_rows(table, [order(0, 42), row(1, 10**10, body=b"{}")])
    apply_options(table, DeltaLog(table), TableOptions(BodySchema(parse_schema(SECOND))), ["orders"])
    assert delete_rows(table.root, "customer = 42", force=True) == 0
    assert "cannot examine 1 row from before the column Customer" in caplog.text


@pytest.mark.slow
def test_condition_on_original_columns_and_members_gives_no_warning(tmp_path, caplog):
    table = create(tmp_path, [order(0, 42), row(1, body=None), row(2, body=b"{}")], FIRST, SECOND)
    assert delete_rows(table.root, "n = 1 AND address <> 'customer'", dry_run=True) == 1
    assert not caplog.text
    assert delete_rows(table.root, "buyer.age = 1", force=True) == 1
    assert "cannot examine" not in caplog.text


@pytest.mark.quick(
    "n INT, buyer STRUCT<age: INT>, lines ARRAY<STRUCT<sku: INT>>-n INT, id INT AS (n + 1)-{}",
    "-n INT, id INT AS (n + 1)-{}",
)
@pytest.mark.parametrize(
    ("first", "added", "body"),
    [(FIRST, "id INT", None), (FIRST, "n INT, id INT AS (n + 1)", b"{}"), ("", "n INT, id INT AS (n + 1)", b"{}")],
)
def test_older_rows_without_a_body_or_a_computed_value_are_counted(tmp_path, first, added, body):
    table = create(tmp_path, [row(0, n=1, body=body), row(1, 10**10, body=body)], first, added)
    with pytest.raises(MissedRowsError, match="finds null in 1 row from before the column id"):
        delete_rows(table.root, "id = 2")


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["MAX_PARSED_ROWS", "MAX_PARSED_BYTES"])
def test_nulls_beyond_the_limit_are_counted_without_their_bodies(tmp_path, caplog, monkeypatch, limit):
    monkeypatch.setattr(older_rows, limit, 1)
    table = create(tmp_path, [order(position, None) for position in range(3)], FIRST, SECOND)
    assert delete_rows(table.root, "customer = 42", dry_run=True) == 0
    assert "finds null in 2 rows from before the column Customer" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "condition", "is_merged"),
    [
        pytest.param(FIRST, "customer IS NULL", True, id="null"),
        ("", "customer IS DISTINCT FROM 42", False),
        (FIRST, "buyer.id IS NULL", False),
        (FIRST, "try_element_at(lines, 1)['owner'] IS NULL", True),
    ],
)
def test_nothing_is_deleted_if_a_backfill_would_spare_a_selected_row(tmp_path, caplog, first, condition, is_merged):
    table = create(tmp_path, [order(0, 42), order(1, None)], first, SECOND)
    if is_merged:
        maintain(table)
    with pytest.raises(OptionError, match=r"nothing was deleted, .* at least 1 row") as refusal:
        delete_rows(table.root, condition)
    assert delete_rows(table.root, condition, dry_run=True) == 2
    assert "only because a column lacks" in caplog.text
    [command] = re.findall("run forebay spark (.*), and", str(refusal.value))
    assert not backfill(build_parser(["backfill"]).parse_args(command.split()), table).failures
    assert delete_rows(table.root, condition) == 1
    assert table_rows(tmp_path, "position") == [(0,)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("later", "stored", "condition"),
    [
        ("n BIGINT", {"body_error": "column n: out of range"}, "n IS NULL"),
        ("n INT FROM other", {"n": 1}, "n = 1"),
    ],
)
def test_nothing_is_deleted_if_a_changed_definition_would_spare_a_selected_row(
    tmp_path, caplog, later, stored, condition
):
    rows = [row(0, body=b'{"n": 5000000000, "other": 2}', **stored), row(1, body=b"{}", **stored)]
    table = create(tmp_path, rows, FIRST, later)
    assert delete_rows(table.root, f"{condition} AND position = 1", dry_run=True) == 1
    assert "only because" not in caplog.text
    delta_table(tmp_path).delete("position = 1")
    with pytest.raises(OptionError, match="nothing was deleted") as refusal:
        delete_rows(table.root, condition)
    [command] = re.findall("run forebay spark (.*), and", str(refusal.value))
    assert not backfill(build_parser(["backfill"]).parse_args(command.split()), table).failures
    assert delete_rows(table.root, condition) == 0


@pytest.mark.slow
def test_later_row_whose_value_was_cleared_is_deleted_from_a_file_with_older_rows(tmp_path):
    table = Destination.open(Location.of(tmp_path), None)
    columns = parse_schema(FIRST)
    create_with_rows(table, [order(0, 42), row(1, 10**10, body=b'{"n": 1}')], columns=columns)
    apply_options(table, DeltaLog(table), TableOptions(BodySchema(columns)), ["orders"])
    assert delete_rows(table.root, "n IS NULL") == 1


@pytest.mark.slow
@pytest.mark.parametrize(("condition", "force"), [("customer IS NULL", True), ("customer IS DISTINCT FROM 7", False)])
def test_older_row_is_deleted_if_that_is_meant_or_its_body_agrees(tmp_path, caplog, condition, force):
    table = create(tmp_path, [order(0, 42)], FIRST, SECOND)
    assert (delete_rows(table.root, condition, force=force), caplog.text) == (1, "")


@pytest.mark.slow
@pytest.mark.parametrize(("added", "body"), [("id INT", None), ("n INT, id INT AS (n + 1)", b"{}")])
def test_undecided_row_is_deleted_only_with_force(tmp_path, added, body):
    table = create(tmp_path, [row(0, n=1, body=body)], FIRST, added)
    with pytest.raises(OptionError, match="selects 1 row with null from before the column id"):
        delete_rows(table.root, "id IS NULL")
    assert delete_rows(table.root, "id IS NULL", force=True) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("force", "remaining"), [(False, [(0,), (1,)]), (True, [(0,)])])
def test_failure_to_parse_a_body_raises_and_says_if_rows_are_gone(tmp_path, monkeypatch, force, remaining):
    def fail(*_):
        raise MemoryError

    table = create(tmp_path, [order(0, 42), order(1, 42)], FIRST, SECOND)
    monkeypatch.setattr(TableRows, "read_column", fail)
    with pytest.raises(MemoryError, match="1 row was deleted before" if force else None):
        delete_rows(table.root, "customer = 42 OR position = 1", force=force)
    assert table_rows(tmp_path, "position") == remaining


@pytest.mark.slow
def test_unreadable_file_fails_the_check_even_if_the_condition_rules_it_out(tmp_path):
    table = create(tmp_path, [order(0, 42)], FIRST)
    Path(committed_files(tmp_path)[0].path).unlink()
    with pytest.raises(OSError, match="part-"):
        delete_rows(table.root, "n = 2")
