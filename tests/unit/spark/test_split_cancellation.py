"""A cancelled Spark job ends the compaction of a large backlog, and a failed one is reported. Spark is a fake."""

from unittest.mock import Mock

import pytest
from pyspark.errors import PySparkException

from forebay.spill import SpillError
from forebay_spark.compaction import split

CANCELLED = "[SPARK_JOB_CANCELLED] Job 3 cancelled"
FAILED = "An executor was lost"


def run_tasks(message):
    spark = Mock()
    spark.sparkContext.parallelize.side_effect = PySparkException(message)
    return split._run_tasks(spark, str, [1])


def attempt(message, monkeypatch):
    monkeypatch.setattr(split, "segment_runs", lambda *_: [Mock()])
    monkeypatch.setattr(split, "_read", Mock(side_effect=PySparkException(message)))
    return split._attempt(Mock(), Mock(), Mock())


def test_cancellation_is_not_turned_into_a_failure_of_one_backlog(monkeypatch):
    with pytest.raises(PySparkException):
        run_tasks(CANCELLED)
    with pytest.raises(PySparkException):
        attempt(CANCELLED, monkeypatch)


def test_other_error_of_spark_fails_only_the_backlog(monkeypatch):
    with pytest.raises(SpillError, match=FAILED):
        run_tasks(FAILED)
    assert attempt(FAILED, monkeypatch).problem == FAILED
