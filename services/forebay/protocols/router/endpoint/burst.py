"""Decides when `drain` yields to the event loop, although its thread may send.

Each turn of the loop sends a request to the router, so a tight loop that always yielded would pay for one per message.
"""

from time import monotonic

UNBATCHED_CALLS = 16
"""Calls at the start of a burst that all yield, so that a few messages leave at once."""
BATCH_CALLS = 512
BATCH_SECONDS = 0.002
"""After that, other tasks get a turn at the earlier of these two limits."""
PAUSE_SECONDS = 0.001
"""Time of the caller between two calls that ends a burst."""


class Burst:
    """Calls of `drain` that follow each other closely."""

    __slots__ = ("_calls", "_due_at", "_returned_at")

    def __init__(self) -> None:
        self._calls = 0
        self._returned_at = 0.0
        self._due_at = 0.0

    def should_yield(self) -> bool:
        """Count a call, and return whether it must yield. If so, call `resume` afterwards."""
        now = monotonic()
        self._calls = calls = self._calls + 1 if now - self._returned_at < PAUSE_SECONDS else 1
        self._returned_at = now
        return calls <= UNBATCHED_CALLS or calls % BATCH_CALLS == 0 or now >= self._due_at

    def end(self) -> None:
        """Make the next call yield."""
        self._calls = 0

    def resume(self) -> None:
        """Note the end of a wait, which is not the caller's time."""
        self._returned_at = monotonic()
        self._due_at = self._returned_at + BATCH_SECONDS
