"""Implements the `ended` property of blocking workers, conduit sessions and Router threads.

It is a future that completes when the object has stopped.
"""

import asyncio
from concurrent.futures import Future


class EndFuture(Future[None]):
    """A future that signals that an object, such as a worker, has stopped.

    Any thread can wait for it, and it cannot be cancelled.
    """

    def __init__(self) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()

    def complete(self, error: BaseException | None) -> None:
        """Complete the future: successfully if `error` is None, and otherwise with that exception."""
        if error is None:
            self.set_result(None)
        else:
            self.set_exception(error)

    def follow(self, ended: asyncio.Future[None]) -> None:
        """Copy the outcome of the asyncio future `ended` to this future when it completes, including any error.

        Call this on the event loop.
        """
        ended.add_done_callback(lambda _: self.complete(ended.exception()))
