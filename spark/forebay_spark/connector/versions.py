"""Handles the differences between the supported versions of PySpark."""

from typing import TYPE_CHECKING

import pyspark
from pyspark.sql import datasource

from forebay_spark.errors import OptionError

if TYPE_CHECKING or hasattr(datasource, "DataSourceStreamArrowWriter"):
    from pyspark.sql.datasource import DataSourceStreamArrowWriter
else:  # a base class that lets the writers' module load; `check_stream_writing` refuses its use
    DataSourceStreamArrowWriter = datasource.DataSourceStreamWriter

__all__ = ["DataSourceStreamArrowWriter", "check_stream_reading", "check_stream_writing"]


def check_stream_reading(source: str = "forebay.store", alternative: str = "use spark.read or the job archive") -> None:
    """Raise `OptionError` if Spark is older than 4.2, which streaming reads require.

    Older versions do not tell a data source which offset they have committed.
    """
    _require((4, 2), f"readStream with {source}", alternative)


def check_stream_writing() -> None:
    """Raise `OptionError` if Spark is older than 4.1, and so lacks the Arrow writer for streaming queries."""
    _require((4, 1), "writeStream with forebay.store", "call write inside foreachBatch")


def _require(version: tuple[int, int], operation: str, alternative: str) -> None:
    if tuple(map(int, pyspark.__version__.split(".")[:2])) < version:
        raise OptionError(
            f"{operation} needs Spark {version[0]}.{version[1]} or later, "
            f"and this is {pyspark.__version__}: upgrade Spark, or {alternative}"
        )
