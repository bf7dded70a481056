import json

import pytest

from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.spark import launcher
from forebay.cli.spark.stored_bytes import print_compaction
from forebay.hosting import spark_program

JOB = """\
import sys
print("what the job prints")
print("3 of 3 owners", file=sys.stderr)
failures = ', "failures": ["east: promoted"]' if sys.argv[1] == "1" else ""
print('{"job": "compact-spill", "figures": {"entriesIn": 3, "dropped": {"duplicate": 1}}' + failures + "}")
sys.exit(int(sys.argv[1]))
"""


@pytest.fixture
def job(tmp_path, monkeypatch):
    """Install a fake job whose exit status is its first argument."""
    (tmp_path / "somejob.py").write_text(JOB)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.setattr(launcher, "PROGRAM", "somejob")


def test_job_options_without_a_value_are_omitted():
    assert spark_program.format_options({"--max-age": "10d", "--max-bytes": "", "--cores": None}) == ["--max-age=10d"]


def test_lists_repeat_their_option_and_flags_have_no_value():
    options = {"--queue": ["a", "b"], "--on": True, "--off": False, "--where": "-priority < 0"}
    assert spark_program.format_options(options) == ["--queue=a", "--queue=b", "--on", "--where=-priority < 0"]


def test_job_stats_are_printed_as_a_table_after_its_output(job, capsys):
    launcher.run_job(["0"], Output.TABLE)
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == "what the job prints"
    assert [line.split() for line in lines[-2:]] == [["entriesIn", "3"], ["dropped:", "duplicate", "1"]]


def test_json_output_contains_only_the_job_stats(job, capsys):
    launcher.run_job(["0"], Output.JSON)
    assert json.loads(capsys.readouterr().out) == {"entriesIn": 3, "dropped": {"duplicate": 1}}


def test_launcher_exits_with_the_status_of_the_job(job, capsys):
    with pytest.raises(SystemExit) as ended:
        launcher.run_job(["1"], Output.JSON)
    assert ended.value.code == 1
    output = json.loads(capsys.readouterr().out)
    assert (output["entriesIn"], output["failures"]) == (3, ["east: promoted"])


async def test_run_job_quietly_returns_the_job_stats(job):
    outcome = await launcher.run_job_quietly(["0"])
    assert outcome == ({"entriesIn": 3, "dropped": {"duplicate": 1}}, "")


async def test_failed_job_reports_its_last_error_line(monkeypatch):
    monkeypatch.setattr(launcher, "PROGRAM", "no_such_program")
    stats, problem = await launcher.run_job_quietly([])
    assert (stats, problem.endswith("No module named no_such_program")) == ({}, True)


@pytest.mark.parametrize("text", ["Error: no Java\n\n", "WARN a\nFailed: no Java\n"])
def test_last_error_line_strips_the_error_prefix(text):
    assert spark_program.last_error_line(text) == "no Java"


def test_job_that_fails_without_stats_prints_no_table(monkeypatch, capsys):
    monkeypatch.setattr(launcher, "PROGRAM", "no_such_program")
    with pytest.raises(SystemExit):
        launcher.run_job([], Output.TABLE)
    assert capsys.readouterr().out == ""


def test_missing_spark_error_explains_how_to_install_pyspark(monkeypatch):
    monkeypatch.setattr(spark_program, "find_spec", lambda name: None)
    with pytest.raises(InputError) as raised:
        launcher.run_job([], Output.TABLE)
    assert "pyspark>=" in raised.value.remedy


def test_quiet_job_shows_its_standard_error_only_if_it_fails(job, capfd):
    launcher.run_job(["0"], Output.TABLE, quiet=True)
    assert not capfd.readouterr().err
    with pytest.raises(SystemExit):
        launcher.run_job(["1"], Output.TABLE, quiet=True)
    assert capfd.readouterr().err == "3 of 3 owners\n"


def test_compaction_prints_the_memory_of_each_backlog_and_what_was_dropped(capsys):
    before, after = {"east": 2000, "west": 100}, {"east": 50, "west": 100}
    sizes = {"storedBytesBeforeByBacklog": before, "storedBytesAfterByBacklog": after}
    totals = {"storedBytesBefore": 2100, "storedBytesAfter": 150}
    print_compaction({"bytesIn": 7, "dropped": {"limit-age": 3, "duplicate": 0}, "skipped": {}, **sizes, **totals})
    assert [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()] == [
        "backlog in Redis bytes before bytes after",
        "east 2,000 50",
        "west 100 100",
        "total 2,100 150",
        "Entries dropped: 3 (limit-age)",
    ]
