"""What the jobs read from a real Spark session, where other tests use a fake or a recorded text."""

from functools import partial
from operator import truediv

import pytest
from pyspark import TaskContext

from forebay_spark.archive.tasks import SparkRunner, _run_as_frame, has_stopped
from forebay_spark.errors import SparkFailedError
from forebay_spark.runtime.spark_errors import SPARK_FAILURES, missing_file_problem, root_cause

pytestmark = pytest.mark.slow


def test_running_session_has_not_stopped(spark):
    assert not has_stopped(spark)


def test_failed_task_is_reported_by_its_last_line(spark):
    with pytest.raises(SparkFailedError, match=r"^ZeroDivisionError: division by zero$"):
        SparkRunner(spark)([partial(truediv, 1, 0)])


def test_each_piece_of_work_gets_its_own_task_without_rdds(spark):
    assert _run_as_frame(spark, [lambda: TaskContext.get().partitionId()] * 8) == list(range(8))


def test_file_that_vanishes_before_it_is_read_is_named(spark, tmp_path):
    file = tmp_path / "lines.txt"
    file.write_text("line")
    lines = spark.read.text(str(file))
    file.unlink()
    with pytest.raises(SPARK_FAILURES) as caught:
        lines.collect()
    assert root_cause(caught.value) == missing_file_problem(file.as_uri(), on_driver=False)
