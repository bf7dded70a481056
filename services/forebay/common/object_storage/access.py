"""The endpoint and credentials of an S3 server, from the standard AWS environment variables."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Self
from urllib.parse import urlsplit

from forebay.common.object_storage import roles

KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
_CREDENTIALS = (*KEYS, "AWS_SESSION_TOKEN")
_ENDPOINT = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
_REGION = ("AWS_REGION", "AWS_DEFAULT_REGION")
DEFAULT_REGION = "us-east-1"


@dataclass(frozen=True)
class S3Access:
    """What a client needs to reach a bucket."""

    endpoint: str
    """URL of the server. Empty for AWS."""
    region: str
    path_style: bool
    access_key: str = field(repr=False)
    secret_key: str = field(repr=False)
    session_token: str = field(default="", repr=False)
    role: roles.Role = field(default=(), repr=False)
    """The environment variables that select an IAM role, or an empty tuple if fixed keys are used.

    With a role, call `current` to get temporary keys.
    """

    @classmethod
    def from_environment(cls, environment: Mapping[str, str]) -> Self:
        """Create the S3 access settings from the standard AWS environment variables.

        Raises `ValueError` for an invalid endpoint or IAM role.
        """
        if endpoint := endpoint_from_environment(environment):
            _check_endpoint(endpoint)
        region = first_value(environment, *_REGION) or DEFAULT_REGION
        key, secret, token = (first_value(environment, name) for name in _CREDENTIALS)
        # Servers other than AWS rarely have a DNS name for each bucket.
        return cls(endpoint.rstrip("/"), region, bool(endpoint), key, secret, token, _role(environment))

    def current(self) -> Self:
        """Return S3 access settings with fixed keys that are valid now, fetching them for the IAM role if there is one.

        This is for clients that cannot renew keys themselves. Raises `StorageError`.
        """
        if not self.role:
            return self
        key, secret, token = roles.role_keys(self.role, self.region)
        return replace(self, access_key=key, secret_key=secret, session_token=token, role=())

    def bucket_url(self, bucket: str) -> str:
        """Return the bucket's base URL. An object's URL is this URL, a slash and the object's key."""
        domain = "amazonaws.com.cn" if self.region.startswith("cn-") else "amazonaws.com"
        server = self.endpoint or f"https://s3.{self.region}.{domain}"
        return server.replace("://", f"://{bucket}.", 1) if self.is_virtual_host(bucket) else f"{server}/{bucket}"

    def is_virtual_host(self, bucket: str) -> bool:
        """Return whether to use virtual-hosted-style URLs, which have the bucket's name in the host name.

        They are used unless `path_style` is set, the endpoint is an IP address, or the bucket's name contains a dot.
        With a dot, no TLS certificate would match the host name.
        """
        host = urlsplit(self.endpoint).hostname or ""
        is_address = ":" in host or host.replace(".", "").isdigit()
        return not (self.path_style or is_address or "." in bucket)


def endpoint_from_environment(environment: Mapping[str, str]) -> str:
    """Return the URL of the server without checking it; empty for AWS."""
    return first_value(environment, *_ENDPOINT)


def unset_keys(environment: Mapping[str, str]) -> list[str]:
    """Return the names of the required AWS key variables that are unset or empty.

    The list is empty if an IAM role is selected, because a role needs no fixed keys.
    """
    return [name for name in KEYS if not first_value(environment, name, roles.SOURCE)]


def _role(environment: Mapping[str, str]) -> roles.Role:
    if not first_value(environment, roles.SOURCE):
        return ()
    role = tuple((name, value) for name in roles.VARIABLES if (value := first_value(environment, name)))
    roles.check_role(role)
    return role


def first_value(environment: Mapping[str, str], *names: str) -> str:
    """Return the value of the first of these environment variables that is not blank, or else "".

    Surrounding whitespace is removed, because a Secret that was created from a file often ends with a newline.
    """
    return next(filter(None, (environment.get(name, "").strip() for name in names)), "")


def is_url(text: str) -> bool:
    """Return whether a text is the HTTP or HTTPS URL of a server."""
    try:
        parts = urlsplit(text)
        return parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def _check_endpoint(endpoint: str) -> None:
    if "@" in endpoint:
        raise ValueError(f"AWS_ENDPOINT_URL must not contain credentials: set {' and '.join(KEYS)}")
    if not is_url(endpoint):
        raise ValueError(f"invalid AWS_ENDPOINT_URL {endpoint!r}: specify a URL, e.g. https://s3.example.com:9000")
