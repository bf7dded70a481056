"""Jobs under spark-submit, whose JVM is the parent of Python and receives the signals."""

import json
import os
import sys
from pathlib import Path

import pyspark
import pytest

from forebay_spark import __main__ as jobs
from forebay_spark.runtime.session import JVM_OPTIONS
from support.common.eventually import eventually
from support.common.processes import Running
from support.spark.cluster import kill_tree

pytestmark = pytest.mark.slow

SUBMIT = Path(pyspark.__file__).parent / "bin" / "spark-submit"


@pytest.mark.usefixtures("spark")  # puts Java and Spark's home into the environment
def test_sigterm_ends_a_continuous_archive_with_its_totals_and_status_0(table, tmp_path):
    figures = tmp_path / "figures"
    program = tmp_path / "jobs.py"
    program.write_text(Path(jobs.__file__).read_text())
    submit = [SUBMIT, "--master=local[1]", "--conf=spark.ui.enabled=false", f"--driver-java-options={JVM_OPTIONS}"]
    options = ["--output", table.path, "--format=delta", "--interval=1s", "--figures", figures]
    environment = {**os.environ, "PYSPARK_PYTHON": sys.executable, "SPARK_LOCAL_IP": "127.0.0.1"}
    table.publish(1, 2)
    job = Running([*submit, program, "archive", *table.source, *options], tmp_path / "log", environment)
    try:
        table.store.run(eventually(lambda: any(table.path.glob("queue=*")) or not job.running, within=280, every=0.2))
        assert job.stop(within=120) == 0, job.tail()
    finally:
        if job.running:
            kill_tree(job.process.pid)
    assert json.loads(figures.read_text())["figures"]["rows"] == 2
    assert table.rows("body") == [(b"1",), (b"2",)]
