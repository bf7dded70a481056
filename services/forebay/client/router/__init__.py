"""Client library of the router service: a `Process` hosts named `Thread`s that exchange messages."""

from forebay.client.router.process import Process
from forebay.client.router.router_client import RouterClient
from forebay.pb.router.v1.router_pb2 import Severity
from forebay.router.core.errors import BadNameError, FieldTypeError, MessageTooLargeError
from forebay.router.core.events import Crashed, Dropped, Event, OutcomeUnknown
from forebay.router.core.flags import Flag
from forebay.router.core.flowcontrol import FlowSettings
from forebay.router.core.message import MAX_MESSAGE_BYTES, FieldValue, Marker, Message
from forebay.router.core.outbox import OutboxSettings
from forebay.router.core.threadqueue import QueueLimits
from forebay.router.endpoint.errors import (
    DroppedError,
    NoReplyError,
    OutcomeUnknownError,
    OverflowingError,
    RegistrationError,
    SendBufferFullError,
    ThreadEndedError,
    ThreadError,
)
from forebay.router.endpoint.handlers import BlockingThread
from forebay.router.endpoint.settings import ProcessSettings
from forebay.router.endpoint.thread import Thread
from forebay.runtime import ServiceError, UnavailableError
from forebay.runtime.errors import AddressError, CertificateError

__all__ = [
    "MAX_MESSAGE_BYTES",
    "AddressError",
    "BadNameError",
    "BlockingThread",
    "CertificateError",
    "Crashed",
    "Dropped",
    "DroppedError",
    "Event",
    "FieldTypeError",
    "FieldValue",
    "Flag",
    "FlowSettings",
    "Marker",
    "Message",
    "MessageTooLargeError",
    "NoReplyError",
    "OutboxSettings",
    "OutcomeUnknown",
    "OutcomeUnknownError",
    "OverflowingError",
    "Process",
    "ProcessSettings",
    "QueueLimits",
    "RegistrationError",
    "RouterClient",
    "SendBufferFullError",
    "ServiceError",
    "Severity",
    "Thread",
    "ThreadEndedError",
    "ThreadError",
    "UnavailableError",
]
