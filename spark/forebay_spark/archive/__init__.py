"""Archives of queues: date-partitioned Parquet files, and the progress of the job that writes them."""

from forebay_spark.archive.erasure import delete_rows
from forebay_spark.archive.reading import read_archive

__all__ = ["delete_rows", "read_archive"]
