"""An event loop with virtual time, on which several simulated processes run and can be paused."""

import asyncio
from contextvars import ContextVar
from heapq import heappop, heappush
from itertools import count

PROCESS = ContextVar("process", default=None)
"""The simulated process that the running code belongs to."""


class VirtualLoop(asyncio.BaseEventLoop):
    """Jumps to the next timer instead of waiting. It is also the `Clock` of everything that runs on it.

    It schedules callbacks itself, because the general code of the base class took a third of a simulation's time.
    """

    def __init__(self, random):
        super().__init__()
        self.random = random
        self.now = 0.0
        self.task_numbers = count()
        self._timers = []
        self._timer_numbers = count()

    def time(self):
        return self.now

    monotonic = time

    def wall(self):
        return 1_800_000_000 + self.now

    sleep = staticmethod(asyncio.sleep)

    def get_debug(self):
        return False

    def call_soon(self, callback, *arguments, context=None):
        handle = asyncio.Handle(callback, arguments, self, context)
        self._ready.append(handle)
        return handle

    def call_later(self, delay, callback, *arguments, context=None):
        return self.call_at(self.now + delay, callback, *arguments, context=context)

    def call_at(self, when, callback, *arguments, context=None):
        handle = asyncio.TimerHandle(when, callback, arguments, self, context)
        heappush(self._timers, (when, next(self._timer_numbers), handle))
        return handle

    def _run_once(self):
        ready, timers = self._ready, self._timers
        if not ready and not self._stopping:
            assert timers, "deadlock: no task can run"
            self.now = max(self.now, timers[0][0])
        while timers and timers[0][0] <= self.now:
            ready.append(heappop(timers)[2])
        for _ in range(len(ready)):
            handle = ready.popleft()
            if handle._cancelled:
                continue
            process = handle._context.get(PROCESS)
            if process is None or process.paused is None:
                handle._run()
            else:
                process.paused.append(handle)

    def _write_to_self(self):
        pass

    def run_in_executor(self, executor, function, *arguments):
        """Run the work once the disk allows. As in a thread, it is done even if its caller is cancelled."""
        future, process = self.create_future(), PROCESS.get()

        def work():
            if process and process.alive and process.node.stalled:
                self.call_later(0.25, work)
                return
            try:
                result = function(*arguments)
            except Exception as error:  # noqa: BLE001 - it belongs to the caller
                if not future.done():
                    future.set_exception(error)
            else:
                if not future.done():
                    future.set_result(result)

        delay = process.node.disk_seconds if process and process.alive else 0.0
        self.call_later(delay + self.random.expovariate(500), work)
        return future

    def resume(self, process):
        handles, process.paused = process.paused, None
        self._ready.extend(handles or ())
