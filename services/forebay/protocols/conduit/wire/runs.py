"""A fast decoder for datagrams that hold only consecutive samples of one resource, or fragments of one sample.

It handles reliable samples only. After one sample message, the header bytes of the next one can be predicted, and
comparing bytes is faster than decoding them. No message object is created for each sample. This decoder stops at the
first datagram that contains anything else, and leaves it to the general `decoder` module.
"""

from collections.abc import Iterable, Iterator

from forebay.protocols.conduit.wire.encoder import conduit_marker
from forebay.protocols.conduit.wire.extension_codec import fragment_marker
from forebay.protocols.conduit.wire.header import SDATA, R, S
from forebay.protocols.conduit.wire.messages import Data
from forebay.protocols.conduit.wire.vle import MORE, id_to_wire, vle

_HEAD = SDATA | R
_ASKING_HEAD = _HEAD | S


def read_sample_run(datagrams: Iterable[bytes], previous: Data, mask: int) -> Iterator[tuple[list[bytes], bool]]:  # noqa: C901 (a loop without calls)
    """Decode datagrams for as long as they contain only the samples that directly follow `previous`.

    For each datagram, yield its payloads and whether it requests an acknowledgement. Sequence numbers wrap at `mask`.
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
    """Encode a sequence number in parts, from which the encodings of the next numbers can be predicted.

    Within a block of 128 sequence numbers, only the first encoded byte changes, and it increases by one for each
    number. Return that byte, its exclusive upper bound within the block, and the remaining encoded bytes followed by
    `tail`.
    """
    octets = vle(number)
    return octets[0], (octets[0] | 0x7F) + 1, octets[1:] + tail
