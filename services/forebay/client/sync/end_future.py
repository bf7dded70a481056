"""The future `ended` of the blocking clients' workers, attachments and threads."""

import asyncio
from concurrent.futures import Future


class EndFuture(Future[None]):
    """A future that any thread can wait for, and none can cancel."""

    def __init__(self) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()

    def complete(self, error: BaseException | None) -> None:
        """Report the end, and its cause if that is an error."""
        if error is None:
            self.set_result(None)
        else:
            self.set_exception(error)

    def follow(self, ended: asyncio.Future[None]) -> None:
        """Complete together with an asyncio future. Call it on the loop."""
        ended.add_done_callback(lambda _: self.complete(ended.exception()))
