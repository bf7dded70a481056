"""AMQP reply codes, and the translation of broker errors to those codes and to the texts that frameworks match."""

from enum import IntEnum

from forebay.common.errors import NotFoundError, PermissionDeniedError, ServiceError, UnavailableError
from forebay.common.qualified_names import describe


class Code(IntEnum):
    """A reply code."""

    NO_ROUTE = 312
    CONNECTION_FORCED = 320
    ACCESS_REFUSED = 403
    NOT_FOUND = 404
    RESOURCE_LOCKED = 405
    PRECONDITION_FAILED = 406
    FRAME_ERROR = 501
    SYNTAX_ERROR = 502
    COMMAND_INVALID = 503
    CHANNEL_ERROR = 504
    UNEXPECTED_FRAME = 505
    RESOURCE_ERROR = 506
    NOT_ALLOWED = 530
    NOT_IMPLEMENTED = 540
    INTERNAL_ERROR = 541


class AmqpError(Exception):
    """An error with an AMQP reply code.

    It closes the channel if the code is 400 to 499 and the channel is not 0. Otherwise it closes the connection.
    """

    def __init__(self, code: Code, problem: str, reason: str = "") -> None:
        super().__init__(f"{code.name} - {problem}")
        self.code = code
        self.reason = reason or code.name
        """The name of this error's cause, which is used as a metric label."""

    @classmethod
    def of(cls, error: ServiceError) -> AmqpError:
        """Translate an error of the broker."""
        if isinstance(error, NotFoundError):
            queue = error.resource.name if error.resource and error.resource.kind == "StoreQueue" else None
            return cls(Code.NOT_FOUND, error.message if queue is None else f"no {describe('queue', queue)}")
        if isinstance(error, PermissionDeniedError) or error.reason in ("EXCLUSIVE", "CLAIMED"):
            return cls(Code.ACCESS_REFUSED, error.message)
        if isinstance(error, UnavailableError):
            # Clients recover from a closed connection by themselves, but not from a closed channel.
            return cls(Code.CONNECTION_FORCED, error.message, error.reason)
        code = Code.RESOURCE_LOCKED if error.reason == "RESOURCE_LOCKED" else Code.PRECONDITION_FAILED
        return cls(code, error.message, error.reason)

    @classmethod
    def in_exclusive_use(cls, queue: str, error: ServiceError) -> AmqpError:
        """Return the AMQP error for a queue that another consumer uses exclusively.

        Standby consumers recognize its text, and try again later.
        """
        return cls(Code.ACCESS_REFUSED, f"{describe('queue', queue)} in exclusive use: {error.message}")

    @classmethod
    def acknowledgement_timeout(cls, channel: int, timeout_ms: int, error: ServiceError) -> AmqpError:
        """Translate `ACK_TIMEOUT`. The text begins with RabbitMQ's exact wording, which NServiceBus looks for."""
        expected = (
            f"delivery acknowledgement on channel {channel} timed out. Timeout value used: {timeout_ms} ms. "
            "This timeout value can be configured, see consumers doc guide to learn more"
        )
        return cls(Code.PRECONDITION_FAILED, f"{expected}; {error.message}", error.reason)
