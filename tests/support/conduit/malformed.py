"""Generates malformed datagrams."""

import random

from unit.protocols.conduit.wire.datagrams import ALL


def fuzzed(random_: random.Random) -> bytes:
    """Return random bytes, or valid messages with some bytes changed, removed or inserted."""
    if random_.random() < 0.3:
        return random_.randbytes(random_.randrange(1, 200))
    data = bytearray(
        b"".join(bytes.fromhex(ALL[name][0]) for name in random_.choices(list(ALL), k=random_.randrange(1, 6)))
    )
    for _ in range(random_.randrange(4)):
        offset = random_.randrange(len(data))
        data[offset : offset + random_.randrange(3)] = random_.randbytes(random_.randrange(3))
        data = data or bytearray(1)
    return bytes(data)
