"""Samples that are larger than a datagram, on their way out over one conduit in pieces, one sample after the other."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from forebay.conduit.core.errors import SampleTooLargeError
from forebay.conduit.core.wire.encoder import encode, encode_fragment
from forebay.conduit.core.wire.fragments import split_payload
from forebay.conduit.core.wire.messages import Fragment
from forebay.conduit.core.wire.vle import vle_size

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.conduit.core.conduits.item_encoder import ItemEncoder
    from forebay.conduit.core.conduits.sequence_space import SequenceSpace
    from forebay.conduit.core.conduits.settings import ConduitSettings
    from forebay.conduit.core.wire.messages import Data, WriteData

T = TypeVar("T")


class Fragmenter:
    """Knows what members take, and keeps the one sample of which not all pieces are in the window.

    A conduit to several peers carries pieces only while each of its members has agreed on them: they are numbered, so
    nobody could pass over them. The largest sample is then the smallest that any of them takes.
    """

    __slots__ = ("_limit", "_name", "_numbers", "_own_limit", "_peer_limits", "_series", "end", "largest")

    def __init__(
        self, settings: ConduitSettings, marker: int, numbers: SequenceSpace, own_limit: int, end: int
    ) -> None:
        """`marker`: octets that a datagram begins with; `own_limit`: of the largest sample that goes in pieces while there
        are no members, 0: none does; `end` is where numbers begin.
        """
        self.largest = own_limit
        """Octets of payload of the largest sample that goes in pieces; 0: none does."""
        self.end = end
        """The number after the last piece so far."""
        self._limit, self._name = min((settings.mtu - marker, "mtu"), (settings.window_octets, "window_octets"))
        self._numbers = numbers
        self._own_limit = own_limit
        self._peer_limits: dict[int, int] = {}
        self._series: _FragmentSeries | None = None

    @property
    def unfinished(self) -> bool:
        """Whether pieces of a sample wait for room in the window: nothing else may take a number before them."""
        return self._series is not None

    def join(self, peer: int, largest: int) -> None:
        """A peer takes samples of so many octets in pieces; 0: it takes no pieces."""
        self._peer_limits[peer] = largest
        self._update_limit()

    def leave(self, peer: int) -> None:
        """It is a member no more."""
        self._peer_limits.pop(peer, None)
        self._update_limit()

    def give_up(self) -> None:
        """Nobody is there any more for the rest of the sample that goes out."""
        self._series = None

    def is_large(self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        """Whether an item does not fit into a datagram. Raises `SampleTooLargeError` when one can't go at all."""
        size = encoder.largest(items, self._numbers.nbytes)
        if size <= self._limit:
            return False
        for item in items:
            self._check(encoder, item)
        return True

    def fits(self, encoder: ItemEncoder[T], item: T) -> bool:
        """Whether an item fits into one datagram."""
        return encoder.largest([item], self._numbers.nbytes) <= self._limit

    def fragment_all(self, message: Data | WriteData, first: int) -> list[bytes]:
        """All pieces of a sample, with the numbers from `first` on."""
        return _FragmentSeries(message, self._chunk_size(message), first, self._numbers).take(
            self._numbers.mask, 1 << 62
        )

    def begin(self, message: Data | WriteData, first: int) -> None:
        """A sample is to go in pieces, with the numbers from `first` on."""
        self._series = _FragmentSeries(message, self._chunk_size(message), first, self._numbers)
        self.end = first + self._series.count

    def take(self, count: int, nbytes: int) -> list[bytes]:
        """The next pieces, at most so many, and of so many octets together."""
        series = self._series
        if series is None:
            return []
        taken = series.take(count, nbytes)
        if not series.left:
            self._series = None
        return taken

    def _check(self, encoder: ItemEncoder[T], item: T) -> None:
        size = encoder.largest([item], self._numbers.nbytes)
        if size <= self._limit:
            return
        message = encoder.message(item)
        chunk_size = self._chunk_size(message) if message else 0
        if message is None or not self.largest or chunk_size < 1:
            raise SampleTooLargeError(size, self._limit, self._name)
        limit = min(self.largest, chunk_size * self._numbers.mask)
        if len(message.payload) > limit:
            raise SampleTooLargeError(len(message.payload), limit, "largest_sample")

    def _chunk_size(self, message: Data | WriteData) -> int:
        """Octets of payload of one piece, whatever its numbers are."""
        out = bytearray()
        encode(out, message._replace(number=0, payload=b""))
        # The number and the length have an octet each in that, here they may have more. Before it goes the marker.
        marker = 1 + 2 * self._numbers.nbytes
        return self._limit - marker - (len(out) - 2 + self._numbers.nbytes + vle_size(self._limit))

    def _update_limit(self) -> None:
        self.largest = min(self._peer_limits.values(), default=self._own_limit)


class _FragmentSeries:
    """The pieces of one sample."""

    __slots__ = ("_base", "_chunks", "_message", "_numbers", "_position", "count")

    def __init__(self, message: Data | WriteData, chunk_size: int, base: int, numbers: SequenceSpace) -> None:
        self._message = message
        self._numbers = numbers
        self._base = base
        self._chunks = split_payload(message.payload, chunk_size)
        self._position = 0
        self.count = len(self._chunks)

    @property
    def left(self) -> int:
        return self.count - self._position

    def take(self, count: int, nbytes: int) -> list[bytes]:
        taken: list[bytes] = []
        for chunk in self._chunks[self._position : self._position + count]:
            message = self._encoded(self._position, chunk)
            nbytes -= len(message)
            if nbytes < 0:
                break
            taken.append(message)
            self._position += 1
        return taken

    def _encoded(self, position: int, chunk: bytes) -> bytes:
        mask, out = self._numbers.mask, bytearray()
        numbered = self._message._replace(number=self._base + position & mask, payload=chunk)
        encode_fragment(out, Fragment(self._base & mask, self.count, numbered))
        return bytes(out)
