"""Maps failed API requests to the operator's exceptions."""

import json

import aiohttp
from kubernetes.aio.client.exceptions import ApiException

from forebay_operator.body import Body
from forebay_operator.errors import (
    ConflictError,
    ForbiddenError,
    InvalidError,
    KubeError,
    NamespaceTerminatingError,
    NotFoundError,
    UnavailableError,
)

FAILURES = (ApiException, aiohttp.ClientError, OSError, TimeoutError, ValueError)
"""Exceptions that a request can raise: an error status, a connection failure, a timeout or invalid JSON."""

_ERRORS: dict[int, type[KubeError]] = {
    400: InvalidError,
    403: ForbiddenError,
    404: NotFoundError,
    409: ConflictError,
    422: InvalidError,
    # The token has just expired; the next attempt uses a fresh one.
    401: UnavailableError,
    429: UnavailableError,
}
MAX_MESSAGE_LENGTH = 1000
NAMESPACE_TERMINATING = "NamespaceTerminating"
"""The cause in a 403 response for a namespace that is being deleted."""


def to_kube_error(action: str, failure: Exception) -> KubeError:
    """Return the `KubeError` that corresponds to a failure."""
    if not isinstance(failure, ApiException):
        return UnavailableError(action, 0, f"{type(failure).__name__} {failure}".strip()[:MAX_MESSAGE_LENGTH])
    status = int(failure.status or 0)
    error = _ERRORS.get(status, UnavailableError if status >= 500 or not status else KubeError)
    if error is ForbiddenError and NAMESPACE_TERMINATING in status_causes(failure):
        error = NamespaceTerminatingError
    found = error(action, status, status_message(failure))
    if isinstance(found, UnavailableError):
        found.retry_after = retry_after(failure)
    return found


def status_message(failure: ApiException) -> str:
    """Return the message of the API server's Status response."""
    return str(parse_status(failure).get("message") or failure.reason or "")[:MAX_MESSAGE_LENGTH]


def status_causes(failure: ApiException) -> list[str]:
    """Return the `reason` of each entry in `details.causes` of the API server's error response."""
    causes = (parse_status(failure).get("details") or {}).get("causes") or []
    return [str(cause.get("reason", "")) for cause in causes]


def parse_status(failure: ApiException) -> Body:
    """Return the Status object of a response; empty if the body is something else, e.g. from a proxy."""
    try:
        status = json.loads(failure.body or "")
    except ValueError:
        return {}
    return status if isinstance(status, dict) else {}


def retry_after(failure: ApiException) -> float:
    """Return the Retry-After header in seconds, or 0."""
    try:
        return float((failure.headers or {}).get("Retry-After", 0))
    except ValueError:
        return 0.0
