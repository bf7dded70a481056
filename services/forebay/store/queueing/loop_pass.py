"""Runs the work that connections and queues have gathered, in one callback of the event loop."""

import asyncio
from collections.abc import Callable

import structlog

log = structlog.stdlib.get_logger(__name__)

INPUT, DELIVERY, OUTPUT = range(3)
"""Phases: publishes and acknowledgements reach the queues, deliveries are encoded, sockets are written."""
EARLY_BYTES = 256 << 10
"""Size of the deliveries that may be encoded ahead of their phase between two passes, outside the memory budget."""


class LoopPass:
    """A step for a later phase joins the running pass, so a connection gets one write for all that a pass causes."""

    def __init__(self) -> None:
        self.early_bytes = EARLY_BYTES
        """What is left of `EARLY_BYTES`."""
        self._loop = asyncio.get_running_loop()
        self._phases: list[list[Callable[[], None]]] = [[], [], []]
        self._scheduled = False

    def add(self, phase: int, step: Callable[[], None]) -> None:
        """Run a step soon, after the earlier ones of its phase."""
        self._phases[phase].append(step)
        if not self._scheduled:
            self._scheduled = True
            self._loop.call_soon(self._run)

    def write_now(self) -> None:
        """Write the gathered output without waiting for the pass."""
        if self._phases[OUTPUT]:
            self._run_phase(OUTPUT)

    def _run(self) -> None:
        phases = self._phases
        for phase in (INPUT, DELIVERY, OUTPUT):
            if phases[phase]:
                self._run_phase(phase)
        self.early_bytes = EARLY_BYTES
        self._scheduled = any(phases)
        if self._scheduled:
            self._loop.call_soon(self._run)

    def _run_phase(self, phase: int) -> None:
        steps = self._phases[phase]
        self._phases[phase] = []
        for step in steps:
            try:
                step()
            except Exception:
                log.exception("a connection's work failed unexpectedly")
