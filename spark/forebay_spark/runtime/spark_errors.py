"""Extract a one-line cause from Spark's exceptions."""

import re

from py4j.protocol import Py4JJavaError  # type: ignore[import-untyped]
from pyspark.errors import PySparkException

from forebay_spark.errors import SHARING_REMEDY

SPARK_FAILURES = (PySparkException, Py4JJavaError)
"""Exceptions raised on the driver when a task or Spark itself fails."""
_PYTHON_ERROR = re.compile(r"^(?:\w+\.)*(\w+Error: .*)$", re.MULTILINE)
"""Matches the last line of a Python traceback."""
_MISSING_FILE = re.compile(r"\[FAILED_READ_FILE\.FILE_NOT_EXIST\].*? (file:\S+)\.\s")


def root_cause(error: Exception) -> str:
    """Return the cause of a Spark exception without its stack traces."""
    if missing := _MISSING_FILE.search(str(error)):
        return f"an executor cannot find {missing[1]}: {SHARING_REMEDY}"
    found = _PYTHON_ERROR.findall(str(error))
    return found[-1] if found else str(error).partition("\n")[0]
