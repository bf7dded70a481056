"""Access to Azure Blob Storage and Google Cloud Storage.

They are handled like S3, except for these differences:

- Google's conditional writes compare an object's generation number, and ignore its ETag.
- With a hierarchical namespace, Azure keeps a directory after its last file is deleted.
- Azure may still be copying a file after it has responded, so a move could delete the only complete copy. Plain Parquet
  output needs to move files, and is therefore not supported. Delta tables need no moves.
- If Spark has the cloud's Hadoop connector, that connector and its credentials are used for everything except Delta
  tables.
"""

import os
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

from forebay.common.bucket_uris import is_azure, is_google
from forebay.common.object_storage.clouds import CloudAccess
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.connect import has_jvm
from forebay_spark.runtime.locations import Location
from forebay_spark.storage.hadoop import has_connector
from forebay_spark.storage.s3 import S3Storage

if TYPE_CHECKING:
    from pyspark.sql import SparkSession


class CloudStorage(S3Storage):
    """Storage in one Azure container or Google Cloud Storage bucket."""

    def __init__(self, location: Location) -> None:
        """Check the endpoint, the credentials and the bucket. Raises `OptionError` or `StorageError`."""
        if is_google(location.uri):
            self._version_key = "version"
        super().__init__(cloud_access(location), location)

    def directories(self, directory: Location) -> list[str]:
        """Return the names of a directory's subdirectories, leaving out the empty ones that Azure keeps."""
        names = self.prefixes(directory)
        return [name for name in names if self.is_directory(directory / name)] if is_azure(directory.uri) else names

    def prefixes(self, directory: Location) -> list[str]:
        """Return the names of a directory's subdirectories. On Azure, these may include empty ones.

        Empty ones are not filtered out, because that takes a listing of up to 5,000 names for each subdirectory.
        """
        return super().directories(directory)

    def move(self, source: Location, target: Location) -> None:
        """Raise `OptionError`.

        Only plain Parquet output needs to move files, and that output is not supported on Azure or Google Cloud
        Storage.
        """
        raise _parquet_error(target)

    def lock(self, directory: Location) -> AbstractContextManager[Callable[[], None]]:
        """Raise `OptionError`.

        Only plain Parquet output needs directory locks, and that output is not supported on Azure or Google Cloud
        Storage.
        """
        raise _parquet_error(directory)


def cloud_access(location: Location) -> CloudAccess:
    """Return the endpoint and the credentials from the environment. Raises `OptionError`."""
    try:
        return CloudAccess.from_environment(location.file_system, os.environ)
    except ValueError as error:
        raise OptionError(str(error)) from None


def is_served_by_connector(spark: SparkSession | None, location: Location) -> bool:
    """Return whether to access an Azure or Google Cloud location through Hadoop, not Forebay's own client.

    Hadoop is used if Spark has the connector for that cloud. The exception is a location where Forebay's own client can
    see a Delta table.
    """
    if spark is None or not has_connector(spark, location):
        return False
    try:
        return not CloudStorage(location).is_directory(location / "_delta_log")
    except OptionError, StorageError:
        return True


def lacks_connector(spark: SparkSession, location: Location) -> bool:
    """Return whether a location is on Azure or Google Cloud, and Spark lacks the Hadoop connector for it.

    With Spark Connect the connectors cannot be checked, so the result is True for every location that is not local.
    """
    if not has_jvm(spark):
        return not location.is_local
    return location.is_azure_or_google and not has_connector(spark, location)


def check_connector(spark: SparkSession, location: Location, purpose: str) -> None:
    """Raise `OptionError` if Spark lacks the Hadoop connector for an Azure or Google Cloud location.

    With Spark Connect this cannot be checked, so the error is raised for every location that is not local. `purpose`
    names the operation that needs the connector, for the error message.
    """
    if lacks_connector(spark, location):
        library = "hadoop-azure" if is_azure(location.uri) else "hadoop-gcp (before Hadoop 3.5, gcs-connector)"
        raise OptionError(
            f"{purpose} needs Spark's own connector for {location.file_system}: add {library} to Spark's JARs, "
            "and set its credentials in spark.hadoop properties"
        )


def check_parquet_output(location: Location) -> None:
    """Raise `OptionError` for an Azure or Google Cloud location, where plain Parquet output is not supported."""
    if location.is_azure_or_google:
        raise _parquet_error(location)


def _parquet_error(location: Location) -> OptionError:
    return OptionError(
        f"{location.file_system} can hold only Delta tables: archive with --format delta, "
        "or keep plain Parquet files on a mounted path or in s3://BUCKET/PATH"
    )
