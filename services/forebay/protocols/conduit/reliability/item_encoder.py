"""Encoders that turn written items (payloads or messages) into numbered wire messages."""

from collections.abc import Sequence
from typing import Protocol

from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import (
    BatchData,
    ConduitClose,
    Data,
    Declare,
    Migrate,
    Pull,
    Query,
    Reply,
    WriteData,
)
from forebay.protocols.conduit.wire.samples import encode_samples
from forebay.protocols.conduit.wire.vle import id_to_wire, vle_size

type Unnumbered = BatchData | ConduitClose | Data | Declare | Migrate | Pull | Query | Reply | WriteData
"""The type of a message that has yet to be given its sequence number.

The encoder assigns the number when it writes the message to a channel.
"""


class ItemEncoder[T](Protocol):
    """Turns items that are written to a channel, such as sample payloads, into encoded wire messages.

    Encoding the same item twice must give the same bytes, except for the sequence number.
    """

    def encode(self, first: int, numbers: SequenceSpace, items: Sequence[T]) -> list[bytes]:
        """Encode each item as a wire message, with consecutive sequence numbers starting at `first`.

        `first` is an unbounded number. `numbers` defines where sequence numbers wrap around on the wire.
        """
        ...

    def largest(self, items: Sequence[T], number: int) -> int:
        """Return the encoded size in bytes of the largest item. `number` is the size of a sequence number in bytes."""
        ...

    def message(self, item: T) -> Data | WriteData | None:
        """Return `item` as a sample message that can be split into fragments, or None if it cannot be split.

        The message has no sequence number yet.
        """
        ...


class SampleEncoder:
    """Encodes the payloads of one resource or selection as sample (SDATA) messages."""

    __slots__ = ("_overhead", "_reliable", "_rid")

    def __init__(self, rid: int, *, reliable: bool) -> None:
        self._rid = rid
        self._reliable = reliable
        self._overhead = 1 + vle_size(id_to_wire(rid))

    def encode(self, first: int, numbers: SequenceSpace, items: Sequence[bytes]) -> list[bytes]:  # noqa: D102
        return encode_samples(first, numbers.mask, self._rid, items, reliable=self._reliable)

    def largest(self, items: Sequence[bytes], number: int) -> int:  # noqa: D102
        return self.size(max(map(len, items), default=0), number)

    def message(self, item: bytes) -> Data:  # noqa: D102
        return Data(0, self._reliable, False, 0, self._rid, None, item)

    def size(self, payload: int, number: int) -> int:
        """Return the encoded size for a payload of `payload` bytes and a sequence number of `number` bytes."""
        return self._overhead + number + vle_size(payload) + payload


class MessageEncoder:
    """Encodes ready-made protocol messages, such as declarations, and assigns their sequence numbers."""

    __slots__ = ()

    def encode(self, first: int, numbers: SequenceSpace, items: Sequence[Unnumbered]) -> list[bytes]:  # noqa: D102
        return [_encoded(item, first + position & numbers.mask) for position, item in enumerate(items)]

    def largest(self, items: Sequence[Unnumbered], number: int) -> int:  # noqa: D102
        return max((len(_encoded(item, 0)) + number - 1 for item in items), default=0)

    def message(self, item: Unnumbered) -> Data | WriteData | None:  # noqa: D102
        return item if isinstance(item, (Data, WriteData)) else None


MESSAGE_ENCODER = MessageEncoder()
"""The shared `MessageEncoder`, which has no state."""


def _encoded(message: Unnumbered, number: int) -> bytes:
    out = bytearray()
    encode(out, message._replace(number=number))
    return bytes(out)
