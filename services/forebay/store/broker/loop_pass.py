"""Runs the work that connections and queues have gathered, in one callback of the event loop."""

import asyncio
from collections.abc import Callable

import structlog

log = structlog.stdlib.get_logger(__name__)

INPUT, DELIVERY, OUTPUT = range(3)
"""Phases: publishes and acknowledgements reach the queues, deliveries are encoded, sockets are written."""


class LoopPass:
    """A step for a later phase joins the running pass, so a connection gets one write for all that a pass causes."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._phases: list[list[Callable[[], None]]] = [[], [], []]
        self._scheduled = False

    def add(self, phase: int, step: Callable[[], None]) -> None:
        """Run a step soon, after the earlier ones of its phase."""
        self._phases[phase].append(step)
        if not self._scheduled:
            self._scheduled = True
            self._loop.call_soon(self._run)

    def _run(self) -> None:
        for phase, steps in enumerate(self._phases):
            self._phases[phase] = []
            for step in steps:
                try:
                    step()
                except Exception:
                    log.exception("a connection's work failed unexpectedly")
        self._scheduled = any(self._phases)
        if self._scheduled:
            self._loop.call_soon(self._run)
