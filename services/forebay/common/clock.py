"""The clock interface, which lets tests control time."""

import asyncio
import time
from typing import Protocol


class Clock(Protocol):
    """A source of time. All values are in seconds."""

    def monotonic(self) -> float:
        """Return the seconds on a monotonic clock. Only the difference between two readings is meaningful."""
        ...

    def wall(self) -> float:
        """Return the Unix time, which jumps when the system clock is set."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Wait for `seconds` of monotonic time."""
        ...


class SystemClock:
    """The real clock."""

    def monotonic(self) -> float:  # noqa: D102
        return time.monotonic()

    def wall(self) -> float:  # noqa: D102
        return time.time()

    async def sleep(self, seconds: float) -> None:  # noqa: D102
        await asyncio.sleep(seconds)


def wall_ms(clock: Clock) -> int:
    """Return the Unix time in milliseconds."""
    return int(clock.wall() * 1000)
