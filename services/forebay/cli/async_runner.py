"""Runs a command's coroutine in an event loop, and handles Ctrl-C."""

import signal
import threading
from collections.abc import Coroutine
from types import FrameType
from typing import Any

import uvloop

from forebay.cli.errors import INTERRUPTED
from forebay.client.signals import between_callbacks
from forebay.runtime import configure_logs
from forebay.util.termination import exit_now

CLEANUP_SECONDS = 2.0
"""Time that a command gets after Ctrl-C, e.g. to send its acknowledgements."""


def run_call(command: Coroutine[Any, Any, None]) -> None:
    """Run a client command to completion, logging only warnings and errors.

    It exits soon after Ctrl-C, also if the service does not answer or nobody reads the output.
    """
    configure_logs("warning")
    run_loop(command, CLEANUP_SECONDS)


def run_loop(command: Coroutine[Any, Any, None], cleanup_seconds: float | None = None) -> None:
    """Run a command in a new event loop. Ctrl-C cancels it, and ends the process after `cleanup_seconds` if given."""
    uvloop.run(_interruptible(command, cleanup_seconds))


async def _interruptible(command: Coroutine[Any, Any, None], cleanup_seconds: float | None) -> None:
    original = signal.getsignal(signal.SIGINT)  # asyncio's handler
    if not callable(original) or threading.current_thread() is not threading.main_thread():
        await command
        return
    cancel = between_callbacks(original)

    def interrupt(number: int, frame: FrameType | None) -> None:
        if cleanup_seconds is not None:
            deadline = threading.Timer(cleanup_seconds, exit_now, [INTERRUPTED])
            deadline.daemon = True
            deadline.start()
        cancel(number, frame)

    signal.signal(signal.SIGINT, interrupt)
    try:
        await command
    finally:
        if signal.getsignal(signal.SIGINT) is interrupt:  # A service installs a handler of its own.
            signal.signal(signal.SIGINT, original)
