"""Decoding of datagrams into messages. Malformed input is reported in the result and never raises."""

from collections.abc import Callable

from forebay.protocols.conduit.wire.declaration_codec import read_declaration
from forebay.protocols.conduit.wire.extension_codec import (
    read_batch,
    read_conduit_close,
    read_migrate,
    read_pull,
    read_query,
    read_reply,
    read_selective_ack,
)
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS
from forebay.protocols.conduit.wire.header import (
    ACCEPT,
    ACKNACK,
    BDATA,
    CLOSE,
    CONDUIT,
    CONDUIT_CLOSE,
    DECLARE,
    DISCARD,
    FRAGMENT,
    HELLO,
    ID_MASK,
    KEEPALIVE,
    MIGRATE,
    OPEN,
    PING,
    PONG,
    PULL,
    QUERY,
    REPLY,
    SACK,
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
    MAX_DISCARDED_RANGES,
    MAX_NACK_BITS,
    MAX_PEER_ID,
    MIN_RUN_CHUNK_BYTES,
    Accept,
    AckNack,
    Close,
    Data,
    Declare,
    DiscardAck,
    Fragment,
    FragmentRun,
    Hello,
    KeepAlive,
    Malformed,
    Message,
    Open,
    Ping,
    Pong,
    Properties,
    Scout,
    Synch,
    WriteData,
)
from forebay.protocols.conduit.wire.properties import read_properties
from forebay.protocols.conduit.wire.reader import Reader, UnreadableError
from forebay.protocols.conduit.wire.samples import read_samples

_LEASE_LIMIT = 1 << 32
_CONDUITS = 256


def decode(
    datagram: bytes | bytearray | memoryview, number_bits: int, long_conduit: int = -1
) -> tuple[list[Message], Malformed | None]:
    """Decode a datagram, and return its messages and the error that stopped decoding, if any.

    The messages before an error are valid. `number_bits` is the size of the session's sequence numbers, and a larger
    number is an error. The exception is the channel `long_conduit`, which uses 28 bits.

    A CONDUIT marker selects the channel for the rest of the datagram, as it does in the zhe C library. The protocol
    specification applies a marker to one message only. Because of that difference, senders never mix channels in a
    datagram.
    """
    data, numbers = bytes(datagram), 1 << number_bits
    messages: list[Message] = []
    reader = Reader(data, numbers)
    conduit = start = 0
    try:
        while (start := read_samples(data, start, conduit, numbers, messages)) < len(data):
            reader.at = start + 1
            head = data[start]
            if head & ID_MASK == CONDUIT:
                conduit = _read_conduit(reader, head)
                reader.numbers = numbers = 1 << (LONG_NUMBER_BITS if conduit == long_conduit else number_bits)
            else:
                messages.append(_read_message(reader, head, conduit))
            start = reader.at
    except UnreadableError as error:
        return messages, Malformed(start, str(error))
    return messages, None


def _read_conduit(reader: Reader, head: int) -> int:
    return 1 + (head >> 5 & 3) if head & Z else reader.vle("the conduit", _CONDUITS)


def _read_message(reader: Reader, head: int, conduit: int) -> Message:
    read = _READERS.get(head & ID_MASK)
    if read is None:
        raise UnreadableError(f"unknown message ID {head & ID_MASK}")
    return read(reader, head, conduit)


def _properties(reader: Reader, head: int) -> Properties:
    return read_properties(reader) if head & P else ()


def _locators(reader: Reader) -> tuple[str, ...]:
    return tuple(reader.text("a locator") for _ in range(reader.count("the count of locators")))


def _peer_id(reader: Reader) -> bytes:
    peer_id = reader.octets("the peer id")
    if not 0 < len(peer_id) <= MAX_PEER_ID:
        raise UnreadableError(f"the peer ID is {len(peer_id)} bytes long; expected 1 to {MAX_PEER_ID}")
    return peer_id


def _read_scout(reader: Reader, head: int, _conduit: int) -> Scout:
    return Scout(reader.vle("the mask"), _properties(reader, head))


def _read_hello(reader: Reader, head: int, _conduit: int) -> Hello:
    return Hello(reader.vle("the mask"), _locators(reader), _properties(reader, head))


def _read_open(reader: Reader, head: int, _conduit: int) -> Open:
    version, peer_id, lease = reader.octet("the version"), _peer_id(reader), reader.vle("the lease", _LEASE_LIMIT)
    return Open(version, peer_id, lease, _locators(reader), _properties(reader, head))


def _read_accept(reader: Reader, head: int, _conduit: int) -> Accept:
    opener, accepter, lease = _peer_id(reader), _peer_id(reader), reader.vle("the lease", _LEASE_LIMIT)
    return Accept(opener, accepter, lease, _properties(reader, head))


