"""Create a job's Spark session, either under spark-submit or in local mode."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.resources import as_file, files
from typing import TYPE_CHECKING

from forebay_spark.errors import SparkFailedError
from forebay_spark.runtime.java import java_home

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

Settings = dict[str, bool | float | int | str | None]

COMMON: Settings = {
    "spark.sql.execution.arrow.pyspark.enabled": "true",
    "spark.python.daemon.module": "forebay_spark.daemon",
    "spark.sql.session.timeZone": "UTC",
    # List files on the driver: an executor reports a directory that it cannot see as empty.
    "spark.sql.sources.parallelPartitionDiscovery.threshold": 2**31 - 1,
    # A cluster's defaults must not turn unreadable files into missing rows.
    "spark.sql.files.ignoreMissingFiles": "false",
    "spark.sql.files.ignoreCorruptFiles": "false",
}
LOCAL: Settings = {
    # The driver's ports are unauthenticated, so bind them to loopback.
    "spark.driver.bindAddress": "127.0.0.1",
    "spark.driver.host": "127.0.0.1",
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
}
JVM_OPTIONS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
"""Python does most of the work on the same cores, so the optimizing JIT and parallel GC would only slow it down."""
SUBMIT_VARIABLE = "PYSPARK_GATEWAY_PORT"
"""Set by spark-submit, which has already started the JVM with its own settings."""


@contextmanager
def spark_session(job: str, cores: int | None = None) -> Iterator["SparkSession"]:
    """Open a session for the duration of the block, and convert Spark's exceptions to `SparkFailedError`.

    Without spark-submit, Spark runs locally on `cores` cores (None: all). Raises `JavaMissingError`.
    """
    from forebay_spark.runtime.spark_errors import SPARK_FAILURES, root_cause

    try:
        session = _start_session(job, cores)
        try:
            yield session
        finally:
            session.stop()
    except SPARK_FAILURES as error:
        raise SparkFailedError(root_cause(error)) from error


def _start_session(job: str, cores: int | None) -> "SparkSession":
    from pyspark.sql import SparkSession

    builder = SparkSession.builder.appName(f"forebay {job}").config(map=COMMON)
    with as_file(files("forebay_spark").joinpath("log4j2.properties")) as logging:
        if SUBMIT_VARIABLE not in os.environ:
            _prepare_environment()
            options: Settings = {
                **LOCAL,
                "spark.driver.extraJavaOptions": f"{JVM_OPTIONS} -Dlog4j2.configurationFile={logging}",
            }
            builder = builder.master(f"local[{cores or '*'}]").config(map=options)
        return builder.getOrCreate()


def _prepare_environment() -> None:
    home = java_home(os.environ)
    if home:
        os.environ["JAVA_HOME"] = home
    # Otherwise workers use the first `python3` on the PATH.
    os.environ.setdefault("PYSPARK_PYTHON", sys.executable)
