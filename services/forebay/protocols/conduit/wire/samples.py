"""Fast path for encoding and decoding runs of SDATA messages.

Almost all traffic is SDATA, so these loops avoid a function call per message. The general path in `decoder` is about
ten times slower.
"""

from collections.abc import Sequence

from forebay.protocols.conduit.wire.header import ID_MASK, SDATA, A, R, S
from forebay.protocols.conduit.wire.messages import Data, Message
from forebay.protocols.conduit.wire.vle import id_to_wire, vle

_PLAIN = tuple(head & ID_MASK == SDATA and not head & A for head in range(256))
"""A lookup table that tells from a message's first byte whether the fast decoder can handle it.

The entry is True for a sample (SDATA) message without the optional second resource ID.
"""
_RELIABLE = tuple(bool(head & R) for head in range(256))
_SYNC = tuple(bool(head & S) for head in range(256))
_OCTETS_2, _OCTETS_3, _OCTETS_4, _OCTETS_5 = (1 << 7 * octets for octets in range(1, 5))
"""The smallest integers whose variable-length encoding takes 2, 3, 4 and 5 bytes.

The decoder adds up bytes without masking their continuation bit. If the sum so far reaches the next of these values,
that bit was set, and another byte follows.
"""
_STARTS = tuple([bytes((head, octet)) for octet in range(256)] for head in (SDATA, SDATA | R))
"""A table of the possible first two bytes of a sample message, precomputed for fast encoding.

`_STARTS[reliable][n]` is the header byte followed by `n`, the first byte of the encoded sequence number.
"""


def read_samples(data: bytes, at: int, conduit: int, numbers: int, messages: list[Message]) -> int:  # noqa: C901 (a loop without calls)
    """Decode consecutive ordinary samples from offset `at` into `messages`, and return the end offset.

    Sequence numbers must be less than `numbers`. Decoding stops at anything unusual, such as a second resource ID, a
    payload of 16 KiB or more or a malformed field, which is left to the general decoder.
    """
    plain, reliable, sync, make, append = _PLAIN, _RELIABLE, _SYNC, tuple.__new__, messages.append
    size = len(data)
    try:
        while at < size and plain[head := data[at]]:
            number, next = data[at + 1], at + 2
            if number >= _OCTETS_2:
                number += (data[next] << 7) - _OCTETS_2
                next += 1
                if number >= _OCTETS_3:
                    number += (data[next] << 14) - _OCTETS_3
                    next += 1
                    if number >= _OCTETS_4:
                        number += (data[next] << 21) - _OCTETS_4
                        next += 1
                if number >= numbers or number >= _OCTETS_5 or not data[next - 1]:
                    break
            wire_id = data[next]
            next += 1
            if wire_id >= _OCTETS_2:
                wire_id += (data[next] << 7) - _OCTETS_2
                next += 1
                if wire_id >= _OCTETS_3 or not data[next - 1]:
                    break
            length = data[next]
            next += 1
            if length >= _OCTETS_2:
                length += (data[next] << 7) - _OCTETS_2
                next += 1
                if length >= _OCTETS_3 or not data[next - 1]:
                    break
            end = next + length
            if end > size:
                break
            rid = ~(wire_id >> 1) if wire_id & 1 else wire_id >> 1
            append(make(Data, (conduit, reliable[head], sync[head], number, rid, None, data[next:end])))
            at = end
    except IndexError:
        pass  # truncated message: the general decoder reports the field
    return at


def encode_samples(
    first: int, mask: int, rid: int, payloads: Sequence[bytes], *, reliable: bool = True, marker: bytes = b""
) -> list[bytes]:
    """Encode samples of one resource or selection, as one SDATA message each, preceded by `marker`.

    Their sequence numbers begin with `first`, and wrap at `mask`. To request an acknowledgement, set `header.S` in a
    message's first octet.
    """
    messages: list[bytes] = []
    wire_id = vle(id_to_wire(rid))
    while len(messages) < len(payloads):
        # Of the sequence number, only the first octet changes within a block of 128.
        number = vle(first + len(messages) & mask)
        block = payloads[len(messages) : len(messages) + _OCTETS_2 - number[0] % _OCTETS_2]
        starts = _STARTS[reliable][number[0] : number[0] + len(block)]
        if marker:
            starts = [marker + start for start in starts]
        middles = {length: number[1:] + wire_id + vle(length) for length in set(map(len, block))}
        if len(middles) == 1:
            messages += map(middles[len(block[0])].join, zip(starts, block, strict=True))
        else:
            messages += [start + middles[len(payload)] + payload for start, payload in zip(starts, block, strict=True)]
    return messages
