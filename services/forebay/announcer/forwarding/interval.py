"""Parses and clamps the delays that upstream trackers request: `interval`, `min interval` and `retry in` (BEP 31)."""

import math

MIN_INTERVAL = 300.0
"""Minimum seconds between announces of a torrent to one tracker."""
MAX_INTERVAL = 3 * 3600.0
"""Maximum seconds between announces of a torrent to one tracker."""
DEFAULT_INTERVAL = 1800.0
"""Seconds to use if the tracker gives no numeric interval."""
JITTER = 0.05
"""Fraction of the interval by which an announce may be early and still be forwarded."""
MAX_JITTER = 60.0
"""Upper bound of that tolerance, in seconds."""
NEVER = math.inf
"""The wait for `retry in` = `never`."""
MAX_SCHEDULED_WAIT = 600.0
"""For waits of this many seconds or more, no retry is scheduled; a later announce takes its place."""
MAX_WAIT = 7 * 86_400.0
"""Cap on finite waits, in seconds, so that a tracker's mistake eventually expires."""
_MAX_DIGITS = 20


def announce_interval(interval: object, min_interval: object = None) -> float:
    """Return the seconds until the next announce, given a response's `interval` and `min interval`."""
    wanted = DEFAULT_INTERVAL if not _is_number(interval) else interval
    if _is_number(min_interval):
        wanted = max(wanted, min_interval)  # type: ignore[call-overload]
    # Clamp before converting: a bencoded integer can be too large for a float.
    return float(min(MAX_INTERVAL, max(MIN_INTERVAL, wanted)))  # type: ignore[call-overload]


def due_after(interval: float) -> float:
    """Return the seconds after a response at which the torrent is due again.

    This is slightly less than the interval. Otherwise a client that uses the same interval and announces a second early
    would have to wait for a whole extra interval.
    """
    return interval - min(MAX_JITTER, JITTER * interval)


def _is_number(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def retry_wait(value: object) -> float | None:
    """Convert a `retry in` value to seconds. It may be minutes, as an integer or string, or `never`.

    Returns None if it is missing or invalid, such as 0, -1 or `abc`.
    """
    if value == b"never":
        return NEVER
    if isinstance(value, bytes) and len(value) <= _MAX_DIGITS and value.isdigit():
        value = int(value)
    if not isinstance(value, int) or isinstance(value, bool) or value <= 0:
        return None
    return min(value * 60.0, MAX_WAIT) if value < MAX_WAIT else MAX_WAIT
