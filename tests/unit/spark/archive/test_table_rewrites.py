"""Whatever happens between its tasks and its commit, a merge or a backfill leaves each row in the table once."""

import json
import time
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from deltalake import DeltaTable

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.delta import rewrites as delta_rewrites
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.maintenance.housekeeping import Maintenance
from forebay_spark.archive.schemas import backfill_task
from forebay_spark.archive.schemas.backfill import Backfill
from forebay_spark.archive.schemas.changes import apply_options
from forebay_spark.archive.schemas.history import BodySchema
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.errors import SparkCancelledError, SparkFailedError
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage.base import ConflictError
from support.spark.archive_files import DAY, START, create_with_rows, row
from support.spark.archives import committed_files, read_file
from support.spark.tables import before_first_commit

pytestmark = pytest.mark.usefixtures("without_syncs")

OPTIONS = TableOptions(BodySchema(parse_schema("at DATE")), event_time="at")
DATES = ["2026-03-01", "2026-02-28", "2026-03-01"]
ROWS = [row(position, body=json.dumps({"at": at}).encode()) for position, at in enumerate(DATES)]


def merge(destination):
    totals = Counter()
    Maintenance(destination, DeltaLog(destination), ["orders", "returns"]).run(totals.update, lambda: False)
    return JobResult(totals, [])


def backfill(destination):
    """Add an event time, which spreads the rows of the first file over two dates."""
    log = DeltaLog(destination)
    apply_options(destination, log, OPTIONS, ["orders"])
    with log.latest() as table:
        rules = OPTIONS.rows(table)
    return Backfill(destination, log, rules).run(lambda _: True)


@pytest.fixture
def table(tmp_path):
    destination = Destination.open(Location.of(tmp_path), None)
    create_with_rows(destination, ROWS[:2], ROWS[2:])
    return destination


def stored(table):
    """Return the position, queue and date of each row."""
    return sorted(
        (position, *(part.partition("=")[2] for part in file.path.parts[-3:-1]))
        for file in committed_files(table.root.path)
        for position in read_file(file)["position"].to_pylist()
    )


def expected(job, positions=(0, 1, 2)):
    return [(each, "orders", DATES[each] if job is backfill else str(START.date())) for each in positions]


@pytest.mark.quick("merge-filesCompacted")
@pytest.mark.parametrize(("job", "figure"), [(merge, "filesCompacted"), (backfill, "filesRewritten")])
def test_rewrite_whose_commit_got_no_reply_keeps_each_row_once(table, monkeypatch, job, figure):
    commit = type(table.storage).replace

    def commit_and_fail(*arguments, **options):
        commit(*arguments, **options)
        raise ConflictError("the version exists")  # as S3 answers the client's retry

    before = committed_files(table.root.path)
    monkeypatch.setattr(type(table.storage), "replace", commit_and_fail)
    assert job(table).values[figure] == 2
    assert stored(table) == expected(job)
    assert set(before).isdisjoint(committed_files(table.root.path))


@pytest.mark.quick("merge")
@pytest.mark.parametrize("job", [merge, backfill])
def test_rewrite_does_not_restore_a_row_that_was_deleted_meanwhile(table, job):
    job(replace(table, run_tasks=before_first_commit(lambda: DeltaTable(table.root.path).delete("position = 0"))))
    assert stored(table) == expected(job, (1, 2))


@pytest.mark.parametrize("job", [merge, backfill])
def test_cancelled_rewrite_is_not_repeated(table, job):
    run_tasks = Mock(side_effect=SparkCancelledError("Job cancelled"))
    before = stored(table)
    with pytest.raises(SparkCancelledError):
        job(replace(table, run_tasks=run_tasks))
    run_tasks.assert_called_once()
    assert stored(table) == before


def test_rewrite_that_a_vacuum_could_have_deleted_is_not_committed(table, monkeypatch):
    def wait_a_week():
        monkeypatch.setattr(delta_rewrites, "time", SimpleNamespace(time=lambda: time.time() + 7 * DAY))

    before = committed_files(table.root.path)
    merge(replace(table, run_tasks=before_first_commit(wait_a_week)))
    assert committed_files(table.root.path) == before


def test_merge_keeps_each_row_in_its_queue_and_date(tmp_path):
    table = Destination.open(Location.of(tmp_path), None)
    rows = [row(0), row(1, DAY), row(2, queue="returns")]
    create_with_rows(table, *([each] for each in rows))
    merge(table)
    assert stored(table) == [(each["position"], each["queue"], str(each["date"])) for each in rows]


def test_backfill_keeps_the_files_and_values_that_it_cannot_improve(tmp_path):
    table = Destination.open(Location.of(tmp_path), None)
    without_body = row(0, body=None, at=START.date())
    create_with_rows(table, [without_body], columns=OPTIONS.schema.columns)
    before = committed_files(tmp_path)
    assert backfill(table).values["filesUnchanged"] == 1
    assert committed_files(tmp_path) == before
    assert read_file(before[0])["at"].to_pylist() == [START.date()]


@pytest.mark.slow
def test_backfill_keeps_a_file_of_which_it_has_missed_rows(table, monkeypatch):
    read = backfill_task.read_batches
    monkeypatch.setattr(backfill_task, "read_batches", lambda *file: (rows[:1] for rows in read(*file)))
    (failure,) = backfill(table).failures
    assert "1 of its 2 rows were read" in failure
    assert stored(table) == expected(merge)
    monkeypatch.setattr(backfill_task, "read_batches", read)
    assert not backfill(table).failures


def test_backfill_commits_no_rows_that_a_new_constraint_has_not_checked(table):
    def constrain():
        DeltaTable(table.root.path).alter.add_constraint({"recent": "date >= '2026-03-01'"})

    def fake_evaluator(*_):
        raise SparkFailedError("the constraint is evaluated")

    evaluators = SimpleNamespace(get=fake_evaluator)
    failures = backfill(replace(table, run_tasks=before_first_commit(constrain), evaluators=evaluators)).failures
    assert "the constraint is evaluated" in failures[0]
    assert stored(table) == expected(merge)
