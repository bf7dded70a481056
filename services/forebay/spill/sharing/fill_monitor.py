"""Reads regularly how full Redis is."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

from forebay.api.spill_usage import FILLING_PERCENT, SpillUsage, combined_usage
from forebay.spill.errors import SpillError
from forebay.spill.redis.health import PROBE_INTERVAL
from forebay.spill.redis.topology import Topology
from forebay.spill.sharing.memory_gauge import read_memory

RELIEVED_PERCENT = FILLING_PERCENT - 5
"""The percentage of Redis' memory use below which the "nearly full" warning is reset.

The warning can be given again only after that, which keeps it from flooding the log.
"""


class FillMonitor:
    """Periodically measures the memory use of all Redis servers, and remembers that of the fullest one."""

    def __init__(self, topology: Topology) -> None:
        self.reading = SpillUsage()
        self._listeners: list[Callable[[], None]] = []
        self._topology = topology
        self._is_reported = False

    def listen(self, listener: Callable[[], None]) -> None:
        """Call a listener whenever Redis has become nearly full."""
        self._listeners.append(listener)

    async def run(self) -> NoReturn:
        """Measure Redis' memory use periodically until cancelled, and call the listeners when it gets nearly full."""
        while True:
            await asyncio.sleep(PROBE_INTERVAL)
            self.reading = await self._read()
            if self.reading.is_filling and not self._is_reported:
                self._is_reported = True
                for listener in self._listeners:
                    listener()
            elif self.reading.percent is not None and self.reading.percent < RELIEVED_PERCENT:
                self._is_reported = False

    async def _read(self) -> SpillUsage:
        readings = []
        for server in list(self._topology.servers()):
            with suppress(SpillError):
                memory = await read_memory(server)
                readings.append(SpillUsage(memory.limit, max(0, memory.limit - memory.free)))
        return combined_usage(readings)
