"""Azure Blob Storage and Google Cloud Storage, which differ from S3 in these cases:

- Google compares generations, and ignores an ETag in a write.
- With a hierarchical namespace, Azure keeps a directory after its last file is deleted.
- Azure can finish a copy after it has answered, so a move could delete the only complete file. Delta tables move
  nothing. Plain Parquet output does, and is refused.
- Where Spark has the cloud's Hadoop connector, that has always served everything but Delta tables, with its own
  credentials. It keeps doing so.
"""

import os
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

from forebay.runtime.object_storage.clouds import CloudAccess
from forebay.util.bucket_uris import is_azure, is_google
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.connect import has_jvm
from forebay_spark.runtime.locations import Location
from forebay_spark.storage.hadoop import has_connector
from forebay_spark.storage.s3 import S3Storage

if TYPE_CHECKING:
    from pyspark.sql import SparkSession


class CloudStorage(S3Storage):
    """The objects of one container or bucket."""

    def __init__(self, location: Location) -> None:
        """Check the endpoint, the credentials and the bucket. Raises `OptionError` or `StorageError`."""
        if is_google(location.uri):
            self._version_key = "version"
        super().__init__(cloud_access(location), location)

    def directories(self, directory: Location) -> list[str]:
        """List the common prefixes that have a file."""
        names = self.prefixes(directory)
        return [name for name in names if self.is_directory(directory / name)] if is_azure(directory.uri) else names

    def prefixes(self, directory: Location) -> list[str]:
        """List all common prefixes. Looking for a file in each would list up to 5,000 of its names."""
        return super().directories(directory)

    def move(self, source: Location, target: Location) -> None:
        """Raise `OptionError`."""
        raise _parquet_error(target)

    def lock(self, directory: Location) -> AbstractContextManager[Callable[[], None]]:
        """Raise `OptionError`, since only plain Parquet output takes a lock."""
        raise _parquet_error(directory)


def cloud_access(location: Location) -> CloudAccess:
    """Return the endpoint and the credentials from the environment. Raises `OptionError`."""
    try:
        return CloudAccess.from_environment(location.file_system, os.environ)
    except ValueError as error:
        raise OptionError(str(error)) from None


def is_served_by_connector(spark: "SparkSession | None", location: Location) -> bool:
    """Return whether Spark has the cloud's connector, and Forebay's own client finds no Delta table there."""
    if spark is None or not has_connector(spark, location):
        return False
    try:
        return not CloudStorage(location).is_directory(location / "_delta_log")
    except (OptionError, StorageError):
        return True


def lacks_connector(spark: "SparkSession", location: Location) -> bool:
    """Return whether a location is out of reach for Spark's own reader, or its settings are unknown."""
    if not has_jvm(spark):
        return not location.is_local
    return location.is_azure_or_google and not has_connector(spark, location)


def check_connector(spark: "SparkSession", location: Location, purpose: str) -> None:
    """Raise `OptionError` if Spark's own reader lacks the connector for a location on Azure or Google."""
    if lacks_connector(spark, location):
        library = "hadoop-azure" if is_azure(location.uri) else "hadoop-gcp (before Hadoop 3.5, gcs-connector)"
        raise OptionError(
            f"{purpose} needs Spark's own connector for {location.file_system}: add {library} to Spark's JARs, "
            "and set its credentials in spark.hadoop properties"
        )


def check_parquet_output(location: Location) -> None:
    """Raise `OptionError` for a location that cannot take plain Parquet output."""
    if location.is_azure_or_google:
        raise _parquet_error(location)


def _parquet_error(location: Location) -> OptionError:
    return OptionError(
        f"{location.file_system} can hold only Delta tables: archive with --format delta, "
        "or keep plain Parquet files on a mounted path or in s3://BUCKET/PATH"
    )
