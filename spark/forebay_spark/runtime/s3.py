"""Derives the settings of all S3 clients from AWS environment variables and Hadoop's configuration.

These settings include secret keys, so they must go into the driver's Hadoop configuration, which Spark sends with each
task. They must not be set as Spark properties, which appear on command lines and in event logs.
"""

from collections.abc import Mapping

from forebay.common.object_storage import roles
from forebay.common.object_storage.access import DEFAULT_REGION, S3Access, unset_keys
from forebay_spark.errors import OptionError

PROVIDER = "fs.s3a.aws.credentials.provider"
ROLE_PROVIDERS = {
    roles.WEB_IDENTITY: "software.amazon.awssdk.auth.credentials.WebIdentityTokenFileCredentialsProvider",
    roles.CONTAINER: "software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider",
}
_CREDENTIALS = ("fs.s3a.access.key", "fs.s3a.secret.key", "fs.s3a.session.token")


def access_from_settings(settings: Mapping[str, str]) -> S3Access:
    """Derive the S3 endpoint and credentials from Hadoop's `fs.s3a.*` settings.

    The result lets S3 clients outside Hadoop, such as Arrow's, connect in the same way as Spark.
    """
    endpoint = settings.get("fs.s3a.endpoint", "").rstrip("/")
    if endpoint and "://" not in endpoint:
        plain = settings.get("fs.s3a.connection.ssl.enabled", "").lower() == "false"
        endpoint = f"{'http' if plain else 'https'}://{endpoint}"
    region = settings.get("fs.s3a.endpoint.region") or DEFAULT_REGION
    path_style = settings.get("fs.s3a.path.style.access", "").lower() == "true"
    key, secret, token = (settings.get(name, "") for name in _CREDENTIALS)
    return S3Access(endpoint, region, path_style, key, secret, token)


def access_from_environment(environment: Mapping[str, str]) -> S3Access:
    """Return the S3 connection settings from the AWS environment variables. Raises `OptionError`."""
    try:
        return S3Access.from_environment(environment)
    except ValueError as error:
        raise OptionError(str(error)) from None


def s3_settings(environment: Mapping[str, str]) -> dict[str, str]:
    """Return Hadoop's S3A settings for the endpoint, region and credentials in the environment.

    The credentials provider and the region are always set, because Hadoop would otherwise query the cloud's metadata
    service for them. Raises `OptionError` for an invalid endpoint.
    """
    access = access_from_environment(environment)
    provider = "Temporary" if access.session_token else "Simple"
    settings = {
        PROVIDER: f"org.apache.hadoop.fs.s3a.{provider}AWSCredentialsProvider",
        "fs.s3a.endpoint.region": access.region,
    }
    values = access.access_key, access.secret_key, access.session_token
    settings |= {key: value for key, value in zip(_CREDENTIALS, values, strict=True) if value}
    if access.role:
        settings[PROVIDER] = ROLE_PROVIDERS[dict(access.role)[roles.SOURCE]]
    if access.endpoint:
        settings |= {"fs.s3a.endpoint": access.endpoint, "fs.s3a.path.style.access": "true"}
    return settings


def check_keys(environment: Mapping[str, str]) -> None:
    """Raise `OptionError` unless the environment selects an IAM role, or has both an access key ID and a secret key."""
    if unset := unset_keys(environment):
        raise OptionError(
            f"S3 needs credentials: set {' and '.join(unset)} in the environment, or in the Secret of a "
            f"Compaction's spec.objectStorage; or choose a role with {roles.SOURCE}. {roles.POD_IDENTITY_REMEDY}"
        )
