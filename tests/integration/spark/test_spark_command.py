"""The command `forebay spark`, and how its jobs report failures."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from forebay.spill.keys import Kind
from forebay_spark.__main__ import main
from support.spark.jvm import JAVA_OPTIONS
from support.spill.contents import UID, entries, fill, token
from support.spill.strategies import EPOCH

pytestmark = pytest.mark.slow

PROGRAM = "from forebay.cli.spark.commands import group; group()"


def run_python(*arguments, **variables: str) -> subprocess.CompletedProcess:
    command = [sys.executable, *arguments]
    return subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)


def report_job(directory: Path) -> list[str]:
    return ["feed-report", f"--outcomes={directory}", f"--to={directory}/report.html", "--cores=1"]


def test_spark_failure_is_reported_in_one_line_without_a_traceback(spark, tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.setattr("forebay_spark.runtime.session._start_session", lambda *_, **__: spark)
    monkeypatch.setattr(spark, "stop", lambda: None)
    rows = tmp_path / "outcomes" / "day=2026-01-31" / "peer=hub" / "rows.parquet"
    rows.parent.mkdir(parents=True)
    rows.write_bytes(b"no Parquet")
    assert main(report_job(tmp_path)) == 1
    errors = capsys.readouterr().err
    assert "Traceback" not in errors
    assert errors.splitlines()[-1].startswith("Error: ")


def test_jvm_startup_failure_is_reported_in_one_line(tmp_path) -> None:
    java = tmp_path / "bin" / "java"
    java.parent.mkdir()
    java.write_text("""#!/bin/sh\n[ "$1" = -fullversion ] && echo 'openjdk full version "25"' >&2\n""")
    java.chmod(0o755)
    result = run_python("-m", "forebay_spark", *report_job(tmp_path), JAVA_HOME=str(tmp_path))
    assert result.returncode == 1
    assert "Traceback" not in result.stderr
    assert "Java gateway process exited" in result.stderr.splitlines()[-1]


@pytest.mark.long("a further JVM; the tour also runs this job")
def test_compact_command_deduplicates_a_backlog_and_prints_stats(client, valkey, tmp_path) -> None:
    twice = [(b"%d-%d" % (EPOCH, number), token("a", seq=1, arrival=EPOCH)) for number in range(2)]
    fill(client, "peer", {Kind.BACKLOG: [twice]})
    (tmp_path / "url").write_text(valkey.url)
    arguments = ["compact", "--uid", UID, "--url-file", tmp_path / "url", "--cores", "1", "--output", "json"]
    result = run_python("-c", PROGRAM, *arguments, JAVA_TOOL_OPTIONS=JAVA_OPTIONS)
    assert result.returncode == 0, result.stderr
    stats = json.loads(result.stdout)
    assert (stats["owners"], stats["entriesIn"], stats["entriesOut"]) == (1, 2, 1)
    assert "1 of 1 owners" in result.stderr
    assert len(entries(client, "peer")[Kind.BACKLOG]) == 1
