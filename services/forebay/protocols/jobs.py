"""How a worker names its jobs to a Store; see `WorkerStart` in store.proto."""

from zlib import crc32

MAX_NAMED_JOBS = 65_535
WORKER_ID_BYTES = 16
CHECKED_BYTES = 256
YIELDED_SHARE = 0.5
"""The part of its remaining time that a message which would expire during its reservation keeps for other consumers."""
MIN_RESERVATION_SECONDS = 1.5
"""No message leaves its reservation sooner, so that a worker which reconnects at once keeps all of its jobs."""


def yield_time(broken_at: float, expires_at: float) -> float:
    """Return when a message that would expire during its reservation is first offered to other consumers."""
    return max(broken_at + MIN_RESERVATION_SECONDS, expires_at - (expires_at - broken_at) * YIELDED_SHARE)


def checksum(body: bytes) -> int:
    """Return the checksum of a message's body. It tells two messages apart if a clock has jumped back."""
    return crc32(body[:CHECKED_BYTES])
