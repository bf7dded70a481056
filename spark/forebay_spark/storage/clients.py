"""Configures storage access for the pyarrow and deltalake libraries, which do not go through Hadoop.

For S3, they get the same endpoint and credentials that Spark uses. For Azure and Google Cloud, the settings come from
environment variables.
"""

import os
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlsplit

from forebay.common.bucket_uris import FORMS
from forebay.common.network.proxy import arrow_proxy_options, object_store_proxy_options
from forebay.common.object_storage.access import KEYS, S3Access
from forebay.common.object_storage.client import RETRY_DELAYS, TIMEOUT, checksum_options
from forebay.common.object_storage.clouds import CloudAccess
from forebay_spark.errors import OptionError
from forebay_spark.runtime.connect import has_jvm
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.s3 import access_from_environment, check_keys
from forebay_spark.storage.cloud import cloud_access, is_served_by_connector
from forebay_spark.storage.s3a_settings import S3aSettings

if TYPE_CHECKING:
    from pyspark.sql import SparkSession


@dataclass(frozen=True)
class ArrowFiles:
    """The settings for opening a pyarrow file system. They can be pickled and sent to Spark tasks."""

    access: S3Access | CloudAccess | None = None
    """The endpoint and credentials of the object storage, or None for local files."""
    bucket: str = ""

    def open(self) -> Any:
        """Return a `pyarrow.fs.FileSystem` for this storage.

        On a local disk, the caller must create directories and fsync written files itself.
        """
        from pyarrow import fs  # type: ignore[import-untyped]

        if (access := self.access) is None:
            return fs.LocalFileSystem()
        if isinstance(access, CloudAccess):
            from forebay_spark.storage.cloud_files import CloudFiles

            return CloudFiles(access)
        # The SDK would otherwise ask a cloud's metadata service for defaults, although every setting is given.
        os.environ.setdefault("AWS_EC2_METADATA_DISABLED", "true")
        endpoint = urlsplit(access.endpoint)
        return fs.S3FileSystem(
            access_key=access.access_key,
            secret_key=access.secret_key,
            session_token=access.session_token or None,
            region=access.region,
            scheme=endpoint.scheme or "https",
            endpoint_override=endpoint.netloc + endpoint.path or None,
            force_virtual_addressing=access.is_virtual_host(self.bucket),
            proxy_options=arrow_proxy_options(access.bucket_url(self.bucket)),
            connect_timeout=TIMEOUT,
            request_timeout=TIMEOUT,
            retry_strategy=fs.AwsStandardS3RetryStrategy(max_attempts=len(RETRY_DELAYS) + 1),
        )

    def path(self, location: Location) -> str:
        """Return the path by which the pyarrow file system addresses a location."""
        return f"{location.bucket}{location.path}"


def arrow_files(location: Location, spark: SparkSession | None = None, *, lasting: bool = False) -> ArrowFiles:
    """Return an `ArrowFiles`, with which Spark tasks can open the pyarrow file system of a location.

    The session is used, and errors are raised, as in `delta_location`.

    Set `lasting` for tasks that may run for hours. `OptionError` is then also raised if the session's S3 credentials
    would need to be renewed, or if an Azure or Google Cloud location is accessed through its Hadoop connector.
    """
    if location.is_local:
        return ArrowFiles()
    if location.is_azure_or_google:
        if lasting and is_served_by_connector(spark, location):
            raise OptionError(f"{location} is read with Spark's own connector")
        return ArrowFiles(cloud_access(location))
    if lasting and spark and location.bucket and not S3aSettings(spark, location).has_fixed_keys:
        raise OptionError(f"the credentials for {location} can expire during a task: set {' and '.join(KEYS)}")
    return ArrowFiles(s3_access(location, spark).current(), location.bucket)


def delta_location(location: Location, spark: SparkSession | None = None) -> tuple[str, dict[str, str]]:
    """Return the URI and storage options, including secret keys, with which deltalake opens a location.

    Without a Spark session, the settings come only from environment variables. The credentials of an IAM role expire,
    so call this again for each batch.

    Raises `OptionError` if only Hadoop can access the location, or `StorageError`.
    """
    if location.is_local:
        return f"file://{quote(str(location.path))}", {}
    if location.is_azure_or_google:
        cloud = cloud_access(location)
        return f"{cloud.library_uri}{quote(str(location.path))}", cloud.delta_options
    access, bucket = s3_access(location, spark).current(), location.bucket
    virtual = access.is_virtual_host(bucket)
    options = {
        "AWS_ENDPOINT_URL": access.endpoint and (access.bucket_url(bucket) if virtual else access.endpoint),
        "AWS_REGION": access.region,
        "AWS_ACCESS_KEY_ID": access.access_key,
        "AWS_SECRET_ACCESS_KEY": access.secret_key,
        "AWS_SESSION_TOKEN": access.session_token,
        "AWS_VIRTUAL_HOSTED_STYLE_REQUEST": str(virtual).lower(),
        "AWS_ALLOW_HTTP": str(access.endpoint.startswith("http:")).lower(),
        "AWS_CONDITIONAL_PUT": "etag",
        "AWS_EC2_METADATA_DISABLED": "true",
        **checksum_options(),
        **object_store_proxy_options(access.endpoint),
    }
    return f"s3://{bucket}{quote(str(location.path))}", {name: value for name, value in options.items() if value}


def s3_access(location: Location, spark: SparkSession | None) -> S3Access:
    """Return the S3 endpoint and credentials for a location, from the Spark session or the environment.

    Raises the same errors as `delta_location`.
    """
    if location.file_system:
        raise OptionError(
            f"{location} is accessed without Hadoop, which leaves no client for {location.file_system}: "
            f"specify a mounted path, {FORMS}"
        )
    if spark is None or not has_jvm(spark):
        check_keys(os.environ)
        return access_from_environment(os.environ)
    return S3aSettings(spark, location).access()
