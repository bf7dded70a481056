"""An event loop with virtual time, on which several simulated processes run and can be paused."""

import asyncio
from collections import deque
from contextvars import ContextVar
from itertools import count

PROCESS = ContextVar("process", default=None)
"""The simulated process that the running code belongs to."""


class _Ready(deque):
    """The loop's queue of callbacks. Those of a paused process are set aside until it resumes."""

    def __init__(self, loop):
        super().__init__()
        self.skipped = asyncio.Handle(int, (), loop)
        self.skipped.cancel()

    def popleft(self):
        handle = super().popleft()
        process = handle._context.get(PROCESS)
        if process is None or process.paused is None:
            return handle
        process.paused.append(handle)
        return self.skipped


class VirtualLoop(asyncio.BaseEventLoop):
    """Jumps to the next timer instead of waiting. It is also the `Clock` of everything that runs on it."""

    def __init__(self, random):
        super().__init__()
        self.random = random
        self.now = 0.0
        self.task_numbers = count()
        self._ready = _Ready(self)
        self._selector = self

    def time(self):
        return self.now

    monotonic = time

    def wall(self):
        return 1_800_000_000 + self.now

    sleep = staticmethod(asyncio.sleep)

    def select(self, timeout):
        assert timeout is not None, "deadlock: no task can run"
        self.now += timeout

    def _process_events(self, events):
        pass

    def _write_to_self(self):
        pass

    def run_in_executor(self, executor, function, *arguments):
        """Run the work after a random delay. As in a thread, it is done even if its caller is cancelled."""
        future = self.create_future()

        def work():
            try:
                result = function(*arguments)
            except Exception as error:  # noqa: BLE001 - it belongs to the caller
                if not future.done():
                    future.set_exception(error)
            else:
                if not future.done():
                    future.set_result(result)

        self.call_later(self.random.expovariate(500), work)
        return future

    def resume(self, process):
        handles, process.paused = process.paused, None
        self._ready.extend(handles or ())
