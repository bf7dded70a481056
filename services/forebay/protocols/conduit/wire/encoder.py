"""Encoding of messages into datagrams.

Messages are appended without a conduit marker, because a datagram belongs to one conduit and starts with its marker.
Field values are not validated: they come from this node and must be within the bounds given in `messages`.
"""

from collections.abc import Callable
from typing import Any

from forebay.protocols.conduit.wire.declaration_codec import write_declaration
from forebay.protocols.conduit.wire.extension_codec import (
    encode_batch,
    encode_conduit_close,
    encode_migrate,
    encode_pull,
    encode_query,
    encode_reply,
    encode_selective_ack,
    fragment_marker,
)
from forebay.protocols.conduit.wire.header import (
    ACCEPT,
    ACKNACK,
    CLOSE,
    CONDUIT,
    DECLARE,
    DISCARD,
    FRAGMENT,
    HELLO,
    KEEPALIVE,
    OPEN,
    PING,
    PONG,
    SCOUT,
    SDATA,
    SYNCH,
    WDATA,
    A,
    C,
    L,
    M,
    N,
    P,
    R,
    S,
    U,
    Z,
)
from forebay.protocols.conduit.wire.messages import (
    Accept,
    AckNack,
    BatchData,
    Close,
    ConduitClose,
    Data,
    Declare,
    DiscardAck,
    Fragment,
    FragmentRun,
    Hello,
    KeepAlive,
    Message,
    Migrate,
    Open,
    Ping,
    Pong,
    Properties,
    Pull,
    Query,
    Reply,
    Scout,
    SelectiveAck,
    Synch,
    WriteData,
)
from forebay.protocols.conduit.wire.properties import write_properties
from forebay.protocols.conduit.wire.vle import id_to_wire, vle

COMPACT_CONDUITS = range(1, 5)
"""The channel numbers that can be encoded in a single byte at the start of a datagram."""


def encode(out: bytearray, message: Message) -> None:
    """Encode a protocol message of any type, and append it to `out`."""
    _ENCODERS[type(message)](out, message)


def conduit_marker(conduit: int) -> bytes:
    """Return the prefix that tells the receiver which channel (conduit) a datagram belongs to.

    `conduit` is the channel number, from 0 to 255. The prefix is empty for channel 0.
    """
    if conduit in COMPACT_CONDUITS:
        return bytes((CONDUIT | Z | conduit - 1 << 5,))
    return bytes((CONDUIT,)) + vle(conduit) if conduit else b""


def encode_scout(out: bytearray, message: Scout) -> None:
    """Append a SCOUT."""
    out.append(_with_properties(SCOUT, message.properties))
    out += vle(message.mask)
    _end(out, message.properties)


def encode_hello(out: bytearray, message: Hello) -> None:
    """Append a HELLO."""
    out.append(_with_properties(HELLO, message.properties))
    out += vle(message.mask)
    _write_locators(out, message.locators)
    _end(out, message.properties)


def encode_open(out: bytearray, message: Open) -> None:
    """Append an OPEN."""
    out += bytes((_with_properties(OPEN, message.properties), message.version))
    _write_octets(out, message.peer_id)
    out += vle(message.lease)
    _write_locators(out, message.locators)
    _end(out, message.properties)


def encode_accept(out: bytearray, message: Accept) -> None:
    """Append an ACCEPT."""
    out.append(_with_properties(ACCEPT, message.properties))
    _write_octets(out, message.opener)
    _write_octets(out, message.accepter)
    out += vle(message.lease)
    _end(out, message.properties)


def encode_close(out: bytearray, message: Close) -> None:
    """Append a CLOSE."""
    out.append(CLOSE)
    _write_octets(out, message.peer_id)
    out.append(message.reason)


def encode_keepalive(out: bytearray, message: KeepAlive) -> None:
    """Append a KEEPALIVE."""
    out.append(KEEPALIVE)
    _write_octets(out, message.peer_id)


def encode_ping(out: bytearray, message: Ping) -> None:
    """Append a PING."""
    out.append(PING)
    out += vle(message.hash)


