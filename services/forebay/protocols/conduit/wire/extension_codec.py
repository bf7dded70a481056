"""Encodes and decodes the messages that may be used only with negotiated protocol extensions.

Examples are queries, pull requests and selective acknowledgements.
"""

from forebay.protocols.conduit.wire.header import (
    BDATA,
    CONDUIT_CLOSE,
    FRAGMENT,
    MIGRATE,
    PULL,
    QUERY,
    REPLY,
    SACK,
    A,
    F,
    H,
    I,
    N,
    R,
    S,
)
from forebay.protocols.conduit.wire.messages import (
    MAX_HELD_RANGES,
    BatchData,
    ConduitClose,
    Migrate,
    Pull,
    Query,
    Reply,
    SelectiveAck,
)
from forebay.protocols.conduit.wire.reader import Reader
from forebay.protocols.conduit.wire.vle import id_to_wire, vle


def read_batch(reader: Reader, head: int, conduit: int) -> BatchData:
    """Decode a batch of samples (a BDATA message), whose first byte `head` has already been read."""
    number, rid = reader.number(), reader.id("the id of a resource")
    count = reader.count("the count of samples")
    if not head & A:
        payloads = tuple(reader.octets("a payload") for _ in range(count))
        return BatchData(conduit, bool(head & R), bool(head & S), number, rid, None, payloads)
    samples = [(reader.id("the id of a resource"), reader.octets("a payload")) for _ in range(count)]
    prids = tuple(prid for prid, _ in samples)
    return BatchData(
        conduit, bool(head & R), bool(head & S), number, rid, prids, tuple(payload for _, payload in samples)
    )


def read_pull(reader: Reader, head: int, conduit: int) -> Pull:
    """Read the body of a PULL."""
    number, rid = reader.number(), reader.id("the id of a resource")
    limit = reader.vle("the count of samples") if head & N else None
    return Pull(conduit, bool(head & S), bool(head & F), number, rid, limit)


def read_query(reader: Reader, head: int, conduit: int) -> Query:
    """Read the body of a QUERY."""
    number, query = reader.number(), reader.vle("the id of a query")
    return Query(conduit, bool(head & S), number, query, reader.text("the URI"), reader.octets("the payload"))


def read_reply(reader: Reader, head: int, conduit: int) -> Reply:
    """Read the body of a REPLY."""
    number, query = reader.number(), reader.vle("the id of a query")
    uri, payload = reader.text("the URI"), reader.octets("the payload")
    return Reply(conduit, bool(head & S), bool(head & F), number, query, uri, payload)


def read_conduit_close(reader: Reader, head: int, conduit: int) -> ConduitClose:
    """Decode the message that closes a channel (CONDUIT_CLOSE), whose first byte `head` has already been read."""
    return ConduitClose(conduit, bool(head & S), reader.number())


def read_migrate(reader: Reader, head: int, conduit: int) -> Migrate:
    """Decode a MIGRATE message, which moves a sender's samples to another channel.

    Its first byte, `head`, has already been read.
    """
    number, old = reader.number(), reader.vle("the old conduit", 256)
    rid = reader.id("the id of a resource") if head & I else None
    return Migrate(conduit, number, old, rid, reader.number(), reader.number())


def read_selective_ack(reader: Reader, head: int, conduit: int) -> SelectiveAck:
    """Read the body of a SACK."""
    number, announced = reader.number(), reader.vle("the count of announced samples", reader.numbers)
    held, stop = [], 0
    for _ in range(reader.vle("the count of ranges", MAX_HELD_RANGES + 1)):
        first = stop + reader.vle("the gap before a range", reader.numbers)
        stop = first + reader.vle("the length of a range", reader.numbers)
        held.append((first, stop))
    return SelectiveAck(conduit, number, bool(head & H), announced, tuple(held))


def encode_selective_ack(out: bytearray, message: SelectiveAck) -> None:
    """Append a SACK."""
    out.append(SACK | H * message.paused)
    out += vle(message.number) + vle(message.announced) + vle(len(message.held))
    previous = 0
    for first, stop in message.held:
        out += vle(first - previous) + vle(stop - first)
        previous = stop


def encode_batch(out: bytearray, message: BatchData) -> None:
    """Append to `out` a batch of samples that share one sequence number (a BDATA message)."""
    out.append(BDATA | R * message.reliable | S * message.s | A * (message.prids is not None))
    out += vle(message.number) + vle(id_to_wire(message.rid)) + vle(len(message.payloads))
    prids = [b""] * len(message.payloads) if message.prids is None else [vle(id_to_wire(rid)) for rid in message.prids]
    for prid, payload in zip(prids, message.payloads, strict=True):
        out += prid + vle(len(payload)) + payload


def encode_pull(out: bytearray, message: Pull) -> None:
    """Append a PULL."""
    out.append(PULL | S * message.s | F * message.final | N * (message.limit is not None))
    out += vle(message.number) + vle(id_to_wire(message.rid))
    if message.limit is not None:
        out += vle(message.limit)


def encode_query(out: bytearray, message: Query) -> None:
    """Append a QUERY."""
    out.append(QUERY | S * message.s)
    out += vle(message.number) + vle(message.query)
    _write_sample(out, message.uri, message.payload)


def encode_reply(out: bytearray, message: Reply) -> None:
    """Append a REPLY."""
    out.append(REPLY | S * message.s | F * message.final)
    out += vle(message.number) + vle(message.query)
    _write_sample(out, message.uri, message.payload)


def encode_conduit_close(out: bytearray, message: ConduitClose) -> None:
    """Append a CONDUIT_CLOSE."""
    out.append(CONDUIT_CLOSE | S * message.s)
    out += vle(message.number)


def encode_migrate(out: bytearray, message: Migrate) -> None:
    """Append a MIGRATE."""
    out.append(MIGRATE | I * (message.rid is not None))
    out += vle(message.number) + vle(message.old)
    if message.rid is not None:
        out += vle(id_to_wire(message.rid))
    out += vle(message.reliable_next) + vle(message.unreliable_next)


def fragment_marker(base: int, total: int) -> bytes:
    """Return the FRAGMENT header that precedes each fragment of a large sample.

    `base` is the sequence number of the sample's first fragment, and `total` is the number of fragments.
    """
    return bytes((FRAGMENT | N,)) + vle(base) + vle(total)


def _write_sample(out: bytearray, uri: str, payload: bytes) -> None:
    out += vle(len(uri)) + uri.encode("latin-1") + vle(len(payload)) + payload
