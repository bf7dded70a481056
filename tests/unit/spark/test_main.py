import argparse
import json
import sys
from contextlib import contextmanager
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay_spark import __main__ as program
from forebay_spark.errors import JobError, OptionError
from forebay_spark.runtime.result import JobResult


@pytest.fixture
def job(monkeypatch) -> SimpleNamespace:
    """Install a fake job that needs no Spark and has a configurable outcome."""
    stub = SimpleNamespace(__doc__="Do a thing.", arguments=lambda parser: None, outcome=JobResult({"entriesIn": 2}))

    def run(options: argparse.Namespace, spark: object) -> JobResult:
        if isinstance(stub.outcome, Exception):
            raise stub.outcome
        return stub.outcome

    stub.run = run

    @contextmanager
    def session(name: str, cores: int | None, **settings):
        yield None

    monkeypatch.setattr(program, "spark_session", session)
    monkeypatch.setattr(program, "JOBS", {"thing": "thing"})
    monkeypatch.setitem(sys.modules, "forebay_spark.jobs.thing", stub)
    return stub


def test_last_output_line_has_the_job_stats_and_timings(job, capsys) -> None:
    assert program.main(["thing"]) == 0
    output = json.loads(capsys.readouterr().out.splitlines()[-1])
    assert output["job"] == "thing"
    assert output["figures"]["entriesIn"] == 2
    assert {"seconds", "startSeconds"} < output["figures"].keys()


@pytest.mark.parametrize(
    ("words", "required"),
    [
        ("archive --store a:1 --queue q --output s3://lake/a", False),
        ("replay --store a:1 --all-queues --input s3://lake/a", False),
        ("replay --store a:1 --all-queues --input s3://lake/a --where true", True),
        ("compact-outcomes --outfeed a:1 --to s3://lake/a", True),
    ],
)
def test_hadoop_libraries_are_required_only_where_spark_reads_s3(monkeypatch, tmp_path, words, required) -> None:
    session = Mock(side_effect=JobError)
    monkeypatch.setattr(program, "spark_session", session)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    program.main(words.split())
    assert session.call_args.kwargs["s3"] is required


def test_partial_job_failure_is_printed_and_exits_with_status_1(job, capsys) -> None:
    job.outcome = JobResult({}, ("peer: promoted",))
    assert program.main(["thing"]) == 1
    assert "Failed: peer: promoted" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("error", "status"),
    [(JobError("away"), 1), (OptionError("url"), 2), (OSError("disk"), 1)],
    ids=["job", "option", "system"],
)
def test_job_errors_are_printed_without_a_traceback(job, capsys, error: Exception, status: int) -> None:
    job.outcome = error
    assert program.main(["thing"]) == status
    assert capsys.readouterr().err == f"Error: {error}\n"


@pytest.mark.parametrize("arguments", [[], ["nonsense"], ["thing", "--nonsense"]], ids=["none", "job", "option"])
def test_invalid_job_arguments_exit_with_a_usage_error(job, capsys, arguments: list[str]) -> None:
    with pytest.raises(SystemExit) as raised:
        program.main(arguments)
    assert raised.value.code == program.USAGE_ERROR
    assert "error: " in capsys.readouterr().err


def test_help_has_a_line_for_each_job(job, capsys) -> None:
    with pytest.raises(SystemExit):
        program.main(["--help"])
    assert "Do a thing." in capsys.readouterr().out
