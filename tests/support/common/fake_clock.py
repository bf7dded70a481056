"""A clock that tests advance manually."""

import asyncio
import heapq
from itertools import count

from support.common.thread_work import THREAD_WORK


class FakeClock:
    """A `Clock` whose sleepers wake when `advance` or `run` reaches their deadline."""

    def __init__(self, monotonic: float = 1000.0, wall: float = 1_700_000_000.0) -> None:
        self.now = monotonic
        self.offset = wall - monotonic
        self.sleepers: list[tuple[float, int, asyncio.Future[None]]] = []
        self.order = count()

    def monotonic(self) -> float:
        return self.now

    def wall(self) -> float:
        return self.now + self.offset

    def set_wall(self, wall: float) -> None:
        """Set the wall clock without changing the monotonic time."""
        self.offset = wall - self.now

    async def sleep(self, seconds: float) -> None:
        if seconds <= 0:
            await asyncio.sleep(0)
            return
        future = asyncio.get_running_loop().create_future()
        heapq.heappush(self.sleepers, (self.now + seconds, next(self.order), future))
        await future

    def advance(self, seconds: float) -> None:
        """Advance in one step and wake the sleepers that are due. They run when the test next awaits."""
        self.now += seconds
        while self.sleepers and self.sleepers[0][0] <= self.now:
            _, _, future = heapq.heappop(self.sleepers)
            if not future.done():
                future.set_result(None)

    async def run(self, seconds: float) -> None:
        """Advance from one sleeper's deadline to the next, letting tasks run in between."""
        end = self.now + seconds
        await settle()
        while self.sleepers and self.sleepers[0][0] <= end:
            self.advance(max(0.0, self.sleepers[0][0] - self.now))
            await settle()
        self.advance(end - self.now)
        await settle()


async def settle(turns: int = 20) -> None:
    """Let every task that is ready run, and those that it wakes, also through work in a thread."""
    finished = None
    while finished != THREAD_WORK.finished():
        finished = THREAD_WORK.finished()
        await run_ready_tasks(turns)
        await THREAD_WORK.wait()


async def run_ready_tasks(turns: int = 20) -> None:
    """Like `settle`, without waiting for threads."""
    ready = getattr(asyncio.get_running_loop(), "_ready", True)  # uvloop hides its queue
    idle_turns = 0
    for _ in range(turns):
        await asyncio.sleep(0)
        idle_turns = 0 if ready or THREAD_WORK.is_pending() else idle_turns + 1
        if idle_turns == 2:  # The second turn has polled the sockets that the first may have written to.
            return
