"""Collects small tasks from connections and queues, and runs them together in one event loop callback."""

import asyncio
from collections.abc import Callable

import structlog

log = structlog.stdlib.get_logger(__name__)

INPUT, DELIVERY, OUTPUT = range(3)
"""The three phases in which `LoopPass` runs its callbacks, in order.

In `INPUT`, received messages reach the queues. In `DELIVERY`, deliveries are encoded. In `OUTPUT`, the sockets are
written.
"""
EARLY_BYTES = 256 << 10
"""Maximum bytes of deliveries that may be encoded immediately, between two runs of `LoopPass`.

Further deliveries wait for its `DELIVERY` phase. These bytes are not charged to the memory budget.
"""


class LoopPass:
    """Runs the callbacks that were added during one event loop iteration, grouped into phases.

    The phases are input, delivery and output. A callback can add callbacks for a later phase, which then run in the
    same pass. Each connection therefore needs only one socket write for all output that a pass produces.
    """

    def __init__(self) -> None:
        self.early_bytes = EARLY_BYTES
        """The bytes of deliveries that may still be encoded immediately, without waiting for the `DELIVERY` phase.

        It is reset to `EARLY_BYTES` after each pass.
        """
        self._loop = asyncio.get_running_loop()
        self._phases: list[list[Callable[[], None]]] = [[], [], []]
        self._scheduled = False

    def add(self, phase: int, step: Callable[[], None]) -> None:
        """Schedule the callback `step` to run in `phase`, after the callbacks already added to that phase."""
        self._phases[phase].append(step)
        if not self._scheduled:
            self._scheduled = True
            self._loop.call_soon(self._run)

    def write_now(self) -> None:
        """Write the connections' buffered output now, instead of at the end of the event loop pass."""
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
