"""The counters and reports of the load generators that are written in Python."""

import asyncio
import time

from bench.programs import percentile, report
from support.common.eventually import eventually

MAX_BACKLOG = 3000
"""Publishers pause at this many undelivered messages, as those of goload do."""


class Meter:
    """The latency of every confirm and delivery, in seconds."""

    def __init__(self) -> None:
        self.confirms: list[float] = []
        self.deliveries: list[float] = []
        self.is_over = False

    @property
    def backlog(self) -> int:
        return len(self.confirms) - len(self.deliveries)

    async def measure(self, warm_up: float, seconds: float) -> None:
        """Report the start and the results of the measured interval. The warm-up begins with the first delivery."""
        await eventually(lambda: self.deliveries)
        await asyncio.sleep(warm_up)
        report()
        began = time.monotonic()
        confirmed = len(self.confirms)
        delivered = len(self.deliveries)
        await asyncio.sleep(seconds)
        await eventually(lambda: len(self.deliveries) > delivered)  # in case the broker stalled throughout
        self.is_over = True
        report(
            seconds=time.monotonic() - began,
            messages=len(self.deliveries) - delivered,
            **_percentiles("confirm", self.confirms[confirmed:]),
            **_percentiles("delivery", self.deliveries[delivered:]),
        )

    async def wait_for_deliveries(self) -> None:
        await eventually(lambda: self.backlog <= 0)


def _percentiles(name: str, seconds: list[float]) -> dict[str, float]:
    return {f"{name}_p{rank}": percentile(seconds, rank / 100) / 1000 for rank in (50, 99) if seconds}
