"""Reads a Spark session's S3 settings from Hadoop, and fills in missing ones from environment variables."""

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from forebay.common.object_storage.access import S3Access
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.s3 import PROVIDER, access_from_environment, access_from_settings, check_keys, s3_settings
from forebay_spark.storage.hadoop import converted

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

S3A_ONLY = (
    "fs.s3a.accesspoint.arn",
    "fs.s3a.acl.default",
    "fs.s3a.create.storage.class",
    "fs.s3a.encryption.algorithm",
    "fs.s3a.endpoint.fips",
    "fs.s3a.proxy.host",
    "fs.s3a.requester.pays.enabled",
    "fs.s3a.server-side-encryption-algorithm",
    "fs.s3a.signing-algorithm",
)
"""The Hadoop S3A settings that Forebay's other S3 clients, such as Arrow's, cannot apply to their requests."""
_KEY_PROVIDERS = (".SimpleAWSCredentialsProvider", ".TemporaryAWSCredentialsProvider")
_ENVIRONMENT = "the AWS_ variables"
"""The source label that Hadoop records for the settings that Forebay takes from the environment.

When Spark copies a setting from the environment, its label names the variable instead.
"""


class S3aSettings:
    """A Spark session's Hadoop S3A settings for one S3 bucket.

    The constructor fills in the session's missing settings from the AWS environment variables. It raises `OptionError`
    if those are invalid or incomplete.
    """

    def __init__(self, spark: SparkSession, location: Location) -> None:
        context: Any = spark.sparkContext
        self._jvm = context._jvm
        self._configuration = context._jsc.hadoopConfiguration()
        self._location = location
        scope = f"fs.s3a.bucket.{location.bucket}."
        options = ("aws.credentials.provider", "access.key")
        if not any(self._is_set(f"{prefix}{name}") for prefix in ("fs.s3a.", scope) for name in options):
            check_keys(os.environ)
        for key, value in s3_settings(os.environ).items():
            if not self._is_set(key):
                self._configuration.set(key, value, _ENVIRONMENT)
        self._values = self._with_prefix("fs.s3a.") | self._with_prefix(scope)
        has_own_provider = self._values[PROVIDER] != s3_settings(os.environ)[PROVIDER]
        self.role = () if has_own_provider else access_from_environment(os.environ).role
        """The AWS role that the environment specifies, whose credentials Forebay renews itself.

        It is empty if there is none, or if the Spark session configures its own credentials provider.
        """

    @property
    def s3a_only(self) -> list[str]:
        """The names of the session's S3 settings that work only with Hadoop's S3A connector, not other clients."""
        return [name for name in S3A_ONLY if self._values.get(name, "").lower() not in ("", "false")]

    @property
    def has_fixed_keys(self) -> bool:
        """Whether the S3 settings use static access keys.

        If they do not, the keys come from an IAM role or from a Hadoop credentials provider, and may expire.
        """
        return self._values[PROVIDER].endswith(_KEY_PROVIDERS) and bool(self._values.get("fs.s3a.secret.key"))

    def access(self) -> S3Access:
        """Return the endpoint and the current credentials. Raises `OptionError` or `StorageError`."""
        if names := self.s3a_only:
            raise OptionError(
                f"{self._location} is accessed without Hadoop, so spark.hadoop.{names[0]} would have no effect: "
                "unset it, and configure the bucket instead"
            )
        access = access_from_settings(self._values)
        if self.role:
            return replace(access, role=self.role)
        if self.has_fixed_keys:
            return access if "Temporary" in self._values[PROVIDER] else replace(access, session_token="")
        with converted(f"get credentials for {self._location}"):
            files = self._jvm.org.apache.hadoop.fs.Path(self._location.uri).getFileSystem(self._configuration)
            provider = files.getS3AInternals().shareCredentials("forebay")
            try:
                keys = provider.resolveCredentials()
            finally:
                provider.close()
            token = keys.sessionToken() if "Session" in keys.getClass().getName() else ""
            return replace(
                access, access_key=keys.accessKeyId(), secret_key=keys.secretAccessKey(), session_token=token
            )

    def _is_set(self, key: str) -> bool:
        sources = self._configuration.getPropertySources(key) or ()
        return any(source != "core-default.xml" and "AWS_" not in source for source in sources)

    def _with_prefix(self, prefix: str) -> dict[str, str]:
        found = self._configuration.getPropsWithPrefix(prefix)
        return {f"fs.s3a.{name}": (value or "").strip() for name, value in found.items()}
