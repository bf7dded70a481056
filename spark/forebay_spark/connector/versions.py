"""Refuses what the oldest supported version of PySpark cannot do."""

import pyspark

from forebay_spark.errors import OptionError


def check_stream_reading(source: str = "forebay.store", alternative: str = "use spark.read or the job archive") -> None:
    """Raise `OptionError` if Spark is older than 4.2, which streaming reads require.

    Older versions do not tell a data source which offset they have committed.
    """
    if tuple(map(int, pyspark.__version__.split(".")[:2])) < (4, 2):
        raise OptionError(
            f"readStream with {source} needs Spark 4.2 or later, "
            f"and this is {pyspark.__version__}: upgrade Spark, or {alternative}"
        )
