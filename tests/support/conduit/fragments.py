"""Splits a payload into fragments."""

from forebay.protocols.conduit.wire.fragments import split_payload
from forebay.protocols.conduit.wire.messages import Data, Fragment

PAYLOAD = bytes(range(250))
BITS = 14
MASK = (1 << BITS) - 1


def fragments(base: int, payload: bytes = PAYLOAD, fragment_size: int = 100) -> list[Fragment]:
    parts = split_payload(payload, fragment_size)
    return [
        Fragment(base, len(parts), Data(0, True, False, (base + index) & MASK, 1, None, part))
        for index, part in enumerate(parts)
    ]
