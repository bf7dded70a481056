"""What differs between a session with a JVM and one of Spark Connect, whose client may even lack Py4J."""

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

try:
    from py4j.protocol import Py4JError, Py4JJavaError  # type: ignore[import-untyped]

    HAS_PY4J = True
except ImportError:  # the distribution pyspark-client
    HAS_PY4J = False

    class Py4JError(Exception):  # type: ignore[no-redef]
        """Never raised."""

    class Py4JJavaError(Exception):  # type: ignore[no-redef]
        """Never raised."""


__all__ = ["HAS_PY4J", "Py4JError", "Py4JJavaError", "count_cores", "has_jvm"]


def has_jvm(spark: "SparkSession | None") -> bool:
    """Return whether there is a session, and this process can call its JVM."""
    return hasattr(spark, "sparkContext")


def count_cores(spark: "SparkSession") -> int:
    """Return the number of tasks that can run at once now. Executors come and go, so do not keep it."""
    if has_jvm(spark):
        return spark.sparkContext.defaultParallelism
    # The plan of a range states the number, and needs no executor.
    ((plan,),) = spark.sql("EXPLAIN SELECT id FROM range(2)").collect()
    found = re.search(r"splits=(\d+)", plan)
    return int(found[1]) if found else 1
