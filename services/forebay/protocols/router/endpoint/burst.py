"""Decides whether `drain` yields to the event loop when it has no need to wait.

Each iteration of the event loop sends one request to the router. A tight sending loop that always yielded would
therefore send a request for every message. A message to a thread of the same process needs no request, so `drain`
yields after it and lets that thread's handler keep up.
"""

from time import monotonic

UNBATCHED_CALLS = 16
"""Number of `drain` calls at the start of a sending loop that always yield to the event loop.

A sender with only a few messages therefore has them sent at once, instead of batched.
"""
BATCH_CALLS = 512
BATCH_SECONDS = 0.002
"""Maximum time for which a tight sending loop runs without yielding. It also yields every `BATCH_CALLS` calls."""
PAUSE_SECONDS = 0.001
"""Time between two calls of `drain` above which they no longer count as a tight sending loop."""


class Burst:
    """Decides whether a sender's call to `drain` yields to the event loop.

    A sender in a tight loop yields only occasionally, so that its messages are sent in batches.
    """

    __slots__ = ("_calls", "_due_at", "_returned_at")

    def __init__(self) -> None:
        self._calls = 0
        self._returned_at = 0.0
        self._due_at = 0.0

    def should_yield(self) -> bool:
        """Count a call of `Thread.drain`, and return whether that call must yield to the event loop.

        If it does yield, the caller must call `resume` afterwards.
        """
        now = monotonic()
        self._calls = calls = self._calls + 1 if now - self._returned_at < PAUSE_SECONDS else 1
        self._returned_at = now
        return calls <= UNBATCHED_CALLS or calls % BATCH_CALLS == 0 or now >= self._due_at

    def end(self) -> None:
        """End the current burst of sends, so that the next call of `Thread.drain` yields to the event loop."""
        self._calls = 0

    def resume(self) -> None:
        """Record that `Thread.drain` has continued after yielding to the event loop.

        The sender may now run for another `BATCH_SECONDS` before it is due to yield. The time spent in other tasks does
        not count as a pause between calls of `drain`, which would end the burst.
        """
        self._returned_at = monotonic()
        self._due_at = self._returned_at + BATCH_SECONDS
