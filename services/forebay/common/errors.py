"""Exceptions shared by the services and their clients.

ForebayError
├── ServiceError                    a failed gRPC call: status code, reason and details
│   ├── InvalidArgumentError        INVALID_ARGUMENT, with field violations
│   │   └── ArgumentError           a client refused the argument itself
│   ├── UnauthenticatedError        UNAUTHENTICATED
│   ├── PermissionDeniedError       PERMISSION_DENIED
│   ├── NotFoundError               NOT_FOUND, with the resource
│   ├── AlreadyExistsError          ALREADY_EXISTS, with the resource
│   ├── FailedPreconditionError     FAILED_PRECONDITION
│   ├── AbortedError                ABORTED
│   ├── ResourceExhaustedError      RESOURCE_EXHAUSTED, with a retry delay
│   ├── UnavailableError            UNAVAILABLE, with a retry delay
│   ├── DeadlineExceededError       DEADLINE_EXCEEDED
│   ├── UnimplementedError          UNIMPLEMENTED
│   └── InternalError               INTERNAL, with an error id to look up in the log
├── ClientError                     an error that a client library raises itself
│   └── ClosedError                 a client was used after it was closed
├── FieldError                      a resource field is unusable in this environment
├── SettingsError                   the service cannot start with its settings
│   ├── AddressError                an address is invalid or cannot be bound
│   ├── InsecureBindError           plaintext on a non-loopback address
│   └── TracingUnavailableError     the extra `tracing` is not installed
├── CertificateError                certificate files are missing or invalid
├── LeaseError                      a lease could not be read or written
├── TaskCrashedError                an essential background task raised an exception
└── DrainTimeoutError               a service did not shut down within its grace period
"""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, NamedTuple

from grpc import StatusCode


class FieldViolation(NamedTuple):
    """One validation error in a request or resource."""

    field: str
    """Path of the field, e.g. `spec.connections.max`."""
    description: str
    """The problem and its remedy."""


class Resource(NamedTuple):
    """The resource that an error refers to."""

    kind: str
    name: str


class ForebayError(Exception):
    """Base class of the errors that Forebay raises deliberately. They can be pickled."""

    may_arrive = False
    """Whether a message may be stored even though publishing it failed with this error.

    If so, a retry could duplicate the message.
    """

    def __reduce__(self) -> tuple[Any, ...]:
        # The default calls the constructor with the message, which most subclasses do not take.
        return type(self).__new__, (type(self), *self.args), vars(self)


class ClientError(ForebayError):
    """Base class of client-side errors."""


class ClosedError(ClientError):
    """A client, publisher or consumer was used before it was started or after it was closed."""


class FieldError(ForebayError):
    """A well-formed resource field is unusable in this environment. `violation` gives the details."""

    def __init__(self, field: str, description: str) -> None:
        super().__init__(f"{field}: {description}")
        self.violation = FieldViolation(field, description)


class ServiceError(ForebayError):
    """A failed gRPC call.

    Attributes:
        message: Human-readable description.
        reason: Machine-readable cause in UPPER_SNAKE_CASE.
        retry_after: Suggested delay before a retry, in seconds.
        violations: The invalid fields of the request.
        resource: The resource that the error refers to.
        facts: Machine-readable details, such as a limit.
        address: The address of the service, if a client raised the error.
    """

    code: ClassVar[StatusCode] = StatusCode.UNKNOWN
    address = ""

    def __init__(
        self,
        message: str,
        *,
        reason: str = "",
        retry_after: float | None = None,
        violations: Sequence[FieldViolation] = (),
        resource: Resource | None = None,
        facts: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.reason = reason or self.code.name
        self.retry_after = retry_after
        self.violations = tuple(violations)
        self.resource = resource
        self.facts = dict(facts or {})

    def __str__(self) -> str:
        text = super().__str__()
        return text if self.address in text else f"{text} (service at {self.address})"


class InvalidArgumentError(ServiceError):
    """The request is invalid regardless of the service's state. `violations` lists the fields."""

    code = StatusCode.INVALID_ARGUMENT


def invalid_field(field: str, problem: str) -> InvalidArgumentError:
    """Return the error for one invalid field of a request.

    Its message is `field` followed by `problem`, such as "name" and "must not be empty".
    """
    return InvalidArgumentError(f"{field} {problem}", violations=[FieldViolation(field, problem)])


class ArgumentError(InvalidArgumentError, ValueError):
    """An argument or setting of a client is out of range. Nothing was sent."""

    def __init__(self, name: str, problem: str) -> None:
        super().__init__(f"{name} {problem}", violations=[FieldViolation(name, problem)])


class UnauthenticatedError(ServiceError):
    """The caller has no certificate or password that identifies it."""

    code = StatusCode.UNAUTHENTICATED


class PermissionDeniedError(ServiceError):
    """The caller is not allowed to call this method."""

    code = StatusCode.PERMISSION_DENIED


class NotFoundError(ServiceError):
    """The requested resource does not exist."""

    code = StatusCode.NOT_FOUND


class AlreadyExistsError(ServiceError):
    """The resource already exists."""

    code = StatusCode.ALREADY_EXISTS


class FailedPreconditionError(ServiceError):
    """The service's current state does not allow the operation."""

    code = StatusCode.FAILED_PRECONDITION


class AbortedError(ServiceError):
    """The operation conflicted with a concurrent one. Read the state again and retry."""

    code = StatusCode.ABORTED


class ResourceExhaustedError(ServiceError):
    """Storage is full or a limit is exceeded."""

    code = StatusCode.RESOURCE_EXHAUSTED


class UnavailableError(ServiceError):
    """The service is temporarily unavailable. The call may succeed later or on another instance."""

    code = StatusCode.UNAVAILABLE


class DeadlineExceededError(ServiceError):
    """The call did not finish before its deadline."""

    code = StatusCode.DEADLINE_EXCEEDED


WRONG_SERVICE = "WRONG_SERVICE"
"""Error reason for a call that reached the wrong kind of Forebay service. An `UnimplementedError` carries it."""


class UnimplementedError(ServiceError):
    """The service or peer does not support the operation."""

    code = StatusCode.UNIMPLEMENTED


class InternalError(ServiceError):
    """An unexpected error in the service. The message contains an id to look up in its log."""

    code = StatusCode.INTERNAL


class SettingsError(ForebayError):
    """A service cannot start with these settings."""


class AddressError(SettingsError):
    """An address is invalid or cannot be bound."""


class InsecureBindError(SettingsError):
    """A plaintext listener would be reachable from other machines."""


class TracingUnavailableError(SettingsError):
    """Tracing is enabled, but the `tracing` extra is not installed."""


class CertificateError(ForebayError):
    """Certificate files are missing, unreadable or do not match each other."""


class LeaseError(ForebayError):
    """A lease's state is unknown because the lock file or the Kubernetes API failed."""


class TaskCrashedError(ForebayError):
    """An essential background task raised an exception, which is this error's `__cause__`."""


class DrainTimeoutError(ForebayError):
    """A service did not shut down within its grace period and was stopped forcibly."""
