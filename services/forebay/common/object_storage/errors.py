"""Converts the errors of object storage libraries to exceptions whose messages suggest a remedy."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import NamedTuple

from forebay.common.bucket_uris import AZURE_CONTAINER, GOOGLE_BUCKET
from forebay.common.errors import ForebayError

CHECKSUMS = "AWS_REQUEST_CHECKSUM_CALCULATION"
_DENIED_CODES = ("AccessDenied", "Forbidden", "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidSecurity")
_TOKEN_CODES = ("ExpiredToken", "InvalidToken", "TokenRefreshRequired")
_LOCKED_CODES = (
    *("RetentionPolicyNotMet", "ObjectUnderActiveHold", "ObjectLocked"),
    *("BlobImmutableDueToPolicy", "BlobImmutableDueToLegalHold"),
)
REMEDIES = {
    "NoSuchBucket": "create the bucket, or correct its name",
    "InvalidBucketName": "correct the bucket's name",
    "ContainerNotFound": "create the container, or correct its name",
    **dict.fromkeys(
        _DENIED_CODES,
        "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or the role, and their permissions on the bucket",
    ),
    **dict.fromkeys(_TOKEN_CODES, "renew AWS_SESSION_TOKEN, together with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
    **dict.fromkeys(("PermanentRedirect", "AuthorizationHeaderMalformed"), "set AWS_REGION to the bucket's region"),
    "RequestTimeTooSkewed": "correct this machine's clock",
    **dict.fromkeys(
        ("RequestTimeout", "IncompleteBody", "BadDigest"),
        "the data did not arrive in time or intact, so check the network to the server, and try again",
    ),
    **dict.fromkeys(
        ("InvalidObjectState", "BlobArchived"),
        "the object is in an archive tier, so restore it with the provider's tools, and try again when it is readable",
    ),
    **dict.fromkeys(
        _LOCKED_CODES,
        "a retention policy or a hold protects the object, so keep it longer (keepFor for backups), or lift the hold",
    ),
    "KMS": "check that the bucket's KMS key exists and is enabled, and that the credentials may use it",
    "NoSuchUpload": "the unfinished upload was removed, so let the bucket keep those for longer, and try again",
    "QuotaExceeded": "free space in the bucket, or raise its quota",
    "NotImplemented": f"the server lacks a feature, so upgrade it, or for checksums set {CHECKSUMS}=when_required",
}
"""The advice for each error code of the storage. `KMS` stands for all codes that begin with `KMS.`."""
UNKNOWN_CODE_REMEDY = "the storage has refused the request, so look up this code in its documentation"
DEFAULT_REMEDY = "check AWS_ENDPOINT_URL and that the server is running"
BUSY = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE)
"""The statuses with which the clouds throttle a client."""
_REMEDIES_BY_TEXT = {
    "InvalidCertificate": "name the server's CA in SSL_CERT_FILE, or on Kubernetes in the Secret's ca.crt",
    "builder error": "install the system's CA certificates, or name a file of them in SSL_CERT_FILE",
    "redirect without LOCATION": REMEDIES["PermanentRedirect"],
    "non-partial response": "use a server or proxy that supports the Range header",
}
_CAUSE = re.compile(r'message: "([^"]*)"|InvalidCertificate\(\s*(\w+)|\b(TimedOut)\b')
_STATUS = re.compile(r"(?:status(?: code)?|\(code): (\d{3})")
"""Regular expression that finds the HTTP status in the error message of a storage library.

