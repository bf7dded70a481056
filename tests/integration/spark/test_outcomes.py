from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import pytest
from pyarrow.parquet import read_table

from forebay.common.clock import SystemClock
from forebay.msgstore.disk import RealDisk
from forebay.outfeed.log.outcome_files import OutcomeFiles, OutcomeLogSettings
from forebay_spark.errors import BusyError, OptionError, UnsharedPathError
from forebay_spark.outcomes.logs import MountedLog
from forebay_spark.outcomes.parquet_store import OutcomeStore
from forebay_spark.outcomes.schema import OUTCOMES, parse_lines
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import ConflictError
from forebay_spark.storage.local import LocalStorage
from support.spark.archives import Killed
from support.spark.jobs import run_job
from support.spark.outcome_logs import DAY, HOUR, START, outcome, sample, write

pytestmark = pytest.mark.slow

DAY_DIRECTORY = "day=2025-11-28"
NEXT_DAY = "day=2025-11-29"


@pytest.fixture
def log(tmp_path: Path) -> Path:
    directory = tmp_path / "outcomes"
    directory.mkdir()
    return directory


@pytest.fixture
def output(tmp_path: Path) -> Path:
    return tmp_path / "kept"


@pytest.fixture
def compact(spark, log: Path, output: Path):
    return lambda: run_job(spark, "compact-outcomes", "--outcomes", log, "--to", output)


def rows(output: Path, table: str = "outcomes", partition: str = f"{DAY_DIRECTORY}/peer=hub") -> list[dict]:
    return read_table(output / table / partition / "rows.parquet", partitioning=None).to_pylist()


def all_ids(output: Path) -> list[str]:
    files = sorted(output.glob("outcomes/*/*/rows.parquet"))
    return [row["message_id"] for file in files for row in read_table(file, partitioning=None).to_pylist()]


def ids(output: Path, **partition: str) -> list[str]:
    return [row["message_id"] for row in rows(output, **partition)]


class Run(NamedTuple):
    log: Path
    output: Path
    result: JobResult


@pytest.fixture(scope="module")
def first_run(spark, tmp_path_factory: pytest.TempPathFactory) -> Run:
    """Compact a log with a file for each case. A run takes seconds, however few lines it reads."""
    log = tmp_path_factory.mktemp("outcomes")
    output = tmp_path_factory.mktemp("kept")
    write(log, "1.jsonl", *(outcome(number, START + 1000 - number) for number in range(100)))
    write(log, "2.jsonl", outcome(200), outcome(200), outcome(0, START + 1000))
    write(log, "3.jsonl", outcome(1, START + DAY + 1, outcome="rejected", reason="439 Duplicate"))
    write(log, "4.jsonl", sample(START + HOUR, queued=5, deferred=2))
    write(log, "5.jsonl", outcome(1, peer="007"), outcome(2, peer="a/b=c"), outcome(3, peer="7"))
    write(log, "6.jsonl", outcome(1, peer="spool"), raw='{"time":1,"pe\n')
    write(log, "7.jsonl")
    write(log, "8.part", outcome(300))
    return Run(log, output, run_job(spark, "compact-outcomes", "--outcomes", log, "--to", output))


def test_each_table_day_and_peer_gets_a_partition_even_with_an_unusual_name(first_run):
    files = sorted(str(file.relative_to(first_run.output)) for file in first_run.output.rglob("*.parquet"))
    assert files == [
        f"backlogs/{DAY_DIRECTORY}/peer=hub/rows.parquet",
        *(f"outcomes/{DAY_DIRECTORY}/peer={peer}/rows.parquet" for peer in ("007", "7", "a%2Fb%3Dc", "hub", "spool")),
        f"outcomes/{NEXT_DAY}/peer=hub/rows.parquet",
    ]


def test_outcome_row_has_the_fields_of_its_log_line(first_run):
    (row,) = rows(first_run.output, partition=f"{NEXT_DAY}/peer=hub")
    assert row.pop("time").timestamp() * 1000 == START + DAY + 1
    assert row == {
        "outcome": "rejected",
        "reason": "439 Duplicate",
        "message_id": "<1@example.org>",
        "group": "misc.test",
        "size": 1001,
    }


def test_backlog_samples_are_stored_in_a_separate_table(first_run):
    (row,) = rows(first_run.output, "backlogs")
    assert (row["queued"], row["deferred"], row["in_flight"]) == (5, 2, 0)


def test_rows_of_a_file_are_sorted_by_time(first_run):
    assert ids(first_run.output) == [f"<{number}@example.org>" for number in (200, *range(99, -1, -1))]


def test_duplicate_and_damaged_lines_are_dropped_and_counted(first_run):
    values = first_run.result.values
    assert (values["entriesIn"], values["entriesOut"], values["dropped"]) == (110, 107, {"repeat": 2, "damaged": 1})


def test_only_open_and_damaged_outcome_logs_are_kept(first_run):
    assert sorted(file.name for file in first_run.log.iterdir()) == ["6.jsonl.damaged", "8.part"]
    assert first_run.result.values["filesIn"] == 7


def test_a_damaged_outcome_log_is_reported_and_its_intact_lines_are_stored(first_run):
    [failure] = first_run.result.failures
    assert "6.jsonl" in failure
    assert ids(first_run.output, partition=f"{DAY_DIRECTORY}/peer=spool") == ["<1@example.org>"]


