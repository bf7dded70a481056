"""Configures obstore for a bucket."""

import os
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, cast
from uuid import uuid4

from forebay.common.bucket_uris import is_azure
from forebay.common.network.proxy import object_store_proxy_options
from forebay.common.object_storage.access import S3Access, first_value
from forebay.common.object_storage.clouds import CloudAccess, local_options
from forebay.common.object_storage.errors import BUSY, CHECKSUMS, converted, endpoint_remedy
from forebay.common.object_storage.errors import StorageError as StorageError

if TYPE_CHECKING:
    from obstore.store import AzureStore, ClientConfig, GCSStore, RetryConfig, S3Config, S3Credential, S3Store

type Bucket = "S3Store | AzureStore | GCSStore"

TIMEOUT = 60.0
"""Timeout in seconds for connecting to object storage or waiting for its response.

Large requests get additional time.
"""
MIN_BYTES_PER_SECOND = 50_000
"""The slowest upload rate for which a request to object storage does not time out.

obstore's timeout for a silent connection also runs while the request is being sent. The timeout is therefore extended
by the time that the upload would take at this rate.
"""
RETRY_DELAYS = (0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0)
_UNLIMITED = timedelta(days=7)


def open_bucket(
    access: S3Access | CloudAccess, bucket: str, retries: int = len(RETRY_DELAYS), request_bytes: int = 0
) -> Bucket:
    """Return a thread-safe obstore client for a bucket. Raises `StorageError`.

    Use the client inside `converted`, which translates obstore's exceptions. For Azure and Google Cloud (a
    `CloudAccess`), `bucket` is ignored, because `access` already names it.
    """
    if isinstance(access, CloudAccess):
        return _open_cloud(access, retries, request_bytes)
    from obstore.store import S3Store  # executors import this module, and need not have it

    def credentials() -> S3Credential:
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
            config=cast("S3Config", checksum_options()),
            credential_provider=credentials,
            client_options=_client_options(url, request_bytes),
            retry_config=_retry_config(retries),
        )


def checksum_options() -> dict[str, str]:
    """Return the options with which obstore and deltalake add a checksum to each upload to S3.

    A bucket with Object Lock refuses an upload without one. The variable that turns them off is that of AWS's SDKs.
    """
    return {} if first_value(os.environ, CHECKSUMS).lower() == "when_required" else {"checksum_algorithm": "sha256"}


@lru_cache(maxsize=16)  # a new client would ask for a new token
def _open_cloud(access: CloudAccess, retries: int, request_bytes: int) -> Bucket:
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
    """Return the seconds that an object storage request of this size may take until its response begins."""
    return TIMEOUT + request_bytes // MIN_BYTES_PER_SECOND


def _client_options(url: str, request_bytes: int) -> ClientConfig:
    return {
        "allow_http": url.startswith("http:"),
        "connect_timeout": timedelta(seconds=TIMEOUT),
        "read_timeout": timedelta(seconds=request_seconds(request_bytes)),
        "timeout": _UNLIMITED,
        "pool_max_idle_per_host": "0",  # a server may close an idle connection just as it is reused
        **cast("ClientConfig", object_store_proxy_options(url)),
    }


def _retry_config(retries: int) -> RetryConfig:
    delays = [timedelta(seconds=delay) for delay in RETRY_DELAYS[: max(retries, 1)]]
    return {
        "max_retries": retries,
        "retry_timeout": _UNLIMITED,
        # Each delay is random, up to `base` times the previous one.
        "backoff": {"init_backoff": delays[0], "max_backoff": delays[-1], "base": 5},
    }


def put_object(store: Bucket, key: str, data: bytes, action: str) -> None:
    """Write an object. Raises `StorageError`.

    obstore does not retry if S3 has timed out waiting for the data, because that answer has the status 400.
    """
    _retry(lambda: store.put(key, data), action, lambda error: error.status == HTTPStatus.REQUEST_TIMEOUT)


def delete_object(store: Bucket, key: str, action: str) -> None:
    """Delete an object if it exists. Raises `StorageError`.

    On Azure, obstore sends each deletion as a batch, and does not retry if only the batch's item is throttled.
    """

    def is_throttled_item(error: StorageError) -> bool:
        return "(code: " in str(error.__context__) and error.status in (*BUSY, HTTPStatus.INTERNAL_SERVER_ERROR)

    with suppress(FileNotFoundError):
        _retry(lambda: store.delete(key), action, is_throttled_item)


def _retry(request: Callable[[], object], action: str, is_temporary: Callable[[StorageError], bool]) -> None:
    """Make a request, and repeat it after the temporary errors that obstore does not retry itself."""
    for delay in (*RETRY_DELAYS, None):
        try:
            with converted(action):
                request()
        except StorageError as error:
            if delay is None or not is_temporary(error):
                raise
            time.sleep(delay)
        else:
            return


def confirm_empty_listing(store: Bucket, prefix: str, action: str) -> None:
    """Check that an empty listing really came from object storage, by requesting an object that cannot exist.

    A web server that answers every path with a page looks like an empty bucket to obstore. Raises `StorageError` unless
    the server answers that the object is missing or that access is forbidden.
    """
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
