"""Configures obstore for a bucket."""

from datetime import UTC, datetime, timedelta
from functools import lru_cache
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, TypeAlias, cast
from uuid import uuid4

from forebay.runtime.network.proxy import object_store_proxy_options
from forebay.runtime.object_storage.access import S3Access
from forebay.runtime.object_storage.clouds import CloudAccess, local_options
from forebay.runtime.object_storage.errors import StorageError as StorageError
from forebay.runtime.object_storage.errors import converted, endpoint_remedy
from forebay.util.bucket_uris import is_azure

if TYPE_CHECKING:
    from obstore.store import AzureStore, ClientConfig, GCSStore, RetryConfig, S3Credential, S3Store

Bucket: TypeAlias = "S3Store | AzureStore | GCSStore"

TIMEOUT = 60.0
"""Seconds for which a connection may be silent."""
MIN_BYTES_PER_SECOND = 50_000
"""obstore counts the time for sending a request as silence, so a large one gets more."""
RETRY_DELAYS = (0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0)
_UNLIMITED = timedelta(days=7)


def open_bucket(
    access: S3Access | CloudAccess, bucket: str, retries: int = len(RETRY_DELAYS), request_bytes: int = 0
) -> "Bucket":
    """Return a client that threads can share. Call it within `converted`. Raises `StorageError`.

    A `CloudAccess` names its own bucket.
    """
    if isinstance(access, CloudAccess):
        return _open_cloud(access, retries, request_bytes)
    from obstore.store import S3Store  # executors import this module, and need not have it

    def credentials() -> "S3Credential":
        keys = access.current()
        return {
            "access_key_id": keys.access_key,
            "secret_access_key": keys.secret_key,
            "token": keys.session_token or None,
            "expires_at": datetime.now(UTC) if access.role else None,  # `current` has the cache
        }

    access.current()  # fails with its own remedy
    url = access.bucket_url(bucket)
    with converted(f"access the bucket {bucket}"):
        return S3Store(
            bucket,
            # obstore reads the environment too, so everything that matters is stated.
            endpoint=url,
            aws_endpoint_url_s3=url,
            virtual_hosted_style_request=True,  # the URL has the bucket in either style
            region=access.region,
            conditional_put="etag",
            disable_bulk_delete=True,
            credential_provider=credentials,
            client_options=_client_options(url, request_bytes),
            retry_config=_retry_config(retries),
        )


@lru_cache(maxsize=16)  # a new client would ask for a new token
def _open_cloud(access: CloudAccess, retries: int, request_bytes: int) -> "Bucket":
    from obstore.store import AzureStore, GCSStore

    kind: Any = AzureStore if is_azure(access.uri) else GCSStore
    with converted(f"access {access.uri}"):
        store: Bucket = kind(
            access.library_uri.partition("://")[2],
            config=local_options(dict(access.config)),
            client_options=_client_options(access.endpoint, request_bytes),
            retry_config=_retry_config(retries),
        )
    return store


def request_seconds(request_bytes: int) -> float:
    """Return the time that a request of some size may take until its answer begins."""
    return TIMEOUT + request_bytes // MIN_BYTES_PER_SECOND


def _client_options(url: str, request_bytes: int) -> "ClientConfig":
    return {
        "allow_http": url.startswith("http:"),
        "connect_timeout": timedelta(seconds=TIMEOUT),
        "read_timeout": timedelta(seconds=request_seconds(request_bytes)),
        "timeout": _UNLIMITED,
        "pool_max_idle_per_host": "0",  # a server may close an idle connection just as it is reused
        **cast("ClientConfig", object_store_proxy_options(url)),
    }


def _retry_config(retries: int) -> "RetryConfig":
    delays = [timedelta(seconds=delay) for delay in RETRY_DELAYS[: max(retries, 1)]]
    return {
        "max_retries": retries,
        "retry_timeout": _UNLIMITED,
        # Each delay is random, up to `base` times the previous one.
        "backoff": {"init_backoff": delays[0], "max_backoff": delays[-1], "base": 5},
    }


def confirm_empty_listing(store: "Bucket", prefix: str, action: str) -> None:
    """Raise `StorageError` if the server answers every path with a page, which obstore takes for an empty listing."""
    try:
        with converted(action):
            store.head(f"{prefix}_probe-{uuid4().hex}")
    except FileNotFoundError:
        return
    except StorageError as error:
        if error.status == HTTPStatus.FORBIDDEN:  # S3's answer if the permission to list is limited to a prefix
            return
        raise
    raise StorageError(f"cannot {action}: {endpoint_remedy(action)} (the server is not object storage)")
