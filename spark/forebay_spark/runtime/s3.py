"""Derive the settings of every S3 client from the standard AWS environment variables and from Hadoop's settings.

The settings include the keys. They belong in the driver's Hadoop configuration, which Spark sends with each task, and
not among Spark's properties, which appear on command lines and in event logs.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Self
from urllib.parse import urlsplit

from forebay_spark.errors import OptionError

PROVIDER = "fs.s3a.aws.credentials.provider"
_CREDENTIALS = {
    "fs.s3a.access.key": "AWS_ACCESS_KEY_ID",
    "fs.s3a.secret.key": "AWS_SECRET_ACCESS_KEY",
    "fs.s3a.session.token": "AWS_SESSION_TOKEN",
}
KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
DEFAULT_REGION = "us-east-1"
"""S3A would otherwise ask the SDK for the region, which may query a cloud's metadata service."""


@dataclass(frozen=True)
class S3Access:
    """What a client other than Hadoop's needs to reach a bucket."""

    endpoint: str
    """URL of the server. Empty for AWS."""
    region: str
    path_style: bool
    access_key: str = field(repr=False)
    secret_key: str = field(repr=False)
    session_token: str = field(default="", repr=False)

    @classmethod
    def from_settings(cls, settings: Mapping[str, str]) -> Self:
        """Interpret S3A's settings as S3A does."""
        endpoint = settings.get("fs.s3a.endpoint", "").rstrip("/")
        if endpoint and "://" not in endpoint:
            plain = settings.get("fs.s3a.connection.ssl.enabled", "").lower() == "false"
            endpoint = f"{'http' if plain else 'https'}://{endpoint}"
        region = settings.get("fs.s3a.endpoint.region") or DEFAULT_REGION
        path_style = settings.get("fs.s3a.path.style.access", "").lower() == "true"
        return cls(endpoint, region, path_style, *(settings.get(key, "") for key in _CREDENTIALS))

    def bucket_url(self, bucket: str) -> str:
        """Return the URL to which a slash and an object's key are appended."""
        domain = "amazonaws.com.cn" if self.region.startswith("cn-") else "amazonaws.com"
        server = self.endpoint or f"https://s3.{self.region}.{domain}"
        return server.replace("://", f"://{bucket}.", 1) if self.is_virtual_host(bucket) else f"{server}/{bucket}"

    def is_virtual_host(self, bucket: str) -> bool:
        """Return whether the bucket's name goes into the host name. No certificate covers a name with a dot."""
        host = urlsplit(self.endpoint).hostname or ""
        is_address = ":" in host or host.replace(".", "").isdigit()
        return not (self.path_style or is_address or "." in bucket)


def s3_settings(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the endpoint, region and credentials. Raises `OptionError` for an invalid endpoint.

    The provider is always explicit, because Hadoop's default chain ends at a cloud's metadata service.
    """
    provider = "Temporary" if _first(environment, "AWS_SESSION_TOKEN") else "Simple"
    settings = {
        PROVIDER: f"org.apache.hadoop.fs.s3a.{provider}AWSCredentialsProvider",
        "fs.s3a.endpoint.region": _first(environment, "AWS_REGION", "AWS_DEFAULT_REGION") or DEFAULT_REGION,
    }
    settings |= {key: value for key, name in _CREDENTIALS.items() if (value := _first(environment, name))}
    if endpoint := _first(environment, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"):
        _check_endpoint(endpoint)
        # Servers other than AWS rarely have a DNS name for each bucket.
        settings |= {"fs.s3a.endpoint": endpoint, "fs.s3a.path.style.access": "true"}
    return settings


def check_keys(environment: Mapping[str, str]) -> None:
    """Raise `OptionError` unless both keys are set."""
    if unset := [name for name in KEYS if not _first(environment, name)]:
        raise OptionError(
            f"S3 needs credentials: set {' and '.join(unset)} in the environment, or in the Secret of a "
            f"Compaction's spec.objectStorage; or choose another provider with spark.hadoop.{PROVIDER}"
        )


def _first(environment: Mapping[str, str], *names: str) -> str:
    # A Secret created from a file often ends with a newline.
    return next(filter(None, (environment.get(name, "").strip() for name in names)), "")


def _check_endpoint(endpoint: str) -> None:
    if "@" in endpoint:
        raise OptionError(f"AWS_ENDPOINT_URL must not contain credentials: set {' and '.join(KEYS)}")
    try:
        parts = urlsplit(endpoint)
        valid = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        valid = False
    if not valid:
        raise OptionError(f"invalid AWS_ENDPOINT_URL {endpoint!r}: specify a URL, e.g. https://s3.example.com:9000")
