"""The errors of object storage, and their remedies."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

from forebay.runtime.errors import ForebayError

REMEDIES = {
    "NoSuchBucket": "create the bucket, or correct its name",
    **dict.fromkeys(
        ("AccessDenied", "Forbidden", "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken"),
        "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or the role, and their permissions on the bucket",
    ),
    **dict.fromkeys(("PermanentRedirect", "AuthorizationHeaderMalformed"), "set AWS_REGION to the bucket's region"),
    "RequestTimeTooSkewed": "correct this machine's clock",
}
DEFAULT_REMEDY = "check AWS_ENDPOINT_URL and that the server is running"
_REMEDIES_BY_TEXT = {
    "InvalidCertificate": "name the server's CA in SSL_CERT_FILE, or on Kubernetes in the Secret's ca.crt",
    "builder error": "install the system's CA certificates, or name a file of them in SSL_CERT_FILE",
    "redirect without LOCATION": REMEDIES["PermanentRedirect"],
    "non-partial response": "use a server or proxy that supports the Range header",
}
_CAUSE = re.compile(r'message: "([^"]*)"|InvalidCertificate\(\s*(\w+)|\b(TimedOut)\b')


class StorageError(ForebayError, OSError):
    """An operation on object storage failed."""

    status = 0
    """The HTTP status, or 0 without an answer."""


@contextmanager
def converted(action: str) -> Iterator[None]:
    """Convert obstore's exceptions to `FileNotFoundError` or `StorageError`."""
    from obstore.exceptions import BaseError

    try:
        yield
    except StorageError:
        raise
    except (BaseError, OSError, ValueError) as error:
        raise _describe(str(error), action) from None


def _describe(text: str, action: str) -> OSError:
    """Keep the status and S3's code. The rest of an answer is not shown, because it may quote the access key."""
    if not (answer := re.search(r"status(?: code)?: (\d{3})", text)):
        remedy = next((remedy for sign, remedy in _REMEDIES_BY_TEXT.items() if sign in text), DEFAULT_REMEDY)
        cause = "".join(found.groups("")) if (found := _CAUSE.search(text)) else re.split("[\n<]", text)[0][:300]
        return StorageError(f"cannot {action}: {remedy} ({cause})")
    status = int(answer[1])
    named = re.search(r"<Code>(\w{1,100})</Code>", text)
    code = named[1] if named else "Forbidden" if status == HTTPStatus.FORBIDDEN else ""
    if status == HTTPStatus.NOT_FOUND and code in ("", "NoSuchKey"):
        return FileNotFoundError(f"cannot {action}: no such object")
    error = StorageError(f"cannot {action}: {REMEDIES.get(code, DEFAULT_REMEDY)} ({f'HTTP {status} {code}'.strip()})")
    error.status = status
    return error
