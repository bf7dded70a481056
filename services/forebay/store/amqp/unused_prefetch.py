"""Detects when a client wants a `basic.qos` prefetch limit to apply to its existing consumers.

Normally the limit is meant for the next consumer that the client starts.
"""

import asyncio
from collections.abc import Callable

WAIT_SECONDS = 5.0
"""Seconds to wait for a new consumer after `basic.qos`, before applying its limit to existing consumers.

A client that means the prefetch limit for its next consumer starts that consumer much sooner.
"""


class UnusedPrefetch:
    """Applies a `basic.qos` prefetch limit to existing consumers if no new one starts soon after it.

    After that, later limits on the channel are applied to the existing consumers at once, until a new consumer starts.

    This is needed for Celery, which raises the prefetch limit whenever a running worker receives a task that is
    scheduled for later. With quorum queues, Celery does not set the `global` flag. RabbitMQ then applies the limit only
    to new consumers, which would block the worker.
    """

    __slots__ = ("_applies_at_once", "_timer")

    def __init__(self) -> None:
        self._applies_at_once = False
        self._timer: asyncio.TimerHandle | None = None

    def note(self, apply: Callable[[], None]) -> None:
        """Schedule `apply`, which gives a new prefetch limit to the channel's existing consumers.

        It runs after `WAIT_SECONDS` unless `reset` cancels it, or at once if an earlier wait has already run out.
        """
        if self._applies_at_once:
            apply()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(WAIT_SECONDS, self._end_wait, apply)

    def reset(self) -> None:
        """Cancel the pending prefetch change, because a new consumer has started with it or the channel has closed."""
        if self._timer:
            self._timer.cancel()
        self._timer = None
        self._applies_at_once = False

    def _end_wait(self, apply: Callable[[], None]) -> None:
        self._timer = None
        self._applies_at_once = True
        apply()
