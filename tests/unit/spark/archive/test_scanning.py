"""`delete_rows` gives the same answers whether the driver or tasks examine the rows. The executors are a fake."""

import logging
import shutil
import sys
from dataclasses import replace
from functools import partial
from unittest.mock import Mock, patch

import pytest
from pyspark import cloudpickle

from forebay_spark.archive import delete_rows
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure import backfill_preview, older_rows, scanning
from forebay_spark.archive.table import TableFile
from forebay_spark.errors import JobError, SparkCancelledError, SparkFailedError
from forebay_spark.runtime.locations import Location
from support.common.environment import SEED, examples
from support.spark.archive_files import row
from support.spark.archives import table_rows
from support.spark.evolved_tables import FIRST, SECOND, create, create_random_table, order
from support.spark.random_conditions import Generator
from support.suite.cases import long_except

pytestmark = pytest.mark.usefixtures("without_syncs")


class FakeExecutors:
    """Runs pickled copies of tasks in this process."""

    def __init__(self, cores=2):
        self.session = Mock(**{"sparkContext.defaultParallelism": cores})
        self.jobs = []

    def __call__(self, tasks):
        self.jobs.append([cloudpickle.loads(cloudpickle.dumps(task))() for task in tasks])
        return self.jobs[-1]

    def destination(self, path):
        return replace(Destination.open(Location.of(path), None), spark=self.session, run_tasks=self)


def erase(table, condition, caplog, executors=None):
    """Return the result or refusal of a deletion in a copy of a table, with its log and the remaining rows."""
    copy = table.with_name("copy")
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(table, copy)
    destination = executors.destination(copy) if executors else Destination.open(Location.of(copy), None)
    caplog.clear()
    with patch.object(Destination, "open", return_value=destination), caplog.at_level(logging.INFO, scanning.__name__):
        try:
            result = delete_rows(str(copy), condition)
        except (JobError, OSError) as error:
            result = repr(error)
    return result, caplog.messages, sorted(table_rows(copy, "position"))


@pytest.fixture(autouse=True)
def small_tasks(monkeypatch):
    monkeypatch.setattr(scanning, "MIN_ROWS", 1)
    monkeypatch.setattr(scanning, "TASK_ROWS", 1)
    monkeypatch.setattr(scanning, "TASKS_PER_CORE", 1)


@pytest.mark.slow
@pytest.mark.parametrize("seed", long_except([0], range(examples(5)), "a further seed"))
def test_random_condition_has_the_same_effect_in_tasks(tmp_path, caplog, seed):
    generator = Generator(f"{SEED}/{seed}")
    create_random_table(tmp_path / "table", generator)
    for _ in range(6):
        run = partial(erase, tmp_path / "table", generator.condition().text, caplog)
        assert run(FakeExecutors()) == run()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("condition", "limit", "expected"),
    [
        pytest.param("customer = 42", ("MAX_PARSED_ROWS", 2), "cannot examine at least 2 rows", id="rows"),
        ("customer = 42", ("MAX_PARSED_BYTES", 1), "finds null in 3 rows"),
        ("customer IS NULL", ("ROW_GROUP_BYTES", 10**9), "selects at least 3 rows"),
        ("customer IS NULL", ("ROW_GROUP_BYTES", 1), "selects at least 1 row"),
        ("try_cast(body AS STRING) LIKE '%42%'", ("MAX_PARSED_ROWS", 1), "cannot search 1 row"),
    ],
)
def test_warnings_and_refusals_are_the_same_in_tasks(tmp_path, caplog, monkeypatch, condition, limit, expected):
    monkeypatch.setattr(older_rows if hasattr(older_rows, limit[0]) else backfill_preview, *limit)
    (table := tmp_path / "table").mkdir()
    create(table, [order(0, 42), order(1, 43), order(2, 44), row(3, body=None)], FIRST, SECOND)
    outcome = erase(table, condition, caplog, executors := FakeExecutors())
    assert outcome == erase(table, condition, caplog)
    assert expected in str(outcome)
    assert executors.jobs


