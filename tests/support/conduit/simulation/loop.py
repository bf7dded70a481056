"""The event loop of the simulation: virtual time, fake sockets, and futures that hash alike in every run."""

import asyncio
from itertools import count

from support.store.simulation.loop import VirtualLoop

CLOCK_STEP = 1e-7


class SimulationLoop(VirtualLoop):
    def __init__(self, random):
        super().__init__(random)
        self.future_numbers = count()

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


class _Future(asyncio.Future):
    def __hash__(self):
        return self.number
