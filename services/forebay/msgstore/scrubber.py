"""Scans queue index segment files for damage, slowly and in the background.

It covers the files that recovery did not read at startup.
"""

import asyncio
from collections.abc import Callable, Sequence

from forebay.common.clock import Clock
from forebay.common.library_log import LibraryLogger
from forebay.msgstore.errors import MessageStoreError
from forebay.msgstore.queue_index.index import QueueIndex
from forebay.runtime.tasks import finished, in_thread

PAUSE_SECONDS = 30.0
"""Delay before each pass over the indexes. The first delay lets clients reconnect after a start."""
BYTES_PER_SECOND = 4 << 20
MIN_STEP_BYTES = 64 << 10
"""Minimum bytes that one scanned file counts as toward the rate limit of the background scan for damage."""

log = LibraryLogger(__name__)


class Scrubber:
    """Scans queue indexes for damaged records in the background.

    This finds damage in data that no consumer will read soon, for example on a mirror pod. The function `indexes`
    returns the open indexes.
    """

    def __init__(self, indexes: Callable[[], Sequence[QueueIndex]]) -> None:
        self._indexes = indexes
        self._task: asyncio.Task[None] | None = None

    def start(self, clock: Clock) -> None:
        """Start the background scan of the queue indexes, as a task on the running event loop."""
        self._task = asyncio.ensure_future(self._run(clock))

    async def stop(self) -> None:
        """Stop the background scan for damage, and wait until it has finished the file that it is reading."""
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
