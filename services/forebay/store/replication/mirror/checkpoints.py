"""Checkpoints (compacts) a mirror's queue indexes in the background.

The mirror can thus keep applying the primary's changes without waiting for a checkpoint.
"""

import asyncio
from contextlib import suppress
from functools import partial

from forebay.msgstore import DiskFullError, QueueIndex, StoreFailedError
from forebay.runtime.tasks import finished, in_thread


class Checkpoints:
    """Runs a mirror's index checkpoints in the background, one at a time."""

    def __init__(self) -> None:
        self._due: dict[QueueIndex, None] = {}
        self._task: asyncio.Task[None] | None = None

    def add(self, index: QueueIndex) -> None:
        """Schedule a background checkpoint of a queue index. It is skipped if it is no longer due by then."""
        self._due[index] = None
        if self._task is None or self._task.done():
            self._task = asyncio.ensure_future(self._run())

    async def _run(self) -> None:
        while self._due:
            index = next(iter(self._due))
            del self._due[index]
            if index.checkpoint_due:
                # Acknowledgements free a full disk, and the next step meets a failed one too.
                with suppress(DiskFullError, StoreFailedError):
                    await finished(in_thread(partial(index.checkpoint, taken_only=True)))

    async def stop(self) -> None:
        """Discard the checkpoints that have not begun, and wait for the running one."""
        self._due.clear()
        if self._task:
            await asyncio.wait([self._task])
