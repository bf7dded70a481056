"""Converts errors such as invalid names and undelivered messages to gRPC errors for the gateway's callers."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from forebay.common.errors import (
    AbortedError,
    AlreadyExistsError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
    ResourceExhaustedError,
    ServiceError,
    UnavailableError,
    invalid_field,
)
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.errors import DroppedError, RegistrationError
from forebay.protocols.router.errors import CoreError
from forebay.protocols.router.skal import DROP_NO_MEMBERS, DROP_NO_NETWORK, DROP_NO_RECIPIENT

_DROP_ERRORS: dict[str, type[ServiceError]] = {
    DROP_NO_RECIPIENT: NotFoundError,
    DROP_NO_MEMBERS: NotFoundError,
    DROP_NO_NETWORK: UnavailableError,
}
_REGISTRATION_ERRORS: dict[int, type[ServiceError]] = {
    pb.REGISTRATION_STATE_TAKEN: AlreadyExistsError,
    pb.REGISTRATION_STATE_DENIED: PermissionDeniedError,
    pb.REGISTRATION_STATE_FULL: ResourceExhaustedError,
}


@contextmanager
def checking(field: str) -> Iterator[None]:
    """Convert errors in the `with` block to gRPC errors that name the request field `field`.

    This covers invalid names, invalid messages, and refusals to register a Router thread.
    """
    try:
        yield
    except CoreError as error:
        raise invalid_field(field, f"is not accepted: {error}") from error
    except RegistrationError as error:
        raise _REGISTRATION_ERRORS.get(error.state, InvalidArgumentError)(f"{field}: {error}") from error


def undelivered_error(errors: Mapping[int, BaseException], total: int) -> ServiceError:
    """Build the gRPC error for a call in which some of the `total` messages failed.

    `errors` maps the index of each failed message to its error. Unless every message was definitely dropped, the status
    code is UNKNOWN. This keeps a client's retry policy from resending messages that may have been delivered.
    """
    dropped = {index: error for index, error in errors.items() if isinstance(error, DroppedError)}
    facts = {
        "dropped": ",".join(map(str, dropped)),
        "unknown": ",".join(str(index) for index in errors if index not in dropped),
    }
    if len(dropped) == total:
        notice = dropped[0].dropped.name
        return _DROP_ERRORS.get(notice, AbortedError)(
            str(dropped[0]), reason="DROPPED", facts=facts | {"notice": notice}
        )
    index, error = next(iter(errors.items()))
    return ServiceError(
        f"{len(errors)} of {total} messages have no receipt; message {index}: {error}",
        reason="OUTCOME_UNKNOWN" if facts["unknown"] else "PARTLY_DROPPED",
        facts=facts,
    )
