"""Tracks the sequence numbers by which queues detect a named publisher's duplicate messages.

One batch can contain messages from several publishers.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from forebay.store.queueing.publishing.held_keys import HeldKeys


@dataclass(slots=True)
class Numbering:
    """The deduplication state of one Publish stream whose publisher has a name and numbers its messages."""

    name: str
    key: bytes
    """The publisher's name, encoded as bytes."""
    taken_from: int
    """The sequence number at which this stream's unbroken series of accepted messages begins.

    Every message with this number or a higher one has been accepted by at least one queue. Messages with lower numbers
    may still be sent again.
    """
    verified: bool = False
    """Whether queues also compare checksums to detect this publisher's duplicates.

    If false, a message is a duplicate whenever the queue already has its sequence number.
    """
    held_keys: HeldKeys | None = None
    """The ordering keys for which this stream's messages are refused, because an earlier one was refused.

    It is None unless the client has asked for this with `keep_key_order`.
    """


@dataclass(slots=True, eq=False)
class NumberedRun:
    """A section of a batch with consecutive messages from one stream, whose publisher has a name for deduplication."""

    numbering: Numbering
    positions: range
    base: int
    """The offset that, added to a message's position in the batch, gives its sequence number."""
    untaken: Sequence[int] = ()
    """The ascending sequence numbers of the messages in this section of the batch that no queue has accepted.

    `MessageRouter` sets it.
    """
