"""Measures how long the volume takes to sync, so that a slow or stalled disk is detected even while it is idle."""

import asyncio
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryFile
from time import perf_counter
from typing import IO

from forebay.runtime.os_features import sync_data, write_vector
from forebay.runtime.service import Degradation

PROBE_SECONDS = 1.0
SAMPLES = 3
SLOW_SECONDS = 0.25
"""Seconds that each recent sync must take for the disk to count as slow."""
FAILING_SECONDS = 2.0
"""Seconds that each recent sync must take for the disk to count as failing. A stalled disk is failing too."""
STALL_SECONDS = 5.0
"""Seconds after which a sync that has not returned makes the disk count as stalled."""
FASTER = 4
"""How many times faster a replica's disk must sync for that replica to be preferred as the primary.

This keeps the primary role from moving back and forth between equally slow disks.
"""
SECONDS_PER_INDEX = 0.001
MAX_EXCUSED_SECONDS = 15.0
"""Maximum seconds subtracted from a disk sync's duration while the write-ahead log is being trimmed.

Trimming saves queue indexes, which slows down syncs even on a healthy disk. `SECONDS_PER_INDEX` is subtracted for each
index that is being saved, up to this limit.
"""


class Probe:
    """Measures how long a disk takes to sync, by writing to a temporary file.

    The file has no name, so no backup sees it and no crash leaves it behind.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._file: IO[bytes] | None = None
        self._thread = ThreadPoolExecutor(1, "disk-probe")  # a busy shared pool would look like a stall

    def sync(self) -> asyncio.Future[float]:
        """Write and sync one byte, and return the seconds that this took."""
        return asyncio.get_running_loop().run_in_executor(self._thread, self._sync)

    def _sync(self) -> float:
        began = perf_counter()
        with suppress(OSError):  # a full disk has answered too, and real writes report errors
            self._file = self._file or TemporaryFile(dir=self._directory, buffering=0)  # noqa: SIM115 - see `close`
            write_vector(self._file.fileno(), [b"\0"], 0)
            sync_data(self._file.fileno())
        return perf_counter() - began

    def close(self) -> None:
        """Close the temporary file in the background, once any sync in progress has finished."""
        self._thread.submit(lambda: self._file and self._file.close())
        self._thread.shutdown(wait=False)


class DiskMonitor:
    """Measures how long fsync takes on a volume, to detect a slow or stalled disk.

    Delays caused by the Store's own cleanup of its write-ahead log are subtracted. Measurements are taken only while
    `run` is running.
    """

    def __init__(self, directory: Path, saving_indexes: Callable[[], int] = int) -> None:
        """Create a monitor for the volume that contains `directory`.

        `saving_indexes` returns how many queue indexes are being saved in order to trim the write-ahead log.
        """
        self._directory = directory
        self._saving_indexes = saving_indexes
        self._samples = deque([0.0] * SAMPLES, SAMPLES)
        self._waited = 0.0
        """Seconds that the running test sync has taken so far, minus any delay expected from log trimming.

        It adds up timer intervals instead of reading a clock, so time during which the process was paused does not
        count.
        """

    async def run(self) -> None:
        """Probe the disk until cancelled."""
        probe = Probe(self._directory)
        try:
            while True:
                await asyncio.sleep(PROBE_SECONDS)
                self._samples.append(await self._measure(probe.sync()))
        finally:
            probe.close()

    async def _measure(self, sync: asyncio.Future[float]) -> float:
        waited, excused = 0.0, self.excused_seconds()
        while not sync.done():
            await asyncio.wait([sync], timeout=PROBE_SECONDS)
            waited += PROBE_SECONDS
            excused = max(excused, self.excused_seconds())
            self._waited = max(0.0, waited - excused)
        self._waited = 0.0
        return max(0.0, sync.result() - excused)

    def excused_seconds(self) -> float:
        """Return the seconds of fsync delay to blame on the current cleanup of the write-ahead log.

        The cleanup can cause this much delay even on a healthy disk.
        """
        return min(MAX_EXCUSED_SECONDS, SECONDS_PER_INDEX * self._saving_indexes())

    @property
    def worst_seconds(self) -> float:
        """The longest of the recent syncs, including the one in progress."""
        return max(self._waited, *self._samples)

    @property
    def stalled(self) -> bool:
        """Whether the disk has stopped answering."""
        return self._waited >= STALL_SECONDS

    @property
    def failing(self) -> bool:
        """Whether the disk is stalled, or so slow that a primary should let a mirror take over."""
        return self.stalled or min(self._samples) >= FAILING_SECONDS

    def degradations(self, subject: str) -> list[Degradation]:
        """Return a problem report if the disk is slow or stalled. `subject` names the pod in the report's text."""
        if self.stalled:
            problem = f"the disk of {subject} has not completed a sync for more than {STALL_SECONDS:g} s"
            return [
                Degradation("DiskStalled", f"{problem}, so nothing can be stored there: check its volume and its node")
            ]
        if min(self._samples) >= SLOW_SECONDS:
            problem = f"the disk of {subject} takes more than {SLOW_SECONDS:g} s for a sync, which delays confirms"
            return [Degradation("DiskSlow", f"{problem}: check its volume, or use a faster storage class")]
        return []
