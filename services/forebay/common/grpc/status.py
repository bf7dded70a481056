"""Converts between `ServiceError` and google.rpc.Status with error details (AIP-193)."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from google.protobuf import any_pb2, duration_pb2
from google.protobuf.message import DecodeError
from google.rpc import error_details_pb2, status_pb2  # type: ignore[import-untyped]
from grpc import Status, StatusCode
from grpc.aio import AioRpcError

from forebay.common.errors import FieldViolation, Resource, ServiceError, UnavailableError
from forebay.common.plurals import Count

DOMAIN = "forebay.dev"
DETAILS_KEY = "grpc-status-details-bin"
MESSAGE_LIMIT = 1024
"""Maximum characters of an error message. gRPC limits metadata, including the details, to 8 KiB."""
INTERRUPTED = "the service shut down during the call"
VIOLATIONS_LIMIT = 2048
"""Maximum bytes of field validation errors in one gRPC status, because gRPC limits metadata to 8 KiB.

The error message says how many of them were omitted.
"""


def to_status(error: ServiceError, request_id: str = "") -> status_pb2.Status:
    """Convert an error to a status with ErrorInfo, plus BadRequest, RetryInfo, ResourceInfo or RequestInfo."""
    violations, omitted = bad_request(error)
    message = truncate(error.message)
    if omitted:
        message += f" (and {Count(omitted, 'more field')})"
    status = status_pb2.Status(code=error.code.value[0], message=message)
    status.details.add().Pack(error_details_pb2.ErrorInfo(reason=error.reason, domain=DOMAIN, metadata=error.facts))
    if violations.field_violations:
        status.details.add().Pack(violations)
    if error.retry_after is not None:
        delay = duration_pb2.Duration()
        delay.FromNanoseconds(round(error.retry_after * 1e9))
        status.details.add().Pack(error_details_pb2.RetryInfo(retry_delay=delay))
    if error.resource is not None:
        kind, name = error.resource
        status.details.add().Pack(error_details_pb2.ResourceInfo(resource_type=kind, resource_name=name))
    if request_id:
        status.details.add().Pack(error_details_pb2.RequestInfo(request_id=request_id))
    return status


def truncate(text: str) -> str:
    """Shorten a message to `MESSAGE_LIMIT`, ending it with an ellipsis."""
    return text if len(text) <= MESSAGE_LIMIT else text[: MESSAGE_LIMIT - 1] + "…"


def bad_request(error: ServiceError) -> tuple[error_details_pb2.BadRequest, int]:
    """Return a `BadRequest` with the field errors that fit in `VIOLATIONS_LIMIT`, and the number left out."""
    detail = error_details_pb2.BadRequest()
    for index, (field, description) in enumerate(error.violations):
        if detail.ByteSize() + len(field) + len(description) > VIOLATIONS_LIMIT:
            return detail, len(error.violations) - index
        detail.field_violations.add(field=field, description=description)
    return detail, 0


def from_rpc_error(call_error: AioRpcError) -> ServiceError:
    """Rebuild the `ServiceError` that a service raised, or create one from the bare status code and text."""
    status = details_of(call_error)
    code = call_error.code()
    if code is StatusCode.CANCELLED and not status.message:
        # A client that cancels sees no RPC error, so CANCELLED means that a stopping server ended the call.
        return UnavailableError(INTERRUPTED)
    message = status.message or call_error.details() or code.value[1]
    error = error_class(code)(message)
    for detail in status.details:
        for prototype, read in DETAIL_READERS:
            if detail.Is(prototype.DESCRIPTOR):
                read(error, detail)
    return error


def describe(call_error: AioRpcError) -> str:
    """Format a failed call for display: status code, message, invalid fields and retry delay."""
    error = from_rpc_error(call_error)
    lines = [f"{call_error.code().name}: {error.message}"]
    lines += [f"  {field}: {description}" for field, description in error.violations]
    if error.retry_after is not None:
        lines.append(f"  try again in {error.retry_after:g} s")
    return "\n".join(lines)


def error_class(code: StatusCode) -> type[ServiceError]:
    """Return the error class for a status code, or `ServiceError` if there is no specific one."""
    for known in ServiceError.__subclasses__():
        if known.code is code:
            return known
    return ServiceError


def details_of(call_error: AioRpcError) -> status_pb2.Status:
    """Return the google.rpc.Status in the trailing metadata; an empty one if it is missing or corrupt."""
    for key, value in call_error.trailing_metadata() or ():
        if key == DETAILS_KEY and isinstance(value, bytes):
            try:
                return status_pb2.Status.FromString(value)
            except DecodeError:
                break
    return status_pb2.Status()


def is_from_service(call_error: AioRpcError) -> bool:
    """Return whether a Forebay service has sent the status, rather than gRPC, a proxy or another server."""
    info = error_details_pb2.ErrorInfo()
    return any(detail.Unpack(info) and info.domain == DOMAIN for detail in details_of(call_error).details)


def read_error_info(error: ServiceError, detail: any_pb2.Any) -> None:
    """Copy the reason and metadata of a gRPC `ErrorInfo` error detail to `error`."""
    info = error_details_pb2.ErrorInfo()
    detail.Unpack(info)
    error.reason, error.facts = info.reason, dict(info.metadata)


def read_bad_request(error: ServiceError, detail: any_pb2.Any) -> None:
    """Copy the field violations to the error."""
    request = error_details_pb2.BadRequest()
    detail.Unpack(request)
    error.violations = tuple(
        FieldViolation(error_field.field, error_field.description) for error_field in request.field_violations
    )


def read_retry_info(error: ServiceError, detail: any_pb2.Any) -> None:
    """Copy the retry delay to the error."""
    info = error_details_pb2.RetryInfo()
    detail.Unpack(info)
    error.retry_after = info.retry_delay.ToNanoseconds() / 1e9


def read_resource_info(error: ServiceError, detail: any_pb2.Any) -> None:
    """Set `error.resource` to the resource type and name in a gRPC `ResourceInfo` error detail."""
    info = error_details_pb2.ResourceInfo()
    detail.Unpack(info)
    error.resource = Resource(info.resource_type, info.resource_name)


DETAIL_READERS: list[tuple[Any, Callable[[ServiceError, any_pb2.Any], None]]] = [
    (error_details_pb2.ErrorInfo, read_error_info),
    (error_details_pb2.BadRequest, read_bad_request),
    (error_details_pb2.RetryInfo, read_retry_info),
    (error_details_pb2.ResourceInfo, read_resource_info),
]


@dataclass(frozen=True)
class RpcStatus(Status):
    """A gRPC status code with its message and trailing metadata, to pass to a context's `abort_with_status`."""

    code: StatusCode
    details: str
    trailing_metadata: tuple[tuple[str, str | bytes], ...]


def as_status(error: ServiceError, request_id: str) -> RpcStatus:
    """Convert an error to the status that ends a call."""
    status = to_status(error, request_id)
    return RpcStatus(error.code, status.message, ((DETAILS_KEY, status.SerializeToString()),))
