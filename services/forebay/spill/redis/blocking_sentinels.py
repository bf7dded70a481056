"""Lets a blocking client follow a Sentinel deployment's master, by the rules that the services use."""

import asyncio
import time
from collections.abc import Coroutine
from threading import Thread
from typing import Any, TypeVar

from forebay.spill.redis.address import Address, Endpoint
from forebay.spill.redis.sentinel_reports import Stage, latest
from forebay.spill.redis.sentinels import FailoverError, Sentinels
from forebay.spill.settings import SpillSettings

POLL_SECONDS = 0.1

T = TypeVar("T")


class BlockingSentinels:
    """Asks the Sentinels from a thread of its own, because the caller's thread may already run an event loop."""

    def __init__(self, address: Address, settings: SpillSettings) -> None:
        self._sentinels = Sentinels(address, settings)
        self._loop = asyncio.new_event_loop()
        self._thread = Thread(target=self._loop.run_forever, name="forebay-sentinels", daemon=True)
        self._thread.start()

    def find_master(self, timeout: float) -> Endpoint:
        """Return the master, after waiting up to `timeout` seconds for a failover. Raises `SpillUnavailableError`."""
        deadline = time.monotonic() + timeout
        while True:
            try:
                return self._call(self._sentinels.find_master())
            except FailoverError:
                if time.monotonic() >= deadline:
                    raise
            time.sleep(POLL_SECONDS)

    def has_failover_begun(self) -> bool:
        """Return whether a Sentinel reports a failover since the master was last found."""
        report = latest(self._call(self._sentinels.survey(include_silent=False)))
        return report is not None and (report.epoch, report.stage) > (self._sentinels.epoch, Stage.SETTLED)

    def close(self) -> None:
        """Close the connections, and end the thread."""
        self._call(self._sentinels.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def _call(self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()
