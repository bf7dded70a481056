"""Verifies, slowly and in the background, the segment files that a start has not read."""

import asyncio
from collections.abc import Callable, Sequence

from forebay.msgstore.errors import MessageStoreError
from forebay.msgstore.queue_index.index import QueueIndex
from forebay.runtime.clock import Clock
from forebay.runtime.tasks import finished, in_thread
from forebay.util.library_log import LibraryLogger

PAUSE_SECONDS = 30.0
"""The time before each pass over the indexes. The first lets the clients return."""
BYTES_PER_SECOND = 4 << 20
MIN_STEP_BYTES = 64 << 10
"""A smaller file counts as this size."""

log = LibraryLogger(__name__)


class Scrubber:
    """Finds damage that no consumer would meet for a long time, such as that of a mirror. `indexes` lists the open."""

    def __init__(self, indexes: Callable[[], Sequence[QueueIndex]]) -> None:
        self._indexes = indexes
        self._task: asyncio.Task[None] | None = None

    def start(self, clock: Clock) -> None:
        """Start on the running event loop."""
        self._task = asyncio.ensure_future(self._run(clock))

    async def stop(self) -> None:
        """Stop after the current file."""
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _run(self, clock: Clock) -> None:
        while True:
            await clock.sleep(PAUSE_SECONDS)
            for index in [index for index in self._indexes() if index.unverified]:
                try:
                    await self._verify(index, clock)
                except (MessageStoreError, OSError) as error:
                    log.warning("cannot verify an index; retrying", error=str(error))

    async def _verify(self, index: QueueIndex, clock: Clock) -> None:
        while index.unverified:
            size = await finished(in_thread(index.verify_next))
            await clock.sleep(max(size, MIN_STEP_BYTES) / BYTES_PER_SECOND)
