"""What Spark raises when work fails, and what of its long text tells why."""

import re

from py4j.protocol import Py4JJavaError  # type: ignore[import-untyped]
from pyspark.errors import PySparkException

from forebay_spark.errors import SHARING_REMEDY

SPARK_FAILURES = (PySparkException, Py4JJavaError)
"""What is raised on the driver when a task fails, or Spark itself."""
_PYTHON_ERROR = re.compile(r"^(?:\w+\.)*(\w+Error: .*)$", re.MULTILINE)
"""The last line of a traceback from Python."""
_MISSING_FILE = re.compile(r"\[FAILED_READ_FILE\.FILE_NOT_EXIST\].*? (file:\S+)\.\s")


def root_cause(error: Exception) -> str:
    """What an error says, of whose text most is where in Spark it came from."""
    if missing := _MISSING_FILE.search(str(error)):
        return f"an executor cannot find {missing[1]}: {SHARING_REMEDY}"
    found = _PYTHON_ERROR.findall(str(error))
    return found[-1] if found else str(error).partition("\n")[0]