The alternative `(code: ` is for failed deletions on Azure, which are sent in batches and reported differently.
"""
_NO_TOKEN = re.compile("token request|token response|federated token file|pem file|RSA key", re.IGNORECASE)
_DENIED = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)
_STATUS_BY_CODE = {
    "BlobAlreadyExists": HTTPStatus.PRECONDITION_FAILED,  # Azure sends 409, which on S3 means "try again".
    "RequestTimeout": HTTPStatus.REQUEST_TIMEOUT,  # S3 sends 400, although the request can be repeated.
}


class _Cloud(NamedTuple):
    """The advice to show for common errors of one cloud provider, where it differs from the advice for S3."""

    unreachable: str
    denied: str
    no_token: str


_CLOUDS = {
    AZURE_CONTAINER: _Cloud(
        "check the account's name, AZURE_STORAGE_ENDPOINT if it is set, and that the server can be reached",
        "check the account key or the SAS, or give the identity the role Storage Blob Data Contributor",
        "check AZURE_TENANT_ID, AZURE_CLIENT_ID and the client secret or the federated credential, "
        "and that the token service can be reached",
    ),
    GOOGLE_BUCKET: _Cloud(
        "check GOOGLE_BASE_URL if it is set, and that the server can be reached",
        "check the service account's key, and give the identity roles/storage.objectUser on the bucket",
        "check the service account's key, or that the pod has a workload identity and can reach the metadata server",
    ),
}


class StorageError(ForebayError, OSError):
    """An operation on object storage failed."""

    status = 0
    """The HTTP status of the storage server's error response, or 0 if the failure has no such status.

    Azure's `BlobAlreadyExists` is reported as 412, the status that S3 uses for a failed conditional write, and S3's
    `RequestTimeout` as 408.
    """


@contextmanager
def converted(action: str) -> Iterator[None]:
    """Convert the obstore library's exceptions in the block to `FileNotFoundError` or `StorageError`.

    `action` describes the operation, and the URI in it selects the cloud provider's advice.
    """
    from obstore.exceptions import BaseError

    try:
        yield
    except StorageError, TimeoutError:  # the latter is an OSError, but comes from the calling program
        raise
    except (BaseError, OSError, ValueError) as error:
        raise _describe(str(error), action) from None


def delta_problem(text: str, action: str) -> str:
    """Turn the text of a deltalake error into a message for the user.

    Any Azure shared access signature (SAS) in the text is hidden. For a failed request to Azure or Google Cloud, the
    message also suggests a remedy.
    """
    text = _without_signature(text)
    if _cloud(action) and ("Error performing" in text or _NO_TOKEN.search(text)):
        error = _describe(text.replace(" ↳ ", ": "), action)  # it breaks a message at each colon
        if isinstance(error, StorageError):
            return str(error)
    return f"cannot {action}: {text}"


def endpoint_remedy(action: str) -> str:
    """Return advice for the user when the storage endpoint does not respond like an object store.

    `action` describes the failed operation, and the URI in it selects the cloud provider's advice.
    """
    return cloud.unreachable if (cloud := _cloud(action)) else DEFAULT_REMEDY


def _describe(text: str, action: str) -> OSError:
    """Convert a library's error text to an exception with the HTTP status, the server's code and a remedy.

    The rest of the server's answer is not shown, because it may quote a key.
    """
    cloud = _cloud(action)
    token_remedy = cloud.no_token if cloud and _NO_TOKEN.search(text) else ""
    if "Not a file, got x-ms-resource-type" in text:  # a directory of Azure's hierarchical namespace
        return FileNotFoundError(f"cannot {action}: no such object")
    if not (answer := _STATUS.search(text)):
        known = (remedy for sign, remedy in _REMEDIES_BY_TEXT.items() if sign in text)
        remedy = next(known, token_remedy or endpoint_remedy(action))
        cause = "".join(found.groups("")) if (found := _CAUSE.search(text)) else re.split("[\n<]", text)[0][:300]
        return StorageError(f"cannot {action}: {remedy} ({_without_signature(cause)})")
    status = int(answer[1])
    named = re.search(r"<Code>([\w.]{1,100})</Code>|\b(AADSTS\d+)", text)
    code = "".join(named.groups("")) if named else "Forbidden" if status == HTTPStatus.FORBIDDEN else ""
    if not token_remedy and status == HTTPStatus.NOT_FOUND and code in ("", "NoSuchKey", "BlobNotFound"):
        return FileNotFoundError(f"cannot {action}: no such object")
    remedy = token_remedy or _remedy(status, code, cloud)
    error = StorageError(f"cannot {action}: {remedy} ({f'HTTP {status} {code}'.strip()})")
    error.status = _STATUS_BY_CODE.get(code, status)
    return error


def _remedy(status: int, code: str, cloud: _Cloud | None) -> str:
    """Return the advice for an error response. Only a response without an error code casts doubt on the endpoint."""
    known = REMEDIES.get(code.partition(".")[0])
    if cloud and status in _DENIED and (not known or code in (*_DENIED_CODES, *_TOKEN_CODES)):
        return cloud.denied
    if status in BUSY or (code and not known and status >= HTTPStatus.INTERNAL_SERVER_ERROR):
        return "the server is overloaded or unavailable, so try again later"
    if code:
        return known or UNKNOWN_CODE_REMEDY
    return cloud.unreachable if cloud else DEFAULT_REMEDY


def _cloud(action: str) -> _Cloud | None:
    return next((cloud for bucket, cloud in _CLOUDS.items() if re.search(f" {bucket}", action)), None)


def _without_signature(text: str) -> str:
    return re.sub(r"\bsig=[^&\s]+", "sig=REDACTED", text)