@pytest.mark.quick("lower(try_cast(BODY as string)) ILIKE")
@pytest.mark.parametrize("start", ["try_cast(`body` AS STRING) LIKE", "lower(try_cast(BODY as string)) ILIKE"])
def test_pattern_on_the_body_reports_a_row_that_has_none(tmp_path, caplog, start):
    (table := tmp_path / "table").mkdir()
    create(table, [order(0, 42), row(1, body=None)], FIRST, SECOND)
    assert "cannot search 1 row" in str(erase(table, f"{start} '%42%'", caplog))


class CancellingExecutors(FakeExecutors):
    """Reports the job with a given number as cancelled, and runs all others."""

    def __init__(self, number):
        super().__init__()
        self.number = number

    def __call__(self, tasks):
        if len(self.jobs) == self.number:
            self.jobs.append(None)
            raise SparkCancelledError("Job cancelled")
        return super().__call__(tasks)


@pytest.mark.slow
@pytest.mark.parametrize(
    "condition",
    [
        pytest.param("customer = 42 OR position = 1", id="by a column"),
        "customer IS NULL",
        "try_cast(body AS STRING) LIKE '%42%'",
    ],
)
def test_cancelling_any_job_ends_the_deletion_and_the_error_reports_deleted_rows(tmp_path, caplog, condition):
    (table := tmp_path / "table").mkdir()
    create(table, [order(0, 42), order(1, 43)], FIRST, SECOND)
    before = len(table_rows(table, "position"))
    erase(table, condition, caplog, complete := FakeExecutors())
    assert complete.jobs
    for number in range(len(complete.jobs)):
        result, _, rows = erase(table, condition, caplog, executors := CancellingExecutors(number))
        assert "SparkCancelledError" in str(result)
        assert len(executors.jobs) == number + 1
        assert len(rows) == before or f"'{before - len(rows)} row" in result


@pytest.mark.slow
@pytest.mark.parametrize(("dry_run", "deleted"), [(False, "1 row was"), (True, "0 rows were")])
def test_cancellation_of_the_final_review_says_how_many_rows_are_gone(tmp_path, dry_run, deleted):
    create(tmp_path, [order(0, 42), order(1, 43)], FIRST, SECOND)
    cancel = patch("forebay_spark.archive.erasure.review.count_older_rows", side_effect=SparkCancelledError("Job"))
    with cancel, pytest.raises(SparkCancelledError, match=f"^{deleted} deleted before the cancellation"):
        delete_rows(str(tmp_path), "position = 1", dry_run=dry_run)


def files_of(*sizes):
    return [TableFile(None, size, rows, *[None] * 6) for rows, size in sizes]


def count_files(_, files):
    yield len(files)


def count_files_with_deltalake(_, files):
    import deltalake  # noqa: F401 - as the evaluation does

    yield len(files)


@pytest.mark.parametrize(
    ("sizes", "groups", "jobs"),
    [
        pytest.param([(4, 0), (5, 0)], [2], [], id="too few rows"),
        pytest.param([(5, 0), (None, 500)], [1, 1], [2], id="a task for each core"),
        pytest.param([(10, 0)] * 5, [2, 2, 1], [2, 1], id="several jobs"),
    ],
)
def test_files_are_divided_by_their_rows(tmp_path, monkeypatch, sizes, groups, jobs):
    monkeypatch.setattr(scanning, "MIN_ROWS", 10)
    monkeypatch.setattr(scanning, "TASK_ROWS", 20)
    executors = FakeExecutors()
    assert list(scanning.scan(executors.destination(tmp_path), files_of(*sizes), count_files)) == groups
    assert list(map(len, executors.jobs)) == jobs


def without_deltalake(tasks):
    with patch.dict(sys.modules, deltalake=None):
        return FakeExecutors()(tasks)


@pytest.mark.parametrize("run_tasks", [without_deltalake, Mock(side_effect=SparkFailedError("out of memory"))])
def test_driver_examines_the_files_of_failed_tasks(tmp_path, caplog, run_tasks):
    destination = replace(FakeExecutors().destination(tmp_path), run_tasks=run_tasks)
    with caplog.at_level(logging.INFO, scanning.__name__):
        assert list(scanning.scan(destination, files_of((1, 0), (1, 0)), count_files_with_deltalake)) == [1, 1]
    assert caplog.text.count("a task has failed") == 2
