"""Splitting and reassembly of samples larger than a datagram. A sample is delivered whole or not at all."""

from collections.abc import Callable
from typing import NamedTuple

from forebay.protocols.conduit.wire.messages import Data, Fragment, WriteData


class IncompleteSample(NamedTuple):
    """A partly received sample that can no longer be completed."""

    base: int
    """Sequence number of the first fragment."""
    total: int
    """Number of fragments announced by the sender."""
    received: int
    reason: str


def split_payload(payload: bytes, chunk_size: int) -> list[bytes]:
    """Split a payload into chunks of `chunk_size` bytes. The last one may be shorter."""
    return [payload[at : at + chunk_size] for at in range(0, len(payload), chunk_size)]


class Reassembler:
    """Reassembles a fragmented sample that one peer sends on one channel.

    Fragments must be added in sequence order. One sample of at most `limit` bytes is reassembled at a time. Its
    fragments have consecutive sequence numbers, so if any other message arrives between them, the sample cannot be
    completed. The callback `lost` is called once for each such sample.

    A complete sample is kept until `delivered` is called. If a subscriber refuses the sample, the sender retransmits
    only the last fragment, and the sample is then offered again.
    """

    __slots__ = ("_abandoned", "_limit", "_lost", "_mask", "_payload", "_received", "_series", "_whole")

    def __init__(self, limit: int, number_bits: int, lost: Callable[[IncompleteSample], None]) -> None:
        self._limit = limit
        self._mask = (1 << number_bits) - 1
        self._lost = lost
        self._payload = bytearray()
        self._received = 0
        self._series: Fragment | None = None
        """First fragment of the sample being reassembled."""
        self._abandoned: int | None = None
        """The first sequence number of the last sample whose reassembly was given up.

        Later fragments of that sample are dropped without reporting the loss again.
        """
        self._whole: Data | WriteData | None = None

    @property
    def busy(self) -> bool:
        """Whether a sample is being reassembled, or has been reassembled and is waiting to be delivered."""
        return self._series is not None

    def begins(self, fragment: Fragment) -> bool:
        """Return whether `fragment` is the first of its sample."""
        return fragment.number == fragment.base

    def add(self, fragment: Fragment) -> Data | WriteData | None:
        """Add the next fragment, and return the complete sample if this was its last fragment, or else None.

        The returned sample has the sequence number of its last fragment.
        """
        position = (fragment.number - fragment.base) & self._mask
        if self._whole is not None:
            if self._whole.number == fragment.number:
                return self._whole
            self._clear()
        if position == 0:
            self.interrupted()
            self._series, self._abandoned = fragment, None
        elif self._series is None or fragment.base != self._series.base:
            self._drop_orphan(fragment)
            return None
        return self._extend(self._series, fragment, position)

    def inner_left(self, previous: Fragment) -> int:
        """Return how many middle fragments of the sample are still to come after the fragment `previous`.

        Middle fragments are all but the sample's first and last. The result is 0 if `previous` is not the most recently
        added fragment, or if its size differs from that of the first fragment.
        """
        first = self._series
        if first is None or (previous.base, previous.total) != (first.base, first.total):
            return 0
        is_latest = (previous.number + 1 - first.base) & self._mask == self._received
        is_full = len(previous.chunk.payload) == len(first.chunk.payload)
        return max(0, first.total - 1 - self._received) if is_latest and is_full else 0

    def add_inner(self, chunks: bytes | memoryview, count: int) -> None:
        """Append the payloads of the next `count` fragments, none of which may be the sample's last.

        Each must have the size of the first fragment.
        """
        self._payload += chunks
        self._received += count

    def interrupted(self) -> None:
        """Abandon the partial sample, because another message arrived on the channel or the channel closed."""
        if self._whole is not None:
            self._clear()
        elif self._series is not None:
            self._abandon(self._series, "the remaining fragments did not arrive")

    def delivered(self) -> None:
        """Release the complete sample after its delivery."""
        self._clear()

    def _extend(self, first: Fragment, fragment: Fragment, position: int) -> Data | WriteData | None:
        problem = self._validate(first, fragment, position)
        if problem:
            self._abandon(first, problem)
            return None
        self._payload += fragment.chunk.payload
        self._received += 1
        if self._received < first.total:
            return None
        self._whole = fragment.chunk._replace(payload=bytes(self._payload))
        self._payload = bytearray()
        return self._whole

    def _validate(self, first: Fragment, fragment: Fragment, position: int) -> str:
        """Return the reason this fragment cannot continue the sample, or "" if it can."""
        size, chunk_size = len(fragment.chunk.payload), len(first.chunk.payload)
        if not 2 <= first.total <= self._mask:
            return f"invalid fragment count {first.total}"
        if chunk_size and chunk_size * (first.total - 1) >= self._limit:
            return f"the sample exceeds this node's limit of {self._limit} bytes"
        if position != self._received:
            return f"fragment {self._received} did not arrive"
        if fragment.total != first.total or size > chunk_size or (size < chunk_size and position != first.total - 1):
            return f"fragment {position} is inconsistent with the first fragment"
        if len(self._payload) + size > self._limit:
            return f"the sample exceeds this node's limit of {self._limit} bytes"
        return ""

    def _drop_orphan(self, fragment: Fragment) -> None:
        """Drop a fragment that cannot be used, because the earlier fragments of its sample are missing.

        The sample is reported as lost, unless that has been done already.
        """
        self.interrupted()
        if fragment.base != self._abandoned:
            self._abandoned = fragment.base
            self._lost(IncompleteSample(fragment.base, fragment.total, 0, "the first fragment did not arrive"))

    def _abandon(self, first: Fragment, reason: str) -> None:
        self._abandoned = first.base
        lost = IncompleteSample(first.base, first.total, self._received, reason)
        self._clear()
        self._lost(lost)

    def _clear(self) -> None:
        self._series, self._whole, self._received = None, None, 0
        self._payload = bytearray()
