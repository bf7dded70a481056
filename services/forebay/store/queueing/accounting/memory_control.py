"""Keeps a Store within its memory limit.

It acts on the queues' estimates of their own memory use, and also on the measured size of the process.
"""

import asyncio
from collections.abc import Callable
from math import inf

from forebay.common.clock import Clock
from forebay.runtime.memory import HIGH, Pressure, ProcessMemory
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.budgets.fractions import HIGH_WHEN_FULL
from forebay.store.budgets.intake import Intake
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.queueing.accounting.memory_usage import MemoryMonitor

ALARM_SECONDS = 1.0
"""Seconds for which memory pressure must last before the memory alarm is raised.

The alarm clears after the same time without pressure.
"""
SHRINK_SECONDS = 0.25
"""Minimum seconds between attempts to page out the queues' messages under memory pressure.

A full memory check, which runs periodically and after the queues have grown, skips this wait.
"""
PRESSURE_LAPSE = 4
"""Factor that extends the lifetime of a delivery's memory reservation while memory is under pressure.

A response that its client does not read keeps its reservation until the reservation expires. The longer lifetime lets
the Store close that client's connection before it sends the next response.
"""


class MemoryControl:
    """Manages a Store's memory limits for queued messages, incoming requests and deliveries.

    It calls `check_due` when the queues have grown enough that their memory should be measured again.
    """

    def __init__(
        self, shares: MemoryShares, process: ProcessMemory, clock: Clock, check_due: Callable[[], None]
    ) -> None:
        self.queues = MemoryMonitor()
        self.check_listeners: list[Callable[[], None]] = []
        """Callbacks that run at each memory check.

        A check runs each time that the queues have grown by a certain amount. A callback can therefore enforce a
        virtual host's limits in time even during a burst of messages.
        """
        self.intake = Intake(shares.intake, shares.largest_message, process.can_receive, process.spare)
        self.deliveries = TransferBudget(shares.deliveries)
        self.shares = shares
        self.present = shares
        """The memory limits currently in effect for each purpose, such as caching and incoming messages.

        They are the configured limits (`shares`), reduced to fit the memory that was free at the last check.
        """
        self.unused: Callable[[], float] = lambda: inf
        """Function that returns the free bytes of the `MemoryBudget`, which covers queues and connections.

        Other limits, such as that of the message cache, shrink as this number falls.
        """
        self.process = process
        self.problem = ""
        """The memory alarm's text while the process is close to its memory limit, or else empty.

        It stays empty if the alarm is raised only because of the memory that messages use.
        """
        self._check_due = check_due
        self._stopped = False
        self._clock = clock
        self._grown = 0
        self._changes_at = inf
        self._shrink_at = 0.0

    def grew(self, size: int) -> None:
        """Record that the queues use `size` more bytes, and schedule a memory check after enough growth."""
        before, self._grown = self._grown, self._grown + size
        if before < self.present.check_after <= self._grown:
            asyncio.get_running_loop().call_soon(self._check_if_due)

    def _check_if_due(self) -> None:
        if self._grown >= self.present.check_after and not self._stopped:
            self._check_due()

    def stop(self) -> None:
        """Stop requesting memory checks, because the queues are closing."""
        self._stopped = True

    def check(self) -> int:
        """Enforce the memory limits, such as for caches and deliveries, and return the bytes used by messages."""
        self._grown = 0
        self._shrink_at = 0.0  # A few large loads within one interval would fill the remaining memory.
        self.check_process()
        for listener in self.check_listeners:
            listener()
        used = self.queues.check(self.present)
        # The queues of a fanout share one body, which the intake has counted once.
        return used - max(0, self.queues.uncommitted - self.intake.pinned)

    def check_process(self) -> None:
        """Adjust the memory limits to the measured size of the process, and update the alarm text in `problem`.

        Under memory pressure, publish requests are not read, and deliveries are sent one batch at a time.
        """
        unused = self.unused()
        used = min(1, max(0, 1 - unused / self.shares.budget))
        self.process.high = HIGH + (HIGH_WHEN_FULL - HIGH) * used
        pressure, now = self.process.pressure(), self._clock.monotonic()
        self.present = self.shares.within(unused, self.queues.held, is_near_alarm=self.process.is_near_pressure)
        if pressure and now >= self._shrink_at:
            self._shrink_at = now + SHRINK_SECONDS
            self.queues.used()
            self.queues.shrink(min(self.shares.deliveries, self.present.cache))
        self.intake.configure(0 if pressure else self.present.intake, self.shares.largest_message)
        self.deliveries.limit = 1 if pressure else self.shares.deliveries
        self.deliveries.lapse_factor = PRESSURE_LAPSE if pressure else 1
        if pressure:
            self.intake.shed(reading=pressure is Pressure.CRITICAL)
        if bool(pressure) == bool(self.problem):
            self._changes_at = inf
        elif now < self._changes_at:
            self._changes_at = min(self._changes_at, now + ALARM_SECONDS)
        else:
            self.problem = self._describe() if pressure else ""

    def _describe(self) -> str:
        return (
            f"the process uses {self.process.resident} bytes of memory, close to the limit of {self.process.limit}: "
            "consume messages, disconnect clients, or raise spec.memory.limit of the Store"
        )
