"""Wraps a handler so that an exception rejects one message instead of ending its named thread."""

import asyncio
from collections.abc import Callable
from typing import Literal, TypeAlias, cast

from forebay.protocols.router.endpoint.handlers import (
    BlockingHandler,
    BlockingThread,
    Handler,
    call_blocking,
    finish_call,
)
from forebay.protocols.router.endpoint.thread import Thread
from forebay.protocols.router.message import Message
from forebay.util.library_log import LibraryLogger

OnError: TypeAlias = Literal["stop", "reject"]

LOG_SECONDS = 10.0
"""Minimum seconds between two log entries about exceptions from one Router thread's handler.

The limit is needed because any sender can cause such exceptions.
"""

log = LibraryLogger(__name__)


class FailureLog:
    """Logs the exceptions from one Router thread's handler at a limited rate, with a running count of them."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._total = 0
        self._next_entry = float("-inf")

    def record(self, thread: str, message: Message, error: BaseException) -> str:
        """Count and log a handler's exception, and return the rejection reason for the message's sender.

        Call this from the `except` block. Log entries are rate-limited.
        """
        self._total += 1
        if (now := self._monotonic()) >= self._next_entry:
            self._next_entry = now + LOG_SECONDS
            log.exception(
                "the handler failed, so the message is rejected",
                thread=thread,
                name=message.name,
                sender=message.sender,
                total=self._total,
            )
        reason = f"the handler of {thread} raised {type(error).__name__}: {error}"
        return reason.encode(errors="backslashreplace").decode()  # protobuf refuses lone surrogates


def rejecting(handler: Handler, failures: FailureLog) -> Handler:
    """Return a handler that rejects each message for which `handler` raises an exception."""

    async def handle(thread: Thread, message: Message) -> None:
        task = cast("asyncio.Task[None]", asyncio.current_task())
        # Before Python 3.13, a TaskGroup whose task fails leaves a cancellation request behind, so only new ones count.
        cancellations = task.cancelling()
        try:
            if (result := await handler(thread, message)) is not None:
                await finish_call(result, message)
        except (Exception, asyncio.CancelledError) as error:
            if isinstance(error, asyncio.CancelledError) and task.cancelling() > cancellations:
                raise
            thread.fail(message, failures.record(thread.address, message, error))

    return handle


def rejecting_blocking(handler: BlockingHandler, failures: FailureLog) -> BlockingHandler:
    """Wrap a blocking handler so that an exception rejects the current message instead of propagating.

    Calls such as `send` in a blocking handler are queued and run later. An exception from one of these queued calls
    also rejects the message.
    """

    def handle(thread: BlockingThread, message: Message) -> None:
        try:
            try:
                call_blocking(handler, thread, message)
            finally:
                thread.flush()
        except Exception as error:  # noqa: BLE001 `record` logs it
            thread.fail(message, failures.record(thread.address, message, error))

    return handle
