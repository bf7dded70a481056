"""Computes message expiry on arrival, from the shorter of the queue's and the message's TTL."""

from collections.abc import Sequence

ZERO_TTL_GRACE_MS = 1000
"""Time within which a message with a TTL of 0 must reach a consumer."""


def expiry(taken_ms: int, queue_ttl: int | None, message_ttl: int | None) -> int:
    """Return a message's expiry in Unix milliseconds, or 0 for never. TTLs are in milliseconds."""
    if queue_ttl is None and message_ttl is None:
        return 0
    ttl = min(ttl for ttl in (queue_ttl, message_ttl) if ttl is not None)
    # Without a grace period, a message with a TTL of 0 would always expire during its commit.
    return min(taken_ms + (ttl or ZERO_TTL_GRACE_MS), (1 << 64) - 1)


def expiries(
    taken_ms: int, queue_ttl: int | None, ttls: Sequence[int | None] | None, positions: Sequence[int]
) -> list[int]:
    """Return the expiry time of the messages at these positions in a batch, in Unix milliseconds.

    0 means never. `ttls` is None if no message has its own TTL.
    """
    if ttls is None:
        return [expiry(taken_ms, queue_ttl, None)] * len(positions)
    return [expiry(taken_ms, queue_ttl, ttls[position]) for position in positions]


def with_zero_ttl(queue_ttl: int | None, ttls: Sequence[int | None] | None, positions: Sequence[int]) -> Sequence[int]:
    """Return those of `positions`, which are indexes into a published batch, whose messages have a TTL of 0.

    Such a message expires unless it can be delivered immediately.
    """
    if queue_ttl == 0:
        return positions
    if ttls is None:
        return ()
    return [position for position in positions if ttls[position] == 0]
