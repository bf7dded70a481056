"""Extra fields that identify the sender and its session in discovery and handshake messages.

The discovery message (SCOUT) carries the sender's peer ID. A peer that has restarted at the same address is therefore
recognized immediately.

The handshake messages (OPEN and ACCEPT) carry a session number, which increases with each session. It shows whether a
message is a duplicate or delayed, or whether the peer has lost its session and is starting a new one.

The fields are vendor-specific properties, which other implementations of the protocol ignore.
"""

from forebay.protocols.conduit.wire.messages import Properties
from forebay.protocols.conduit.wire.properties import property_value

PEER_ID = 33
"""The ID of the property that carries the sender's peer ID in a discovery message (SCOUT)."""
SESSION = 35
"""The ID of the property that carries the sender's session number in an OPEN or ACCEPT handshake message.

The number has 8 bytes, big-endian.
"""
CHALLENGE = 37
"""The ID of a property of the OPEN handshake message, whose value is random bytes.

If the receiver already has a session with the sender, the property asks it to continue that session at the address from
which the OPEN came.
"""
RESUME = 39
"""The ID of the property with which an ACCEPT handshake message continues an existing session.

Its value is the random challenge from the OPEN message, followed by the number under which the sender of the OPEN knows
the existing session.
"""
GROUP = 41
"""The ID of the property that names the sender's multicast group in an OPEN or ACCEPT handshake message."""
RELEVANT_ONLY = 43
"""The ID of the OPEN and ACCEPT property that asks a peer to send only relevant declarations.

For example, the node that sends this property is not told about the peer's publishers. The property has no value.
"""
CHALLENGE_BYTES = 8
SESSION_BYTES = 8
INCARNATION_BITS = 32
MASK = (1 << 8 * SESSION_BYTES) - 1


def with_session(properties: Properties, session: int) -> Properties:
    """Return the properties of an OPEN or ACCEPT message, plus one that carries the session number."""
    return (*properties, (SESSION, (session & MASK).to_bytes(SESSION_BYTES, "big")))


def resume_proof(challenge: bytes, session: int) -> bytes:
    """Encode the property that an ACCEPT message carries to resume an existing session.

    It repeats the random `challenge` from the peer's OPEN message, followed by the session's number.
    """
    return challenge + (session & MASK).to_bytes(SESSION_BYTES, "big")


def read_session(properties: Properties) -> int | None:
    """Return the sender's session number, or None if it is absent."""
    value = property_value(properties, SESSION)
    return int.from_bytes(value, "big") if value is not None and len(value) == SESSION_BYTES else None


def read_peer_id(properties: Properties) -> bytes | None:
    """Return the peer ID in a SCOUT, or None if it is absent."""
    return property_value(properties, PEER_ID)


def is_later(session: int, other: int) -> bool:
    """Return whether the session number `session` is newer than `other`, allowing for wraparound.

    Both numbers must have been chosen by the same node.
    """
    return 0 < (session - other & MASK) <= MASK >> 1


def session_incarnation(session: int | None) -> int | None:
    """Extract the incarnation from a session number, or return None if `session` is None.

    The incarnation is a number that tells apart the restarts of the node that chose the session number.
    """
    return None if session is None else session >> INCARNATION_BITS
