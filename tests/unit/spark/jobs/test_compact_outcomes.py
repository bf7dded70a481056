"""The job deletes a log file only when all of its lines are in place. Spark is a fake; the files are real."""

from collections import Counter
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote, urlsplit

import pytest

from forebay_spark.errors import UnsharedPathError
from forebay_spark.jobs import compact_outcomes
from forebay_spark.outcomes import parquet_store
from forebay_spark.outcomes.logs import DAMAGED, MountedLog
from forebay_spark.outcomes.parquet_store import FILE, OutcomeStore
from forebay_spark.outcomes.schema import BACKLOGS, OUTCOMES
from forebay_spark.runtime.locations import Location

LINES = {"outcomes 1", "backlogs 1", "outcomes 2"}
"""A valid line starts with the name of its table."""
STEPS = {
    "read": (MountedLog, "lines"),
    "check": (MountedLog, "check_read"),
    "merge": (OutcomeStore, "merge"),
    "put": (OutcomeStore, "put"),
}


def read_lines(files):
    return [(file.name, line) for file in files for line in file.read_text().splitlines()]


class FakeFrame:
    """Pairs of a file name and a line, in place of a DataFrame and its writer. It writes one partition, as text."""

    def __init__(self, rows):
        self.rows = list(rows)
        self.write = self

    def _unchanged(self, *_):
        return self

    persist = unpersist = option = partitionBy = groupBy = count = _unchanged  # noqa: N815 Spark's names

    def filter(self, names):
        return FakeFrame(row for row in self.rows if row[0] in names)

    def collect(self):
        counts = Counter((name, line == "damaged") for name, line in self.rows)
        return [(*key, count) for key, count in counts.items()]

    def unionByName(self, other):  # noqa: N802 Spark's name
        return FakeFrame(self.rows + other.rows)

    def observe(self, observation, _):
        observation.get = {"rows": len(self.rows)}
        return self

    def parquet(self, uri):
        partition = Path(unquote(urlsplit(uri).path), "day=1", "peer=a")
        partition.mkdir(parents=True)
        (partition / "part.parquet").write_text("".join(f"{line}\n" for _, line in self.rows))


@pytest.fixture(autouse=True)
def fake_spark(monkeypatch):
    def read_locations(files):
        return read_lines(Path(file.path) for file in files)

    def table_rows(table, lines):
        return FakeFrame(row for row in lines.rows if row[1].startswith(table.name))

    functions = SimpleNamespace(col=lambda _: SimpleNamespace(isin=set), count=lambda _: SimpleNamespace(alias=str))
    replacements = {
        compact_outcomes: {"sf": functions, "parse_lines": lambda x: x, "is_damaged": bool, "table_rows": table_rows},
        parquet_store: {"sf": functions, "Observation": SimpleNamespace, "deduplicate_and_sort": lambda _, x: x},
        MountedLog: {"lines": lambda log, _: FakeFrame(read_lines(log._directory.glob("*.jsonl")))},
        OutcomeStore: {
            "_read": lambda _, table, directory, files: FakeFrame(read_locations(files)),
            "_count": lambda _, files: len(read_locations(files)),
        },
    }
    for owner, attributes in replacements.items():
        for name, value in attributes.items():
            monkeypatch.setattr(owner, name, value)


@pytest.fixture
def log(tmp_path):
    directory = tmp_path / "log"
    directory.mkdir()
    (directory / "1.jsonl").write_text("outcomes 1\nbacklogs 1\n")
    (directory / "2.jsonl").write_text("outcomes 2\n")
    return directory


def run_job(log):
    compact_outcomes.run(SimpleNamespace(outcomes=log, tls=None, to=Location.of(log.parent / "tables")), None)


def logged(log):
    return {line for _, line in read_lines(log.iterdir())}


def converted(log):
    tables = (log.parent / "tables" / table.name for table in (OUTCOMES, BACKLOGS))
    return {line for table in tables for _, line in read_lines(table.rglob(FILE))}


def run_job_with(log, step, action):
    """Run the job, with an action before each call of a step."""
    owner, name = STEPS[step]
    method = getattr(owner, name)

    def replacement(*arguments):
        action()
        return method(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(owner, name, replacement)
        run_job(log)


@pytest.mark.quick("merge")
@pytest.mark.parametrize("step", STEPS)
def test_log_file_that_is_closed_during_a_run_is_left_to_the_next(log, step):
    run_job_with(log, step, lambda: (log / "3.jsonl").write_text("outcomes 3\n"))
    assert (converted(log), logged(log)) == (LINES, {"outcomes 3"})
    run_job(log)
    assert (converted(log), logged(log)) == (LINES | {"outcomes 3"}, set())


@pytest.mark.parametrize(("step", "successes"), [("read", 0), ("merge", 0), ("merge", 1), ("put", 0), ("put", 1)])
def test_failed_step_leaves_the_log_whole(log, step, successes):
    calls = iter(range(successes))

    def fail():
        if next(calls, None) is None:
            raise OSError("injected failure")

    with pytest.raises(OSError, match="injected failure"):
        run_job_with(log, step, fail)
    assert logged(log) == LINES


@pytest.mark.parametrize(
    ("method", "replacement"),
    [("filter", lambda frame, _: FakeFrame(frame.rows[1:])), ("parquet", lambda *_: None)],
    ids=["input", "output"],
)
def test_directory_that_the_executors_do_not_share_leaves_the_log_whole(log, monkeypatch, method, replacement):
    monkeypatch.setattr(FakeFrame, method, replacement)
    with pytest.raises(UnsharedPathError):
        run_job(log)
    assert logged(log) == LINES


def test_log_file_with_a_damaged_line_is_converted_and_kept(log):
    (log / "2.jsonl").write_text("damaged\noutcomes 2\n")
    run_job(log)
    assert converted(log) == LINES
    assert [file.name for file in log.iterdir()] == [f"2.jsonl{DAMAGED}"]