def test_a_later_run_merges_only_new_rows_into_only_their_partition_at_literal_local_paths(spark, tmp_path):
    log, output = tmp_path / "log [1]", tmp_path / "kept {a} 100%"
    unrelated = write(tmp_path / "log 1", "1.jsonl", outcome(9))
    session = spark.newSession()
    session.conf.set("fs.defaultFS", "unknown:///")
    job = "compact-outcomes", "--outcomes", log, "--to", f"file://{output}"
    repeated = [outcome(1, START + 5), sample(START)]
    write(log, "a b+%20.jsonl", *repeated, outcome(2, START + DAY))
    run_job(session, *job)
    untouched = output / "outcomes" / NEXT_DAY / "peer=hub" / "rows.parquet"
    inode = untouched.stat().st_ino
    write(log, "a b+%20.jsonl", *repeated, outcome(3, START + 4))

    values = run_job(session, *job).values

    assert (values["entriesIn"], values["entriesOut"]) == (3, 1)
    assert ids(output) == ["<3@example.org>", "<1@example.org>"]
    assert len(rows(output, "backlogs")) == 1
    assert untouched.stat().st_ino == inode
    assert OutcomeStore(session, Location.of(output)).read(OUTCOMES).count() == 3
    assert (list(log.iterdir()), unrelated.exists()) == ([], True)


def test_compacting_an_empty_outcome_directory_succeeds(compact):
    result = compact()
    assert result.values["entriesIn"] == 0
    assert not result.failures


def test_the_closed_files_of_the_real_outcome_log_are_read(spark, log, tmp_path):
    files = OutcomeFiles(RealDisk(tmp_path), OutcomeLogSettings(file_size=1, reserve=0), SystemClock())
    for number in range(3):
        files.write(write(tmp_path / "lines", "line", outcome(number)).read_bytes())
    assert len(MountedLog(log).files()) == 2
    files.close()
    lines = parse_lines(MountedLog(log).lines(spark)).collect()
    assert {row["file"] for row in lines} == MountedLog(log).files().keys()
    assert sorted(row["line"]["message_id"] for row in lines) == [f"<{number}@example.org>" for number in range(3)]


def test_outcome_logs_deleted_during_the_job_are_skipped(spark, log):
    write(log, "1.jsonl", outcome(1))
    deleted = write(log, "2.jsonl", outcome(2))
    lines = parse_lines(MountedLog(log).lines(spark))
    assert len(lines.inputFiles()) == 2
    deleted.unlink()
    assert [row["line"]["message_id"] for row in lines.collect()] == ["<1@example.org>"]


def test_next_run_completes_the_commit_of_a_killed_run_and_deletes_its_staged_files(compact, log, output):
    def move_and_die(storage, source, target, version):
        move(storage, source, target, version)
        if target.name == "rows.parquet":
            raise Killed

    move = LocalStorage.move_if_unchanged
    write(log, "1.jsonl", outcome(1), outcome(2, START + DAY), outcome(3, START + 2 * DAY))
    with patch.object(LocalStorage, "move_if_unchanged", move_and_die), pytest.raises(Killed):
        compact()
    assert len(all_ids(output)) == 1
    [staged] = (output / "_staging").iterdir()

    compact()

    assert all_ids(output) == ["<1@example.org>", "<2@example.org>", "<3@example.org>"]
    assert not list(log.iterdir())
    assert not staged.exists()


def test_a_file_that_changed_after_it_was_merged_is_not_replaced(compact, log, output, monkeypatch):
    file, put = write(log, "1.jsonl", outcome(1)), OutcomeStore.put
    target = output / "outcomes" / DAY_DIRECTORY / "peer=hub" / "rows.parquet"

    def put_after_another_run(*arguments):
        target.parent.mkdir(parents=True)
        target.write_bytes(b"another run's rows")
        put(*arguments)

    monkeypatch.setattr(OutcomeStore, "put", put_after_another_run)
    with pytest.raises(ConflictError, match="another run has changed"):
        compact()
    assert (target.read_bytes(), file.exists()) == (b"another run's rows", True)


def test_concurrent_outcome_compaction_is_refused(spark, compact, output):
    with OutcomeStore(spark, Location.of(output)).locked(), pytest.raises(BusyError, match="another run"):
        compact()


def test_missing_outcome_directory_is_an_option_error(compact, log):
    log.rmdir()
    with pytest.raises(OptionError, match="--outcomes"):
        compact()


def test_input_that_the_executors_cannot_see_is_kept(compact, log, output, monkeypatch):
    files = [write(log, f"{number}.jsonl", outcome(number)) for number in (1, 2)]
    lines = MountedLog.lines
    # Fakes a missing mount.
    monkeypatch.setattr(MountedLog, "lines", lambda *arguments: lines(*arguments).filter("file != '2.jsonl'"))
    with pytest.raises(UnsharedPathError, match=r"read 0 of the 1 lines of .*2\.jsonl"):
        compact()
    assert (sorted(log.iterdir()), all_ids(output)) == (files, [])


def test_input_is_kept_when_the_executors_write_to_another_disk(compact, log, tmp_path, monkeypatch):
    file = write(log, "1.jsonl", outcome(1))

    def fake_disk(location):
        return f"{tmp_path}/executor{location}" if "_staging" in location.path.parts else location

    monkeypatch.setattr(Location, "uri", property(lambda self: f"file://{fake_disk(self)}"))
    with pytest.raises(UnsharedPathError, match=r"wrote 1 rows .* finds 0"):
        compact()
    assert file.exists()
