import pytest
from pyspark.errors import PySparkException

from forebay_spark.runtime.spark_errors import is_cancellation, root_cause

TRACEBACK = """Job aborted due to stage failure: Task 0 failed
Traceback (most recent call last):
  File "worker.py", line 1, in main
forebay.spill.errors.SpillUnavailableError: Redis is away

\tat org.apache.spark.api.python.BasePythonRunner
"""
CALL = "An error occurred while calling o60.parquet.\n"
MASTER = "org.apache.spark.SparkException: Could not parse Master URL: 'local[two]'"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param(TRACEBACK, "SpillUnavailableError: Redis is away", id="of Python"),
        pytest.param("No space left on device\n\tat java.io", "No space left on device", id="of Java"),
        pytest.param(f"{CALL}: {MASTER}\n\tat java.io", MASTER, id="behind Py4J's line"),
        pytest.param(
            f"{CALL}: Aborted\n\tat org\nCaused by: Write failed\n\tat org\nCaused by: Disk full\n\t... 5 more",
            "Aborted (caused by Disk full)",
            id="with nested causes",
        ),
    ],
)
def test_root_cause_is_extracted_from_a_spark_stack_trace(text: str, problem: str) -> None:
    assert root_cause(PySparkException(text)) == problem


def test_a_missing_file_means_a_missing_volume_only_if_the_driver_has_it(tmp_path) -> None:
    file = tmp_path / "a part.parquet"
    text = f"[FAILED_READ_FILE.FILE_NOT_EXIST] Encountered error while reading file {file.as_uri()}. File does not"
    assert "was removed after it was listed" in root_cause(PySparkException(text))
    file.touch()
    assert "mount the same volume" in root_cause(PySparkException(text))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f"{CALL}: org.apache.spark.SparkException: [SPARK_JOB_CANCELLED] Job 3 cancelled SQLSTATE: XXKDA", True),
        ("(org.apache.spark.SparkSQLException) [OPERATION_CANCELED] Operation has been canceled.", True),
        (f"{CALL}: org.apache.spark.SparkException: Job 3 cancelled because SparkContext was shut down", True),
        (TRACEBACK.replace("Redis is away", "the call was cancelled"), False),
    ],
)
def test_cancellation_is_distinguished_from_a_failed_task(text: str, expected: bool) -> None:
    assert is_cancellation(PySparkException(text)) is expected
