"""Computes how long publishers pause while the cleanup of the write-ahead log falls behind. No I/O."""

MAX_PAUSE_SECONDS = 0.25
SECONDS_PER_FILE = 4.0
"""Sets how long publishers pause when the cleanup of the write-ahead log falls behind.

It is the total pause, in seconds per log file written, when index memory or log size is at 1.5 times the allowed
amount. The pause grows as the cleanup falls further behind.
"""
MAX_BUDGETS = 3
"""Commits wait for log cleanup once the queue indexes' memory use reaches this multiple of their budget.

Memory use gets that high only if pausing the publishers was not enough.
"""


def lag(used: int, allowed: int) -> float:
    """Return how far `used` exceeds `allowed`: 0 up to the allowance, rising to 1 at twice as much."""
    return min(1.0, max(0.0, used / max(allowed, 1) - 1))


def pause_seconds(lag: float, file_fraction: float) -> float:
    """Return the seconds for which publishers should pause after a commit to the write-ahead log.

    `lag` says how far the cleanup of the log is behind, from 0 to 1. `file_fraction` is the part of a log file that the
    commit filled, so a small commit causes only a short pause unless `lag` is near 1.
    """
    if lag >= 1:
        return MAX_PAUSE_SECONDS
    return min(MAX_PAUSE_SECONDS, SECONDS_PER_FILE * file_fraction * lag / (1 - lag))
