"""Fragmentation of outgoing samples that are larger than a datagram, one sample at a time per conduit."""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import accumulate

from forebay.protocols.conduit.errors import SampleTooLargeError
from forebay.protocols.conduit.reliability.deferred_fragments import DeferredFragment, DeferredSeries
from forebay.protocols.conduit.reliability.item_encoder import MESSAGE_ENCODER, ItemEncoder
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.extension_codec import fragment_marker
from forebay.protocols.conduit.wire.fragments import split_payload
from forebay.protocols.conduit.wire.messages import MIN_RUN_CHUNK_BYTES, Data, WriteData
from forebay.protocols.conduit.wire.samples import encode_samples
from forebay.protocols.conduit.wire.vle import vle_size


class Fragmenter:
    """Splits one large sample at a time into fragments, within the size limits of a channel's receivers.

    A channel carries fragments only while every receiver has negotiated them, because fragments have sequence numbers
    and cannot be skipped. The maximum sample size is the smallest limit of any receiver.
    """

    __slots__ = ("_limit", "_name", "_numbers", "_own_limit", "_peer_limits", "_preferred", "_series", "end", "largest")

    def __init__(
        self, settings: ConduitSettings, marker: int, numbers: SequenceSpace, own_limit: int, end: int, preferred: int
    ) -> None:
        """Create the fragmenter of one channel. `end` is the channel's first sequence number.

        `marker` is the size in bytes of the channel ID that starts each datagram. `own_limit` is the maximum sample
        size while the channel has no receivers; 0 disables fragmentation. `preferred` is the datagram size above which
        a sample is fragmented. A sample that cannot be fragmented is sent whole, in a datagram of at most
        `settings.mtu` bytes.
        """
        self.largest = own_limit
        """Maximum size in bytes of a sample that this channel can send in fragments.

        It is 0 if the channel cannot use fragments.
        """
        self.end = end
        """The sequence number that follows the last fragment of the most recently fragmented sample."""
        self._limit, self._name = min((settings.mtu - marker, "mtu"), (settings.window_bytes, "window_bytes"))
        self._preferred = min(self._limit, preferred - marker)
        self._numbers = numbers
        self._own_limit = own_limit
        self._peer_limits: dict[int, int] = {}
        self._series: _FragmentSeries | DeferredSeries | None = None

    @property
    def unfinished(self) -> bool:
        """Whether some fragments of a large sample are still waiting for space in the transmit window.

        Other messages must wait behind them, because a sample's fragments need consecutive sequence numbers.
        """
        return self._series is not None

    @property
    def limit(self) -> int:
        """Maximum size of a message that is not fragmented."""
        return self._limit

    def join(self, peer: int, largest: int) -> None:
        """Add a receiver that accepts fragmented samples of up to `largest` bytes, or none if that is 0."""
        self._peer_limits[peer] = largest
        self._update_limit()

    def leave(self, peer: int) -> None:
        """Remove a receiver, so that its size limit no longer applies."""
        self._peer_limits.pop(peer, None)
        self._update_limit()

    def give_up(self) -> None:
        """Discard the remaining fragments of the current sample, because no receiver is left."""
        self._series = None

    def is_large[T](self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        """Return whether any item exceeds the preferred datagram size, and so may have to be split into fragments.

        Raises `SampleTooLargeError` if one cannot be sent at all.
        """
        size = encoder.largest(items, self._numbers.nbytes)
        if size <= self._preferred:
            return False
        for item in items:
            self._check(encoder, item)
        return True

    def fits[T](self, encoder: ItemEncoder[T], item: T) -> bool:
        """Return whether an item is sent in one datagram."""
        size = encoder.largest([item], self._numbers.nbytes)
        if size <= self._preferred or size > self._limit:
            return size <= self._limit
        message = encoder.message(item)
        if message is None:
            return True
        return not 0 < len(message.payload) <= min(self.largest, self._chunk_size(message) * self._numbers.mask)

    def fragment_all(self, message: Data | WriteData, first: int) -> list[bytes]:
        """Return all fragments of a sample, numbered from `first`."""
        return _FragmentSeries(message, self._chunk_size(message), first, self._numbers).take(
            self._numbers.mask, 1 << 62
        )

    def begin(self, message: Data | WriteData, first: int, *, deferred: bool = False) -> None:
        """Start splitting a sample into fragments, the first of which gets the sequence number `first`.

        With `deferred`, the fragments are encoded only when they are sent, so that several can be combined into one
        message. The option is ignored if the fragments are smaller than `MIN_RUN_CHUNK_BYTES`.
        """
        chunk_size, overhead = self._sizes(message)
        if deferred and chunk_size >= MIN_RUN_CHUNK_BYTES:
            self._series = DeferredSeries(message, chunk_size, overhead, first, self._numbers.mask)
        else:
            self._series = _FragmentSeries(message, chunk_size, first, self._numbers)
        self.end = first + self._series.count

    def take(self, count: int, nbytes: int) -> Sequence[bytes | DeferredFragment]:
        """Return the next fragments, at most `count` of them and `nbytes` in total."""
        series = self._series
        if series is None:
            return []
        taken = series.take(count, nbytes)
        if not series.left:
            self._series = None
        return taken

    def _check[T](self, encoder: ItemEncoder[T], item: T) -> None:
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
        return self._sizes(message)[0]

    def _sizes(self, message: Data | WriteData) -> tuple[int, int]:
        """Return the payload size of each fragment of a sample, and the maximum size of a fragment's headers.

        The payload size leaves room for the longest possible encoding of a sequence number.
        """
        out = bytearray()
        encode(out, message._replace(number=0, payload=b""))
        # `out` has one byte each for the number and the length; allow for their maximum sizes and for the marker.
        marker = 1 + 2 * self._numbers.nbytes
        overhead = marker + len(out) - 2 + self._numbers.nbytes + vle_size(self._limit)
        enough_numbers = (self._preferred - overhead) * self._numbers.mask >= len(message.payload)
        return (self._preferred if enough_numbers else self._limit) - overhead, overhead

    def _update_limit(self) -> None:
        self.largest = min(self._peer_limits.values(), default=self._own_limit)


class _FragmentSeries:
    """The fragments of one sample."""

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
        if len(self._chunks[self._position]) >= nbytes:
            return []
        # Encode few more than fit: their payloads alone take this much.
        count = min(count, 1 + nbytes // len(self._chunks[0]))
        taken = self._encoded(self._chunks[self._position : self._position + count])
        del taken[bisect_right(list(accumulate(map(len, taken))), nbytes) :]
        self._position += len(taken)
        return taken

    def _encoded(self, chunks: Sequence[bytes]) -> list[bytes]:
        message = self._message
        numbers = self._numbers
        first = self._base + self._position
        marker = fragment_marker(self._base & numbers.mask, self.count)
        # Unreliable fragments that leave faster would overrun their receiver sooner.
        if isinstance(message, Data) and message.reliable and message.prid is None and not message.s:
            return encode_samples(first, numbers.mask, message.rid, chunks, marker=marker)
        parts = [message._replace(payload=chunk) for chunk in chunks]
        return [marker + message for message in MESSAGE_ENCODER.encode(first, numbers, parts)]
