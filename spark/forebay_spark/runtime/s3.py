"""Derive the settings of every S3 client from the standard AWS environment variables and from Hadoop's settings.

The settings include the keys. They belong in the driver's Hadoop configuration, which Spark sends with each task, and
not among Spark's properties, which appear on command lines and in event logs.
"""

from collections.abc import Mapping

from forebay.runtime.object_storage import roles
from forebay.runtime.object_storage.access import DEFAULT_REGION, S3Access, unset_keys
from forebay_spark.errors import OptionError

PROVIDER = "fs.s3a.aws.credentials.provider"
ROLE_PROVIDERS = {
    roles.WEB_IDENTITY: "software.amazon.awssdk.auth.credentials.WebIdentityTokenFileCredentialsProvider",
    roles.CONTAINER: "software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider",
}
_CREDENTIALS = ("fs.s3a.access.key", "fs.s3a.secret.key", "fs.s3a.session.token")


def access_from_settings(settings: Mapping[str, str]) -> S3Access:
    """Interpret S3A's settings as S3A does, for the other clients."""
    endpoint = settings.get("fs.s3a.endpoint", "").rstrip("/")
    if endpoint and "://" not in endpoint:
        plain = settings.get("fs.s3a.connection.ssl.enabled", "").lower() == "false"
        endpoint = f"{'http' if plain else 'https'}://{endpoint}"
    region = settings.get("fs.s3a.endpoint.region") or DEFAULT_REGION
    path_style = settings.get("fs.s3a.path.style.access", "").lower() == "true"
    key, secret, token = (settings.get(name, "") for name in _CREDENTIALS)
    return S3Access(endpoint, region, path_style, key, secret, token)


def access_from_environment(environment: Mapping[str, str]) -> S3Access:
    """Read the AWS variables. Raises `OptionError`."""
    try:
        return S3Access.from_environment(environment)
    except ValueError as error:
        raise OptionError(str(error)) from None


def s3_settings(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the endpoint, region and credentials. Raises `OptionError` for an invalid endpoint.

    The provider and the region are always explicit, because Hadoop would otherwise ask a cloud's metadata service.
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
    """Raise `OptionError` unless both keys are set."""
    if unset := unset_keys(environment):
        raise OptionError(
            f"S3 needs credentials: set {' and '.join(unset)} in the environment, or in the Secret of a "
            f"Compaction's spec.objectStorage; or choose a role with {roles.SOURCE}. {roles.POD_IDENTITY_REMEDY}"
        )
