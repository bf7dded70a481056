"""Handles the differences between a session with a JVM and a Spark Connect session, whose client may lack Py4J."""

import re
from importlib.util import find_spec
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

try:
    from py4j.protocol import Py4JError, Py4JJavaError  # type: ignore[import-untyped]
except ImportError:  # the distribution pyspark-client

    class Py4JError(Exception):  # type: ignore[no-redef]
        """A stand-in for Py4J's exception where Py4J is not installed. It is never raised."""

    class Py4JJavaError(Exception):  # type: ignore[no-redef]
        """A stand-in for Py4J's exception where Py4J is not installed. It is never raised."""


__all__ = ["Py4JError", "Py4JJavaError", "count_cores", "has_jvm", "is_client_only"]


def is_client_only() -> bool:
    """Return whether PySpark is the distribution pyspark-client, which can only connect to a server."""
    return find_spec("pyspark") is not None and find_spec("pyspark.core") is None


def has_jvm(spark: SparkSession | None) -> bool:
    """Return whether there is a session, and this process can call its JVM."""
    return hasattr(spark, "sparkContext")


def count_cores(spark: SparkSession) -> int:
    """Return the number of tasks that can run at once now. Executors come and go, so do not cache the result."""
    if has_jvm(spark):
        return spark.sparkContext.defaultParallelism
    # The plan of a range states the number, and needs no executor.
    ((plan,),) = spark.sql("EXPLAIN SELECT id FROM range(2)").collect()
    found = re.search(r"splits=(\d+)", plan)
    return int(found[1]) if found else 1
