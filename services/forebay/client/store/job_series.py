"""Lets a worker's thread handle several waiting messages in a row, without returning to the event loop."""

import asyncio
import inspect
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from time import monotonic
from typing import Any

from forebay.client.store.delivery import Delivery
from forebay.common.callbacks import is_unstarted_generator

SERIES_SECONDS = 0.005
"""Seconds for which a worker's handler thread may process one message after another on its own.

The thread then returns control to the event loop, which acknowledges the finished messages.
"""


class JobSeries:
    """Runs a worker's handler on several messages in a row, in one thread.

    This class settles every message except the last, normally by acknowledging it, unless the handler has already done
    so. The worker settles the last one according to the handler's result.
    """

    def __init__(
        self, job: Delivery, handler: Callable[[Delivery], object], take: Callable[[], Delivery | None]
    ) -> None:
        """Prepare to run `handler` on the delivery `job`.

        `take` is called in the handler's thread, and returns the next waiting delivery or None.
        """
        self.job = job
        """The delivery that the handler is currently processing."""
        self.started_at = monotonic()
        """The monotonic time at which the handler was called with `job`."""
        self.is_in_thread = False
        """Whether the handler is running in a thread, where it cannot be cancelled."""
        self.calls: set[Future[Any]] = set()
        """The handler's unfinished calls in the event loop's executor, if that is a `JobExecutor`."""
        self._handler = handler
        self._take = take
        self._finished: deque[Delivery] = deque()
        self._timer: asyncio.TimerHandle | None = None
        """The timer that stops the handler thread from taking further messages.

        It is None while the thread is not allowed to take any.
        """

    def open(self) -> None:
        """Let the handler thread go on to the next waiting messages by itself, for up to `SERIES_SECONDS`.

        Call this on the event loop.
        """
        self._timer = asyncio.get_running_loop().call_later(SERIES_SECONDS, self.close)

    def close(self) -> None:
        """Stop the handler thread from taking further jobs, and settle the finished ones.

        Call this on the event loop.
        """
        timer, self._timer = self._timer, None
        if timer:
            timer.cancel()
        self._acknowledge()

    def run(self) -> object:
        """Call the handler on one waiting message after another, and return the result of the last call.

        An exception from the handler is passed on. Call this in the handler's thread.
        """
        context = copy_context()
        while True:
            result = context.copy().run(self._handler, self.job)
            needs_loop = self.job._replies or (result is not None and _is_unfinished(result))
            if needs_loop or self._timer is None or (following := self._take()) is None:
                return result
            self._finished.append(self.job)
            self.started_at = monotonic()
            self.job = following
            if self._timer is None:  # `close` may have missed the job above.
                self._acknowledge()

    def _acknowledge(self) -> None:
        while self._finished:
            try:
                job = self._finished.popleft()
            except IndexError:  # The other thread has taken it.
                return
            job._complete()


def _is_unfinished(result: object) -> bool:
    return inspect.isawaitable(result) or is_unstarted_generator(result)
