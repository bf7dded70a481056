"""Lets a handler's thread take further jobs that are waiting, without a return to the event loop for each."""

import asyncio
import inspect
from collections import deque
from collections.abc import Callable
from contextvars import copy_context

from forebay.client.store.delivery import Delivery
from forebay.util.callbacks import is_generator_call

SERIES_SECONDS = 0.005
"""Time after which a thread takes no further job, and those that it has finished are acknowledged."""


class JobSeries:
    """Jobs that one thread handles in a row. The worker settles the last, and this class the others."""

    def __init__(
        self, job: Delivery, handler: Callable[[Delivery], object], take: Callable[[], Delivery | None]
    ) -> None:
        """`take` returns a further job, if one is waiting. It is called in the thread."""
        self.job = job
        """The job in hand."""
        self._handler = handler
        self._take = take
        self._finished: deque[Delivery] = deque()
        self._timer: asyncio.TimerHandle | None = None
        """Present while the series is open."""

    def open(self) -> None:
        """Allow further jobs. Call it on the loop."""
        self._timer = asyncio.get_running_loop().call_later(SERIES_SECONDS, self.close)

    def close(self) -> None:
        """Allow no further job, and acknowledge the finished ones. Call it on the loop."""
        timer, self._timer = self._timer, None
        if timer:
            timer.cancel()
        self._acknowledge()

    def run(self) -> object:
        """Handle jobs, and return the handler's last result, or raise its exception. Call it in the thread."""
        context = copy_context()
        while True:
            result = context.copy().run(self._handler, self.job)
            needs_loop = self.job._replies or (result is not None and _is_unfinished(result, self.job))
            if needs_loop or self._timer is None or (following := self._take()) is None:
                return result
            self._finished.append(self.job)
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


def _is_unfinished(result: object, job: Delivery) -> bool:
    return inspect.isawaitable(result) or is_generator_call(result, job)
