"""Access to files at a `Location`: on the local file system, in object storage, or on another Hadoop file system."""

from typing import TYPE_CHECKING

from forebay_spark.runtime.connect import has_jvm
from forebay_spark.runtime.locations import Location
from forebay_spark.storage.base import ConflictError, FileInfo, Storage, UnfencedError
from forebay_spark.storage.clients import ArrowFiles, arrow_files, delta_location, s3_access
from forebay_spark.storage.cloud import (
    CloudStorage,
    check_connector,
    check_parquet_output,
    is_served_by_connector,
    lacks_connector,
)
from forebay_spark.storage.hadoop import HadoopStorage
from forebay_spark.storage.local import LocalStorage
from forebay_spark.storage.s3 import S3Storage
from forebay_spark.storage.s3a_settings import S3aSettings

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

__all__ = [
    "ArrowFiles",
    "ConflictError",
    "FileInfo",
    "Storage",
    "UnfencedError",
    "arrow_files",
    "check_connector",
    "check_parquet_output",
    "delta_location",
    "lacks_connector",
    "open_storage",
]


def open_storage(spark: SparkSession | None, location: Location, *, commits: bool = False) -> Storage:
    """Return the `Storage` for a location. Call this before Spark reads or writes there.

    For S3, this configures the Spark session, and checks the endpoint, the credentials and the bucket. Without a
    session, or with Spark Connect, the settings come only from environment variables.

    Set `commits` when writing to an archive. On Azure and Google Cloud, this selects Forebay's own client, because the
    Hadoop connectors cannot make the archive's commits.

    Raises `OptionError` or `StorageError`.
    """
    if location.is_local:
        return LocalStorage()
    if location.is_azure_or_google and (commits or not is_served_by_connector(spark, location)):
        return CloudStorage(location)
    if spark is None or not has_jvm(spark):
        return S3Storage(s3_access(location, None), location)
    if location.bucket:
        settings = S3aSettings(spark, location)
        if (settings.has_fixed_keys or settings.role) and not settings.s3a_only:
            return S3Storage(settings.access(), location)
    return HadoopStorage(spark, location)
