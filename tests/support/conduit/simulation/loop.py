"""The event loop of the simulation: virtual time, fake sockets, and futures that hash alike in every run."""

import asyncio
from contextvars import copy_context
from heapq import heappush
from itertools import count

from support.store.simulation.loop import VirtualLoop

CLOCK_STEP = 1e-7


class SimulationLoop(VirtualLoop):
    def __init__(self, random):
        super().__init__(random)
        self.future_numbers = count()

    get_debug = staticmethod(bool)
    """Returns False. Every future calls it, and a built-in is much faster than a method."""

    def call_soon(self, callback, *arguments, context=None):
        handle = _Handle(callback, arguments, self, context)
        self._ready.append(handle)
        return handle

    def call_later(self, delay, callback, *arguments, context=None):
        handle = _Handle(callback, arguments, self, context)
        heappush(self._timers, (self.now + delay, next(self._timer_numbers), handle))
        return handle

    def read_clock(self):
        """Replaces `time.monotonic`. It advances, because code that waits for it to pass a deadline would spin."""
        self.now += CLOCK_STEP
        return self.now

    def create_future(self):
        future = _Future(loop=self)
        future.number = next(self.future_numbers)
        return future

    def add_reader(self, socket, callback, *arguments):
        socket.add_reader(callback, *arguments)

    def remove_reader(self, socket):
        socket.remove_reader()

    async def getaddrinfo(self, host, port, **_):
        return [(0, 0, 0, "", (host, port))]


class _Handle:
    """A scheduled callback, without the debugging aids that make `asyncio.Handle` slow."""

    __slots__ = ("_arguments", "_callback", "_cancelled", "_context", "_loop")

    def __init__(self, callback, arguments, loop, context):
        self._callback = callback
        self._arguments = arguments
        self._loop = loop
        self._context = copy_context() if context is None else context
        self._cancelled = False

    def cancel(self):
        self._cancelled = True

    def _run(self):
        try:
            self._context.run(self._callback, *self._arguments)
        except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001 - the handler reports it
            self._loop.call_exception_handler({"message": f"Exception in {self._callback}", "exception": error})


class _Future(asyncio.Future):
    def __hash__(self):
        return self.number
