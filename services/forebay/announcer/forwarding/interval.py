"""The interval until a tracker is announced to again, kept within reason whatever the tracker says."""

import math

MIN_INTERVAL = 300.0
"""Seconds: a tracker is not asked more often about a torrent."""
MAX_INTERVAL = 3 * 3600.0
"""Seconds: nor more seldom."""
DEFAULT_INTERVAL = 1800.0
"""Seconds where the tracker says nothing, or no number."""
JITTER = 0.05
"""The part of an interval by which a client may come early, and is due all the same."""
MAX_JITTER = 60.0
"""Seconds, likewise, however long the interval is."""
NEVER = math.inf
"""The tracker wants never to be asked again."""
MAX_SCHEDULED_WAIT = 600.0
"""Seconds from which on the wait is left to the client's next announces: nothing is scheduled."""
MAX_WAIT = 7 * 86_400.0
"""Seconds that no wait exceeds, short of `NEVER`: a week is beyond any sense, and a tracker's slip must end."""
_MAX_DIGITS = 20


def announce_interval(interval: object, min_interval: object = None) -> float:
    """Seconds to the next announce, from the values of `interval` and `min interval` of an answer."""
    wanted = DEFAULT_INTERVAL if not _is_number(interval) else interval
    if _is_number(min_interval):
        wanted = max(wanted, min_interval)  # type: ignore[call-overload]
    # Compared before it becomes a float: a whole number in an answer may be longer than any float.
    return float(min(MAX_INTERVAL, max(MIN_INTERVAL, wanted)))  # type: ignore[call-overload]


def due_after(interval: float) -> float:
    """Seconds from an answer with this interval to when the torrent is due.

    Timers of clients differ: one that has the same interval from us, and comes a second early, would else wait for a
    whole one more.
    """
    return interval - min(MAX_JITTER, JITTER * interval)


def _is_number(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def retry_wait(value: object) -> float | None:
    """Seconds to wait, from the value of `retry in`: minutes as a number or as text, or the text `never`.

    None where it is missing or makes no sense, such as 0, -1 or `abc`.
    """
    if value == b"never":
        return NEVER
    if isinstance(value, bytes) and len(value) <= _MAX_DIGITS and value.isdigit():
        value = int(value)
    if not isinstance(value, int) or isinstance(value, bool) or value <= 0:
        return None
    return min(value * 60.0, MAX_WAIT) if value < MAX_WAIT else MAX_WAIT
