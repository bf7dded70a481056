"""Runs a command's coroutine in an event loop, and handles Ctrl-C and SIGTERM."""

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Coroutine
from contextlib import suppress
from types import FrameType
from typing import Any

import uvloop

from forebay.client.signals import between_callbacks
from forebay.common.errors import SettingsError
from forebay.common.termination import SIGNAL_EXIT_BASE, exit_now
from forebay.runtime import configure_logs

CLEANUP_SECONDS = 2.0
"""Seconds that a command gets to clean up after Ctrl-C or SIGTERM, e.g. to send its acknowledgements."""


def run_call[T](command: Coroutine[Any, Any, T]) -> T:
    """Run a client command to completion, logging only warnings and errors.

    It exits soon after Ctrl-C or SIGTERM, also if the service does not answer or nobody reads the output.
    """
    try:
        configure_logs("warning")
    except SettingsError:
        command.close()  # Otherwise Python warns that it was never awaited.
        raise
    return run_loop(_terminable(command), CLEANUP_SECONDS)


async def _terminable[T](command: Coroutine[Any, Any, T]) -> T:
    """Run a command so that SIGTERM first cancels it, as Ctrl-C does, and only then terminates the process."""
    previous = signal.getsignal(signal.SIGTERM)
    is_fatal = previous is signal.SIG_DFL or os.getpid() == 1
    task = asyncio.current_task()
    if not is_fatal or task is None or threading.current_thread() is not threading.main_thread():
        return await command
    is_terminated = False

    def terminate(number: int, frame: FrameType | None) -> None:
        nonlocal is_terminated
        if not is_terminated:  # Wrappers such as `timeout` send the signal twice.
            is_terminated = True
            _exit_after(CLEANUP_SECONDS, number)
            task.get_loop().call_soon_threadsafe(task.cancel)

    signal.signal(signal.SIGTERM, terminate)
    try:
        return await command
    finally:
        if signal.getsignal(signal.SIGTERM) is terminate:  # A command may have a handler of its own.
            signal.signal(signal.SIGTERM, previous)
        if is_terminated:
            with suppress(OSError, ValueError):
                sys.stdout.flush()
            signal.raise_signal(signal.SIGTERM)


def _exit_after(seconds: float, signal_number: int) -> None:
    deadline = threading.Timer(seconds, exit_now, [SIGNAL_EXIT_BASE + signal_number])
    deadline.daemon = True
    deadline.start()


def run_loop[T](command: Coroutine[Any, Any, T], cleanup_seconds: float | None = None) -> T:
    """Run a command's coroutine in a new event loop, and cancel it on Ctrl-C.

    If `cleanup_seconds` is given, the process exits at most that long after Ctrl-C.
    """
    return uvloop.run(_interruptible(command, cleanup_seconds))


async def _interruptible[T](command: Coroutine[Any, Any, T], cleanup_seconds: float | None) -> T:
    original = signal.getsignal(signal.SIGINT)  # asyncio's handler
    if not callable(original) or threading.current_thread() is not threading.main_thread():
        return await command
    cancel = between_callbacks(original)

    def interrupt(number: int, frame: FrameType | None) -> None:
        if cleanup_seconds is not None:
            _exit_after(cleanup_seconds, number)
        cancel(number, frame)

    signal.signal(signal.SIGINT, interrupt)
    try:
        return await command
    finally:
        if signal.getsignal(signal.SIGINT) is interrupt:  # A service installs a handler of its own.
            signal.signal(signal.SIGINT, original)
