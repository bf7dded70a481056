"""MQTT reason codes, and the `MqttError` exception that carries such a code."""

from enum import IntEnum

from forebay.common import errors


class Reason(IntEnum):
    """The reason codes of MQTT 5 that the Store uses."""

    SUCCESS = 0x00
    NO_MATCHING_SUBSCRIBERS = 0x10
    NO_SUBSCRIPTION_EXISTED = 0x11
    UNSPECIFIED_ERROR = 0x80
    MALFORMED_PACKET = 0x81
    PROTOCOL_ERROR = 0x82
    UNSUPPORTED_VERSION = 0x84
    INVALID_CLIENT_ID = 0x85
    BAD_CREDENTIALS = 0x86
    NOT_AUTHORIZED = 0x87
    SERVER_UNAVAILABLE = 0x88
    SHUTTING_DOWN = 0x8B
    BAD_AUTHENTICATION_METHOD = 0x8C
    KEEP_ALIVE_TIMEOUT = 0x8D
    SESSION_TAKEN_OVER = 0x8E
    INVALID_FILTER = 0x8F
    INVALID_TOPIC = 0x90
    PACKET_ID_NOT_FOUND = 0x92
    RECEIVE_MAXIMUM_EXCEEDED = 0x93
    INVALID_TOPIC_ALIAS = 0x94
    PACKET_TOO_LARGE = 0x95
    QUOTA_EXCEEDED = 0x97
    ADMINISTRATIVE_ACTION = 0x98


_CODES: dict[type[errors.ServiceError], Reason] = {
    errors.UnauthenticatedError: Reason.BAD_CREDENTIALS,
    errors.PermissionDeniedError: Reason.NOT_AUTHORIZED,
    errors.ResourceExhaustedError: Reason.QUOTA_EXCEEDED,
}


class MqttError(Exception):
    """An error that rejects an MQTT packet or closes the connection, with an MQTT reason code.

    `reason` is the name of its cause in metrics and events.
    """

    def __init__(self, code: Reason, problem: str, reason: str = "") -> None:
        super().__init__(problem)
        self.code = code
        self.reason = reason or code.name

    @classmethod
    def of(cls, error: errors.ServiceError | MqttError) -> MqttError:
        """Convert a broker error to an `MqttError` with the corresponding MQTT reason code."""
        if isinstance(error, MqttError):
            return error
        return cls(_CODES.get(type(error), Reason.UNSPECIFIED_ERROR), error.message, error.reason)


def malformed(problem: str) -> MqttError:
    """Return the error for a packet that cannot be parsed."""
    return MqttError(Reason.MALFORMED_PACKET, problem)


def violation(problem: str) -> MqttError:
    """Return the error for a packet that the protocol does not allow."""
    return MqttError(Reason.PROTOCOL_ERROR, problem)
