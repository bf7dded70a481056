"""Handles process signals: SIGTERM and SIGINT stop the services, and SIGHUP reloads the configuration."""

import asyncio
import signal
from collections.abc import Awaitable, Callable
from types import TracebackType
from typing import Self

import structlog

Reload = Callable[[], Awaitable[None]]

log = structlog.stdlib.get_logger(__name__)


class Signals:
    """An async context manager that turns signals into events on the running loop.

    Without it, SIGTERM would end the process without running `finally` blocks.
    """

    def __init__(self, reload: Reload | None = None) -> None:
        self.stop = asyncio.Event()
        """Set by SIGTERM or SIGINT."""
        self._reload = reload
        self._hangup = asyncio.Event()
        self._reloader: asyncio.Task[None] | None = None

    async def __aenter__(self) -> Self:
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._stop, number)
        loop.add_signal_handler(signal.SIGHUP, self._hangup.set)
        self._reloader = loop.create_task(self._reload_upon_hangup(), name="reload")
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            loop.remove_signal_handler(number)
        if self._reloader is not None:
            self._reloader.cancel()
            await asyncio.gather(self._reloader, return_exceptions=True)

    def _stop(self, number: signal.Signals) -> None:
        log.info("stopping", signal=number.name)
        self.stop.set()

    async def _reload_upon_hangup(self) -> None:
        """Reload on SIGHUP, coalescing repeated signals. A failed reload changes nothing."""
        while True:
            await self._hangup.wait()
            self._hangup.clear()
            if self._reload is None:
                log.warning("SIGHUP ignored: the configuration does not come from files")
                continue
            try:
                await self._reload()
            except Exception:
                log.exception("reload failed; keeping the previous configuration")
