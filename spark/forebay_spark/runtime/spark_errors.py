"""Extract a one-line cause from Spark's exceptions, and tell a cancellation from a failure."""

import re
from pathlib import Path
from urllib.parse import unquote, urlsplit

from pyspark.errors import PySparkException

from forebay_spark.runtime.connect import Py4JJavaError
from forebay_spark.runtime.locations import missing_file_problem
from forebay_spark.runtime.s3_libraries import INSTALL_REMEDY

SPARK_FAILURES = (PySparkException, Py4JJavaError)
"""Exceptions raised on the driver when a task or Spark itself fails."""
_PYTHON_ERROR = re.compile(r"^(?:\w+\.)*(\w+Error: .*)$", re.MULTILINE)
"""Matches the last line of a Python traceback."""
_JAVA_ERROR = re.compile(r"\AAn error occurred while calling .*\n: (.*)")
"""Extracts the Java exception from a Py4J error text.

The exception is on the second line; the first line only names the method that was called.
"""
_JAVA_CAUSE = re.compile(r"^Caused by: (.*)$", re.MULTILINE)
_MISSING_FILE = re.compile(r"\[FAILED_READ_FILE\.FILE_NOT_EXIST\].*? ([a-z][a-z0-9]*:/\S+)\.\s")
_CANCELLED = re.compile(r"\[(SPARK_JOB_CANCELLED|OPERATION_CANCELED)\]|cancelled because SparkContext was shut down")


def is_cancellation(error: Exception) -> bool:
    """Return whether a Spark exception means that a job was cancelled, or an operation of Spark Connect interrupted."""
    # The text includes the causes, so it also shows a cancellation that Spark has wrapped in another exception.
    return bool(_CANCELLED.search(str(error)))


def root_cause(error: Exception) -> str:
    """Return the cause of a Spark exception without its stack traces."""
    text = str(error)
    if missing := _MISSING_FILE.search(text):
        uri = urlsplit(missing[1])
        return missing_file_problem(missing[1], on_driver=uri.scheme == "file" and Path(unquote(uri.path)).exists())
    if "S3AFileSystem not found" in text:
        return f"Spark needs hadoop-aws to read S3: {INSTALL_REMEDY}"
    if found := _PYTHON_ERROR.findall(text):
        return str(found[-1])
    java, causes = _JAVA_ERROR.search(text), _JAVA_CAUSE.findall(text)
    problem = java[1] if java else text.strip().partition("\n")[0]
    return f"{problem} (caused by {causes[-1]})" if causes and causes[-1] not in problem else problem
