"""Notices to a thread that a message it sent was not delivered, or that a process has crashed."""

from dataclasses import dataclass
from typing import NamedTuple

from forebay.protocols.router.message import Marker
from forebay.protocols.router.skal import OUTCOME_UNKNOWN


class Failure(NamedTuple):
    """The reason why a sent message failed: a code such as `skal-drop-no-recipient`, and a description."""

    notice: str
    extra: str
    """A human-readable description of where and why the message failed."""
    handler_error: bool = False
    """See `Dropped.handler_error`."""
    is_conclusive: bool = False
    """Whether the recipient knows that no retransmitted copy of the message can have another outcome."""


@dataclass(frozen=True)
class Dropped:
    """A message that this thread sent was dropped. It was not handled and never will be, so it can be sent again."""

    name: str
    """A code for the reason of the drop, such as `skal-drop-no-recipient`."""
    original_marker: Marker
    """The ID of the dropped message, as `Thread.send` returned it."""
    recipient: str
    """The intended recipient, as `name@domain`."""
    extra: str
    """A human-readable description of where and why the message was dropped."""
    handler_error: bool = False
    """With `skal-drop-rejected`, whether the recipient's handler raised an exception or is missing.

    It is False if the recipient called `reject`.
    """


@dataclass(frozen=True)
class OutcomeUnknown:
    """A message that this thread sent may or may not have been handled. Sending it again can duplicate it."""

    original_marker: Marker
    """The ID of the message in question, as `Thread.send` returned it."""
    recipient: str
    """The address to which the message was sent, as `name@domain`."""
    extra: str
    """Human-readable location and cause of the failure."""
    name: str = OUTCOME_UNKNOWN


@dataclass(frozen=True)
class Crashed:
    """A process in this or any linked domain has crashed."""

    process: str
    """Name of the process."""
    threads: tuple[str, ...]
    """The crashed threads, as `name@domain`."""
    reason: str
    """The way the crash was detected: `link closed` or `no heartbeat`."""
    name: str = "skal-process-crashed"


Undelivered = Dropped | OutcomeUnknown
Event = Dropped | OutcomeUnknown | Crashed


def undelivered(failure: Failure, marker: Marker, recipient: str) -> Undelivered:
    """Return the event that reports a message's failure."""
    if failure.notice == OUTCOME_UNKNOWN:
        return OutcomeUnknown(marker, recipient, failure.extra)
    return Dropped(failure.notice, marker, recipient, failure.extra, failure.handler_error)
