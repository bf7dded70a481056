"""Parses and clamps the delays that upstream trackers request: `interval`, `min interval` and `retry in` (BEP 31)."""

import math

MIN_INTERVAL = 300.0
"""Lower bound, in seconds, for the announce interval that an upstream tracker requests."""
MAX_INTERVAL = 3 * 3600.0
"""Upper bound, in seconds, for the announce interval that an upstream tracker requests."""
DEFAULT_INTERVAL = 1800.0
"""Seconds to use if the tracker gives no numeric interval."""
JITTER = 0.05
"""How early an announce may arrive and still be forwarded, as a fraction of the tracker's interval."""
MAX_JITTER = 60.0
"""Maximum seconds by which an announce may precede the end of a tracker's interval and still be forwarded."""
NEVER = math.inf
"""The infinite retry delay that stands for an upstream tracker's answer `retry in: never`."""
MAX_SCHEDULED_WAIT = 600.0
"""Threshold in seconds for the retry delay that an upstream tracker requests.

If the delay is at least this long, the failed request is not retried. A later announce is forwarded instead.
"""
MAX_WAIT = 7 * 86_400.0
"""Longest retry delay in seconds that is accepted from an upstream tracker, apart from `never`.

The limit keeps a mistakenly large value from blocking a torrent indefinitely.
"""
_MAX_DIGITS = 20


def announce_interval(interval: object, min_interval: object = None) -> float:
    """Return the seconds until the next announce, given a response's `interval` and `min interval`."""
    wanted = DEFAULT_INTERVAL if not _is_number(interval) else interval
    if _is_number(min_interval):
        wanted = max(wanted, min_interval)  # type: ignore[call-overload]
    # Clamp before converting: a bencoded integer can be too large for a float.
    return float(min(MAX_INTERVAL, max(MIN_INTERVAL, wanted)))  # type: ignore[call-overload]


def due_after(interval: float) -> float:
    """Return the seconds after a tracker's response at which the torrent may be announced to it again.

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
