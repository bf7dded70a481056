"""Maps the errors of the protocol core to the service errors that gRPC clients see."""

from collections.abc import Iterator
from contextlib import contextmanager

from forebay.common.errors import (
    FieldViolation,
    InvalidArgumentError,
    NotFoundError,
    ResourceExhaustedError,
    ServiceError,
    UnavailableError,
    UnimplementedError,
)
from forebay.protocols.conduit.errors import (
    ConduitError,
    InvalidUriError,
    NotAgreedError,
    SampleTooLargeError,
    TooManyQueriesError,
    UnknownDeclarationError,
    UnknownPeerError,
    UnknownPublisherError,
    WindowFullError,
)

RETRY_SECONDS = 1.0


class NodeEndedError(ConduitError):
    """The node stopped while samples were waiting for space in the transmit window."""


@contextmanager
def translate_errors(field: str) -> Iterator[None]:
    """Convert `ConduitError` to `ServiceError`, attributing invalid input to the request's `field`."""
    try:
        yield
    except ConduitError as error:
        raise service_error(error, field) from error


def service_error(error: ConduitError, field: str) -> ServiceError:
    """Convert an error of the conduit protocol to the `ServiceError` that a gRPC client sees.

    Invalid input is attributed to the request field `field`.
    """
    text = str(error)
    match error:
        case UnknownDeclarationError() | UnknownPublisherError() | UnknownPeerError():
            return NotFoundError(text)
        case NotAgreedError():
            return UnimplementedError(text, reason="NOT_AGREED", facts={"missing": error.missing})
        case TooManyQueriesError():
            return ResourceExhaustedError(text, reason="TOO_MANY_QUERIES", retry_after=RETRY_SECONDS)
        case WindowFullError():
            return ResourceExhaustedError(text, reason="WINDOW_FULL", retry_after=RETRY_SECONDS)
        case NodeEndedError():
            return stopping()
        case _:
            return InvalidArgumentError(text, reason=_reason(error), violations=[FieldViolation(field, text)])


def _reason(error: ConduitError) -> str:
    match error:
        case InvalidUriError():
            return "INVALID_URI"
        case SampleTooLargeError():
            return "SAMPLE_TOO_LARGE"
        case _:
            return ""


def stopping() -> UnavailableError:
    """Build the error that ends streams when the service shuts down."""
    return UnavailableError("the service is shutting down: attach again", retry_after=RETRY_SECONDS)
