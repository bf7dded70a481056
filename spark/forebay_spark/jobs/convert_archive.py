"""Convert a Parquet archive into a Delta table in place.

The archive keeps its files, its positions in the queues, and its exclusive ownership of the queues. Stop the archive
job first. A conversion that fails or is killed can be repeated.
"""

import argparse

from pyspark.sql import SparkSession

from forebay_spark.archive.destination import Destination
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import check_parquet_output, open_storage


def check(options: argparse.Namespace) -> None:
    """Raise `OptionError` if the archive is on Azure or Google Cloud, where plain Parquet is not supported."""
    check_parquet_output(options.output)


def run(options: argparse.Namespace, spark: SparkSession | None) -> JobResult:
    """Convert the archive. The session only supplies the settings for S3."""
    from forebay_spark.archive.conversion import convert_archive

    return JobResult(convert_archive(Destination(options.output, open_storage(spark, options.output), spark=spark)))
