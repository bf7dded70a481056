"""How a worker names its jobs to a Store; see `WorkerStart` in store.proto."""

from zlib import crc32

MAX_NAMED_JOBS = 65_535
WORKER_ID_BYTES = 16
CHECKED_BYTES = 256
YIELDED_SHARE = 0.5
"""The part of its remaining time that a message which would expire during its reservation keeps for other consumers."""


def checksum(body: bytes) -> int:
    """Return the checksum of a message's body. It tells two messages apart if a clock has jumped back."""
    return crc32(body[:CHECKED_BYTES])