def _read_close(reader: Reader, _head: int, _conduit: int) -> Close:
    return Close(_peer_id(reader), reader.octet("the reason"))


def _read_synch(reader: Reader, head: int, conduit: int) -> Synch:
    number = reader.number()
    unacked = reader.vle("the count of samples", reader.numbers) if head & U else None
    return Synch(conduit, bool(head & R), bool(head & S), number, unacked)


def _read_acknack(reader: Reader, head: int, conduit: int) -> AckNack:
    number = reader.number()
    return AckNack(conduit, number, reader.low_bits("the mask", MAX_NACK_BITS) if head & M else None)


def _read_data(reader: Reader, head: int, conduit: int) -> Data:
    number, rid = reader.number(), reader.id("the id of a resource")
    prid = reader.id("the id of a resource") if head & A else None
    return Data(conduit, bool(head & R), bool(head & S), number, rid, prid, reader.octets("the payload"))


def _read_write_data(reader: Reader, head: int, conduit: int) -> WriteData:
    number, uri = reader.number(), reader.text("the URI")
    return WriteData(conduit, bool(head & R), bool(head & S), number, uri, reader.octets("the payload"))


def _read_declare(reader: Reader, head: int, conduit: int) -> Declare:
    number, count = reader.number(), reader.count("the count of declarations")
    declarations = tuple(read_declaration(reader) for _ in range(count))
    return Declare(conduit, bool(head & S), bool(head & C), number, declarations)


def _read_fragment(reader: Reader, head: int, conduit: int) -> Fragment | FragmentRun:
    """Decode one or more fragments of a large sample: a FRAGMENT header, and then the sample message."""
    base = reader.number()
    if not head & N:
        raise UnreadableError("the fragment has no fragment count")
    count = reader.vle("the fragment count", reader.numbers)
    if not head & M:
        return Fragment(base, count, _read_chunk(reader, conduit))
    run = FragmentRun(base, count, reader.vle("the fragment size"), _read_chunk(reader, conduit))
    if run.chunk_size < MIN_RUN_CHUNK_BYTES or run.length < 2 or not run.reliable:
        raise UnreadableError(f"a run needs two or more reliable fragments of at least {MIN_RUN_CHUNK_BYTES} bytes")
    return run


def _read_chunk(reader: Reader, conduit: int) -> Data | WriteData:
    head = reader.octet("the message after the fragment marker")
    if head & ID_MASK == SDATA:
        return _read_data(reader, head, conduit)
    if head & ID_MASK == WDATA:
        return _read_write_data(reader, head, conduit)
    raise UnreadableError(f"a message with ID {head & ID_MASK} cannot be fragmented")


def _read_discard(reader: Reader, marker: int, conduit: int) -> DiscardAck:
    """Decode a DISCARD message: the ranges of samples that no subscriber received, then an acknowledgement."""
    ranges: list[tuple[int, int]] = []
    first = 0
    for _ in range(reader.vle("the count of ranges", MAX_DISCARDED_RANGES + 1)):
        stop = first - reader.vle("the gap after a range", reader.numbers)
        first = stop - reader.vle("the length of a range", reader.numbers)
        if first == stop:
            raise UnreadableError("a range of discarded samples is empty")
        ranges.insert(0, (first, stop))
    is_loss = bool(marker & L)
    head = reader.octet("the message after the discard marker")
    if head & ID_MASK == ACKNACK:
        return DiscardAck(_read_acknack(reader, head, conduit), tuple(ranges), is_loss)
    if head & ID_MASK == SACK:
        return DiscardAck(read_selective_ack(reader, head, conduit), tuple(ranges), is_loss)
    raise UnreadableError(f"the message after the discard marker has ID {head & ID_MASK}, and is no acknowledgement")


_READERS: dict[int, Callable[[Reader, int, int], Message]] = {
    SCOUT: _read_scout,
    HELLO: _read_hello,
    OPEN: _read_open,
    ACCEPT: _read_accept,
    CLOSE: _read_close,
    DECLARE: _read_declare,
    SDATA: _read_data,
    BDATA: read_batch,
    WDATA: _read_write_data,
    QUERY: read_query,
    PULL: read_pull,
    PING: lambda reader, _head, _conduit: Ping(reader.vle("the hash")),
    PONG: lambda reader, _head, _conduit: Pong(reader.vle("the hash")),
    SYNCH: _read_synch,
    ACKNACK: _read_acknack,
    KEEPALIVE: lambda reader, _head, _conduit: KeepAlive(_peer_id(reader)),
    CONDUIT_CLOSE: read_conduit_close,
    FRAGMENT: _read_fragment,
    MIGRATE: read_migrate,
    REPLY: read_reply,
    SACK: read_selective_ack,
    DISCARD: _read_discard,
}
