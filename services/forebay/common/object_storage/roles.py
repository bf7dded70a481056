"""Fetches and renews the temporary credentials of an AWS IAM role.

They come only from the source that the user has chosen: a web identity token or a container credentials endpoint. The
default credential chain of the AWS SDK is not used.
"""

from functools import cache
from pathlib import Path
from typing import Any

from forebay.common.extras import install_hint
from forebay.common.network.proxy import is_direct
from forebay.common.object_storage.errors import StorageError

SOURCE = "FOREBAY_S3_CREDENTIALS"
WEB_IDENTITY = "web-identity"
CONTAINER = "container"
REQUIRED = {
    WEB_IDENTITY: ("AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"),
    CONTAINER: ("AWS_CONTAINER_CREDENTIALS_FULL_URI",),
}
VARIABLES = (
    SOURCE,
    *REQUIRED[WEB_IDENTITY],
    *REQUIRED[CONTAINER],
    *("AWS_ROLE_SESSION_NAME", "AWS_ENDPOINT_URL_STS", "SSL_CERT_FILE"),
    *("AWS_CONTAINER_AUTHORIZATION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
)
TIMEOUT = 15
POD_IDENTITY_REMEDY = f"For EKS Pod Identity, set {SOURCE}={CONTAINER} in spec.pod.env"
_EKS_REMEDIES = {
    WEB_IDENTITY: f"give the pod's ServiceAccount a role. {POD_IDENTITY_REMEDY}",
    CONTAINER: "give the pod's ServiceAccount a role with an EKS Pod Identity association",
}

Role = tuple[tuple[str, str], ...]
"""The settings of an AWS IAM role, as (name, value) pairs of environment variables.

It includes each variable of `VARIABLES` that is set.
"""


def check_role(role: Role) -> None:
    """Raise `ValueError` unless an IAM role's variables name a credential source and all its required settings."""
    settings = dict(role)
    if (source := settings[SOURCE]) not in REQUIRED:
        raise ValueError(f"invalid {SOURCE} {source!r}: use {' or '.join(REQUIRED)}, or unset it to use fixed keys")
    if unset := [name for name in REQUIRED[source] if name not in settings]:
        raise ValueError(f"{SOURCE} is {source}: set {' and '.join(unset)}, or {_EKS_REMEDIES[source]}")


def role_keys(role: Role, region: str) -> tuple[str, str, str]:
    """Return an IAM role's temporary access key, secret key and session token.

    They are cached, and renewed 15 minutes before they expire. Raises `StorageError`.
    """
    try:
        from botocore.exceptions import BotoCoreError, ClientError
        from botocore.parsers import ResponseParserError
    except ImportError:
        raise StorageError(f"{SOURCE} needs botocore. {install_hint('aws')}") from None
    try:
        keys = _credentials(role, region).get_frozen_credentials()
    except (BotoCoreError, ClientError, ResponseParserError, OSError, ValueError, KeyError, RuntimeError) as error:
        # The message can quote the service's answer, which has the keys.
        cause = error.response.get("Error", {}).get("Code") if isinstance(error, ClientError) else type(error).__name__
        names = " and ".join(REQUIRED[dict(role)[SOURCE]])
        raise StorageError(
            f"cannot get the role's credentials: check {names}, and its trust policy ({cause})"
        ) from None
    return keys.access_key, keys.secret_key, keys.token


@cache
def _credentials(role: Role, region: str) -> Any:
    from botocore import UNSIGNED, credentials
    from botocore.config import Config
    from botocore.session import Session

    settings = dict(role)
    if settings[SOURCE] == CONTAINER:
        return credentials.ContainerProvider(settings).load()
    # With the defaults mode `auto`, the client would ask the metadata service for its region.
    config = Config(signature_version=UNSIGNED, defaults_mode="standard", connect_timeout=TIMEOUT, read_timeout=TIMEOUT)
    endpoint = settings.get("AWS_ENDPOINT_URL_STS")
    if endpoint and is_direct(endpoint):
        config = config.merge(Config(proxies={}))
    authorities = settings.get("SSL_CERT_FILE") if endpoint else None
    client = Session().create_client("sts", region, endpoint_url=endpoint, verify=authorities, config=config)
    fetcher = credentials.AssumeRoleWithWebIdentityCredentialFetcher(
        lambda *_, **__: client,
        lambda: Path(settings["AWS_WEB_IDENTITY_TOKEN_FILE"]).read_text().strip(),
        settings["AWS_ROLE_ARN"],
        {"RoleSessionName": settings.get("AWS_ROLE_SESSION_NAME", "forebay")},
    )
    return credentials.DeferredRefreshableCredentials(fetcher.fetch_credentials, WEB_IDENTITY)
