"""How long publishers pause while the trimming of the log falls behind. No I/O."""

MAX_PAUSE_SECONDS = 0.25
SECONDS_PER_FILE = 4.0
"""The total pause during one file's worth of commits, at a lag of one half."""
MAX_BUDGETS = 3
"""At this multiple of the memory budget, commits wait too: pausing the publishers has not sufficed."""


def lag(used: int, allowed: int) -> float:
    """Return 0 within an allowance, rising to 1 at twice as much."""
    return min(1.0, max(0.0, used / max(allowed, 1) - 1))


def pause_seconds(lag: float, file_fraction: float) -> float:
    """Return the pause after a commit that has filled this fraction of a file, so that small ones hardly wait."""
    if lag >= 1:
        return MAX_PAUSE_SECONDS
    return min(MAX_PAUSE_SECONDS, SECONDS_PER_FILE * file_fraction * lag / (1 - lag))
