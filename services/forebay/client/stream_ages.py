"""Detects that a client's streams keep ending after the same duration, which suggests a proxy's timeout."""

from collections import deque

REPEATS = 3
TOLERANCE = 0.1
"""The relative tolerance within which recent streams count as having lasted equally long.

Equal durations suggest that a proxy limits the duration of calls.
"""
MIN_SECONDS = 1.0
"""Minimum seconds that a stream must have lasted for its end to be attributed to a proxy's timeout.

A stream that ends sooner is assumed to have been refused.
"""


class StreamAges:
    """Records how long a client's latest streams lasted, to detect a proxy that limits the duration of calls."""

    def __init__(self) -> None:
        self._ages: deque[float] = deque(maxlen=REPEATS)

    def add(self, seconds: float) -> None:
        """Record the lifetime in seconds of a gRPC stream that has failed."""
        self._ages.append(seconds)

    def hint(self) -> dict[str, str]:
        """Return a `hint` log field if a proxy seems to limit the duration of calls, or else an empty dict.

        The sign of such a limit is that the latest streams all lasted about equally long.
        """
        if len(self._ages) < REPEATS or min(self._ages) < max(MIN_SECONDS, (1 - TOLERANCE) * max(self._ages)):
            return {}
        age = sum(self._ages) / REPEATS
        return {
            "hint": f"the stream keeps ending after {age:.0f} s: turn off a proxy's limit on the duration of a call"
        }
