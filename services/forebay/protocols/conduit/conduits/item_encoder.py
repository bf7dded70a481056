"""Encoders that turn written items (payloads or messages) into numbered wire messages."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, TypeAlias, TypeVar

from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.messages import Data, WriteData
from forebay.protocols.conduit.wire.samples import encode_samples
from forebay.protocols.conduit.wire.vle import id_to_wire, vle_size

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.protocols.conduit.conduits.sequence_space import SequenceSpace
    from forebay.protocols.conduit.wire.messages import BatchData, ConduitClose, Declare, Migrate, Pull, Query, Reply

    Unnumbered: TypeAlias = BatchData | ConduitClose | Data | Declare | Migrate | Pull | Query | Reply | WriteData
    """A message whose sequence number is a placeholder."""

T_contra = TypeVar("T_contra", contravariant=True)


class ItemEncoder(Protocol[T_contra]):
    """Encodes one kind of item. The output for an item must be the same each time, except for the sequence number."""

    def encode(self, first: int, numbers: SequenceSpace, items: Sequence[T_contra]) -> list[bytes]:
        """Return one message per item, numbered from the unwrapped number `first`."""
        ...

    def largest(self, items: Sequence[T_contra], number: int) -> int:
        """Return the largest encoded size of any item, if a sequence number takes `number` bytes."""
        ...

    def message(self, item: T_contra) -> Data | WriteData | None:
        """Return an item as an unnumbered sample, or None if it cannot be fragmented."""
        ...


class SampleEncoder:
    """Encodes payloads of one resource or selection as SDATA."""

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
    """Encodes messages that lack only their sequence number."""

    __slots__ = ()

    def encode(self, first: int, numbers: SequenceSpace, items: Sequence[Unnumbered]) -> list[bytes]:  # noqa: D102
        return [_encoded(item, first + position & numbers.mask) for position, item in enumerate(items)]

    def largest(self, items: Sequence[Unnumbered], number: int) -> int:  # noqa: D102
        return max((len(_encoded(item, 0)) + number - 1 for item in items), default=0)

    def message(self, item: Unnumbered) -> Data | WriteData | None:  # noqa: D102
        return item if isinstance(item, (Data, WriteData)) else None


MESSAGE_ENCODER = MessageEncoder()
"""Shared instance; the class has no state."""


def _encoded(message: Unnumbered, number: int) -> bytes:
    out = bytearray()
    encode(out, message._replace(number=number))
    return bytes(out)
