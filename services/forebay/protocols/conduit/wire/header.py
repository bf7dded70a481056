"""Constants for the first byte of a message, which has a five-bit message ID and three flag bits.

The ID is in the low bits. Each flag is named by a letter, and its meaning depends on the message type, so several
constants have the same value. Flag bits that a message type does not use are sent as zero and ignored on receipt.
"""

from typing import Final

ID_MASK: Final = 0x1F

S: Final = 0x20
"""Header flag that requests an immediate acknowledgement.

It applies to SYNCH, and to all messages with a sequence number except MIGRATE.
"""
M: Final = 0x20
"""A header flag with two meanings.

In an acknowledgement (ACKNACK), a bitmap of samples to retransmit follows. In a FRAGMENT message, the message holds
several fragments.
"""
P: Final = 0x20
"""Flag of session messages and declarations meaning that properties follow."""
I: Final = 0x20  # noqa: E741 (the protocol's name)
"""Header flag of a MIGRATE message, which moves a sender's traffic to another channel.

If it is set, only the samples with one resource or pattern ID move.
"""
H: Final = 0x20
"""Header flag of a selective acknowledgement (SACK) that asks the sender to pause.

It is set while a subscriber on the receiving node is refusing samples.
"""
L: Final = 0x20
"""Flag of a DISCARD message meaning that the samples were dropped because the subscriber is closing."""
R: Final = 0x40
"""Flag of data messages and SYNCH that selects the reliable channel."""
C: Final = 0x40
"""Header flag of a DECLARE message whose declarations take effect at once, without a transaction."""
N: Final = 0x40
"""Header flag that announces a count field.

In a PULL message, that is the maximum number of samples. In a FRAGMENT message, it is the number of fragments.
"""
Z: Final = 0x80
"""Header flag of the CONDUIT prefix, which gives a datagram's channel number.

If it is set, the number is contained in the header byte itself.
"""
A: Final = 0x80
"""Header flag of a sample message that has two IDs.

The first is the ID that the receiver subscribed to. The second is the ID of the resource that the sample was published
under.
"""
O: Final = 0x20  # noqa: E741 (flags have one-letter names)
"""Header flag of a signed (AUTHENTICATED) datagram that only one particular peer may accept."""
U: Final = 0x80
"""Header flag of a sender's status message (SYNCH) that includes a count of unacknowledged samples."""
F: Final = 0x80
"""Flag of PULL and REPLY that marks the final message."""
G: Final = 0x80
"""Flag of selection and binding declarations meaning that the ID is valid for all nodes."""

SCOUT: Final = 1
HELLO: Final = 2
OPEN: Final = 3
ACCEPT: Final = 4
CLOSE: Final = 5
DECLARE: Final = 6
SDATA: Final = 7
BDATA: Final = 8
WDATA: Final = 9
QUERY: Final = 10
PULL: Final = 11
PING: Final = 12
PONG: Final = 13
SYNCH: Final = 14
ACKNACK: Final = 15
KEEPALIVE: Final = 16
CONDUIT_CLOSE: Final = 17
FRAGMENT: Final = 18
CONDUIT: Final = 19
MIGRATE: Final = 20
REPLY: Final = 25
"""Forebay extension: the reply to a QUERY, which the protocol leaves undefined."""
AUTHENTICATED: Final = 26
"""Forebay extension: an authenticated datagram; see `authentication`."""
SACK: Final = 27
"""Forebay extension: a selective acknowledgement."""
DISCARD: Final = 28
"""The ID of the message that tells a sender which samples arrived but reached no subscriber.

This Forebay extension is sent directly before the acknowledgement of those samples.
"""

EXTENSION_IDS: Final = frozenset(
    {BDATA, QUERY, PULL, CONDUIT_CLOSE, FRAGMENT, MIGRATE, REPLY, AUTHENTICATED, SACK, DISCARD}
)
"""The IDs of the message types that belong to protocol extensions.

A device that runs the zhe C library resets its session if it receives one.
"""
