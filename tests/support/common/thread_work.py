"""The calls that event loops have handed to threads. `support.suite.threads` reports them."""

import asyncio
import time
from collections import Counter
from contextlib import suppress

TIMEOUT = 60.0
POLL_SECONDS = 0.0005


class ThreadWork:
    def __init__(self) -> None:
        self.reset(is_held=False)

    def reset(self, *, is_held: bool) -> None:
        """Begin a test. With `is_held`, it blocks a thread on purpose, so nothing waits for threads."""
        self._is_held = is_held
        self._started, self._finished = Counter(), Counter()

    def add(self, loop: asyncio.AbstractEventLoop, future) -> None:
        """Track a future of asyncio or of an executor. It counts as finished once the loop has heard of that."""
        finished = self._finished

        def report(_future) -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(finished.update, [loop])

        self._started[loop] += 1
        # After the caller's own callback, which passes the result on to the loop.
        loop.call_soon(future.add_done_callback, report)

    def finished(self) -> int:
        """Return the number of the running loop's calls that have finished."""
        return self._finished[asyncio.get_running_loop()]

    def is_pending(self) -> bool:
        """Whether any of the running loop's calls has not finished."""
        loop = asyncio.get_running_loop()
        return self._finished[loop] < self._started[loop]

    async def wait(self) -> None:
        """Wait until the running loop's calls have finished."""
        deadline = time.monotonic() + TIMEOUT
        while not self._is_held and self.is_pending():
            assert time.monotonic() < deadline, "a thread is stuck: if the test holds it, mark it `holds_threads`"
            await asyncio.sleep(POLL_SECONDS)


THREAD_WORK = ThreadWork()