def encode_pong(out: bytearray, message: Pong) -> None:
    """Append a PONG."""
    out.append(PONG)
    out += vle(message.hash)


def encode_synch(out: bytearray, message: Synch) -> None:
    """Append to `out` a SYNCH message, which tells the receiver the sender's next sequence number."""
    out.append(SYNCH | R * message.reliable | S * message.s | U * (message.unacked is not None))
    out += vle(message.number)
    if message.unacked is not None:
        out += vle(message.unacked)


def encode_acknack(out: bytearray, message: AckNack) -> None:
    """Append to `out` an acknowledgement (ACKNACK), which may also request retransmissions."""
    out.append(ACKNACK | M * (message.mask is not None))
    out += vle(message.number)
    if message.mask is not None:
        out += vle(message.mask)


def encode_data(out: bytearray, message: Data) -> None:
    """Append to `out` one sample that names its resource by numeric ID (an SDATA message).

    Use `samples.encode_samples` to encode many samples.
    """
    out.append(SDATA | R * message.reliable | S * message.s | A * (message.prid is not None))
    out += vle(message.number) + vle(id_to_wire(message.rid))
    if message.prid is not None:
        out += vle(id_to_wire(message.prid))
    _write_octets(out, message.payload)


def encode_write_data(out: bytearray, message: WriteData) -> None:
    """Append to `out` one sample that names its resource by URI (a WDATA message)."""
    out.append(WDATA | R * message.reliable | S * message.s)
    out += vle(message.number)
    _write_octets(out, message.uri.encode("latin-1"))
    _write_octets(out, message.payload)


def encode_declare(out: bytearray, message: Declare) -> None:
    """Append a DECLARE."""
    out.append(DECLARE | S * message.s | C * message.committed)
    out += vle(message.number) + vle(len(message.declarations))
    for declaration in message.declarations:
        write_declaration(out, declaration)


def encode_fragment(out: bytearray, message: Fragment) -> None:
    """Append to `out` one fragment of a large sample, preceded by a FRAGMENT header."""
    out += fragment_marker(message.base, message.total)
    encode(out, message.chunk)


def encode_fragment_run(out: bytearray, message: FragmentRun) -> None:
    """Append to `out` several consecutive fragments of a large sample, preceded by a single FRAGMENT header."""
    out.append(FRAGMENT | N | M)
    out += vle(message.base) + vle(message.total) + vle(message.chunk_size)
    encode(out, message.chunks)


def _with_properties(message_id: int, properties: Properties) -> int:
    return message_id | P if properties else message_id


def _end(out: bytearray, properties: Properties) -> None:
    if properties:
        write_properties(out, properties)


def _write_octets(out: bytearray, octets: bytes) -> None:
    out += vle(len(octets))
    out += octets


def _write_locators(out: bytearray, locators: tuple[str, ...]) -> None:
    out += vle(len(locators))
    for locator in locators:
        _write_octets(out, locator.encode("latin-1"))


def _encode_discard(out: bytearray, message: DiscardAck) -> None:
    out.append(DISCARD | L * message.is_loss)
    out += vle(len(message.ranges))
    following = 0
    for first, stop in reversed(message.ranges):
        out += vle(following - stop) + vle(stop - first)
        following = first
    encode(out, message.ack)


_ENCODERS: dict[type, Callable[[bytearray, Any], None]] = {
    Scout: encode_scout,
    Hello: encode_hello,
    Open: encode_open,
    Accept: encode_accept,
    Close: encode_close,
    KeepAlive: encode_keepalive,
    Ping: encode_ping,
    Pong: encode_pong,
    Synch: encode_synch,
    AckNack: encode_acknack,
    SelectiveAck: encode_selective_ack,
    DiscardAck: _encode_discard,
    Data: encode_data,
    WriteData: encode_write_data,
    Declare: encode_declare,
    BatchData: encode_batch,
    Pull: encode_pull,
    Query: encode_query,
    Reply: encode_reply,
    ConduitClose: encode_conduit_close,
    Migrate: encode_migrate,
    Fragment: encode_fragment,
    FragmentRun: encode_fragment_run,
}
