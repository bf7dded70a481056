"""Samples that are larger than a datagram: cut into pieces, and put together again, whole or not at all."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.wire.vle import vle_size

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.conduit.core.wire.messages import Data, Fragment, WriteData


class IncompleteSample(NamedTuple):
    """A sample of which pieces came, and which will not come whole."""

    base: int
    """Number of its first piece."""
    total: int
    """In all, as the sender told."""
    received: int
    """Of them."""
    reason: str
    """For people."""


def split_payload(payload: bytes, chunk_size: int) -> list[bytes]:
    """Pieces of a payload of at most `chunk_size` octets each, all but the last of the same size."""
    return [payload[at : at + chunk_size] for at in range(0, len(payload), chunk_size)]


def marker_size(base: int, total: int) -> int:
    """Octets of the marker that goes before each piece."""
    return 1 + vle_size(base) + vle_size(total)


class Reassembler:
    """The pieces that came over one channel of one peer, which hands them over in the order of their numbers.

    It keeps those of one sample, of at most `limit` octets: the pieces of a sample have numbers without a gap, so
    whatever else comes between them shows that the rest was lost. Each loss is told once, to `lost`. A sample that is
    whole is kept until it was `delivered`, since its last piece comes again when its subscriber refuses it.
    """

    __slots__ = ("_abandoned", "_limit", "_lost", "_mask", "_payload", "_received", "_series", "_whole")

    def __init__(self, limit: int, number_bits: int, lost: Callable[[IncompleteSample], None]) -> None:
        self._limit = limit
        self._mask = (1 << number_bits) - 1
        self._lost = lost
        self._payload = bytearray()
        self._received = 0
        self._series: Fragment | None = None
        """The first piece of what is being put together."""
        self._abandoned: int | None = None
        """Number of the first piece of what was lost last: more of its pieces may come."""
        self._whole: Data | WriteData | None = None

    @property
    def busy(self) -> bool:
        """Whether a sample is kept, or pieces of one."""
        return self._series is not None

    def begins(self, fragment: Fragment) -> bool:
        """Whether that is the first piece of a sample."""
        return fragment.number == fragment.base

    def add(self, fragment: Fragment) -> Data | WriteData | None:
        """Take the next piece; the whole sample with the last one, under the number of that."""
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

    def interrupted(self) -> None:
        """Something else came over the channel, or it was closed: what was begun is lost."""
        if self._whole is not None:
            self._clear()
        elif self._series is not None:
            self._abandon(self._series, "the remaining fragments did not arrive")

    def delivered(self) -> None:
        """The sample was taken."""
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
        """Why the series can't be completed with this piece, if so."""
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
        """A piece of a sample whose beginning did not come, or which was given up."""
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
