"""Runs a command's asynchronous call to a service in an event loop."""

import os
import signal
import threading
from collections.abc import Coroutine
from types import FrameType
from typing import Any

import uvloop

from forebay.cli.errors import INTERRUPTED
from forebay.runtime import configure_logs

CLEANUP_SECONDS = 2.0
"""Time that a command gets after Ctrl-C, e.g. to send its acknowledgements."""


def run_call(command: Coroutine[Any, Any, None]) -> None:
    """Run a client command to completion, logging only warnings and errors."""
    configure_logs("warning")
    uvloop.run(_interruptible(command))


async def _interruptible(command: Coroutine[Any, Any, None]) -> None:
    """Exit soon after Ctrl-C, also if the service does not answer or nobody reads the output."""
    cancel = signal.getsignal(signal.SIGINT)  # asyncio's handler
    if not callable(cancel) or threading.current_thread() is not threading.main_thread():
        await command
        return

    def interrupt(number: int, frame: FrameType | None) -> None:
        deadline = threading.Timer(CLEANUP_SECONDS, os._exit, [INTERRUPTED])
        deadline.daemon = True
        deadline.start()
        cancel(number, frame)

    signal.signal(signal.SIGINT, interrupt)
    try:
        await command
    finally:
        signal.signal(signal.SIGINT, cancel)
