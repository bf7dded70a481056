"""Awaits the results of an embedded node's async event callbacks, because the protocol core cannot wait for them.

The callbacks are `on_peer`, `on_declaration` and `on_loss`.
"""

import asyncio
from collections import deque

from forebay.common.callbacks import awaited, discard, is_own_cancellation, needs_await
from forebay.common.ending import log_unfinished
from forebay.common.library_log import LibraryLogger

log = LibraryLogger(__name__)


class EventCallbacks:
    """Awaits the coroutines that a node's event callbacks return, one at a time.

    The application therefore sees the events in order.
    """

    def __init__(self) -> None:
        self._waiting: deque[object] = deque()
        self._task: asyncio.Task[None] | None = None

    @property
    def busy(self) -> bool:
        """Whether a callback has not finished."""
        return self._task is not None and not self._task.done()

    def follow(self, result: object) -> None:
        """Take the return value of an application's event callback, and queue it if it must be awaited.

        An exception from awaiting it is logged.
        """
        if needs_await(result):
            self._waiting.append(result)
            if not self.busy:
                self._task = asyncio.create_task(self._run(), name="conduit: events")

    async def close(self, seconds: float) -> None:
        """Wait up to `seconds` for the queued event callbacks, then cancel the unfinished ones and log their number."""
        if self._task and self.busy:
            await asyncio.wait([self._task], timeout=seconds)
        problem = "on_peer, on_declaration or on_loss had not handled these events"
        remedy = "leave the node's block normally, with a close_timeout that is long enough"
        log_unfinished("conduit node", len(self._waiting) + self.busy, problem, remedy)
        while self._waiting:
            discard(self._waiting.pop())
        if self._task and self._task.cancel():
            await asyncio.wait([self._task])

    async def _run(self) -> None:
        while self._waiting:
            try:
                await awaited(self._waiting.popleft())
            except (Exception, asyncio.CancelledError) as error:
                if is_own_cancellation(error):
                    raise
                log.exception("an event callback failed")
