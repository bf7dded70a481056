"""Constants for the first octet of a message: the message ID in the low five bits and three flags above it.

The protocol names flags per message, so several letters share a bit. Flags that a message does not define are sent as
zero and ignored on receipt.
"""

from typing import Final

ID_MASK: Final = 0x1F

S: Final = 0x20
"""Numbered messages and SYNCH: acknowledge immediately."""
M: Final = 0x20
"""ACKNACK: a mask follows. FRAGMENT: the message holds many fragments."""
P: Final = 0x20
"""Session messages and declarations: properties follow."""
I: Final = 0x20  # noqa: E741 (the protocol's name)
"""MIGRATE: only one resource or selection moves."""
H: Final = 0x20
"""SACK: a subscriber refuses samples, so the sender must hold back new ones."""
L: Final = 0x20
"""DISCARD: the subscriber of the samples is closing."""
R: Final = 0x40
"""Data and SYNCH: the reliable channel."""
C: Final = 0x40
"""DECLARE: already committed."""
N: Final = 0x40
"""PULL and FRAGMENT: a count follows."""
Z: Final = 0x80
"""CONDUIT: the compact form."""
A: Final = 0x80
"""Data: the ID of the written resource follows the ID that matched."""
O: Final = 0x20  # noqa: E741 (flags have one-letter names)
"""AUTHENTICATED: addressed to a single peer."""
U: Final = 0x80
"""SYNCH: the count of unacknowledged samples follows."""
F: Final = 0x80
"""PULL and REPLY: final message."""
G: Final = 0x80
"""SELECTION and BINDID: the selection id is valid for all nodes."""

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
"""Forebay extension: lists the samples that the following acknowledgement covers, but that no subscriber took."""

EXTENSION_IDS: Final = frozenset(
    {BDATA, QUERY, PULL, CONDUIT_CLOSE, FRAGMENT, MIGRATE, REPLY, AUTHENTICATED, SACK, DISCARD}
)
"""Messages that require negotiated extras. zhe resets the session on receiving one."""
