"""Reads the datagrams that only continue a stream of reliable samples, without an object for each sample.

Once a message is decoded, the header of the next one is predictable, and comparing costs less than decoding. A run
ends before the first datagram that holds anything else, which is left to `decoder`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.wire.encoder import conduit_marker
from forebay.protocols.conduit.wire.extension_codec import fragment_marker
from forebay.protocols.conduit.wire.header import SDATA, R, S
from forebay.protocols.conduit.wire.vle import MORE, id_to_wire, vle

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from forebay.protocols.conduit.wire.messages import Data

_HEAD = SDATA | R
_ASKING_HEAD = _HEAD | S


def read_sample_run(datagrams: Iterable[bytes], previous: Data, mask: int) -> Iterator[tuple[list[bytes], bool]]:  # noqa: C901 (a loop without calls)
    """Read the leading datagrams that hold only the samples after `previous`. Numbers wrap at `mask`.

    Yield the payloads of each, and whether it requests an acknowledgement.
    """
    marker, wire_id = conduit_marker(previous.conduit), vle(id_to_wire(previous.rid))
    first = previous.number + 1
    octet = block_end = rest_size = 0
    rest = b""
    for data in datagrams:
        at, size = len(marker), len(data)
        if size == at or not data.startswith(marker):
            return
        payloads: list[bytes] = []
        asked = False
        try:
            while at < size:
                if octet == block_end:
                    octet, block_end, rest = _block(first + len(payloads) & mask, wire_id)
                    rest_size = len(rest)
                if data[at] != _HEAD:
                    if data[at] != _ASKING_HEAD:
                        return
                    asked = True
                start = at + 2 + rest_size
                if data[at + 1] != octet or data[at + 2 : start] != rest:
                    return
                length = data[start]
                if length >= MORE:
                    start += 1
                    if not 0 < data[start] < MORE:
                        return
                    length += (data[start] << 7) - MORE
                start += 1
                at = start + length
                payloads.append(data[start:at])
                octet += 1
        except IndexError:
            return
        if at > size:
            return
        first += len(payloads)
        yield payloads, asked


def read_fragment_run(
    datagrams: Iterable[bytes], base: int, total: int, previous: Data, mask: int
) -> tuple[list[bytes], bool]:
    """Read the leading datagrams that each hold the next fragment of a sample, of the same size as `previous`.

    Return their payloads, and whether any requests an acknowledgement.
    """
    size = len(previous.payload)
    markers = conduit_marker(previous.conduit) + fragment_marker(base, total)
    plain, asking = markers + bytes((_HEAD,)), markers + bytes((_ASKING_HEAD,))
    tail = vle(id_to_wire(previous.rid)) + vle(size)
    chunks: list[bytes] = []
    asked = False
    octet = block_end = start = 0
    rest = b""
    for data in datagrams:
        if octet == block_end:
            octet, block_end, rest = _block(previous.number + 1 + len(chunks) & mask, tail)
            start = len(plain) + 1 + len(rest)
        if len(data) != start + size or data[len(plain)] != octet or not data.startswith(rest, len(plain) + 1):
            break
        if not data.startswith(plain):
            if not data.startswith(asking):
                break
            asked = True
        octet += 1
        chunks.append(data[start:])
    return chunks, asked


def _block(number: int, tail: bytes) -> tuple[int, int, bytes]:
    """Return a sequence number's first octet, the end of that octet's block, and the other octets followed by `tail`.

    Within a block of 128 numbers, only the first octet changes.
    """
    octets = vle(number)
    return octets[0], (octets[0] | 0x7F) + 1, octets[1:] + tail
