"""Limits and helper functions for reserving a disconnected consumer's unacknowledged messages.

A Store keeps these messages reserved, so that the consumer (a worker) can finish them after it reconnects. The Store
and the client library both use this module. `WorkerStart` in store.proto describes the protocol.
"""

from zlib import crc32

MAX_NAMED_JOBS = 65_535
WORKER_ID_BYTES = 16
CHECKED_BYTES = 256
YIELDED_SHARE = 0.5
"""The fraction of an expiring message's remaining lifetime that is left for other consumers to take it.

A disconnected consumer's messages stay reserved for it. If a message would expire during the reservation, the
reservation ends early, when this fraction of the time from the disconnect to the expiry is left.
`MIN_RESERVATION_SECONDS` takes precedence over this fraction.
"""
MIN_RESERVATION_SECONDS = 1.5
"""Minimum seconds for which an expiring message stays reserved for a consumer that has disconnected.

A consumer that reconnects immediately therefore keeps all of its unacknowledged messages.
"""


def yield_time(broken_at: float, expires_at: float) -> float:
    """Return the time at which a disconnected consumer loses its reservation of an expiring message.

    Other consumers can then receive the message. `broken_at` is the time of the disconnect, and `expires_at` is when
    the message expires.
    """
    return max(broken_at + MIN_RESERVATION_SECONDS, expires_at - (expires_at - broken_at) * YIELDED_SHARE)


def checksum(body: bytes) -> int:
    """Return the CRC-32 of the first `CHECKED_BYTES` bytes of a message body.

    A reconnecting consumer identifies each of its messages by queue position, timestamp and this checksum. The checksum
    tells two messages apart if they have the same timestamp because a clock was set back.
    """
    return crc32(body[:CHECKED_BYTES])
